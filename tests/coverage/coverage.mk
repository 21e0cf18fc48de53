# Measures which lines and branches of src/ the tests run. Part of the Makefile.

.PHONY: coverage
coverage: ## measure the coverage of the tests; fail below 90% of the lines
	@tools/deps all
	@find build-coverage -name '*.gcda' -delete 2>/dev/null || true
	-@$(MAKE) --no-print-directory BUILD=build-coverage COVERAGE=1 \
		CFLAGS='-O0 -g --coverage -fprofile-update=atomic' run-tests
	@gcovr --root . --filter src/ --csv build-coverage/lines.csv build-coverage
	@tests/coverage/report 90 <build-coverage/lines.csv

ifdef COVERAGE
$(program) $(BUILD)/tested/redislock: $(BUILD)/flush.o
endif

$(BUILD)/flush.o: tests/coverage/flush.c $(flags)
	$(quiet)$(CC) -std=c11 -D_GNU_SOURCE -fPIE -O2 -c -o $@ $<
