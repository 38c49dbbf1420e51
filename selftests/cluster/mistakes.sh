#!/bin/bash
# Old, wiped, copied and failing disks in a cluster: it repairs itself or refuses, and neither health
# nor ok-to-stop overstates.
# lane: long
# timeout: 900
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

start() { for i; do server_start "$i"; done; }
settled() { try "$1" wait_for 120 nodes_settled; }
approved() { try "node $1 can be stopped" wait_for 60 node ok-to-stop "$1"; }
follower() { if [ "$(servers_leader)" = 2 ]; then echo 3; else echo 2; fi; }
replace() { # SERVER
	disk_format "$1.img" "$1"
	disk_format "$1.data" $(($1 + 100))
}

for i in 1 2 3; do two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'; done
two_disks 4 'join = 127.0.0.1:9511' 'role = storage'
start 1 2 3 4
try "the storage node is added" wait_for 60 node add 127.0.0.1:9514
settled "the cluster is healthy"
write_files old
servers_stop
save old ./?.img ./?.data state?
start 1 2 3 4
settled "it is healthy after a restart"
write_files new

servers_stop 4
for i in 1 2 3; do like "$(health $i)" '^health +(degraded|unknown)' "server $i is not healthy once a node has stopped"; done
put_back old 4.img 4.data
start 4
settled "a storage node with old disks is filled again"
approved 3
servers_stop 3
replace 3
start 3
settled "another node's disks are replaced"
nodes_verify "nothing is lost"

i=$(follower)
cluster_kill9 "server$i"
disk_released "$i.img"
put_back old "$i.img" "$i.data" "state$i"
start "$i"
settled "a voter that is rolled back under the same leader catches up"

cluster_kill9 server4
fails "right after a kill, no other node can be stopped" "replica|quorum|too few nodes|being recovered" node ok-to-stop 3
disk_released 4.img
start 4
settled "the killed node is back"

# Otherwise an object could have both replicas on the two disks that are rolled back.
is_drained() { "$T_BIN/claudefs" target ls "$CLUSTER_ADDR" | grep -qw drained; }
try "a journal's disk is drained" "$T_BIN/claudefs" target drain 1 "$CLUSTER_ADDR"
try "... until it has no data" wait_for 120 is_drained
servers_stop
save current ./?.img ./?.data state?
put_back old 1.img 2.img state1 state2
start 1 2 4
try "two voters with old journals elect nobody" wait_for 60 grep -q 'was committed: waiting' claudefsd1.log
like "$(health 1)" 'unavailable.*journal lacks committed entries' "health says why"
start 3
settled "the third brings them up to date"
nodes_verify "nothing is lost"

servers_stop
save newest ./?.img ./?.data state?
put_back old {1,2,3}.{img,data} state{1,2,3}
start 1 2 3
try "all voters are restored from a backup" wait_for 60 servers_led
refuses 4 'has seen metadata that the leader lacks' "a storage node with newer data stays out"
try "health says so" wait_for 30 says 1 '9514 is refused'
servers_stop 1 2 3
for i in 1 2 3; do
	disk_format $i.img $i
	rm -r state$i
done
put_back newest {1,2,3}.data
start 1 2 3
try "with all journals wiped, nobody founds" wait_for 60 grep -q 'shows that this file system exists' claudefsd1.log
for i in 1 2 3; do cluster_kill9 server$i; done
for i in 1 2 3; do disk_released $i.img; done
put_back newest 1.img
start 1 2 3
try "with two journals wiped, health says what to do" wait_for 60 says 1 'has an empty journal.*disks back'
for i in 1 2 3; do cluster_kill9 server$i; done
for i in 1 2 3; do disk_released $i.img; done
put_back newest {1,2,3}.img
start 1 2 3 4
settled "the current disks are back"
nodes_verify "nothing is lost"

for i in 2 4; do
	sed "s/:951$i/:9519/; s|$T_DIR/|&newest/|" $i.conf >clone.conf
	refuses clone 'is a copy of a node that is running' "a clone of node $i stays out"
done
servers_stop 4
configure 4 4.img 4.data newest/3.data
start 4
try "a copy of another node's disk is reported" wait_for 60 says 1 'target 103 of .*9514 is not in use'
servers_stop 4
configure 4 4.img 4.data

start 4
settled "the node is back with its own disks"
dd if=/dev/zero of=4.data bs=1M count=64 conv=notrunc,fsync status=none
try "a disk that is overwritten while in use is reported" wait_for 60 says 1 'target 104 cannot be written'
like "$(node ok-to-stop 1)" 'do not stop' "... and its replicas do not count"
rm 4.img
try "so is a deleted one" wait_for 60 says 1 'target 4 cannot be written'
servers_stop 4
replace 4
start 4
settled "both are replaced"

servers_stop 1
cp 1.conf 1.conf.good
usurped='(member of an older file system|has committed metadata that the leader lacks)'
sed -E 's,/1[.](img|data),/newest/2.\1,' 1.conf >swapped.conf
refuses swapped 'is the journal disk of 127.0.0.1:9512' "another server's journal disk is refused"
replace 1
rm -r state1
sed -i '/^\[cluster\]/d; /^members/d' 1.conf
refuses 1 "$usurped" "a blank server that founds alone exits"
mv 1.conf.good 1.conf
refuses 1 "$usurped" "... also once it knows the others"
for i in 2 3 4; do try "node $i keeps running" cluster_alive "server$i"; done
replace 1
rm -r state1
start 1
settled "it is formatted again and rejoins"
nodes_verify "nothing is lost"
servers_stop 4

if loop=$(losetup -f --show 4.data) && cleanup losetup -d "$loop" && chattr +i 4.data; then
	cleanup chattr -i "$T_DIR/4.data"
	chattr -i 4.data
	sed -i "s|$T_DIR/4.data|$loop|" 4.conf
	start 4
	settled "a disk is a loop device"
	chattr +i 4.data
	try "an idle disk that fails its writes is reported" wait_for 60 says 1 'target 104 cannot be written'
	like "$(node ok-to-stop 1)" 'failing, slow or unverified' "nodes that share data with it cannot be stopped"
	write_files failing
	chattr -i 4.data
else
	skip "no loop device, or no chattr +i" "a failing disk"
	start 4
fi
settled "the cluster is healthy again"
nodes_verify "nothing is lost"
servers_stop
cluster_end
done_testing
