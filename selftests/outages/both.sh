#!/bin/bash
# kill -9 of the server and of a client at once, under load, three times (T_LONG=1: ten; T_KILLS=n): as after a power cut of the machine they
# ran on, but for the page cache. All that was acknowledged is there; the surviving mount goes on.
# lane: long
# timeout: 500
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/failures/load.sh"
cluster_real || skip_all "there is no server to kill"

cluster_start
cluster_mount a
cluster_mount b
kills=${T_KILLS-$(long 3 10)}
for ((round = 1; round <= kills; round++)); do
	load_start "$round" a b a b
	load_advances "$round" "the load runs" 0 1 2 3
	nap 0 15
	if [ $((round % 2)) = 0 ]; then
		cluster_kill9 a
		cluster_kill9 server
	else
		cluster_kill9 server
		cluster_kill9 a
	fi
	nap 0 10
	cluster_restart
	cluster_mount a
	load_advances "$round" "the surviving mount goes on" 1 3
	load_stop "$round" 3 0 3 0
	load_check "$round" a
	load_check "$round" b
done
load_final
done_testing
