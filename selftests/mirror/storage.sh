#!/bin/bash
# The agent reads staged, fragmented, erasure-coded and evicted data, writes in the replica's
# layout, finds a shard that is added while it runs, and continues without a storage node. Both
# ends are in one cluster. A move keeps layouts and pins.
# lane: long
# parallel: yes
# timeout: 900
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror_faults.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/coded.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

cd "$T_DIR" || exit 1
PATH=$T_BIN:$PATH
s3_start fake
coded_begin "erasure = on$(tier_section)"
coded_grow 4
try "two replicas" claudefs member copies 2 "$CLUSTER_ADDR"
for node in 2 3 4; do
	servers_stop $node
	tier_configure $node.conf
	server_start $node
done
cluster_mount a
site_spawn agent claudefs-mirror --listen 127.0.0.1 "$CLUSTER_ADDR"
cleanup stop_pid $!
try "all nodes are up" wait_for 90 coded_settled 4
try "a shard is added" claudefs shard add --nodes 1,2,3 "$CLUSTER_ADDR"
claudefs volume create a/from --shard 1
claudefs volume create a/to --shard 0
try "the replica is erasure-coded" claudefs layout set a/to 2+1

mkdir a/from/{coded,small}
claudefs layout set a/from/coded 2+1
random_file a/from/evicted 20
random_file a/from/coded/evicted 9
try "two files are evicted" tier evict a/from
random_file a/from/coded/file 9
head -c 6M /dev/urandom | split -b 10000 - a/from/small/
s3_count_reset
claudefs mirror add a/to --replica --address 127.0.0.1 >token
claudefs mirror add a/from --to token --interval 1d
try "the first round" claudefs mirror sync a/from
try "has read from S3" test "$(s3_count GET blobs)" -gt 0
mirror_same a/from a/to "the replica is equal"
is "$(claudefs layout get a/to/evicted)" 2+1 "and has its own layout"

for block in {1..200}; do
	dd if=/dev/urandom of=a/from/coded/file bs=999 seek=$((block * 37)) count=1 \
		conv=notrunc,fsync status=none
done
fallocate -l 3M a/from/reserved
fallocate -p -o 1M -l 5M a/from/evicted
expect_sync a/from a/to "small synchronous writes, a reservation and a hole"

claudefs volume create a/moving --shard 1
mkdir a/moving/{coded,pinned}
claudefs layout set a/moving/coded 2+1
random_file a/moving/coded/file 32
random_file a/moving/pinned/file 2
tier pin a/moving/pinned >/dev/null
stored_mib() { coded_sum 'sum(t["live_bytes"] for t in s["targets"]) >> 20'; }
before=$(stored_mib)
try "a volume moves" claudefs volume move --yes a/moving --shard 0
try "its data stays erasure-coded" test $(($(number stored_mib) - before)) -lt 62
random_file a/moving/pinned/later 1
is "$(for path in . coded coded/file; do claudefs layout get a/moving/$path; done | xargs)" \
	"replicated 2+1 2+1" "it keeps its layouts"
is "$(tier_where 's["pinned_bytes"] // M' a/moving)" 3 "and its pins"

try "the replica is promoted" claudefs mirror promote a/to
random_file a/to/later 30
servers_stop 4
expect_sync a/to a/from "a round to shard 1 while a node is down"
site_stop agent
cluster_umount a
servers_stop 3 2 1
cluster_end
done_testing
