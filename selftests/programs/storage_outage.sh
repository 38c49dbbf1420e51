#!/bin/bash
# An ordinary user's PostgreSQL, make and a checkpointing job pass their own checks through an outage
# of all three storage nodes, while a second mount follows their files. The outage lasts 90 s, or
# 15 minutes with T_LONG=1.
# lane: long
# parallel: yes
# timeout: 1500
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/tolerance/lib.sh"
postgres_bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin 2>/dev/null | sort -V | tail -n 1)
[ -x "$postgres_bin/initdb" ] || skip_all "no PostgreSQL in /usr/lib/postgresql"
as_user=(setpriv --reuid postgres --regid postgres --init-groups)
"${as_user[@]}" test -x "$T_DIR" || skip_all "user postgres cannot reach $T_DIR"
SERVER_SIZE=2G
declare -A pids

start() { # PROGRAM MOUNT
	HOME=$T_DIR/control PATH=$postgres_bin:$PATH "${as_user[@]}" python3 - "$1" "$2/home" control \
		<"$T_TOP/selftests/programs/outages.py" >"$1.log" 2>&1 &
	pids[$1]=$!
	cleanup stop_pid $!
}
rounds_of() { cat "control/$1.round" 2>/dev/null || echo 0; }
reached_or_ended() { (($(rounds_of "$1") >= $2)) || ! kill -0 "${pids[$1]}"; } # PROGRAM ROUND
all_advance() { # WHEN
	local name round
	for name in "${!pids[@]}"; do
		round=$(($(rounds_of "$name") + 1))
		wait_for 240 reached_or_ended "$name" $round
		try "$name completes a round $1" test "$(rounds_of "$name")" -ge $round ||
			diag "$(tail "$name.log")"
	done
}

nodes_separate "copies = 2" 4 5 6
for name in a b; do cluster_mount $name; done
install -d -o postgres a/home control
for name in postgres make checkpoints; do start $name a; done
all_advance "at first"
start follower b
all_advance "with a follower"

for i in 4 5 6; do
	kill -KILL "$(cluster_pid "server$i")"
	cluster_reap "server$i" 137
done
sleep "$(long 90 900)"
like "$(claudefs status a)" "writes wait for targets that are down" "status says why they wait"
for i in 4 5 6; do server_start $i; done
all_advance "after the outage"

touch control/stop
for name in "${!pids[@]}"; do
	wait "${pids[$name]}"
	is $? 0 "$name ends without an error" || diag "$(tail "$name.log")"
done
lacks "no mount was evicted" "fenced|is silent" cat claudefsd{1,2,3}.log
lacks "no data went to a recovery directory" recovered/ find cache-a cache-b
for name in a b; do cluster_umount $name; done
servers_stop
cluster_end
done_testing
