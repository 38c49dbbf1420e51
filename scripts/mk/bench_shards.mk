# bench_shards.mk: metadata shards against their targets; see docs/reference/benchmarks.md.
.PHONY: bench-shards
bench-shards: all $(O)/selftests/progs/shard_scaling	## metadata shards against their targets: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/shards_targets.sh $(ARGS)
