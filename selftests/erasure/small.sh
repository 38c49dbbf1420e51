#!/bin/bash
# With two replicas, every byte of a 4+2 file survives two failed nodes: short objects are coded
# however they are written, and the leader codes those that reach the file as replicas.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/coded.sh"
UPGRADE_FROM=0.2
. "$T_TOP/selftests/upgrade/lib.sh"

upgrade_begin
SERVER_SIZE=512M
mkdir want
for size in 4097 8192 12289 20000 28673 32768 65537 100000 262143 4194305 4294304; do
	head -c $size /dev/urandom >want/$size
done
head -c $((32 * 8192)) /dev/urandom >records # shorter ones would be compacted anyway

# Six nodes have one fragment each of a coded object. Node 1 also has checkpoints.
object_counts() { coded_each 's["targets"][0]["objects"]' | tail -n +2 | sort -u | wc -l; }
all_coded() { [ "$(object_counts)" = 1 ]; }
moved() { cluster_status 's["compact"]["objects"]'; }
moved_since() { (($(moved) >= $1 + $2)); } # BEFORE COUNT
lose() { # NODE NODE
	cluster_kill9 "server$1"
	cluster_kill9 "server$2"
	try "the map has lost nodes $*" wait_for 60 coded_up 4
}
regain() { # NODE NODE
	server_start "$1"
	server_start "$2"
	try "nodes $* are back" wait_for 120 coded_settled 6
}
write_records() { # sync|cache FILE...: the same file through these mounts in turn
	python3 - "$@" <<-'EOF'
		import os, sys
		data = open("records", "rb").read()
		fds = [os.open(path, os.O_WRONLY | os.O_CREAT, 0o644) for path in sys.argv[2:]]
		for i in range(32):
		    fd = fds[i % len(fds)]
		    os.pwrite(fd, data[i * 8192:(i + 1) * 8192], i * 8192)
		    if sys.argv[1] == "sync":
		        os.fsync(fd)
	EOF
}
write_in_ranges() { # true once a range lease has covered some writes
	rm -f a/coded/ranges
	write_records cache {a,b}/coded/ranges &&
		claudefs status --json a | grep -E '"writes_in_ranges": *[1-9]'
}
share() { # SOURCE DESTINATION: the copies refer to the same objects
	python3 - "$@" <<-'EOF'
		import os, sys
		os.mkdir(sys.argv[2])
		for name in os.listdir(sys.argv[1]):
		    with open(f"{sys.argv[1]}/{name}") as old, open(f"{sys.argv[2]}/{name}", "w") as new:
		        while os.copy_file_range(old.fileno(), new.fileno(), 1 << 30):
		            pass
	EOF
}
mirror_once() { # and leaves only the replica
	local agent
	claudefs-mirror --listen 127.0.0.1 "$CLUSTER_ADDR" >agent.log 2>&1 &
	agent=$!
	cleanup stop_pid $agent
	claudefs volume create a/primary && claudefs volume create a/replica &&
		claudefs layout set a/replica 4+2 && cp want/* a/primary &&
		claudefs mirror add a/replica --replica --address 127.0.0.1 >token &&
		claudefs mirror add a/primary --to token --interval 1d && claudefs mirror sync a/primary &&
		stop_pid $agent && claudefs mirror remove --force a/primary && rm a/primary/*
}
all_readable() {
	local path
	for path in fresh/coded/*/ fresh/coded/.snap/one/old fresh/replica; do diff -r want "$path" || return; done
	for path in synced contended ranges; do cmp records fresh/coded/$path || return; done
}

released coded_begin "down_out_seconds = 0"
released coded_grow 6
try "two replicas" released cfs member copies 2 "$CLUSTER_ADDR"
try "erasure is enabled" released cfs cluster enable erasure "$CLUSTER_ADDR"
released cluster_mount old
try "a volume" released cfs volume create old/coded
try "the release sets the layout" released cfs layout set old/coded 4+2
try "the release stores short objects as replicas" cp -r want old/coded/before
released cluster_umount old
servers_stop
for i in "${SERVERS[@]}"; do server_start "$i"; done
try "the leader codes them" wait_for 90 moved_since 0 11

cluster_mount a
cluster_mount b nowsync
cluster_mount c cache=cto
like "$(claudefs layout set a/coded 4+2 2>&1; echo "exit $?")" \
	"warning: the metadata.* 0 instead of 2. It needs 5 servers for that, and has 1.exit 0" \
	"layout set says that the metadata tolerates fewer failures"
is "$(claudefs layout set a replicated 2>&1)" "" "and is silent for replicas"
cp "$T_BIN/claudefs" .
install -d -o 2001 a/own
set_as() { setpriv --reuid "$1" --regid "$1" --clear-groups ./claudefs layout set a/own 4+2; }
fails "a user cannot set another one's layout" "only the owner can set the layout" set_as 2002
try "the owner can" set_as 2001
rmdir a/own

before=$(moved)
for name in a b c; do try "files are written through mount $name" cp -r want $name/coded/$name; done
try "small synced writes" write_records sync a/coded/synced
try "small writes to a contended file" write_records sync a/coded/contended b/coded/contended
try "and under range leases" wait_for 30 write_in_ranges
try "a mirror writes to a replica with the layout" mirror_once
for name in b c; do cluster_umount $name; done
sync a/coded/a/*
try "no replica is left" wait_for 150 all_coded
is "$(moved)" "$before" "the clients have coded their objects themselves"

before=$(moved)
cp -r want a/plain
sync a/plain/*
try "replicated files are copied into the directory" share a/plain a/coded/copied
rm -r a/plain
try "the leader codes the copies" wait_for 90 moved_since "$before" 11

before=$(moved)
mkdir a/coded/old
claudefs layout set a/coded/old replicated
cp want/* a/coded/old
mkdir a/coded/.snap/one
for path in a/coded/old/*; do claudefs layout set "$path" 4+2 2>/dev/null; done
try "and files that get the layout later, with their snapshot" wait_for 90 moved_since "$before" 11

before=$(moved)
lose 2 3
try "files are written while the pool is down" cp -r want a/coded/outage
sync a/coded/outage/*
regain 2 3
try "the leader codes them afterwards" wait_for 150 moved_since "$before" 11
cluster_umount a
try "no replica is left" wait_for 150 all_coded

for pair in "2 4" "5 6"; do
	lose "${pair% *}" "${pair#* }"
	cluster_mount fresh
	try "everything is readable without nodes $pair" all_readable
	cluster_umount fresh
	regain "${pair% *}" "${pair#* }"
done
servers_stop
for i in "${SERVERS[@]}"; do try "fsck finds nothing on node $i" server_fsck "$i"; done
cluster_end
done_testing
