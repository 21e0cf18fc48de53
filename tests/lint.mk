# Static checks. Part of the Makefile.
#
# Most checks leave a file in build/lint, so a second `make lint` checks only what has changed.

c_files := $(sort $(wildcard src/*.[ch] src/*/*.[ch] src/*/*/*.[ch] tests/*/*.[ch]))
c_sources := $(filter %.c,$(c_files))
suites := $(wildcard tests/*/*.bats tests/*/*.bash)
programs := .ci/* src/lua/* debian/tests/* docs/examples/* tests/run tests/*/* tests/scripts/tables/* tools/* tools/*/*
scripts := $(wildcard completions/*.bash) $(shell grep -lE '^.!.*[ /](ba)?sh$$' $(programs) 2>/dev/null)
python_files := $(sort $(filter %.py,$(wildcard $(programs))) $(shell grep -lE '^.!.*[ /]python3$$' $(programs) 2>/dev/null))
exempt := $(shell sed 1d tests/lint-exempt)

.PHONY: format run-lint lint-format lint-cppcheck lint-lua lint-python lint-text
format: ## format the C files
	@clang-format -i $(c_files)

lint:
	@tools/deps lint
	@$(MAKE) --no-print-directory -j$$(nproc) --output-sync run-lint

run-lint: $(patsubst %.c,$(BUILD)/lint/%.tidy,$(filter-out $(exempt),$(c_sources))) \
	$(patsubst %.c,$(BUILD)/lint/%.gcc,$(filter-out tests/fuzz/%,$(c_sources))) $(patsubst %.c,$(BUILD)/lint/%.clang,$(c_sources)) \
	$(patsubst %,$(BUILD)/lint/%.shellcheck,$(suites) $(scripts)) lint-format lint-cppcheck lint-lua lint-python lint-text

lint_flags := -std=c11 -D_GNU_SOURCE -DREDISLOCK_ASSERT -O2 -Isrc -Itests/unit -I$(BUILD) $(library_cflags) $(warnings) -DFINDINGS='""'
c_headers := $(filter %.h,$(c_files)) $(BUILD)/lua/scripts.h

# gcc reports leaks if a struct behind a pointer owns the memory, and if a descriptor may be stdin. The address sanitizer
# and tests/unit/test_descriptor.c find the real leaks.
$(BUILD)/lint/%.gcc: %.c $(c_headers)
	@mkdir -p $(@D)
	@echo '  gcc $<'
	$(quiet)gcc $(lint_flags) -Werror $(if $(filter src/%,$<),-fanalyzer -Wno-analyzer-malloc-leak -Wno-analyzer-fd-leak) -c -o $@ $<

$(BUILD)/lint/%.clang: %.c $(c_headers)
	@mkdir -p $(@D)
	@echo '  clang $<'
	$(quiet)clang $(lint_flags) -Werror -fsyntax-only $<
	@touch $@

# With the default of 225,000 nodes, clang's analyzer needs four times as long and finds nothing more.
$(BUILD)/lint/%.tidy: %.c $(c_headers) .clang-tidy
	@mkdir -p $(@D)
	@echo '  clang-tidy $<'
	$(quiet)clang-tidy --quiet $< -- $(lint_flags) -Xclang -analyzer-config -Xclang max-nodes=40000 2>/dev/null
	@touch $@

# Each bats test is a process, and `load` defines variables.
$(BUILD)/lint/%.shellcheck: %
	@mkdir -p $(@D)
	@echo '  shellcheck $<'
	$(quiet)shellcheck --severity=info $(if $(filter $<,$(suites)),--exclude=SC2030$(comma)SC2031$(comma)SC2034$(comma)SC2153$(comma)SC2154) $<
	@touch $@

lint-format:
	clang-format --dry-run -Werror $(c_files)

# cppcheck reports memory leaks, constant conditions, lost digits and uninitialized variables that do not exist. The other
# tools check this as well.
lint-cppcheck: $(BUILD)/lua/scripts.h
	$(quiet)cppcheck --quiet -j2 --std=c11 --enable=warning,style,performance,portability --inline-suppr \
		$(addprefix --suppress=,missingIncludeSystem redundantContinue variableScope memleak knownConditionTrueFalse uninitvar \
		constParameterCallback truncLongCastAssignment normalCheckLevelMaxBranches) \
		--error-exitcode=1 -D_GNU_SOURCE -Isrc -I$(BUILD) src

# PAUSE stores a copy of the lock in lock_text, but does not read it.
lint-lua: $(BUILD)/lua/scripts.h
	luac -p $(BUILD)/lua/*.lua
	luacheck --quiet --no-color tests/lua54
	luacheck --quiet --no-color --std lua51 --read-globals redis KEYS ARGV --ignore 231/lock_text -- $(BUILD)/lua/*.lua

lint-python:
	$(quiet)flake8 $(filter-out $(exempt),$(python_files))

# The first screen of redislock(1) shows the plain command and the crontab line.
lint-text:
	! mandoc -T lint $(manuals) 2>&1 | \
		grep -vE 'referenced manual not found|outdated mandoc.db'
	test "$$(mandoc man/redislock.1 | head -n 23 | grep -c ' nightly-report -- ')" -eq 2
	codespell src man completions tests tools debian docs *.md Makefile .ci
