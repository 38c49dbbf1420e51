# bench_fleet.mk: many clients and large servers against their targets; see docs/reference/benchmarks.md.
.PHONY: bench-fleet
bench-fleet: all				## 10,000 clients and large servers against their targets: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/fleet_targets.sh $(ARGS)
