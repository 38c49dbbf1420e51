#!/bin/bash
# A new data drive that hangs while it loads does not keep an established server down. A journal
# drive does, but the log names it, and SIGTERM ends the wait.
# timeout: 300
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
. "$T_TOP/selftests/lib/failures/slow_disk.sh"
cleanup slow_disk_unplug

logs() { wait_for 30 grep -q "$1" claudefsd1.log; }
is_up() { claudefs target ls "$CLUSTER_ADDR" | grep -Eq "^ *$1 .* up"; }

two_disks 1 ''
for disk in 7 8; do
	SERVER_SIZE=256M slow_disk_format "$disk"
	cleanup slow_disk_repair "$disk"
done
configure 1 7.img
server_start 1
health_expect healthy 0 1
write_files old
servers_stop 1

configure 1 7.img 8.img
slow_disk_hang_writes 8
server_start 1
try "the server starts without the new drive" wait_for 30 says 1 '8\.img is missing or unreadable'
slow_disk_repair 8
try "and uses it once it answers" wait_for 30 is_up 8
health_expect healthy 0 1
write_files new
servers_stop 1

slow_disk_hang_writes 7
slow_disk_hang_writes 8
server_start 1
try "the log names the journal drive" logs '7\.img hangs: this server cannot start'
kill "$(cluster_pid server1)"
try "SIGTERM ends the start" logs 'stopped while starting.*7\.img'
try "the stop waits for neither drive" logs 'still being loaded.*ending'
slow_disk_repair 7
slow_disk_repair 8
cluster_reap server1 1
server_start 1
health_expect healthy 0 1
nodes_verify "the files are intact"
servers_stop 1
done_testing
