#!/bin/bash
# Shard 0 is restored to a table that has an earlier life of shard 1, lists shard 2 as removed, and
# lacks shards 3 and 4. Nothing of them is deleted until they are recovered or abandoned.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

SERVER_SIZE=1G SERVER_LINES="lease_ms = 3000" CLUSTER_ADDR=$NODES_ADDR
no_keys() { s3_has_none "fs/shards/0$1-"; }
members_are() { [ "$(find state1 -name 'member-*' | wc -l)" = "$1" ]; }

servers_begin
s3_start fake
server_make 1 "$(tier_section)"
health_expect healthy 0 1
for id in 1 2; do try "shard $id is added" shard add; done
try "shard 2 is removed" shard remove 2
try "a backup is taken" cfs meta backup saved "$NODES_ADDR"
try "shard 1 is removed" shard remove 1
for id in 1 2 3 4; do try "shard $id is added after the backup" shard add; done
try "the earlier lives are erased" wait_for 30 members_are 4
cluster_mount a
shards_volumes a 1 2 3 4
for id in 1 2 3 4; do tier_write a/v$id/cold$id 1; done
try "files are evicted" tier evict a
for id in 1 2 3 4; do tier_write a/v$id/hot$id 1; done
cluster_umount a
servers_stop
members=(state1/member-*)
blobs=$(s3_ls fs/shards/ | grep /blobs/)

try "shard 0 is restored" cfs meta restore --config 1.conf --yes saved
start_alone 1
try "health names all four" wait_for 20 shards_health_says "$(printf 'shard %s has journals.*' 1 2 3 4)"
try "the restore is accepted" cfs cluster accept --yes "$NODES_ADDR"
tier take-over --force "$NODES_ADDR" >take-over.log 2>&1 || true # shard 1 is down
like "$(shard add)" "^shard 5 " "their ids are not reused"
sleep 25 # beyond the quarantine of keys
try "their state stays" ls "${members[@]}"
is "$(s3_ls fs/shards/ | grep /blobs/)" "$blobs" "... and so do their blobs"
declines "no unknown journals" "a sound shard cannot be abandoned" shard abandon 5 "$NODES_ADDR"

servers_stop
for id in 1 2 3; do try "shard $id is recovered" cfs cluster recover --shard $id --config 1.conf --yes; done
start_alone 1
try "they run again" wait_for 30 shards_are "[i for i in s if s[i]['up']]" "[0, 1, 2, 3, 5]"
try "that is accepted" cfs cluster accept --yes "$NODES_ADDR"
cluster_mount a
for id in 1 2 3; do
	try "volume $id has its name again" wait_for 20 test -d a/v$id
	for file in cold hot; do try "... and its $file file" tier_verify a/v$id/$file$id 1; done
done
before=$(objects 1)
try "shard 4 is abandoned" shard abandon 4
try "its state is erased" wait_for 30 members_are 4
try "... and its objects" wait_for 30 holds_fewer 1 "$before"
try "... and its keys" wait_for 60 no_keys 4
shards_expect_health "the cluster is healthy" "^health +healthy"
cluster_umount a
servers_stop
done_testing
