# bench_s3.mk: the S3 tier against its targets; see docs/reference/benchmarks.md.
.PHONY: bench-s3
bench-s3: all					## the S3 tier beside rclone, on radosgw: ARGS=--help
	@T_BIN=$(abspath $(O)/bin) tools/bench/s3_targets.sh $(ARGS)
