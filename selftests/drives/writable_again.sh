#!/bin/bash
# A data drive whose writes fail during the start returns to full use by itself.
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

two_disks 1 ''
SERVER_SIZE=256M slow_disk_format 7
cleanup slow_disk_repair 7
configure 1 1.img 1.data 7.img
server_start 1
health_expect healthy 0 1
write_files old
servers_stop 1

slow_disk_fail_writes 7
server_start 1
try "health names it" wait_for 30 says 1 'target 7 cannot be written'
nodes_verify "its files are readable"
write_files meanwhile
cluster_mount b
read_until_told() {
	local file
	until [ -e enough ]; do
		for file in b/old*; do
			dd if="$file" of=/dev/null bs=1M iflag=direct status=none || return
		done
		sleep 0.2
	done
}
read_until_told &
reader=$!
slow_disk_repair 7
health_expect healthy 0 1
touch enough
wait "$reader"
is "$?" 0 "a reader sees no error while the drive is opened anew"
cluster_umount b
write_files new
cluster_kill9 server1
server_start 1
health_expect healthy 0 1
nodes_verify "all files survive a crash"
servers_stop 1

rm -r state1
SERVERS=()
members=$'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513\ncopies = 2'
for i in 1 2 3; do two_disks "$i" "$members"; done
SERVER_SIZE=256M slow_disk_format 8
configure 3 3.img 8.img
for i in 1 2 3; do server_start "$i"; done
health_expect healthy 0 1
write_files old
servers_stop 3
slow_disk_fail_writes 8
server_start 3
try "with replicas, health names it" wait_for 30 says 3 'target 8 cannot be written'
slow_disk_repair 8
health_expect healthy 0 1
lacks "the server's other drives stay open" 'starting anew' cat claudefsd3.log
nodes_verify "the files are intact"
servers_stop 1 2 3
done_testing
