#!/bin/bash
# A server whose journal's drive fails its writes for a while starts again by itself, and has lost
# nothing.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/failures/slow_disk.sh"

server_format() { slow_disk_format "$1"; }

SERVER_SIZE=256M CLUSTER_ADDR=127.0.0.1:9511
cleanup slow_disk_unplug
servers_begin
server_make 1 ''
try "the server starts" wait_for 30 servers_led
cluster_mount a
echo before >a/file
sync a/file
slow_disk_fail_writes 1
mkdir a/during &
writer=$!
try "it fails, and will start again" wait_for 60 grep -q 'the server starts again' claudefsd1.log || exit
try "the reason is an I/O error" grep -q 'Input/output error' claudefsd1.log
slow_disk_repair 1
try "it serves once the drive works" wait_for 60 servers_led || exit
wait "$writer"
is $? 0 "the waiting call succeeds"
cluster_umount a
cluster_mount b
is "$(echo b/*) $(cat b/file)" "b/during b/file before" "nothing is lost"
cluster_umount b
servers_stop
done_testing
