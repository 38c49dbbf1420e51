#!/bin/bash
# random.sh: the bytes fetched for small random reads of a large evicted file.
. "$T_TOP/tools/bench/tier.d/lib.sh"

mib=$(sized 1024 64) reads=$(sized 1000 40)
one_server 4G
tier_write a/large "$mib" || exit 1
evict_all
s3_count_reset
workload read_pages a/large "$reads" || exit 1
row "$reads random reads of 4 KiB in $mib MiB, $(s3_requests GET /blobs/) GETs: KiB for each" \
	"$(s3_bytes GET /blobs/)" $((reads << 10)) '<=' 128
finish
