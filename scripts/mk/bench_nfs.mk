# bench_nfs.mk: the NFS gateways against their targets; see docs/reference/benchmarks.md.
.PHONY: bench-nfs
bench-nfs: all					## the NFS gateways beside a native mount and ext4: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/nfs_targets.sh $(ARGS)
