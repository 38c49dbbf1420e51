#!/bin/bash
# A backup of three shards runs side by side, counts however long its files take, leaves nothing
# when it is interrupted, and fails if a later one overtakes it or the state is damaged.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"
. "$T_TOP/selftests/lib/failures/hold.sh"

SERVER_SIZE=512M
hold_backup() { # CALL THREADS
	hold_start "$1" meta backup out/meta "$NODES_ADDR"
	try "$2 shards are in $1 at once" wait_for 30 hold_has "$2"
}
interrupt() { kill "-$1" "$hold_pid" && { wait "$hold_pid" 2>/dev/null || true; }; }
files() { find out -mindepth 1 -printf '%f\n' | sed 's/partial-.*/partial/' | LC_ALL=C sort | xargs; }
change() { mktemp -d a/XXXX && mktemp -d a/v1/XXXX && mktemp -d a/v2/XXXX; } >/dev/null
ALL="meta meta.shard1 meta.shard2"

shards_five_nodes ""
hold_begin
cluster_mount a
shards_volumes a 1 2

hold_backup fwrite 3
sleep 17 # longer than a leader waits for a silent command
hold_finish "^0 saved" "a backup whose disk stalls succeeds"
is "$(files)" "$ALL" "... and leaves only its files"

hold_backup fsync 3
change
try "another backup runs during its fsync" cfs meta backup other "$NODES_ADDR"
hold_finish "^1 .*does not count as the latest backup: a later one" "the overtaken one fails"
hold_backup fsync 3
change
try "a later one takes the same name" cfs meta backup out/meta "$NODES_ADDR"
sums=$(sha256sum out/*)
hold_finish "^1 .*a later backup has been saved as out/meta" "the overtaken one fails"
is "$(sha256sum out/*)" "$sums" "... and replaces nothing"
cluster_umount a

hold_backup fsync 3
leader=$(servers_leader)
servers_stop "$leader"
server_start "$leader"
try "all shards have leaders again" wait_for 60 shards_are "[row['up'] for row in s.values()]" "[True, True, True]"
hold_finish "^0 saved" "a backup counts after a restart of the leader"

hold_backup fsync 3
interrupt KILL
is "$(files)" "$ALL" "SIGKILL leaves no file"
NO_TMPFILE=1 hold_backup fsync 3
interrupt TERM
is "$(files)" "$ALL" "nor does SIGTERM without O_TMPFILE"
NO_TMPFILE=1 hold_backup fsync 3
try "a backup beside it" cfs meta backup out/meta "$NODES_ADDR"
interrupt KILL
is "$(files)" "$(echo .claudefs-partial{,,}) $ALL" "... spares its files, which SIGKILL then leaves"
try "the next backup" cfs meta backup out/meta "$NODES_ADDR"
is "$(files)" "$ALL" "... removes them"
TMPDIR=$T_DIR/out hold_start fwrite meta lost "$NODES_ADDR"
try "meta lost downloads all shards at once" wait_for 30 hold_has 3
interrupt KILL
is "$(files)" "$ALL" "... and leaves no file either"

# An image of several pieces is still open when its first write stalls.
cluster_mount a
head -c 1M /dev/urandom | split -b 4000 - a/small
cluster_umount a
hold_backup fwrite 3
cfs meta lost "$NODES_ADDR" >lost.log &
lost_pid=$!
try "meta lost waits for a backup" wait_for 30 grep -q "waiting for a backup of shard 0" lost.log
hold_finish "^0 saved" "... which succeeds"
wait "$lost_pid"
is $? 0 "... and so does meta lost"

# The leader may find the damage by itself first, and then another server sends a sound image.
cluster_mount a
mkdir a/sound-name
cluster_umount a
try "a backup has a new name" cfs meta backup out/meta "$NODES_ADDR"
leader=$(servers_leader)
try "the leader's state gets a wrong bit there" python3 -c 'import mmap, re, sys
with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as state:
    for place in [match.start() for match in re.finditer(b"sound-name", state)]:
        state[place] ^= 1' "state$leader/shard0/data.mdb"
cfs meta backup out/meta "$NODES_ADDR" >damaged.log || diag "$(cat damaged.log)"
is "$(grep -ao '.ound-name' out/meta | sort -u)" sound-name "no backup has that bit"
servers_kill
SERVERS=()
done_testing
