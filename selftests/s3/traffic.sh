#!/bin/bash
# `s3 status` and the metrics account for the blob traffic of all servers and shards, by purpose.
# A store that throttles is no failure.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

SERVER_SIZE=256M
nodes_three "copies = 2"
s3_start fake
nodes_add_storage 4 $'[server]\nmetrics_port = 9614'
servers_stop 1 2 3 4
for i in 1 2 3 4; do
	tier_configure "$i.conf" "blob_size = 4M"
	server_start "$i"
done
health_expect healthy 0 1
try "a shard is added" shard add --nodes 4,2,3
cluster_mount a
"$T_BIN/claudefs" volume create --shard 1 a/one
tier flush a

s3_fault throttle rate=10
tier_write a/file 60
tier_write a/one/file 60
try "uploads outlast a limit of 10 requests a second" tier flush a
try "and so does eviction" tier evict a
tier_expect "the data is only in S3" 's["evicted_bytes"] == 120 * M'
s3_fault_clear
fails "no server takes throttling for a failure" "" grep -h 'S3: .*SlowDown' claudefsd?.log
tier_remount a
try "evicted data is read" tier_verify a/file 60
try "on both shards" tier_verify a/one/file 60

purposes='s["traffic"]["purposes"]'
is "$(tier_value "${purposes}['upload']['requests']['put'], ${purposes}['upload']['sent_bytes']")" \
	"$(s3_requests PUT blobs/) $(s3_bytes PUT blobs/)" "the uploads are those that the store has seen"
is "$(tier_value "sum(${purposes}[p]['received_bytes'] for p in ('read', 'promotion', 'verify'))")" \
	"$(s3_bytes GET blobs/)" "and so are the downloads"
is "$(tier_value "120 * M < ${purposes}['read']['received_bytes'] < 150 * M")" True "most of them for reads"
is "$(tier_value 's["traffic"]["throttled_requests"], s["traffic"]["servers"]')" \
	"$(grep -c ' throttle' "$s3_dir/requests") 4" "refusals are counted on four servers"
like "$(tier status a)" "upload +[0-9]+ +0 +0 +0 +120" "the text has a row for each purpose"
like "$(curl -q -fsS http://127.0.0.1:9614/metrics)" \
	'claudefs_s3_purpose_requests_total\{purpose="upload",verb="put"\} [0-9]' "a storage node has the metrics"
diag "$(tier status a)"
servers_stop 4
is "$(tier_value '*s["traffic"]["unanswered"]')" 127.0.0.1:9514 "a server that gives no figures is named"
cluster_umount a
servers_stop 1 2 3
cluster_end
done_testing
