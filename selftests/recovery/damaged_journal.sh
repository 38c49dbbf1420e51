#!/bin/bash
# A damaged journal costs no file data. A single server comes back from its working copy, from the
# journal's readable part, or from a backup. A server of a cluster rejoins.
# lane: long
# timeout: 400
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/shards.sh"
. "$T_TOP/selftests/lib/recover.sh"

SERVER_SIZE=256M CLUSTER_ADDR=$NODES_ADDR
put() { head -c 300000 /dev/urandom | dd of="a/$1" bs=1M iflag=fullblock conv=fsync status=none; }
spoil() { # SERVER TEXT: overwrites each block of its target that has the text
	python3 - "$1.img" "$2" <<-'END'
		import os, sys
		fd, count = os.open(sys.argv[1], os.O_RDWR), 0
		for start in range(0, os.fstat(fd).st_size, 4096):
		    if sys.argv[2].encode() in os.pread(fd, 4096, start):
		        count += os.pwrite(fd, os.urandom(4096), start)
		sys.exit(0 if count else "no such block")
	END
}
write_around() { # PATH: a record with that name lies between those of two files
	put "$1.before"
	nodes_sums a >sums.before
	mkdir "a/${1%/*}/spoil-${1##*/}"
	put "$1.after"
	nodes_sums a >sums
}
has_ended() { ! cluster_alive "server$1"; }
is_refused() { # SERVER REGEX
	server_start "$1"
	try "the server does not start" wait_for 30 has_ended "$1"
	like "$(tail -n 3 "claudefsd$1.log")" "$2" "... and names its way back"
}
damage_single() { # NAME
	cluster_mount a
	write_around "./$1"
	cluster_umount a
	servers_stop 1
	try "a block of the journal is spoiled" spoil 1 "spoil-$1"
}
comes_back() { # WHAT
	server_start 1
	try "the server starts" wait_for 30 servers_led
	nodes_verify "$1"
	try "the result is accepted" wait_for 30 cfs cluster accept --yes "$NODES_ADDR"
	health_expect healthy 0 1
}

servers_begin
server_make 1 ""
health_expect healthy 0 1
cluster_mount a
mkdir a/one-bit
put later
cluster_umount a
servers_stop 1
try "a short record gets a wrong bit" cluster_flip 1.img one-bit
server_start 1
health_expect healthy 0 1
servers_stop 1
try "the start has corrected it on the disk" server_fsck 1
server_start 1
health_expect healthy 0 1

damage_single one
is_refused 1 "claudefs cluster recover"
declines "no other metadata server" "a single server cannot rejoin" cluster rejoin --config 1.conf --yes
declines "" "nothing happens without confirmation" cluster recover --config 1.conf
try "it is recovered with its working copy" cfs cluster recover --config 1.conf --yes
comes_back "no file is lost"

damage_single two
rm -r state1/shard0
try "it is recovered without one" cfs cluster recover --config 1.conf --yes
cp sums.before sums
comes_back "the files before the damage are there"

cluster_mount a
write_around ./three
cluster_umount a
try "a backup is taken" cfs meta backup image "$NODES_ADDR"
servers_stop 1
try "a block of the journal is spoiled" spoil 1 spoil-three
rm -r state1/shard0
try "the backup is restored" cfs meta restore --config 1.conf --yes image
comes_back "all its files are there"

try "a shard is added" shards_add
cluster_mount a
shards_volumes a 1
write_around v1/four
cluster_umount a
servers_stop 1
try "a block of its journal is spoiled" spoil 1 spoil-four
try "the shard is recovered" cfs cluster recover --shard 1 --config 1.conf --yes
comes_back "no file is lost"
try "the damaged journal is erased" wait_for 60 grep -q "erased a former member" claudefsd1.log
servers_stop 1
try "fsck" server_fsck 1

# With one copy, a third of the data is on the damaged server alone.
rm -r state1 1.img
SERVERS=()
nodes_three "copies = 1"
cluster_mount a
for i in {1..20}; do put "$i"; done
write_around ./five
cluster_umount a
servers_stop 2
declines "only for after" "an intact journal is not discarded" cluster rejoin --config 2.conf --yes
try "a block of the journal is spoiled" spoil 2 spoil-five
is_refused 2 "claudefs cluster rejoin"
try "the others have a leader" wait_for 30 servers_led
declines "cluster rejoin" "the server is not recovered" cluster recover --config 2.conf --yes
try "it rejoins" cfs cluster rejoin --config 2.conf --yes
server_start 2
health_expect healthy 0 2
try "it votes again" wait_for 60 voters_are 2 3
nodes_verify "no file is lost"

diag "the only intact journal is behind"
servers_stop 1
cluster_mount a
mkdir a/spoil-six
cluster_sync a
cluster_umount a
servers_stop 2 3
for i in 2 3; do try "journal $i is spoiled" spoil $i spoil-six; done
server_start 1
try "the server that is behind runs" wait_for 30 lacks_quorum 1
try "a damaged server with newer metadata is recovered" cfs cluster recover --config 2.conf --yes || exit
server_start 2
try "the one that is behind is fenced" wait_for 60 has_ended 1
try "the recovered one leads" wait_for 30 servers_led
for i in 1 3; do try "server $i rejoins" cfs cluster rejoin --config $i.conf --yes; done
try "the other damaged server has saved its metadata" grep -q spoil-six state3/discarded-*.meta
start 1 3
try "all vote again" wait_for 60 voters_are 2 3
nodes_verify "no file is lost"
cluster_mount a
try "nor is the latest change" test -d a/spoil-six
cluster_umount a
servers_stop
try "fsck" server_fsck 2
cluster_end
done_testing
