# Tests the first steps of a new user. Part of the Makefile.

.PHONY: check-setup
check-setup: ## try docs/setup.md, make demo, make check and the README's crontab line in new systems (needs root and a mirror)
	@tools/deps debcheck
	@$(MAKE) --no-print-directory all test-tools
	REDISLOCK_BIN='$(abspath $(program))' REDISLOCK_TOOLS='$(abspath $(BUILD))/tools' \
		TEST_SECONDS=10000 prove --exec tests/tools/run-test tests/package/own-server.bats tests/package/setup.bats </dev/null
