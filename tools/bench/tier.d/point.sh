#!/bin/bash
# point.sh: what a recovery point uploads after the same number of changes, as the files grow tenfold.
. "$T_TOP/tools/bench/tier.d/lib.sh"

small=$(sized 100000 5000) large=$(sized 1000000 50000) changes=$(sized 1000 100)

# Only a flush makes a point. The first one, which has the new files, is not counted.
measure() { # DIRECTORY: sets `uploaded`
	tier flush a || exit 1
	s3_count_reset
	# Only root may change the files of populate.
	python3 -B "$T_TOP/tools/bench/tier.d/workloads.py" change "a/$1" "$changes" || exit 1
	tier flush a || exit 1
	uploaded=$(s3_bytes PUT '/(state|points)/')
}

one_server 8G "checkpoint_seconds = 86400"
"$T_BIN/populate" "$CLUSTER_ADDR" small "$small" || exit 1
measure small
first=$uploaded
"$T_BIN/populate" "$CLUSTER_ADDR" large $((large - small)) || exit 1
measure large
row "$changes changes: $((uploaded >> 10)) KiB with $large files, to $((first >> 10)) KiB with $small" \
	"$uploaded" "$first" '<=' 2
finish
