#!/bin/bash
# Calls that wait for a frozen client share a few connections, and leave workers, credits and slots
# for other calls, even if they outnumber the slots. Afterwards the spare connections close.
# lane: ci
# parallel: idle
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "there is no client to stop"
(($(ulimit -Hn) >= 4096 && $(awk '/^MemTotal/ {print $2}' /proc/meminfo) >= 4 << 20)) ||
	skip_all "this machine is too small for 400 workers"

of_mount() { CLUSTER_ADDR=./a cluster_status "$1"; }
links() { of_mount 'sum(l["use"] != "data" for l in s["links"])'; }
links_at_most() { [ "$(links)" -le "$1" ]; }
mutations() { of_mount '{op.lower(): n for op, n in s["requests"].items()}["mknode"]'; }
begun() { [ "$(mutations)" -ge $((before + $1)) ]; }
create() { # TOTAL PATH...
	python3 "$T_TOP/selftests/lib/waiters.py" create "${@:2}" &
	waiters+=($!)
	try "$1 calls wait" wait_for 30 begun "$1"
}
unrelated() { mkdir a/other/dir && echo text >a/other/dir/file && sync a/other/dir/file; }

LEASE_MS=300000 cluster_start
cluster_mount a
cluster_mount b
mkdir -p a/job/{1..400} a/other
echo text >a/other/file
find b/job >/dev/null
before=$(mutations) waiters=()
suspend_pid "$(cluster_pid b)"

create 64 a/job/{1..64}/out
try "on at most 4 connections" links_at_most 4
create 400 a/job/{65..400}/out
try "on at most 8" links_at_most 8
export -f unrelated
try "other calls proceed" timeout "$(slow 30)" bash -c unrelated
is "$(jobs -rp | grep -cxF "${waiters[0]}"$'\n'"${waiters[1]}")" 2 "while those still wait"

kill -CONT "$(cluster_pid b)"
wait "${waiters[0]}" && wait "${waiters[1]}"
is "$? $(find b/job -name out | wc -l)" "0 400" "then they all succeed"
try "the idle mount keeps 2 connections" wait_for 30 links_at_most 2
is "$(of_mount 's["sessions_lost"], s["connections_lost"]')" "0 0" "nothing was lost"
cluster_end
done_testing
