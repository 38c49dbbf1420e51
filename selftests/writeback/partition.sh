#!/bin/bash
# A busy client is cut off from three servers, and evicted: once its requests are lost, and once the
# replies. Its programs wait, and then go on without an error. In the long lane the partition also
# outlasts the timeouts of a read from its targets, and with T_LONG=1 those of a write.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
cluster_real || skip_all "there is no client to evict"
host=4
NETNS_SERVERS+=("$host")
netns_begin
LEASE_MS=3000 netns_three
MOUNT_NETNS=${netns_holders[host]} cluster_mount a writeback_delay=3600
cluster_mount b

PYTHONPATH=$T_TOP/selftests/lib python3 -B "$T_TOP/selftests/writeback/partition.py" a b >results &
programs=$!
cleanup stop_pid $programs
try "the programs run" wait_for 120 test -e ready

partition() { # KIND LOG-LINE
	echo dirty >"a/$1"
	netns_fault "$1" $host
	[[ $2 != *eviction ]] || cluster_evict a
	cat "b/$1" >/dev/null # waits until the lease is revoked
	[ "$T_LANE" = gate ] || sleep "$(long 70 330)"
	rm ready
	netns_heal
	try "$1: the programs go on" wait_for 180 test -e ready
	is "$(sync "a/$1" && cat "b/$1")" dirty "$1: the recalled data is written back"
	try "$1: the log says '$2'" grep -q "$2" client-a.log
}
partition mute "is repeated after the eviction"
partition deaf "was applied before the eviction"
[ "$T_LANE" != long ] || partition deaf "resumes after an outage"

kill -TERM $programs
wait $programs
tap_from cat results
# The kernel hides a failed read-ahead by reading again.
is "$(grep -c "no good copy" client-a.log)" 0 "no read blamed the targets"
for name in a b; do cluster_umount $name; done
servers_stop
try "fsck accepts the replies of evicted sessions" server_fsck 1
cluster_end
done_testing
