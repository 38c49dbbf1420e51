#!/bin/bash
# A server starts without a data drive that is unusable, and takes it back without a restart.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511
two_disks 1 ''
server_start 1
health_expect healthy 0 1
write_files old

blank() { truncate -s 1G 1.data; }
shrunk() { head -c 2M good >1.data; }
unopenable() { mkdir 1.data; }

for fault in blank shrunk unopenable; do
	servers_stop 1
	mv 1.data good
	$fault
	like "$("$T_BIN/claudefsd" --check-config --config 1.conf 2>&1)" '1\.data' \
		"--check-config reports a drive that is $fault"
	server_start 1
	try "the server starts, and health names it" wait_for 30 says 1 '1\.data is missing or unreadable'
	rm -r 1.data
	mv good 1.data
	health_expect healthy 0 1
done
nodes_verify "the drive has come back three times"
servers_stop 1
done_testing
