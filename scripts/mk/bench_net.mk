# bench_net.mk: the network against its targets; see docs/guide/network.md.
.PHONY: bench-net
bench-net: all					## TCP, TLS, MPTCP and RDMA against their targets: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/net_targets.sh $(ARGS)
