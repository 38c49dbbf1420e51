# searches.mk: the simulated searches, each of which has a file `candidates`; see docs/internals/testing.md.
.PHONY: search-programs search choose-seeds coverage

SEARCH ?= $(patsubst selftests/%/candidates,%,$(shell find selftests -name candidates | sort))
search_programs = $(sort $(shell awk '$$1 == "run" { print $$2 }' $(SEARCH:%=selftests/%/candidates) </dev/null))
search_options = --programs $(O)/selftests $(if $(CPU_SECONDS),--seconds $(CPU_SECONDS))

search-programs:
	+@$(MAKE) --no-print-directory $(addprefix $(O)/selftests/,$(search_programs))

search: search-programs				## new seeds of the searches: SEARCH=sim/clients for one, CPU_SECONDS=120 for each, START=n
	@printf 'selftests/%s\n' $(SEARCH) | xargs -n 1 -P "$$(nproc)" \
		selftests/search.py $(search_options) --start $(or $(START),$$(date +%s)000)

choose-seeds: search-programs			## choose the gate's seeds again, with the same SEARCH and CPU_SECONDS
	@printf 'selftests/%s\n' $(SEARCH) | xargs -n 1 -P "$$(nproc)" selftests/choose_seeds.py $(search_options)

# The searches' children end with _exit(), which would write no counters.
COVERAGE_BUILD = B=$(B)/coverage VARIANT=release CFLAGS='--coverage -fprofile-update=single -Wno-maybe-uninitialized' CPPFLAGS=-D_exit=exit
coverage:					## the lines that the searches reach in ten CPU-minutes, for each folder
	+@$(MAKE) --no-print-directory $(COVERAGE_BUILD) search-programs
	@find $(B)/coverage -name '*.gcda' -delete
	+-@$(MAKE) --no-print-directory $(COVERAGE_BUILD) search START=$(or $(START),1) CPU_SECONDS=$(or $(CPU_SECONDS),150)
	@selftests/line_coverage.py $(B)/coverage $(B)/coverage/missed
