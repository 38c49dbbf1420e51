#!/bin/bash
# health warns of a nearly full cluster, and calls a full one degraded.
# lane: long
# timeout: 300
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

health() { claudefs health "$CLUSTER_ADDR" && echo "exit 0" || echo "exit $?"; }
says() { [[ $(health) =~ $1 ]]; }
expect() { # WHAT REGEX
	if wait_for 15 says "$2"; then ok "$1"; else not_ok "$1" "$(health && df a)"; fi
}

cluster_start 512M
cluster_mount a
expect "an empty cluster is healthy" "healthy.*exit 0"
fallocate -l $(($(df -B1 --output=avail a | tail -n 1) * 93 / 100)) a/reserved
expect "a nearly full one has a warning" "healthy.*the cluster is nearly full.*exit 0"
like "$(dd if=/dev/urandom of=a/rest bs=1M conv=fsync 2>&1)" "No space" "a writer fills it"
expect "a full one is degraded" "degraded.*the cluster is full.*exit 1"
rm a/reserved a/rest
expect "deleting files ends that" "healthy.*exit 0"
lacks "... and the warning" full claudefs health "$CLUSTER_ADDR"
cluster_end
done_testing
