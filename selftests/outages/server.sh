#!/bin/bash
# kill -9 of the server under load, three times (in the gate once; T_LONG=1: ten; T_KILLS=n). The mounts wait and go on by themselves: no call fails, open files,
# files without a name and locks survive, and all that was acknowledged is there, also after fsck and a new start.
# lane: gate,long
# timeout: 400
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/failures/load.sh"
cluster_real || skip_all "there is no server to kill"

if in_gate; then LEASE_MS=4000 T_KILLS=${T_KILLS-1}; fi
cluster_start
cluster_mount a
cluster_mount b
kills=${T_KILLS-$(long 3 10)}
for ((round = 1; round <= kills; round++)); do
	load_start "$round" a b a b -- --unsynced
	load_advances "$round" "the load runs" 0 1 2 3
	nap 0 20
	cluster_kill9 server
	nap 0 15
	cluster_restart
	load_advances "$round" "every process goes on after the restart" 0 1 2 3
	load_stop "$round" 0 0 0 0
	load_check "$round" b
done
load_check_all a
load_final
done_testing
