# bench.mk: the comparison with other file systems; see docs/reference/benchmarks.md.
.PHONY: bench-peers
bench-peers: all fio-engine			## ClaudeFS beside ext4, bindfs, MooseFS and CephFS: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/peers.sh $(ARGS)

.PHONY: bench-passthrough
bench-passthrough: all				## cache=cto beside the cache's file system: ARGS="MIB ROUNDS"
	@T_BIN=$(abspath $(O)/bin) tools/bench/named.sh $(ARGS)

.PHONY: bench-cluster
bench-cluster: all $(O)/selftests/fleet/fleet $(O)/selftests/progs/slow_disk	## a cluster against its targets: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/cluster_targets.sh $(ARGS)
