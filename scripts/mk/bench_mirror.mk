# bench_mirror.mk: mirroring against its targets; see docs/reference/benchmarks.md.
.PHONY: bench-mirror
bench-mirror: all				## mirroring between two sites against its targets: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/mirror_targets.sh $(ARGS)
