#!/bin/bash
# A single server whose disks or state directory are missing, blank, old, foreign, duplicated or
# damaged either repairs itself, or refuses to start and says what to do. No file is lost.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/health.sh"
. "$T_TOP/selftests/lib/nodes.sh"
. "$T_TOP/selftests/lib/mistakes.sh"
servers_begin
CLUSTER_ADDR=127.0.0.1:9511

serve() { # STATE EXIT-STATUS
	server_start 1
	health_expect "$1" "$2" 1
}
intact() { # WHAT
	serve healthy 0
	nodes_verify "$1"
	servers_stop 1
}

two_disks 1 '' 'checkpoint_bytes = 1M'
serve healthy 0
write_files old
servers_stop 1
save old 1.img 1.data state1 sums
serve healthy 0
write_files new
servers_stop 1
save current 1.img 1.data state1 sums

configure 1 1.data
refuses_unchanged 1 'target 1 has the journal .* not in the configuration' "the journal disk is omitted"
configure 1 absent 1.data
refuses_unchanged 1 'absent is missing' "the journal disk is missing"
configure 1 1.img 1.data current/1.data
refuses_unchanged 1 'both are target 101' "a disk is duplicated"
disk_format spare.img 7 "$(cat /proc/sys/kernel/random/uuid)"
configure 1 1.img 1.data spare.img
refuses_unchanged 1 'another cluster' "a disk is foreign"
truncate -s 0 spare.img && truncate -s 256M spare.img
configure 1 spare.img 1.data
refuses_unchanged 1 'spare.img is missing or unreadable' "the journal disk is blank"
disk_format spare.img 1
configure 1 spare.img 1.data
rm -r state1
refuses 1 'has no journal, but .*1.data shows that this file system exists' "the journal disk is formatted"
put_back current state1
configure 1 spare.img
refuses 1 'has no journal, but .*state1 shows' "only the state directory is left"
rm -r state1
serve healthy 0
servers_stop 1
configure 1 spare.img 1.data
refuses_unchanged 1 'different file systems with the same UUID' "the UUID has been used again"
configure 1 1.img 1.data
intact "every file is there, although the state directory was the other file system's"

put_back old 1.img
refuses 1 'journal has lost entries.*accept-rollback' "the journal disk is old"
put_back old state1
refuses 1 '1.data has seen entry' "... and the state directory, too"
put_back current 1.img 1.data state1

configure 1 1.img absent
server_start 1
try "a missing data disk is named" wait_for 60 says 1 'absent is missing'
servers_stop 1
configure 1 1.img old/1.data
serve data_lost 2
servers_stop 1
disk_format low.img 0
configure 1 low.img 1.data 1.img
intact "the journal stays where it is when a disk with a lower id comes first"

serve healthy 0
cluster_kill9 server1
disk_released 1.img
truncate -s 8192 state1/shard0/data.mdb
intact "a state that changed after a crash is rebuilt"
is "$(find state1/shard0 -name '*unproven*')" "" "... and the old one is then removed"
rm state1/shard0/seal
dd if=/dev/zero of=state1/shard0/data.mdb bs=4096 seek=2 count=64 conv=notrunc status=none
intact "so is a state without its checksum"

serve healthy 0
cluster_mount a
{ head -c 100000 /dev/zero && echo needle-in-a-replica; } >a/victim
head -c 100000 /dev/urandom >>a/victim
cluster_sync a
cluster_umount a
servers_stop 1
try "a replica is corrupted" cluster_flip "$(grep -al needle-in-a-replica low.img 1.img 1.data)" needle-in-a-replica
server_start 1
try "the server answers" wait_for 60 servers_led
cluster_mount a
fails "a read finds the corruption" "Input/output error" sh -c 'cat a/victim >/dev/null'
cluster_umount a
health_expect data_lost 2 1
servers_stop 1
serve data_lost 2
cluster_mount a
for i in {1..40}; do yes marker | head -c 200000 >"a/marked$i"; done
cluster_sync a
cluster_umount a
python3 -ISc '
import mmap, sys
for path in sys.argv[1:]:
    with open(path, "r+b") as f, mmap.mmap(f.fileno(), 0) as m:
        at = -4096
        while (at := m.find(b"marker\n" * 100, at + 4096)) >= 0:
            m[at] ^= 1
        m.flush()' low.img 1.img 1.data
cluster_mount a
cat a/marked{1..7} >/dev/null 2>&1
cluster_umount a
try "a few damaged reads of a running disk have the rest verified" wait_for 60 says 1 'marked[1-4][0-9]'
servers_stop 1

put_back old 1.img sums
put_back current 1.data
rm -r state1
configure 1 1.img
server_start 1
try "the server answers" wait_for 60 servers_led
cluster_mount a
mkdir a/diverged{1..200}
cluster_umount a
servers_stop 1
configure 1 1.img 1.data
refuses 1 '1.data has seen metadata that the journal' "an old journal is refused even after it has grown"
configure 1 1.img
server_start 1
try "the server answers" wait_for 60 servers_led
cluster_mount a
python3 -ISc 'for i in range(3000): open(f"a/filler{i}", "w").write("x" * 4000)'
cluster_umount a
servers_stop 1
configure 1 1.img 1.data
refuses 1 'has seen metadata that the leader lacks' "... and has left those entries behind a checkpoint"

put_back old 1.img
put_back current state1
"$T_BIN/claudefs" fsck --repair --accept-rollback --config 1.conf >fsck.log 2>&1
like "$? $(cat fsck.log)" '^1 .*belong to no file: deleted' "fsck accepts a rollback, and deletes the newer objects"
intact "the files of the old journal are there"
cluster_end
done_testing
