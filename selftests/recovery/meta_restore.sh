#!/bin/bash
# `claudefs meta backup` and `meta restore` on a single server with TLS: bad images and a running
# server are refused, freed data gives errors and is named, and a restore can be undone.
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
T_TLS=1
servers_begin
CLUSTER_ADDR=127.0.0.1:9511

refuses_image() { # FILE REGEX
	local before
	before=$(stat -c '%n %y' ./1.img ./1.data && find state1 -type f -printf '%p %T@\n')
	declines "$2" "$1 is refused" meta restore --config 1.conf --yes "$1"
	is "$(stat -c '%n %y' ./1.img ./1.data && find state1 -type f -printf '%p %T@\n')" \
		"$before" "... and nothing is written"
}
backup() { cfs meta backup --tls tls/server "$1" "$CLUSTER_ADDR"; }
admin() { cfs "$@" --config 1.conf; }
answering() { # ANSWER ARGUMENT...: on a terminal
	python3 -c 'import os, pty, subprocess, sys
master, terminal = pty.openpty()
os.write(master, sys.argv[1].encode() + b"\n")
sys.exit(subprocess.run(sys.argv[2:], stdin=terminal).returncode)' \
		"$1" "$T_BIN/claudefs" "${@:2}" --config 1.conf
}
freed() { [ "$(server_status 1 's["shard"]["dead_objects"]')" = 0 ]; }
other_backup() { # NAME UUID
	SERVERS_UUID=$2 two_disks 1 '' "tls = $T_DIR/tls/server"
	start_alone 1
	try "a backup of another file system is taken" backup "$1"
	servers_stop 1
	rm -r state1
	SERVERS=()
}

other_backup other-cluster "$(cat /proc/sys/kernel/random/uuid)"
other_backup other-life "$SERVERS_UUID"
two_disks 1 '' "tls = $T_DIR/tls/server"
start_alone 1
try "the journal's disk is drained" admin target drain 1
wait_for 60 sh -c "'$T_BIN/claudefs' target ls --config 1.conf | grep -q '^1 .*drained'"
cluster_mount a
mkdir a/dir
echo small >a/dir/inline
for name in $'dir/gone\n' deleted-late; do head -c 300000 /dev/urandom >"a/$name"; done
cluster_umount a
write_files old
grep -v gone sums >sums.old

cluster_mount a
(while [ ! -e stop ]; do echo x >a/busy && rm a/busy; done) &
try "a backup is taken under load" backup image
touch stop
wait $!
is "$(stat -c %a image)" 600 "only its owner can read it"
declines "certificate of an admin" "a client's certificate cannot take one" \
	meta backup --tls tls/client forbidden "$CLUSTER_ADDR"
declines "not a metadata backup" "another file is not replaced" \
	meta backup --tls tls/server sums "$CLUSTER_ADDR"
declines "stop the server first" "a running server is not restored" \
	meta restore --config 1.conf --yes image
rm a/dir/gone*
cluster_umount a
try "a deleted file's data is freed" wait_for 120 freed
cluster_mount a
rm a/deleted-late
cluster_umount a
write_files new
cp sums sums.new
servers_stop 1

head -c -1 image >truncated
head -c 30 image >headless
cp image damaged
printf '\xa5\x5a' | dd of=damaged bs=1 seek=9000 conv=notrunc status=none
refuses_image truncated "is truncated"
refuses_image headless "is truncated"
refuses_image damaged checksum
refuses_image sums "not a metadata backup"
refuses_image other-cluster "is of cluster"
refuses_image other-life "another file system"
declines "start this server instead" "a single server needs no forced quorum" \
	cluster recover --config 1.conf --yes

output=$(admin meta restore --yes image)
is "$(grep -E '^(lost|unreachable):' <<<"$output")" 'lost: /dir/gone\x0a' \
	"the restore names the one file whose data has gone"
like "$(admin fsck --repair)" "kept until" "fsck deletes nothing"
start_alone 1
try "deletion is on hold" wait_for 60 is_held 1
cp sums.old sums
nodes_verify "the other files are as in the backup"
cluster_mount a
try "the lost one gives an error" unreadable $'a/dir/gone\n'
fails "later files are gone" "No such file" stat a/new1
cluster_umount a
is "$("$T_BIN/claudefs" meta lost --config 1.conf 2>/dev/null || echo "status $?")" \
	$'lost: /dir/gone\\x0a\nstatus 1' "meta lost names it too"
sleep 12 # a garbage sweep is due after 10 s
servers_stop 1

try "the replaced metadata is restored" admin meta restore --yes state1/replaced-*.meta
start_alone 1
cp sums.new sums
nodes_verify "the later files are back, with their data"
servers_stop 1

disk_format 1.img 1
rm -r state1
try "the backup is restored onto a new journal disk" admin meta restore --yes image
start_alone 1
try "deletion is on hold again" wait_for 60 is_held 1
before=$(objects 1)
cluster_mount a
rm a/dir/gone*
cluster_umount a
fails "another answer than yes accepts nothing" "nothing was changed" answering y cluster accept
try "the restore is accepted" answering yes cluster accept
try "the later files' data is deleted" wait_for 60 holds_fewer 1 $((before - 15))
cp sums.old sums
nodes_verify "the backup's files stay"
try "no file is lost any more" admin meta lost
cluster_mount a
damage_write a/later
cluster_umount a
try "a file is corrupted afterwards" damage_toggle 1.img 1.data
cluster_mount a
try "a read finds that" unreadable a/later
is "$(admin meta lost)" "lost: /later" "meta lost no longer warns of unknown nodes"
rm a/later
cluster_umount a
servers_stop 1
try "fsck finds no error" admin fsck
done_testing
