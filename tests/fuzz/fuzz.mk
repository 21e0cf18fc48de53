# Feeds random input to the parsers, with clang's libFuzzer. Part of the Makefile.
#
# Each file tests/fuzz/NAME.c is a target. It starts from the inputs in tests/fuzz/corpus/NAME.
# New inputs are kept in build-fuzz/corpus-NAME.

fuzz_names := $(patsubst tests/fuzz/%.c,%,$(sort $(wildcard tests/fuzz/*.c)))
in_fuzz_build := $(MAKE) --no-print-directory BUILD=build-fuzz CC=clang SANITIZE=address,undefined \
	CFLAGS='-O2 -g -fsanitize=fuzzer-no-link'

.PHONY: fuzz run-fuzz
fuzz: ## feed random input to the parsers (SECONDS=20 for each, or RUNS=10000000)
	@tools/deps all
	@$(in_fuzz_build) -j$$(nproc) run-fuzz

run-fuzz: $(fuzz_names:%=run-fuzz-%)
.SECONDARY: $(fuzz_names:%=$(BUILD)/fuzz/%)

# The program `server` contains all of redislock, except what makes a run slow or different from the next run.
replaced_server := connection_open clock_gettime poll randombytes_buf randombytes_uniform signals_end_process

# The longest input, if 1500 bytes are not enough to reach every limit.
length_password := 65541
length_reply := 6000

run-fuzz-%: $(BUILD)/fuzz/%
	@mkdir -p $(BUILD)/corpus-$*
	@cd $(BUILD) && { fuzz/$* $(if $(RUNS),-runs=$(RUNS),-max_total_time=$(or $(SECONDS),20)) -timeout=5 \
		-max_len=$(or $(length_$*),1500) -malloc_limit_mb=64 -close_fd_mask=2 -print_final_stats=1 \
		$(if $(wildcard tests/fuzz/$*.dict),-dict=$(CURDIR)/tests/fuzz/$*.dict) -artifact_prefix=$*- \
		corpus-$* $(CURDIR)/tests/fuzz/corpus/$* </dev/null >$*.log 2>&1 || { tail -n 40 $*.log >&2; \
		echo "$*: the input is in $(BUILD)" >&2; exit 1; }; }
	@awk -v name='$*' '/\tDONE / { coverage = $$4 } /^Done / { runs = $$2; time = $$5 } \
		END { printf "  fuzz %-10s %s runs in %s s, %s edges\n", name, runs, time, coverage }' $(BUILD)/$*.log

# Writes the smallest set of inputs with the same coverage to build-fuzz/merged-NAME.
fuzz-merge-%:
	@$(in_fuzz_build) build-fuzz/fuzz/$*
	rm -rf build-fuzz/merged-$* && mkdir -p build-fuzz/merged-$*
	build-fuzz/fuzz/$* -merge=1 -close_fd_mask=2 build-fuzz/merged-$* tests/fuzz/corpus/$* build-fuzz/corpus-$* </dev/null

$(BUILD)/fuzz/%: tests/fuzz/%.c $(filter-out $(BUILD)/obj/main.o,$(objects)) $(flags) | $(BUILD)/lua/scripts.h
	@mkdir -p $(@D)
	@echo '  cc $<'
	$(quiet)$(compile) -MMD -MP -c -o $@.o $<
	$(quiet)$(link) -fsanitize=fuzzer $(addprefix -Wl$(comma)--wrap=,$(replaced_$*)) -o $@ $@.o $(filter %.o,$^) $(libraries)

-include $(fuzz_names:%=$(BUILD)/fuzz/%.d)
