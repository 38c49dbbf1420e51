# bench_fleet.mk: many clients and large servers against their targets; see docs/reference/benchmarks.md.
.PHONY: bench-fleet
bench-fleet: all $(O)/selftests/progs/placement_model $(O)/selftests/progs/big_drive	## 10,000 clients and large servers against their targets: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/fleet_targets.sh $(ARGS)
