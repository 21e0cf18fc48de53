# Measures how many mistakes in the Lua scripts the tables notice. Part of the Makefile.

.PHONY: mutants
mutants: ## print the small changes in src/lua that the tables do not notice (FILES=…: only in these files)
	@tools/deps check
	@tests/mutants/run $(FILES)
