#!/bin/bash
# A wrong bit in the leader's object table deletes no data, and the server repairs itself. A single
# server stops, and its next start repairs it. Below format level 6 it can give
# wrong replies meanwhile, but no client keeps one afterwards.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

write_file() {
	cluster_mount a
	head -c 1M /dev/urandom >a/file
	nodes_sums a >sums
	cluster_umount a
}

# The key has its length, its type, the group, the session, and a name that repeats the group.
spoil_object_key() { # SERVER
	python3 - "state$1/shard0/data.mdb" <<-'END'
		import mmap, re, sys
		with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
		    ends = [key.end() for key in re.finditer(rb"\x13\0\x65(..).{8}\1.{6}", image, re.S)]
		    for end in ends:
		        image[end - 1] ^= 64
		sys.exit(not ends)
	END
}

# The leader then answers ENOENT for that name, and a client caches the answer.
spoil_name() { # SERVER NAME
	python3 - "state$1/shard0/data.mdb" "$2" <<-'END'
		import mmap, re, sys
		with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
		    ends = [name.end() for name in re.finditer(sys.argv[2].encode(), image)]
		    for end in ends:
		        image[end - 1] ^= 1
		sys.exit(not ends)
	END
}

cache_wrong_reply() { # SERVER: the mount `b` stays
	cluster_mount b
	mkdir b/dir && : >b/dir/hidden-name
	cluster_umount b
	try "a name gets a wrong bit" spoil_name "$1" hidden-name
	cluster_mount b
	try "a client caches the wrong reply" test ! -e b/dir/hidden-name
}

outlive_wrong_reply() {
	try "the client forgets the wrong reply" wait_for 60 test -e b/dir/hidden-name
	try "the member has done its part" wait_for 30 test ! -e "state$1/shard0/suspect"
	cluster_umount b
}

has_logged() { grep -q "$2" "claudefsd$1.log"; } # SERVER TEXT

SERVER_SIZE=256M T_BIN=$T_PROGS/../level_5
nodes_three "copies = 2"
write_file
leader=$(servers_leader)
cache_wrong_reply "$leader"
try "the leader's state gets a wrong bit" spoil_object_key "$leader"
cluster_mount a
cluster_umount a # The end of a session starts a pass for garbage.
try "the leader reports the damage" wait_for 90 has_logged "$leader" "is damaged; check its disk"
try "it rebuilds its state" wait_for 30 has_logged "$leader" "is rebuilt: "
try "it serves again" wait_for 60 servers_up
outlive_wrong_reply "$leader"
nodes_verify "nothing is lost"
servers_stop
try "its state is consistent" server_fsck "$leader"

SERVERS=() CLUSTER_ADDR=127.0.0.1:9514
server_make 4 ""
try "a single server starts" wait_for 30 servers_led
write_file
cache_wrong_reply 4
try "its state gets a wrong bit" spoil_object_key 4
try "it names its way back" wait_for 90 has_logged 4 "starting this server again rebuilds it"
cluster_reap server4 1
server_start 4
try "it starts again" wait_for 30 servers_led
outlive_wrong_reply 4
nodes_verify "nothing is lost there either"
servers_stop
done_testing
