#!/bin/bash
# `claudefs cluster recover` makes a lagging survivor the cluster. The old majority is fenced and
# deletes nothing, no number or cached content of the lost tail is used again, and three servers
# serve all files in the end.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
. "$T_TOP/selftests/lib/recover.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511,127.0.0.1:9512,127.0.0.1:9513

fenced() { # SERVER
	try "server $1 exits" wait_for 60 tap_gone "$(cluster_pid "server$1")"
	cluster_reap "server$1" 1
	like "$(tail -n 3 "claudefsd$1.log")" "claudefs cluster rejoin" "... and says what to do"
}
shows_first_version() { cmp -s kept/changed first; }
generation_of() { server_status "$1" 's["node"]["generation"]'; }

for i in 1 2 3; do
	two_disks $i 'members = 1@127.0.0.1:9511 2@127.0.0.1:9512 3@127.0.0.1:9513'$'\ncopies = 3'
done
two_disks 4 'join = 127.0.0.1:9512 127.0.0.1:9511' 'role = storage'
start 1 2 3 4
try "the storage node is added" wait_for 60 node add 127.0.0.1:9514
settled "the cluster is healthy"
for version in first second third; do head -c 300000 /dev/urandom >$version; done
cluster_mount kept
cp first kept/changed
cluster_sync kept
# Discarding a journal of several segments frees them in the background. A use after free shall crash.
mkdir kept/filler && head -c 12M /dev/urandom | split -b 4K -a 4 - kept/filler/ && cluster_sync kept
rm -r kept/filler
export MALLOC_PERTURB_=165
write_files old
declines "stop the server first" "a running server is refused" cluster recover --config 1.conf --yes
servers_stop 1
declines "has a quorum" "so is a cluster with a quorum" cluster recover --config 1.conf --yes
suspend_pid "$(cluster_pid server2)" "$(cluster_pid server3)"
declines "cannot be asked" "... also if that hangs" cluster recover --config 1.conf --yes
kill -CONT "$(cluster_pid server2)" "$(cluster_pid server3)"

cp second kept/changed
for i in {1..16}; do head -c 200000 /dev/urandom >"kept/tail$i"; done
cluster_sync kept
try "the lost tail is written and cached" cmp kept/changed second
tail_inode=$(stat -c %i kept/tail16)
sleep 1 # marks advance twice a second
servers_stop 3
wait_for 30 lacks_quorum 2
declines "start this server instead" "two of three voters need no force" \
	cluster recover --config 1.conf --yes
servers_stop 2
save majority 2.img 2.data 3.img 3.data state2 state3

before=$(objects 4)
declines "add --yes" "a script must confirm" cluster recover --config 1.conf
like "$(cfs cluster recover --config 1.conf --yes)" "known to have gone on.*will be lost.*Done" \
	"the survivor is recovered, and says that changes are lost"
start 1
try "it leads, and holds deletion" wait_for 60 is_held 1
try "health says so" says 1 "claudefs cluster accept"
is "$(generation_of 4)" "$(generation_of 1)" "the storage node, which was ahead, follows it"
nodes_verify "all files from before the tail are intact"
try "a mounted client drops what it had cached" wait_for 60 shows_first_version
fails "... and the files of the tail" "No such file" stat kept/tail1

cp third kept/changed
head -c 200000 /dev/urandom >kept/new
cluster_sync kept
try "new inodes follow those of the tail" test "$(stat -c %i kept/new)" -gt "$tail_inode"
nodes_sums kept >sums

servers_stop 1 4
start 2 3
try "the old majority elects a leader while it reaches nobody" wait_for 60 servers_led
sleep 3 # the client tries all servers
is "$(grep 'session .* open at' client-kept.log | tail -n 1 | grep -o '127[0-9.:]*')" 127.0.0.1:9511 \
	"the client does not follow it"
start 4
fenced 2
fenced 3
try "the storage node goes on" cluster_alive server4
refuses 2 "claudefs cluster rejoin" "a fenced server stays down"
servers_stop 4
rm -r state2
refuses 2 "claudefs cluster rejoin" "... also alone, and without its state directory"
start 4
declines "no recovered server answers" "it keeps its metadata while there is no other" \
	cluster rejoin --config 2.conf --yes
start 1
try "the recovered server leads again" wait_for 60 is_held 1
put_back majority 2.img 2.data 3.img 3.data state2 state3
start 2 3
fenced 2
fenced 3
declines "has a quorum" "a fenced server is not recovered beside it" \
	cluster recover --config 2.conf --yes
sleep 12 # a garbage sweep is due after 10 s
try "nothing is deleted" test "$(objects 4)" -ge "$before"

declines "has not rejoined" "accepting waits for the former voters" cluster accept --yes 127.0.0.1:9511
try "a former voter rejoins" cfs cluster rejoin --config 2.conf --yes
disk_format 3.img 3
start 2 3
try "with one whose journal disk is new, there are three voters" wait_for 120 voters_are 1 3
try "no file is lost" cfs meta lost 127.0.0.1:9511
before=$(objects 4)
declines "add --yes" "accepting needs confirmation" cluster accept 127.0.0.1:9511
try "the recovery is accepted" cfs cluster accept --yes 127.0.0.1:9512
try "the tail's data is deleted" wait_for 60 holds_fewer 4 "$before"
settled "the cluster is healthy again"
declines "no recovery" "there is nothing more to accept" cluster accept --yes 127.0.0.1:9511
servers_stop 1 2
rm -r state2
start 2
# Server 3 may still claim to lead, before server 2 listens.
wait_for 60 server_status 2 1
wait_for 60 servers_led
CLUSTER_ADDR=127.0.0.1:9512 nodes_verify "the other two serve all files"
try "also to the old client" cmp kept/changed third
cluster_umount kept

start 1
settled "all three run"
servers_stop 1
wait_for 60 servers_led
write_files last
servers_stop 2 3
try "a second recovery follows the first" cfs cluster recover --config 3.conf --yes
start 3
try "... and is held too" wait_for 60 is_held 3
for i in 1 2; do try "server $i rejoins" cfs cluster rejoin --config $i.conf --yes; done
start 1 2
try "there are three voters" wait_for 120 voters_are 3 3
nodes_verify "all files are intact"
servers_stop
done_testing
