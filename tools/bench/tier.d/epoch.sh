#!/bin/bash
# epoch.sh: the GETs that one reader causes for small evicted files, in the order of their writing.
. "$T_TOP/tools/bench/tier.d/lib.sh"

files=$(sized 10000 200)
one_server 2G
workload write a/set "$files" 16384 || exit 1
evict_all
s3_count_reset
start=$SECONDS
[ "$(workload read a/set "$files" 16384 1)" = 0 ] || exit 1
gets=$(s3_requests GET /blobs/)
row "$files files of 16 KiB in $((SECONDS - start)) s, $gets GETs: for 20 files" $((20 * gets)) "$files" '<=' 1
finish
