#!/bin/bash
# An ordinary user's PostgreSQL, SQLite, git, make and a checkpointing job pass their own checks
# through outages of 5, 40 and 300 s and the leader's death. Meanwhile a second mount creates files
# in their parent directory.
# lane: long
# parallel: yes
# timeout: 1500
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
cluster_real || skip_all "there is no client to cut off"
postgres_bin=$(find /usr/lib/postgresql -maxdepth 2 -name bin 2>/dev/null | sort -V | tail -n 1)
[ -x "$postgres_bin/initdb" ] || skip_all "no PostgreSQL in /usr/lib/postgresql"
as_user=(setpriv --reuid postgres --regid postgres --init-groups)
"${as_user[@]}" test -x "$T_DIR" || skip_all "user postgres cannot reach $T_DIR"

host=4
NETNS_SERVERS+=("$host")
netns_begin
netns_three
MOUNT_NETNS=${netns_holders[host]} cluster_mount a
cluster_mount b
install -d -o postgres a/home control

programs=(postgres sqlite git make checkpoints)
declare -A pids
for name in "${programs[@]}"; do
	HOME=$T_DIR/control PATH=$postgres_bin:$PATH "${as_user[@]}" python3 - "$name" a/home control \
		<"$T_TOP/selftests/programs/outages.py" >"$name.log" 2>&1 &
	pids[$name]=$!
	cleanup stop_pid $!
done
create_files() {
	local n=0
	until [ -e control/stop ]; do
		echo other >"b/home/other$n" || return
		n=$((n + 1))
		sleep 0.5
	done
}
create_files >other.log 2>&1 &
pids[other]=$!
cleanup stop_pid $!

advanced_or_ended() { [ -e "control/$1.round" ] || ! kill -0 "${pids[$1]}"; }
all_advance() { # WHEN
	local name
	rm -f control/*.round
	for name in "${programs[@]}"; do
		wait_for 240 advanced_or_ended "$name"
		try "$name completes a round $1" test -e "control/$name.round" || diag "$(tail "$name.log")"
	done
}
outage() { # SECONDS
	netns_fault partition $host
	sleep "$1"
	(($1 < 40)) || try "the other mount works in an outage of $1 s" timeout 60 touch "b/home/during$1"
	netns_heal
	all_advance "after an outage of $1 s"
}

all_advance "at first"
for seconds in 5 40 300; do outage $seconds; done
leader=$(netns_pick leader)
netns_fault kill "$leader"
all_advance "after the leader's death"
netns_recover kill "$leader"

netns_fault partition $host
leader=$(netns_pick leader)
netns_fault kill "$leader"
sleep 25
netns_heal
all_advance "after both at once"
netns_recover kill "$leader"

touch control/stop
for name in "${programs[@]}" other; do
	wait "${pids[$name]}"
	is $? 0 "$name ends without an error" || diag "$(tail "$name.log")"
done
for name in a b; do cluster_umount $name; done
servers_stop
try "fsck finds nothing wrong" server_fsck 1
cluster_end
done_testing
