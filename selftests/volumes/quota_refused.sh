#!/bin/bash
# Data that the kernel accepts beyond a quota: mapped stores are reported exactly, and passed-through
# writes wait for a higher limit.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
cluster_start 1G
cluster_mount a
cluster_mount m
mkdir a/mapped
claudefs quota set a/mapped --bytes 4K
head -c 4K /dev/zero >a/mapped/full
sync a/mapped/full
truncate -s 4M m/mapped/file
is "$(python3 -c '
import mmap, os
fd = os.open("m/mapped/file", os.O_RDWR)
view = mmap.mmap(fd, 0)
for off in range(0, 4 << 20, 8192):
    view[off] = 1
try:
    os.close(fd)
except OSError as error:
    print(error.strerror)')" "Disk quota exceeded" "close reports refused stores as EDQUOT"
is "$(grep -c 'mapped/file: data is discarded' client-m.log)" 1 "the client logs them once"
out=$(claudefs umount m 2>&1)
like "$? $out" "^32 .*mapped/file: 2(\.0+)? ?Mi?B? not stored" "umount counts all of them"
lacks "and names no recovery directory" recovered echo "$out"
cluster_forget m
cluster_reap m 0

if [ -e /dev/claudefs_gate ] || ! kernel_has fuse-passthrough; then
	skip "no file is passed through under cache=cto"
	cluster_end
	done_testing
	exit
fi
cluster_mount c cache=cto,pass_min=0
head -c 1M /dev/urandom >data
for state in open closed; do
	mkdir a/$state
	exec 3>c/$state/file
	claudefs quota set a/$state --bytes 64K
	dd if=data bs=1M status=none >&3 2>/dev/null
	[ $state = open ] || exec 3>&-
	fails "$state: the excess is refused" "quota exceeded" sync c/$state/file
	try "$state: a snapshot is taken" mkdir a/$state/.snap/s
	fails "$state: it is still refused" "quota exceeded" sync c/$state/file
	try "$state: a limit is lowered" claudefs quota set a/$state --bytes 32K
	try "$state: another mount reads the file" cat a/$state/file
	claudefs quota set a/$state --bytes 2M
	try "$state: a higher limit admits the data" sync c/$state/file
	exec 3>&-
	try "$state: which is complete" cmp data a/$state/file
done
try "nothing went to the recovery directory" is_absent cache-c/recovered
cluster_end
done_testing
