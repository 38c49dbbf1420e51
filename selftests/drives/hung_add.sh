#!/bin/bash
# A server goes on serving while a drive that is being added does not answer.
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
has_opened() { find "/proc/$(cluster_pid server1)/fd" -lname '*/7.img' | grep -q .; }

two_disks 1 ''
server_start 1
health_expect healthy 0 1
write_files old
SERVER_SIZE=256M slow_disk_format 7
slow_disk_delay 7 3600000
cleanup slow_disk_delay 7 0
configure 1 1.img 1.data 7.img
truncate -s 256M other.img
claudefs target add --config 1.conf "$T_DIR/other.img" >add.log 2>&1 &
adding=$!
try "the server opens the hung drive" wait_for 30 has_opened
try "and still answers" timeout "$(slow 20)" claudefs status "$CLUSTER_ADDR"
slow_disk_delay 7 0
wait "$adding"
is "$?" 0 "the command ends when the drive answers"
try "the drive is attached" grep -q 'target 7 on .* is attached' claudefsd1.log
nodes_verify "the files are intact"
servers_stop 1
done_testing
