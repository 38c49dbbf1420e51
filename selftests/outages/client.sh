#!/bin/bash
# kill -9 of one client under load, three times (in the gate once; T_LONG=1: ten; T_KILLS=n). The other mount goes on: within the lease time it gets at what the
# dead one held. All that was acknowledged is there, seen from the other mount and from a new one.
# lane: gate,long
# timeout: 500
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/failures/load.sh"
cluster_real || skip_all "there is no client to kill"

if in_gate; then LEASE_MS=4000 T_KILLS=${T_KILLS-1}; fi
cluster_start
cluster_mount a
cluster_mount b
kills=${T_KILLS-$(long 3 10)}
for ((round = 1; round <= kills; round++)); do
	load_start "$round" a b a b
	load_advances "$round" "the load runs" 0 1 2 3
	nap 0 15
	cluster_kill9 a
	# what the dead client held: its directories and files
	try "round $round: everything of the dead client can be read and changed" timeout "$(slow 60)" sh -c \
		"cat '$T_DIR/b/$round.0'/[fl]* '$T_DIR/b/$round.2'/[fl]* >/dev/null && chmod 700 '$T_DIR/b/$round.0' '$T_DIR/b/$round.2'"
	is "$(cluster_status 's["shard"]["fenced"]')" "$round" "round $round: the dead client is evicted, and no other"
	cluster_mount a
	load_advances "$round" "the other mount goes on" 1 3
	load_stop "$round" 3 0 3 0
	load_check "$round" b
	load_check "$round" a
done
collected() { [ "$(cluster_status 's["shard"]["sessions"], s["garbage_pending"]')" = "2 False" ]; }
try "garbage collection finishes" wait_for 120 collected
diag "$("$T_BIN/claudefs" status --json "$CLUSTER_ADDR" | grep -o "\"scrubbed_objects\": *[0-9]*")"
load_final
garbage=$("$T_BIN/claudefs" fsck --json --config "$T_DIR/claudefsd.conf" | grep -o '"unreferenced_objects": *[0-9]*')
is "${garbage##*[: ]}" 0 "the server has deleted all that dead clients never committed"
done_testing
