#!/bin/bash
# A wrong bit in a small file on the leader is neither returned nor copied: the user gets the right
# bytes from the next leader. The file is from below format level 6, and nobody has rewritten it.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"

spoil_dose() { # SERVER
	python3 - "state$1/shard0/data.mdb" <<-'END'
		import mmap, re, sys
		with open(sys.argv[1], "r+b") as file, mmap.mmap(file.fileno(), 0) as image:
		    places = [match.start(1) for match in re.finditer(rb"the dose is (1)00", image)]
		    for place in places:
		        image[place] ^= 8
		sys.exit(not places)
	END
}
has_logged() { grep -q "$2" "claudefsd$1.log"; } # SERVER TEXT

SERVER_SIZE=256M SERVER_LINES="lease_ms = 3000"
T_BIN=$T_PROGS/../level_5 nodes_three "copies = 2"
cluster_mount a
mkdir a/many
touch a/many/{1..600} # more than the finalization itself converts
echo 'the dose is 100 units' >a/notes
cluster_umount a
servers_stop
for i in 1 2 3; do server_start $i; done
try "the cluster is finalized" wait_for 60 claudefs cluster finalize "$NODES_ADDR"
for i in 1 2 3; do
	try "server $i adds the checksums" wait_for 30 has_logged $i "has a checksum for each record"
done

leader=$(servers_leader)
try "the leader's state gets a wrong bit" spoil_dose "$leader"
cluster_mount a
is "$(cat a/notes)" "the dose is 100 units" "a read returns the right bytes"
try "an append succeeds" dd of=a/notes oflag=append conv=notrunc,fsync status=none <<<checked
cluster_umount a
try "the server has reported the damage" has_logged "$leader" "is damaged; check its disk"
try "it rebuilds its state" wait_for 30 has_logged "$leader" "is rebuilt: "
try "it serves again" wait_for 60 servers_up
servers_stop
is "$(grep -aho 'the dose is .00' state?/shard0/data.mdb | sort -u)" "the dose is 100" \
	"no server has the wrong bit"
done_testing
