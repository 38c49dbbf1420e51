#!/bin/bash
# Metadata servers and a storage node gain disks at the same time, and replace live, dead and
# journal disks, with TLS. No object loses a replica to a planned replacement.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/disks.sh"

T_TLS=1 SERVER_SIZE=512M
nodes_three "copies = 2"
nodes_add_storage 4
cluster_mount a
health_write_files 60
nodes_sums a >sums
cluster_umount a

adders=()
for i in 1 2 3 4; do
	disk $i add --size 512M ${i}b.img >add$i.log &
	adders+=($!)
done
for i in 1 2 3 4; do wait "${adders[i - 1]}" || not_ok "server $i adds a disk" "$(<add$i.log)"; done
is "$(for i in 1 2 3 4; do disk_id ${i}b.img; done | sort | xargs)" "5 6 7 8" "four at once get four IDs"
for i in 1 2 3 4; do try "data moves to the disk of server $i" wait_for 60 disk_filled $i ${i}b.img; done
try "the cluster settles" wait_for 60 nodes_settled

CLAUDEFS_TLS=$T_DIR/tls/client disk_refused "a client's certificate" 'admin' 2 add --size 256M x.img
disk_refused "another server's target" 'belongs to node 3' 2 replace --size 256M 3 x.img
disk_refused "a running server's journal" 'target drain 2.*stop the server' 2 replace --size 256M 2 x.img

(while [ ! -e stop ]; do health_value 1 'h["objects"]["degraded"]'; done >degraded) &
watcher=$!
cleanup stop_pid $watcher
try "a metadata server replaces a live disk" disk 2 replace --size 512M "$(disk_id 2b.img)" 2c.img
try "the storage node replaces its first disk" disk 4 replace --size 512M 4 4c.img
touch stop
wait $watcher
is "$(sort -u degraded)" 0 "no object was degraded meanwhile"
is "$(disk_id 2b.img)$(disk_id 4.img)" "" "the old targets are gone"
rm 2b.img 4.img
try "the cluster settles" wait_for 60 nodes_settled

id=$(disk_id 3b.img)
rm 3b.img
try "a new disk takes the name of one that has failed" disk 3 replace --size 512M "$id" "$T_DIR/3b.img"
try "... and is rebuilt" wait_for 60 disk_filled 3 3b.img
try "the cluster settles" wait_for 60 nodes_settled
try "--abandon swaps a disk that is open" disk 3 replace --abandon --size 512M "$id" 3c.img
is "$(disk_id 3c.img)" "$id" "... under its ID"
is "$(for i in 1 2 3 4; do disks_starts $i; done | xargs)" "1 1 1 1" "no server has restarted"
try "the cluster settles" wait_for 60 nodes_settled

id=$(disk_id 4b.img)
servers_stop 4
rm 4b.img
server_start 4
try "the storage node starts without a disk" wait_for 30 disk_is "$(disk_id 4c.img)" up True
wait_for 30 disk_is "$id" device None
try "the dead disk is replaced" disk 4 replace --size 512M "$id" 4d.img
is "$(disk_id 4d.img) $(grep -c 4b.img 4.conf)" "$id 0" "... under its ID, and in its section"
try "the cluster is healthy again" wait_for 60 nodes_settled

servers_stop 2
disk_refused "a stopped server's readable disk" 'readable and has data' 2 replace --size 512M 2 2j.img
rm 2.img
try "a dead journal disk is replaced while its server is down" disk 2 replace --size 512M 2 2j.img
try "... also twice" disk 2 replace 2 2j.img
server_start 2
try "the cluster is healthy again" wait_for 120 nodes_settled

servers_stop
for i in 1 2 3 4; do server_start $i; done
try "all servers start with their new files" wait_for 60 nodes_settled
servers_stop 1
nodes_verify "the others have all data"
servers_stop 2 3 4
cluster_end
done_testing
