#!/bin/bash
# A snapshot or clone that lacks a stalled client's data says so, also on an added shard.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

LEASE_MS=$(slow 3000) commands_begin
cluster_mount stalled writeback_delay=3600
try "a shard is added" claudefs shard add "$CLUSTER_ADDR"
claudefs volume create --shard 0 b/v0
claudefs volume create --shard 1 b/v1
mkdir b/idle

has_stopped() { ! grep -h '^State:' "/proc/$(cluster_pid stalled)"/task/*/status | grep -qv stopped; }
# The close of an inherited descriptor would wait for the stopped client.
stall() { # DIR: the client stops with dirty data there
	python3 -c '
import os, signal, sys, time
file = os.open(f"stalled/{sys.argv[1]}/file", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.write(file, b"dirty\n")
os.kill(int(sys.argv[2]), signal.SIGSTOP)
while "stopped" not in open(f"/proc/{sys.argv[2]}/status").read():
    time.sleep(0.005)
os.mknod("stopped")
while not os.path.exists("resumed"):
    time.sleep(0.05)
os.fsync(file)' "$1" "$(cluster_pid stalled)" &
	writer=$!
	wait_for 30 rm stopped
	wait_for 30 has_stopped
}
resume() { kill -CONT "$(cluster_pid stalled)" && touch resumed && wait "$writer" && rm resumed; }
marks() { claudefs snapshot ls --json "$1" | json '[(s["name"], s["incomplete"]) for s in j["snapshots"]]'; }

for volume in v0 v1; do
	stall $volume
	is "$(claudefs snapshot create --json b/idle $volume | json 'j["incomplete"]')" False \
		"a snapshot of another directory is complete"
	like "$(claudefs snapshot create b/$volume one 2>&1)" "warning: it is incomplete" "$volume: the command warns"
	resume
	is "$(claudefs snapshot create b/$volume two 2>&1)" "b/$volume/.snap/two" "but not once the client is back"
	is "$(marks b/$volume)" "[('one', True), ('two', False)]" "only the first one is marked"
	is "$(cat b/$volume/.snap/{one,two}/file)" dirty "and lacks the data"
done
like "$(claudefs snapshot ls b/v0)" '\(incomplete\) b/v0/.snap/one' "the table shows it"

stall v0
like "$(claudefs clone b/v0 b/copy 2>&1)" "warning: it is incomplete" "a clone warns too"
resume
stall v0
refused "lost its lease" "a move is refused" claudefs volume move --yes --json --force b/v0 --shard 1
resume
is "$(wc -l <b/v0/file)" 3 "so that no write is lost"

# The parent's snapshot waits for the client's eviction, before the home's cut begins.
mkdir b/homes
claudefs volume auto b/homes
claudefs volume create --shard 0 b/homes/user
ls -a stalled/homes stalled/homes/.snap >/dev/null
stall homes/user
like "$(claudefs snapshot create b/homes one 2>&1)" "warning: it is incomplete" "a snapshot of all homes warns"
is "$(marks b/homes/user)" "[('one', True)]" "and the home's is marked"
resume
cluster_umount stalled
commands_end
