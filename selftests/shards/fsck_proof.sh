#!/bin/bash
# fsck --repair changes an added shard, and deletes its objects, only with proof that its journal is
# the current one: not after a rollback, nor before a recovery has taken effect and is accepted.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"

CLUSTER_ADDR=$NODES_ADDR
fsck() { # OPTION...: its output, and then its exit status
	"$T_BIN/claudefs" fsck --config 1.conf "$@" 2>&1
	echo "exit $?"
}
objects() { fsck | sed -n 's/^cluster .*: \([0-9]*\) objects.*/\1/p'; }
start() {
	server_start 1
	try "the server starts" wait_for 60 servers_led
	cluster_mount a
}
stop() {
	cluster_umount a
	servers_stop
}

servers_begin
SERVER_SIZE=512M server_make 1 "" "lease_ms = 1000"
try "the server starts" wait_for 60 servers_led
try "shard 0 is backed up" "$T_BIN/claudefs" meta backup saved "$CLUSTER_ADDR"
is "$(shard add)" "shard 1 runs on node 1" "it takes a shard"
cluster_mount a
shards_volumes a 1
head -c 200000 /dev/urandom >data
cp data a/v1/old
stop

# The disk and shard 0 go back together, so only the state of shard 1 shows the rollback.
cp --sparse=always 1.img old.img
cp -a state1 old-state
start
cp data a/v1/new
new=$(stat -c %i a/v1/new)
stop
mv old.img 1.img
rm -r old-state/member-*
mv state1/member-* old-state/
rm -r state1
mv old-state state1
try "shard 1 gets garbage" "$T_PROGS/garbage" 7 1.img 1
before=$(objects)
like "$(fsck --repair)" "error: the journal of shard 1 ends at .* --accept-rollback.* 0 fixed.exit 4$" \
	"--repair refuses a journal that was rolled back"
is "$(objects)" "$before" "... and deletes nothing"
like "$(fsck --repair --accept-rollback)" "fixed: the journal of shard 1 .*fixed: 7 objects .*exit 1$" \
	"--accept-rollback makes it count"
start
is "$(ls a/v1)" old "the shard has the files of the old journal"
try "... with their data" cmp data a/v1/old
cp data a/v1/later
try "no inode number of the lost entries is used again" test "$(stat -c %i a/v1/later)" -gt "$new"
old=$(stat -c %i a/v1/old)
stop

member=$(echo state1/member-*)
try "the shard is recovered" "$T_BIN/claudefs" cluster recover --config 1.conf --shard 1 --yes
try "its former member is damaged" "$T_PROGS/badinode" "$old" nlink "$member" "$SERVERS_UUID"
try "... and it gets garbage" "$T_PROGS/garbage" 7 1.img 1
before=$(objects)
like "$(fsck --repair)" "note: shard 1 is not repaired, because its recovery has not taken effect.* 0 fixed.exit 4$" \
	"--repair leaves a member alone that a recovery replaces"
is "$(objects)" "$before" "... and deletes nothing"
start
try "the recovered shard has its files" cmp data a/v1/later
stop
like "$(fsck --repair)" "note: 7 objects .* kept until 'claudefs cluster accept'.* 0 fixed.exit 0$" \
	"garbage stays until the recovery is accepted"

try "shard 0 is restored from before shard 1" "$T_BIN/claudefs" meta restore --config 1.conf --yes saved
before=$(objects)
like "$(fsck --repair)" "note: a journal of shard 1 is skipped.* 0 fixed.exit 0$" "--repair names the shard that it cannot check"
is "$(objects)" "$before" "... and deletes nothing"
done_testing
