#!/bin/bash
# fsck --repair does for an added shard what it does for shard 0: it corrects counts, gives files
# without a name one in /lost+found, and deletes garbage. The server then starts from the repair.
# lane: gate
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
damage() { "$T_PROGS/badinode" "$1" "$2" "$3" "$SERVERS_UUID"; } # INODE HOW DIRECTORY
found() { cmp "$1" a/lost+found/shard1#*/"$2"; } # ORIGINAL NAME

servers_begin
SERVER_SIZE=512M server_make 1 "" "lease_ms = 3000"
try "the server starts" wait_for 60 servers_led
is "$(shard add)" "shard 1 runs on node 1" "it takes a shard"
cluster_mount a
shards_volumes a 1
mkdir a/v1/dir
for name in root linked nameless inside; do head -c 200000 /dev/urandom >$name; done
cp root a/
cp linked nameless a/v1/
cp inside a/v1/dir/
read -r root linked nameless dir < <(stat --printf '%i ' a/root a/v1/{linked,nameless,dir})
cluster_umount a
servers_stop
like "$(fsck)" ": 0 errors, 0 fixed.exit 0$" "it is clean"

member=$(echo state1/member-*)
try "a link count of shard 0 is damaged" damage "$root" nlink state1
try "... and one of shard 1" damage "$linked" nlink "$member"
try "a file of shard 1 loses its name" damage "$nameless" name "$member"
try "... and so does a directory" damage "$dir" name "$member"
try "shard 1 gets garbage" "$T_PROGS/garbage" 7 1.img 1
out=$(fsck)
like "$out" "error: metadata: inode $root: nlink is 4, counted 1.*exit 4$" "fsck reports the fault of shard 0"
like "$out" "error: metadata of shard 1: inode $linked: nlink is 4, counted 1" "... the link count on shard 1"
like "$out" "error: metadata of shard 1: inode $nameless: no entry leads to it" "... the file"
like "$out" "note: 7 objects .* belong to no file" "... and the garbage"
is "$(fsck)" "$out" "... and changes nothing"

out=$(fsck --repair)
like "$out" "fixed: metadata: inode $root: nlink.*: 0 errors, .*exit 1$" "--repair leaves no error"
like "$out" "fixed: metadata of shard 1: inode $linked: nlink" "it repairs shard 1"
like "$out" "fixed: 7 objects .* deleted" "... and deletes its garbage"
like "$(fsck --repair)" "^cluster .*: 0 errors, 0 fixed.exit 0$" "nothing is left to repair"
is "$(find state1 -name 'fsck*')" "" "no scratch directory is left"

server_start 1
try "the server starts again" wait_for 60 servers_led
cluster_mount a
is "$(stat --printf '%h ' a/root a/v1/linked)" "1 1 " "both link counts are right"
try "the file of shard 0 is intact" cmp root a/root
try "... and that of shard 1" cmp linked a/v1/linked
try "the file without a name appears in /lost+found" wait_for 30 found nameless "$(printf '#%x' "$nameless")"
try "... and so does the directory" found inside "$(printf '#%x' "$dir")/inside"
try "the repaired shard takes changes" sh -c 'mv a/lost+found/shard1#*/#*/inside a/v1/ && cmp inside a/v1/inside'

# The mount outlives the server, and may yet commit what it has written.
objects() { "$T_BIN/claudefs" fsck --json --config 1.conf | grep -oP '"objects": *\K[0-9]+'; }
mapfile -t sessions < <("$T_BIN/claudefs" client ls "$CLUSTER_ADDR" | awk 'NR > 1 { print $1 }')
is ${#sessions[@]} 2 "the mount has a session on each shard"
servers_stop
for session in "${sessions[@]}"; do
	GARBAGE_SESSION=$session try "session $session has uncommitted objects" "$T_PROGS/garbage" 3 1.img
done
before=$(objects)
like "$(fsck --repair)" "^cluster .*: 0 errors, 0 fixed.exit 0$" "--repair does not take them for garbage"
is "$(objects)" "$before" "... and keeps them"
server_start 1
cluster_umount a
servers_stop
like "$(fsck)" ": 0 errors, 0 fixed.exit 0$" "it is clean in the end"
done_testing
