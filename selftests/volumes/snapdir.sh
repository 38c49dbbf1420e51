#!/bin/bash
# Snapshots through `.snap`: exact contents, dirty data of every kind of mount, and permissions.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "this needs a real server"
cluster_start 1G
cluster_mount a writeback_delay=3600
cluster_mount n nowsync,writeback_delay=3600
cluster_mount c cache=cto,writeback_delay=3600
describe() { # DIR
	(cd "$1" && find . -printf '%p %y %m %U %n %T@ %l\n' | sort &&
		find . -type f -printf '%p %s\n' -exec md5sum {} \; | sort && getfattr -hRd . | sort)
}
as_user() { setpriv --reuid 1000 --regid 1000 --clear-groups "$@"; }
head -c 3M /dev/urandom >payload

mkdir -p a/d/sub/empty
cp payload a/d/big
echo small >a/d/sub/small
ln a/d/big a/d/sub/link
ln -s ../big a/d/sub/symlink
setfattr -n user.colour -v red a/d/big
truncate -s 9M a/d/sparse
describe a/d >before
try "mkdir takes a snapshot" mkdir a/d/.snap/one
is "$(describe a/d/.snap/one | diff before -)" "" "it has the tree, dirty data included"
is "$(find a/d n/d -name .snap)" "" "listings do not show .snap"
is "$(ls n/d/.snap)" one "another mount finds it after a complete listing"

dd if=/dev/zero of=a/d/big bs=4k seek=3 count=9 conv=notrunc status=none
truncate -s 1M a/d/big
setfattr -n user.colour -v blue a/d/big
mv a/d/sub a/moved
rm -r a/moved a/d/sparse
echo new >a/d/new
is "$(describe n/d/.snap/one | diff before -)" "" "later changes do not reach it"
try "it has inode numbers of its own" test ! a/d/big -ef a/d/.snap/one/big
is "$(cd a/d/.snap/one/sub && cd -P ../../.. && ls)" $'big\nnew' ".. leads back to the live tree"
for change in "touch new" "touch big" "rm big" "mkdir dir" "chmod 600 big" "mv big moved" \
	"ln big link" "truncate -s 0 big" "setfattr -n user.x big" "rmdir sub/empty" "touch ../file" \
	"mv ../one ../two"; do
	like "$(cd n/d/.snap/one && $change 2>&1)" "Read-only file system" "$change is refused"
done
like "$(rmdir a/d/.snap 2>&1)" "Read-only" ".snap cannot be removed"
like "$(mkdir a/d/.snap/one 2>&1)" "File exists" "a name is used once"
try "its files can be locked" flock a/d/.snap/one/big true
try "and copied back" cp a/d/.snap/one/big a/restored
try "with their data" cmp payload n/restored

# One process writes, because the close of any duplicate descriptor would publish the data.
mkdir n/e
python3 - <<-'END'
	import os
	payload = open("payload", "rb").read()
	files = [os.open(path, os.O_WRONLY | os.O_CREAT) for path in ("n/e/nowsync", "a/e/strict", "c/e/cto")]
	for turn in 1, 2, 3:
	    for fd in files:
	        os.write(fd, payload)
	        os.pwrite(fd, b"%d" % turn, 0)
	    os.mkdir(f"n/e/dir{turn}")
	    os.mkdir(f"a/e/.snap/{turn}")
END
for turn in 1 2 3; do
	cat payload >>written
	printf %d $turn | dd of=written conv=notrunc status=none
	for file in nowsync strict cto; do
		try "snapshot $turn has the open $file file" cmp written a/e/.snap/$turn/$file
	done
	try "and the last nowsync operation" test -d a/e/.snap/$turn/dir$turn
done
rm -r n/e/*
like "$(rmdir n/e 2>&1)" "not empty" "a directory with snapshots cannot be removed"
try "rmdir deletes a snapshot" rmdir n/e/.snap/2
is "$(ls a/e/.snap) $(stat -c %s c/e/.snap/{1,3}/cto | xargs)" $'1\n3 3145728 9437184' "and only that one"
try "then the directory can go" rmdir n/e/.snap/{1,3} n/e

install -d -o 1000 -m 755 a/own
"$T_BIN/claudefs" snapshot allow a/own owners
install -m 600 payload a/own/secret
like "$(as_user mkdir a/d/.snap/two 2>&1)" "not permitted" "only the owner takes a snapshot"
like "$(as_user rmdir a/d/.snap/one 2>&1)" "not permitted" "or deletes one"
try "the owner can" as_user mkdir a/own/.snap/mine
like "$(as_user cat a/own/.snap/mine/secret 2>&1)" "Permission denied" "modes apply in it"
try "and he can delete it" as_user rmdir a/own/.snap/mine

cluster_kill9 server
cluster_restart
is "$(describe c/d/.snap/one | diff before -)" "" "a snapshot survives a crash"
for m in a n c; do cluster_umount $m; done
cluster_stop
try "the state is consistent" cluster_fsck
cluster_end
done_testing
