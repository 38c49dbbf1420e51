#!/bin/bash
# claudefs clone and rm -r, as root and as ordinary users, with mistakes.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
make_tree a/src
chown -R 1001:1001 a/src/sub
expected=$(describe a/src)
ls a/copy b/copy 2>/dev/null # both mounts cache the missing name
is "$(claudefs clone --json a/src a/copy | json 'j["inodes"]')" 9 "a clone"
is "$(describe a/copy)" "$expected" "the same mount sees all of it at once"
is "$(describe b/copy)" "$expected" "so does another"
echo changed >>a/copy/sub/big
is "$(describe b/src)" "$expected" "writing the copy leaves the source"
exec 3>a/dirty
echo unwritten >&3
try "a file" claudefs clone a/dirty a/dirty2
is "$(cat b/dirty2)" unwritten "with its dirty data"
exec 3>&-
try "a symbolic link" claudefs clone a/src/sub/symlink a/symlink
is "$(readlink b/symlink)" ../small "is not followed"
try "into itself" claudefs clone a/copy a/copy/empty/again
refused "exists" "an existing copy" claudefs clone a/src a/copy
refused "No such file" "a missing source" claudefs clone a/missing a/x
refused "same mount" "another mount" claudefs clone b/src a/x
refused "not on a ClaudeFS mount" "another file system" claudefs clone a/src x
mkdir a/outer
claudefs volume create a/outer/inner
refused "another volume" "a nested volume" claudefs clone a/outer a/x
mkdir a/limited
claudefs quota set a/limited --inodes 3
refused "quota" "beyond a quota" claudefs clone a/src a/limited/x

mkdir -m 1777 a/tmp
refused "src/sub/deep: Permission denied" "a user cannot read all of it" as 1002 claudefs clone a/src a/tmp/x
refused "Permission denied" "nor write the parent" as 1001 claudefs clone a/src a/x
try "a supplementary group can" setpriv --reuid 1002 --regid 1002 --groups 1001 claudefs clone a/src a/tmp/mine
is "$(find b/tmp/mine -printf '%U\n' | sort -u) $(ls b/tmp)" "1002 mine" "the copy belongs to the user"
refused "Permission denied" "root without capabilities" \
	setpriv --bounding-set -dac_override,-dac_read_search claudefs clone a/src a/x
if as 1002 unshare -Ur true 2>/dev/null; then
	refused "Permission denied" "root of a user namespace" as 1002 unshare -Ur claudefs clone a/src a/tmp/x
fi
is "$(python3 -c 'import errno, fcntl, os, struct
request = struct.pack("<8Q6I", *[0] * 8, 82, 0, 0, 0, 0, 0)
token = struct.pack("<QQ32x", os.stat("a/src").st_ino, 2**63)
io = bytearray(struct.pack("<II", len(request), 0) + token + request.ljust(12288, b"\0"))
try:
    fcntl.ioctl(os.open("a/tmp", os.O_RDONLY), 0xC000CF83 | len(io) << 16, io)
except OSError as error:
    print(errno.errorcode[error.errno])')" EKEYEXPIRED "a token that the mount has not signed"

# The clone has to wait for the dirty data of a stopped client.
mkdir b/slow
python3 -c 'import os, signal
os.write(os.open("b/slow/dirty", os.O_CREAT | os.O_WRONLY), b"dirty")
open("written", "w").close()
signal.pause()' &
writer=$!
cleanup stop_pid $writer
wait_for 10 test -e written
suspend_pid "$(cluster_pid b)"
claudefs clone a/slow a/tmp/cancelled 2>cancel.log &
clone=$!
catches_term() { # as the shell does before its exec
	[ "/proc/$clone/exe" -ef bin/claudefs ] && (($(awk '/^SigCgt/ {print "0x" $2}' "/proc/$clone/status") & 1 << 14))
}
wait_for 30 catches_term
kill -TERM $clone
kill -CONT "$(cluster_pid b)"
wait $clone
like "$? $(ls b/tmp) $(cat cancel.log)" "^143 mine .*cancelled; nothing was cloned" "a signal cancels a clone"
stop_pid $writer
try "and its copy is freed" wait_for 30 freed a

describe a/copy >/dev/null
like "$(claudefs rm -r --json a/copy)" '"inodes":18' "rm -r"
is "$(find a b -name copy; stat a/copy/small b/copy/small 2>&1 | grep -c 'No such file')" 2 "no mount finds the tree"
try "its name is free" mkdir a/copy
ln -s src a/to-src
refused "Not a directory" "a slash after a symbolic link" claudefs rm -r a/to-src/
try "a symbolic link" claudefs rm -r a/to-src
for path in a a/ b/.; do refused "not removed" "refuses $path" claudefs rm -r $path; done
for path in a/src/. a/src/sub/.. /; do refused "not removed" "refuses $path" claudefs rm -r $path; done
refused "give -r" "without -r" claudefs rm a/src
refused "No such file" "a missing path" claudefs rm -r a/missing
try "with -f" claudefs rm -rf a/missing
mkdir local
refused "not on a ClaudeFS mount" "another file system" claudefs rm -r local
refused "another volume" "a nested volume" claudefs rm -r a/outer
try "a volume itself" claudefs rm -r a/outer/inner
mount --bind local a/src/empty
refused "mount point" "a mount inside" claudefs rm -r a/src
refused "mount point" "nor is it cloned" claudefs clone a/src a/x
umount a/src/empty
mkdir alias && mount --bind a/src alias && mount --make-private alias && mount --bind local alias/empty
refused "mount point" "a mount that is inside through a bind mount" claudefs rm -r a/src
mkdir -p a/src2/empty
try "which does not protect another tree" claudefs rm -r a/src2
umount alias/empty alias
chattr +i a/src/small
refused "immutable" "an immutable file" claudefs rm -r a/src
chattr -i a/src/small
refused "Permission denied" "a user in root's directory" as 1001 claudefs rm -r a/src/sub
is "$(describe b/src)" "$expected" "none of these removed anything"
refused "sticky" "another user's tree in a sticky directory" as 1001 claudefs rm -r a/tmp/mine

mkdir -m 777 a/tmp/mine/shared a/tmp/mine/locked
touch a/tmp/mine/{shared,locked}/file
chmod 755 a/tmp/mine/locked
refused "locked/file: Permission denied" "a tree with other users' directories" as 1002 claudefs rm -r a/tmp/mine
is "$(find b/tmp/mine -printf '%P ')" " locked locked/file " "loses what rm -r would remove"
try "the space is freed" wait_for 30 freed a
commands_end
