# bench_tier.mk: what the S3 tier costs on a slow bucket; see docs/reference/benchmarks.md.
.PHONY: bench-tier
bench-tier: all					## the S3 tier's requests and bytes, with 50 ms of latency: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/tier_targets.sh $(ARGS)
