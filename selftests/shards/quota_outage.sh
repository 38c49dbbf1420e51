#!/bin/bash
# While a shard that has a slice of a quota is down, a hard mount waits for that slice, and a softerr
# mount times out. Neither gets EDQUOT, unless the slice could not help.
# lane: long
# timeout: 400
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

take_snapshot() { (cd hard/top/own && setpriv --reuid 1001 --regid 1001 --clear-groups mkdir .snap/s); }

SERVER_LINES="lease_ms = $(slow 3000)"
shards_five_nodes "copies = 3"
cluster_mount hard
cluster_mount soft softerr,timeo=3
mkdir hard/top
try "a quota" "$T_BIN/claudefs" quota set hard/top --bytes 1M
volume_on 1 hard/top/v1
volume_on 2 hard/top/v2
volume_on 2 hard/top/own
chown 1001 hard/top/own
try "shard 1 borrows a slice" fallocate -l 4K hard/top/v1/f
mkdir -p hard/outer/inner
"$T_BIN/claudefs" quota set hard/outer/inner --bytes 1M
volume_on 1 hard/outer/inner/v
fallocate -l 4K hard/outer/inner/v/f
head -c 1020K /dev/urandom | tee saved >hard/outer/inner/saved
"$T_BIN/claudefs" snapshot create hard/outer s >/dev/null 2>&1
rm hard/outer/inner/saved
try "... and one of another quota, which a snapshot's file needs" fallocate -l 8K hard/outer/inner/v/f
rm hard/outer/inner/v/f
shards_kill 4 5

"$T_BIN/claudefs" snapshot restore --force hard/outer s >restore.log 2>&1 &
restore=$!
like "$(fallocate -l 2M hard/top/v2/huge 2>&1)" "quota exceeded" "what exceeds the whole quota is refused"
like "$(dd if=/dev/zero of=soft/top/v2/soft bs=1000K count=1 2>&1)" "timed out" \
	"a softerr mount gives up a write that needs the slice"
: >soft/top/v2/soft
dd if=/dev/zero of=hard/top/v2/f bs=1020K count=1 conv=fsync status=none &
writer=$!
try "df answers" bounded df hard/top/v2 hard/top
try "so does quota get" bounded "$T_BIN/claudefs" quota get hard/top
try "other files are created" bounded touch hard/top/v2/other hard/top/other
try "a hard mount's write waits" kill -0 $writer
fails "a user's snapshot fails, because that shard may hold any amount" "Host is down" take_snapshot
sleep "$(slow 12)" # as long as a restore would try an action that keeps failing
try "so does a restore" kill -0 $restore

for i in 4 5; do server_start $i; done
wait $writer
is $? 0 "it succeeds when the shard is back"
wait $restore
try "so does the restore" cmp saved hard/outer/inner/saved
like "$(fallocate -l 4K hard/top/other 2>&1)" "quota exceeded" "the quota is then used up"
try "the user's snapshot is taken" take_snapshot
try "the cluster settles" wait_for 120 nodes_settled
for name in hard soft; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
