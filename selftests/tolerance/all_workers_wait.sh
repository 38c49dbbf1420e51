#!/bin/bash
# More readers wait than a mount has workers: for storage, or for another mount's files. An ordinary
# user can still list, stat and create files, and kill some of the readers. The others get their data
# after the outage, or time out together under softerr.
# lane: long
# parallel: idle
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"

READERS=100 KILLED=80 SOFT_READERS=40 FOLLOWERS=12
as_user=(setpriv --reuid 65534 --regid 65534 --clear-groups)
succeeds() { # WHAT COMMAND...: as the user, in a mount. It may be unkillable, so it is not awaited
	env -C "${MOUNT:-a}" "${as_user[@]}" "${@:2}" >/dev/null &
	wait_for 10 tap_gone $! && wait $!
	is $? 0 "$1"
}
start_reader() { # FILE OUTPUT: it has opened the file, and is stopped
	"${as_user[@]}" sh -c 'kill -STOP $$; exec dd iflag=direct bs=256K count=1 status=none' \
		<"$1" >"$2" 2>&1 &
	wait_for 30 tap_suspended $! || not_ok "the reader has opened $1"
}
all_gone() { for pid; do tap_gone "$pid" || return; done; }
status_has() { # MOUNT EXPRESSION
	timeout "$(slow 10)" claudefs status --json "$1" | python3 -c "import json, sys
s = json.load(sys.stdin)
sys.exit(not ($2))"
}

nodes_separate "copies = 2" 4 5
head -c 256K /dev/urandom >data
cluster_mount a
mkdir -m 777 a/other
for ((i = 0; i < READERS; i++)); do cp data "a/$i" && mkdir -m 777 "a/other/$i"; done
cluster_umount a
cluster_mount a workers_max=8,uring=off
cluster_mount soft workers_max=3,uring=off,softerr,timeo=4
cluster_mount follower workers_max=8,uring=off
cluster_mount writer
for ((i = 0; i < READERS; i++)); do
	start_reader "a/$i" "read$i"
	readers+=($!)
done
for ((i = 0; i < SOFT_READERS; i++)); do
	start_reader "soft/$i" "soft$i"
	soft_readers+=($!)
done
for ((i = 0; i < FOLLOWERS; i++)); do
	touch "writer/log$i"
	start_reader "follower/log$i" "followed$i"
	followers+=($!)
done
servers_stop 4 5

kill -CONT "${readers[@]}"
try "the readers have taken all workers, and status says that they wait" wait_for 30 \
	status_has a "s['overflowed'] >= 50 and s['storage_wait']['reads']"
succeeds "a directory is listed" ls -l "$((READERS - 1))" other
queued=$(claudefs status --json a | json_print s 's["overflowed"]')
for i in 1 2 3; do suspend_pid "$(cluster_pid "server$i")"; done
for ((i = 0; i < READERS; i++)); do
	"${as_user[@]}" mkdir "a/other/$i/new" &
	makers+=($!)
done
try "more calls wait for the leader than the reserve has workers" wait_for 30 \
	status_has a "s['overflowed'] >= $queued + 50"
for i in 1 2 3; do kill -CONT "$(cluster_pid "server$i")"; done
try "they all end when it answers" wait_for 30 all_gone "${makers[@]}"
succeeds "a file is created" touch other/new
succeeds "statfs answers" stat -f .
kill -KILL "${readers[@]:0:KILLED}"
try "killed readers exit" wait_for 30 all_gone "${readers[@]:0:KILLED}"
succeeds "a file is renamed" mv other/new other/renamed

# If each had its own timeout after the queue, they would take twenty of them.
kill -CONT "${soft_readers[@]}"
try "queued readers time out under softerr" wait_for 20 all_gone "${soft_readers[@]}"
is "$(cat soft[0-9]* | grep -c 'timed out')" $SOFT_READERS "... and each says so"

for ((i = 0; i < FOLLOWERS; i++)); do dd if=data of="writer/log$i" bs=256K conv=notrunc status=none; done
kill -CONT "${followers[@]}"
try "the readers of unstored files have taken all workers of their mount" wait_for 30 \
	status_has follower "s['overflowed'] and s['storage_wait']['writes']"
MOUNT=follower succeeds "it still creates a directory" mkdir other/followed

for i in 4 5; do server_start $i; done
wait "${readers[@]}" "${followers[@]}" "${soft_readers[@]}" 2>/dev/null
try "a follower gets the written data" cmp data followed0
intact=0
for ((i = KILLED; i < READERS; i++)); do ! cmp -s data "read$i" || intact=$((intact + 1)); done
is $intact $((READERS - KILLED)) "the other readers get their data"
for name in a soft follower writer; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
