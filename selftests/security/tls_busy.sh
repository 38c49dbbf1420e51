#!/bin/bash
# A mount outlasts a server that is too busy to finish its first TLS handshake.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

export T_TLS=1
cluster_start
was_abandoned() { [ "$(ss -Htn state close-wait "sport = :${CLUSTER_ADDR##*:}")" ]; }
suspend_pid "$(cluster_pid server)"
(
	wait_for 60 was_abandoned && touch abandoned
	kill -CONT "$(cluster_pid server)"
) &
cluster_mount a
try "the first handshake timed out" test -e abandoned
try "the mount works" mountpoint -q a
cluster_end
done_testing
