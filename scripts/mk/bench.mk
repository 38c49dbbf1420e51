# bench.mk: the benchmarks; see docs/reference/benchmarks.md. bench-NAME is an alias.
BENCH_ALIASES := $(patsubst tools/bench/%.d/suite.sh,bench-%,$(wildcard tools/bench/*.d/suite.sh))
# Some systems export NAME, so only the command line counts.
bench_name := $(if $(filter command line,$(origin NAME)),$(NAME))
run_bench = T_BIN=$(abspath $(O)/bin) tools/bench/run.sh
.PHONY: bench $(BENCH_ALIASES) $(BENCH_ALIASES:=-programs)

bench: $(addsuffix -programs,$(filter bench-$(or $(bench_name),mount),$(BENCH_ALIASES)))	## a benchmark: NAME=list shows all, and ARGS=--help describes one
	@$(run_bench) $(bench_name) $(ARGS)

$(BENCH_ALIASES): bench-%: bench-%-programs
	@$(run_bench) $* $(ARGS)

$(BENCH_ALIASES:=-programs): all
bench-cluster-programs: $(O)/selftests/progs/fleet $(O)/selftests/progs/slow_disk
bench-device-programs: everything
bench-fleet-programs: $(O)/selftests/progs/placement_model $(O)/selftests/progs/big_drive
bench-peers-programs: fio-engine
bench-shards-programs: $(O)/selftests/progs/shard_scaling
