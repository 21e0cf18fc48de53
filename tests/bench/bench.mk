# Measures the cost of redislock. Part of the Makefile.

bench_tools := $(patsubst tests/bench/%.c,$(BUILD)/bench/%,$(wildcard tests/bench/*.c)) $(BUILD)/bench/bare-static

.PHONY: bench bench-docs run-bench bench-tools
bench: ## compare the cost of redislock with a release and with flock(1) (SECTIONS=goals: only the main figures)
	@tools/deps check
	@tests/tools/previous || [ $$? -eq 2 ]
	@$(MAKE) --no-print-directory static
	@$(MAKE) --no-print-directory run-bench

bench-docs: ## put the results of the last `make bench` into docs/performance.md and its plots
	@exit $$(cat '$(BUILD)/bench.status')
	tools/pictures/figures '$(BUILD)/bench.txt' docs/plots/bench.txt docs/performance.md
	@$(MAKE) --no-print-directory plots

# The output is kept for `make bench-docs`.
run-bench: all bench-tools $(BUILD)/tools/proxy
	@{ REDISLOCK_BIN='$(abspath $(program))' REDISLOCK_BENCH_TOOLS='$(abspath $(BUILD))/bench' \
		REDISLOCK_TOOLS='$(abspath $(BUILD))/tools' REDISLOCK_STATIC='$(abspath build-static/redislock)' \
		tests/bench/run $(SECTIONS); echo $$? >'$(BUILD)/bench.status'; } | tee '$(BUILD)/bench.txt'
	@exit $$(cat '$(BUILD)/bench.status')

bench-tools: $(bench_tools)

$(BUILD)/bench/%: tests/bench/%.c $(flags)
	@mkdir -p $(@D)
	$(quiet)$(build_tool)

$(BUILD)/bench/bare-static: tests/bench/bare.c $(flags)
	@mkdir -p $(@D)
	$(quiet)$(build_tool) -static

-include $(bench_tools:=.d)
