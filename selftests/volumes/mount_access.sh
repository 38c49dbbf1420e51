#!/bin/bash
# A mount of a snapshot that declines opens keeps permissions, direct reads, locks and mappings.
# Options that need opens keep them.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/snapshot_mount.sh"

cluster_real || skip_all "this needs a real server"
LEASE_MS=$(slow 4000)
cluster_start 1G
cluster_mount a nowsync
head -c $((4 * 1024 * 1024 + 100)) /dev/urandom >large
mkdir -p a/d/{many,closed} a/plain/sub
cp large a/d/
for name in public private granted denied closed/file; do echo text >a/d/$name; done
chmod 600 a/d/{private,granted}
chmod 700 a/d/closed
setfacl -m u:1001:r a/d/granted
setfacl -m u:1001:- a/d/denied
for i in {1..1500}; do echo "$i" >"a/d/many/$i"; done
mkdir a/d/.snap/s
ln -s /d/.snap/../.snap/s a/plain/current
snapshot_mount s /d/.snap/s nolocal_reads
need_declined_opens s
check() { python3 "$T_TOP/selftests/volumes/mount_access.py" "$1" s large; }
read_as() { (cd s && setpriv --reuid "$1" --regid "$1" --clear-groups cat "$2"); } # UID NAME

for state in cold warm; do
	is "$(read_as 1001 public)" text "$state: a user reads a public file"
	is "$(read_as 1001 granted)" text "$state: and one that an ACL grants"
	for name in private denied closed/file; do fails "$state: but not '$name'" "Permission denied" read_as 1001 $name; done
	fails "$state: the ACL grants nothing to others" "Permission denied" read_as 1002 granted
	cat s/{private,granted,denied,closed/file} >/dev/null
done
is "$(warm_requests_of s read_as 1001 granted)" none "the kernel caches the ACL"

like "$(requests_of s check direct)" '^(LOOKUP=1 )?READ=1025$' "direct reads reach the client"
try "which pipelines them" test "$(mount_status s "s['data']['reads_pipelined']")" -gt 512
try "mappings" check mapped
is "$(warm_requests_of s check locks)" none "locks work in the kernel"
try "SEEK_HOLE and fsync" check seek_and_sync
like "$(warm_requests_of s check buffered)" '^(none|IOCTL=10)$' "Python's open adds at most its isatty"
is "$(warm_requests_of s check unbuffered)" none "and nothing without buffering"

is "$(for _ in 1 2 3 4; do find s/many -type f | sort -u | wc -l & done | xargs)" "1500 1500 1500 1500" \
	"concurrent listings share a handle"
read_many() { (cd s/many && cat {1..1500}); }
try "more files than handles are read" cmp <(seq 1500) <(read_many)
like "$(mount_status s "0 < s['snapshot']['handles'] <= 1024")" True "the handles are bounded"
has_no_handles() { [ "$(mount_status s "s['snapshot']['handles']")" = 0 ]; }
try "and closed when idle" wait_for 30 has_no_handles

like "$(claudefs warmup --json s/many s/large)" '"files":1501,.*"failed":0' "warmup opens the files itself"
like "$(cd s && setpriv --reuid 1001 "$T_BIN/claudefs" warmup many 2>&1)" "^1500 files" \
	"also for an ordinary user"

try "a remount asks for rw" claudefs mount -o remount,rw,noexec "$CLUSTER_ADDR" s
like "$(findmnt -no OPTIONS "$T_DIR/s")" "^ro,.*noexec" "the mount stays read-only"
mount -i -o remount,rw s
fails "a write is refused after a remount without the helper too" "Read-only file system" dd if=large of=s/public conv=notrunc
cluster_umount s

snapshot_mount s /d/.snap/s cache_entries=1024
is "$(warm_requests_of s read_many) $(mount_status s "s['cache']['evictions'] > 0")" "none True" \
	"the kernel keeps what the client's cache has evicted"
try "and what has outlived its lease" runs_while_stopped s $((2 * LEASE_MS / 1000)) timeout "$(slow 5)" stat s s/many/{1..50}
is "$(cat s/public) $(mount_status s "s['leases']['inval_inode'], s['leases']['inval_entry']")" "text 0 0" \
	"nothing is invalidated when the client resumes"
cluster_umount s

snapshot_mount s /plain/sub/../current/many
is "$(mount_status s "s['snapshot']['opens_declined']") $(cat s/7)" "True 7" "a path through a symbolic link"
cluster_umount s
for path in /d/.snap /d/.snap/s/../..; do
	snapshot_mount s $path
	is "$(mount_status s "'snapshot' in s") $(findmnt -no FS-OPTIONS "$T_DIR/s" | cut -d, -f1)" "False rw" "$path is no snapshot"
	cluster_umount s
done
for option in cache=none cache=cto persist; do
	snapshot_mount s /d/.snap/s $option
	like "$(claudefs status s)" "opens go to the client: option '$option'" "$option keeps opens, and status says so"
	like "$(requests_of s cat s/public s/private)" "OPEN=2" "they arrive"
	cluster_umount s
done
cluster_end
done_testing
