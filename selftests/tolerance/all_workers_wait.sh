#!/bin/bash
# More readers wait for storage than the mount has workers. An ordinary user can still list, stat and
# create files, and kill some of the readers. The others get their data after the outage.
# lane: long
# parallel: idle
# shellcheck source=selftests/lib/tap.sh
. "$T_TOP/selftests/lib/tap.sh"
# shellcheck source=selftests/tolerance/lib.sh
. "$T_TOP/selftests/tolerance/lib.sh"

READERS=100 KILLED=80
as_user=(setpriv --reuid 65534 --regid 65534 --clear-groups)
succeeds() { # WHAT COMMAND...: as the user, in the mount. It may be unkillable, so it is not awaited
	env -C a "${as_user[@]}" "${@:2}" >/dev/null &
	wait_for 10 tap_gone $! && wait $!
	is $? 0 "$1"
}
all_gone() { for pid; do tap_gone "$pid" || return; done; }
status_has() { # EXPRESSION
	timeout "$(slow 10)" claudefs status --json a | python3 -c "import json, sys
s = json.load(sys.stdin)
sys.exit(not ($1))"
}

nodes_separate "copies = 2" 4 5
head -c 256K /dev/urandom >data
cluster_mount a
mkdir -m 777 a/other
for ((i = 0; i < READERS; i++)); do cp data "a/$i"; done
cluster_umount a
cluster_mount a workers_max=8,uring=off
for ((i = 0; i < READERS; i++)); do
	"${as_user[@]}" sh -c 'kill -STOP $$; exec dd iflag=direct bs=256K count=1 status=none' \
		<"a/$i" >"read$i" &
	readers+=($!)
	wait_for 30 tap_suspended $! || not_ok "reader $i has opened its file"
done
servers_stop 4 5

kill -CONT "${readers[@]}"
try "the readers have taken all workers, and status says that they wait" wait_for 30 \
	status_has "s['overflowed'] >= 50 and s['storage_wait']['reads']"
succeeds "a directory is listed" ls -l
succeeds "a file is created" touch other/new
succeeds "statfs answers" stat -f .
kill -KILL "${readers[@]:0:KILLED}"
try "killed readers exit" wait_for 30 all_gone "${readers[@]:0:KILLED}"
succeeds "a file is renamed" mv other/new other/renamed

for i in 4 5; do server_start $i; done
wait "${readers[@]}" 2>/dev/null
intact=0
for ((i = KILLED; i < READERS; i++)); do ! cmp -s data "read$i" || intact=$((intact + 1)); done
is $intact $((READERS - KILLED)) "the other readers get their data"
cluster_umount a
servers_stop
cluster_end
done_testing
