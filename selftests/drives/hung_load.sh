#!/bin/bash
# A data drive that shows its label, and then hangs while its store loads, blocks neither the start,
# nor changes of other disks, nor the stop.
# timeout: 300
# lane: long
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

two_disks 1 ''
SERVER_SIZE=256M slow_disk_format 7
cleanup slow_disk_repair 7
configure 1 1.img 1.data 7.img
server_start 1
health_expect healthy 0 1
write_files old
servers_stop 1

add_disk() { truncate -s 256M "$1" && claudefs target add --config 1.conf "$T_DIR/$1"; }
has_opened() { find "/proc/$(cluster_pid server1)/fd" -lname "*/$1" | grep -q .; }
has_closed() { ! has_opened "$1"; }

slow_disk_hang_writes 7
server_start 1
try "the server starts, and health names it" wait_for 30 says 1 '7\.img is missing or unreadable'
try "another disk is added" add_disk second.img
slow_disk_repair 7
health_expect healthy 0 1
nodes_verify "the drive is used once it answers"

SERVER_SIZE=256M slow_disk_format 8
cleanup slow_disk_repair 8
slow_disk_hang_writes 8
configure 1 1.img 1.data 7.img second.img 8.img
try "a new disk that hangs does not keep another from being added" add_disk third.img
configure 1 1.img 1.data 7.img second.img third.img
slow_disk_repair 8
try "the server releases it once it answers" wait_for 30 has_closed 8.img
servers_stop 1

slow_disk_hang_writes 7
server_start 1
try "the drive hangs again" wait_for 30 says 1 '7\.img is missing or unreadable'
kill "$(cluster_pid server1)"
try "the stop does not wait for it" wait_for 30 grep -q 'still being loaded.*ending' claudefsd1.log
slow_disk_repair 7
cluster_reap server1 1
server_start 1
health_expect healthy 0 1
nodes_verify "the files are intact"
servers_stop 1
done_testing
