#!/bin/bash
# A disk dies under a running server: its capacity drops to zero, as that of an NVMe drive whose
# controller has failed, or all its requests fail. It is replaced, and the server stops and starts.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/disks.sh"
. "$T_TOP/selftests/lib/failures/slow_disk.sh"

truncate -s 512M loop.img
loop=$(losetup -f --show loop.img) || skip_all "needs a loop device"
cleanup losetup -d "$loop"
cleanup slow_disk_unplug

write_files() { # DIRECTORY COUNT
	mkdir "a/$1" && head -c "$(($2 * 8))K" /dev/urandom | split -b 8K -a 4 - "a/$1/" && cluster_sync a
}
replace() { # SERVER ID FILE
	timeout "$(slow 90)" claudefs target --config "$1.conf" replace --size 512M "$2" "$3"
}
# A write between the two steps would extend the file again.
lose_capacity() { # SERVER FILE
	suspend_pid "$(cluster_pid "server$1")"
	sync "$loop" && truncate -s 0 "$2" && losetup -c "$loop"
	kill -CONT "$(cluster_pid "server$1")"
}
counts_many() { [ "$(health_value 1 'h["replicas"]["corrupt"] > 1024')" = True ]; }
stops_cleanly() { # SERVER
	servers_stop "$1"
	fails "server $1 stops without a request left" "" grep 'not stopped after' "claudefsd$1.log"
}

SERVER_SIZE=512M
nodes_three "copies = 2"
slow_disk_format 103
try "server 2 adds a block device" disk 2 add "$loop"
try "server 3 adds a disk" disk 3 add --force "$T_DIR/103.img"
shrinking=$(disks_where id "t['device'] == '$loop'") failing=$(disk_id 103.img)
cluster_mount a
try "the cluster settles" wait_for 60 nodes_settled
try "files are written" write_files kept 4000
try "and files to be deleted" write_files doomed 2000

slow_disk_break 103
# Those that are freed during the drain remain on this disk alone, and look uncommitted.
(for file in a/doomed/*; do rm "$file" && sleep 0.04; done) &
remover=$!
try "writes go on beside a disk that fails every request" write_files second 100
try "which cannot delete" wait_for 120 grep -q "target $failing did not delete" claudefsd{1,2,3}.log
try "and has more unreadable objects than its server reports one by one" wait_for 60 counts_many
try "it is replaced" replace 3 "$failing" 3new.img
wait "$remover"
try "the cluster is healthy again" wait_for 60 nodes_settled
stops_cleanly 3
server_start 3
try "... and after a restart" wait_for 60 nodes_settled

lose_capacity 2 loop.img
try "writes go on beside a disk without capacity" write_files third 100
try "its target is down" wait_for 30 disk_is "$shrinking" up False
stops_cleanly 2
server_start 2
try "the server starts without it" wait_for 60 disk_is 2 up True
try "it is replaced" replace 2 "$shrinking" 2new.img
is "$(disk_id 2new.img)" "$shrinking" "... under its ID"
try "the cluster is healthy again" wait_for 60 nodes_settled
is "$(disks_starts 2)" 2 "the server has not restarted by itself"

servers_stop 1
mv 1.img journal.img
loop=$(losetup -f --show journal.img)
cleanup losetup -d "$loop"
ln -s "$loop" 1.img
server_start 1
try "a journal is on a block device" wait_for 60 nodes_settled
lose_capacity 1 journal.img
try "writes go on when that loses its capacity" write_files fourth 100
try "its server waits for it" wait_for 30 grep -q 'not serving until it is back' claudefsd1.log
stops_cleanly 1
try "it is replaced" replace 1 1 1new.img
server_start 1
try "the cluster is healthy again" wait_for 60 nodes_settled

nodes_sums a >sums
is "$(wc -l <sums)" 4300 "all files are readable"
cluster_umount a
nodes_verify "... also from the targets"
servers_stop
cluster_end
done_testing
