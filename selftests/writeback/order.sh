#!/bin/bash
# Before a job destroys stored data, the other files that it has written and closed are stored, so
# a crash cannot take both. Nothing else is stored early.
# lane: gate
# parallel: idle
# shellcheck disable=SC2016 # the jobs expand their own variables
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/shard_client.sh"
. "$T_TOP/selftests/lib/library.sh"
cluster_real || skip_all "this needs a real server"

LEASE_MS=$(slow 3000) cluster_start 512M
add_shards 1
cluster_mount other
cluster_mount a writeback_delay=3600
volume_on 1 other/far
for name in quick trash snapped; do claudefs volume create "other/$name" >/dev/null; done
claudefs volume nowsync other/quick >/dev/null
claudefs trash on other/trash >/dev/null
head -c 20000 /dev/urandom >payload

# Each job copies the payload to $new, and then does something to the stored file $old.
declare -A destroys=(
	[unlink]='rm $old'
	[rename]=': >$old.empty; mv $old.empty $old'
	[truncate]='truncate -s 5 $old'
	[reopen]=': >$old'
	[punch]='fallocate -p -l 4096 $old'
	[overwrite]='dd if=/dev/zero of=$old count=1 conv=notrunc status=none'
	[tree]='claudefs rm -r ${old%/*}'
	[symlink]='ln -sfn elsewhere $old.link'
	[trash]='rm a/trash/old'
	[quick]='rm a/quick/old'
	[snapshot]='rmdir a/snapped/.snap/s'
)
declare -A spares=(
	[append]='echo more >>$old'
	[extend]='truncate -s 1M $old'
	[new_name]='mv $old $old.moved'
	[temporary]='echo x >$old.tmp; echo y >$old.tmp; rm $old.tmp'
	[empty]='rmdir $old.dir'
	[other_job]='setsid -w rm $old'
)
job() { old=a/$1/old new=a/far/$1 setsid -w sh -ec "$2"; } # NAME COMMAND
asked() { mount_value "$1" "m['requests'].get('$2', 0)"; }
requests() { echo "$(asked a commit) $(asked a lookup) $(asked a getattr)"; }

for name in "${!destroys[@]}" "${!spares[@]}" mv late unseen cto; do
	mkdir -p "other/$name/old.dir"
	cp payload "other/$name/old"
	ln -s old "other/$name/old.link"
done
cp payload other/library
truncate -s 2M other/cto/old
cp payload other/snapped/old
mkdir other/snapped/.snap/s
cluster_sync other

mkdir a/clean
exec {dir}<a/clean # A path walk could need a lookup.
dd if=payload of="/dev/fd/$dir/old" conv=fsync status=none
before=$(requests)
unlink "/dev/fd/$dir/old"
is "$(requests)" "$before" "with nothing dirty, a removal needs no further request"
exec {dir}<&-

before=$(number asked a commit)
for name in "${!spares[@]}"; do
	try "$name succeeds" job "$name" "cp payload \$new; ${spares[$name]}"
done
is "$(number asked a commit)" "$before" "these commit nothing"
for name in "${!destroys[@]}"; do
	try "$name succeeds" job "$name" "cp payload \$new; ${destroys[$name]}"
done
try "mv to another shard succeeds" job mv 'mv $old $new'
try "a job stores through a mapping after its close" job late 'python3 -c "
import ctypes, mmap, os, sys
libc, payload = ctypes.CDLL(None), open(\"payload\", \"rb\").read()
libc.mmap.restype, size = ctypes.c_void_p, ctypes.c_size_t(len(payload))
fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
os.ftruncate(fd, len(payload))
os.fsync(fd)
address = ctypes.c_void_p(libc.mmap(None, size, mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0)))
os.close(fd)
ctypes.memmove(address, payload, len(payload))
libc.munmap(address, size)
" $new; rm $old'

PKG_CONFIG_PATH=$T_BIN/../lib/pkgconfig library_build move "$T_TOP"/selftests/library/{move,check}.c
TMPDIR=$T_DIR try "the library moves a file, and crashes" ./move "$CLUSTER_ADDR"

cluster_mount cto cache=cto,writeback_delay=3600
echo copy >cto/cto/copy
dd if=/dev/zero of=cto/cto/old count=1 conv=notrunc status=none
is "$(mount_value cto "m['data']['dirty_bytes']")" 0 "an overwrite that may be passed through waits too"
cluster_umount cto

cluster_mount_unobserved unseen writeback_delay=3600
cp payload unseen/far/unseen
rm unseen/unseen/old
is "$(mount_value unseen "m['data']['dirty_bytes']")" 0 "callers in another PID namespace count as one job"
cluster_umount unseen

kill -KILL "$(cluster_pid a)"
cluster_reap a 137
umount -l a
cluster_forget a
for name in "${!destroys[@]}" mv late; do
	try "$name: the copy has survived the crash" cmp payload "other/far/$name"
done
is "$(cat other/library.copy)" copy "library: the copy has survived the crash"
is "$(stat -c %s other/far/other_job)" 0 "the files of other jobs were left alone"
cluster_end
done_testing
