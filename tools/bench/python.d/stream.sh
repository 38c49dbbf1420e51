#!/bin/bash
# stream.sh: a sequential read through fsspec, and in C with and without the client's cache.
. "$T_TOP/tools/bench/python.d/lib.sh"

cluster_start "$((2 * MIB + 2048))M"
workload stream write "$URL/file"
for ((round = 0; round < ROUNDS; round++)); do
	workload stream read "$URL/file" >>package.rates
	for mode in cached direct; do
		workload cold
		"$T_BIN/streambench" "$CLUSTER_ADDR" /file $mode >>$mode.rates || exit
	done
done
for mode in cached direct; do
	rate_row "sequential read, to $mode reads in C" MiB/s package.rates $mode.rates 0.9
done
finish
