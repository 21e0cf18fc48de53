# Compares random sequences of operations with a model of the manual. Part of the Makefile.

.PHONY: sequences run-sequences
sequences: ## compare random sequences with a model of the manual (COUNT=…: more of them; SEED=…: the first seed)
	@tools/deps check
	@$(MAKE) --no-print-directory ASSERT=1 run-sequences

run-sequences: $(program) sweep-tools
	tests/sequences/run --program '$(program)' --tools '$(BUILD)/sweep' --first '$(or $(SEED),0)' --count '$(or $(COUNT),240)'
