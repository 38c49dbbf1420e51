#!/bin/bash
# A drain that fits only once data is evicted to S3 is accepted, and ends.
# lane: long
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

racks_found a a a
racks_fill 75
nodes_sums a >sums
s3_start fake
servers_stop 1 2 3
for i in 1 2 3; do
	tier_configure $i.conf
	server_start $i
done
health_expect healthy 0 1
try "the data is uploaded" tier flush "$NODES_ADDR"
try "the drain is accepted" target drain 3
try "and ends" wait_for 60 node_is 3 drained || diag "$(health 1; target ls)"
nodes_verify "all data is readable"
racks_end
