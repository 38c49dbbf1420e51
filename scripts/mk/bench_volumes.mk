# bench_volumes.mk: snapshots, quotas and clones against their targets; see docs/reference/benchmarks.md.
.PHONY: bench-volumes
bench-volumes: all				## snapshots, quotas and clones against their targets: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/volumes_targets.sh $(ARGS)
