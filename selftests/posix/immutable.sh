#!/bin/bash
# chattr +i: the server refuses every change from any mount, also through descriptors that were
# already open. Dirty data is stored first, and the flag survives a restart.
# lane: gate
# parallel: yes
# tiers: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "the bind mounts have no server to restart"
cluster_start
cluster_mount a writeback_delay=3600
cluster_mount b

flag() { lsattr -d "$1" | cut -d' ' -f1 | tr -d -- -; }
refused() { # DESCRIPTION COMMAND
	like "$(bash -c "$2" 2>&1)" 'Operation not permitted' "$1 is refused"
}

mkdir a/dir
touch a/dir/inside a/other
exec 3>a/file
printf own >&3
exec 4>>b/second
printf remote >&4
is "$(flag a/file)" '' "a new file has no flag"
try "chattr +i succeeds with dirty data on two mounts" chattr +i a/file a/second a/dir
is "$(flag b/file) $(flag b/dir)" 'i i' "another mount sees the flag"
is "$(cat b/file) $(cat a/second)" 'own remote' "the dirty data was stored"
refused "a write through an open descriptor" 'printf x >&3'
refused "the same on the other mount" 'printf x >&4'
exec 3>&- 4>&-
for m in a b; do
	refused "$m: opening for writing" ": >>$m/file"
	refused "$m: truncate(2)" "python3 -c 'import os; os.truncate(\"$m/file\", 0)'"
	refused "$m: chmod" "chmod 600 $m/file"
	refused "$m: utimes" "touch -c -d yesterday $m/file"
	refused "$m: setxattr" "python3 -c 'import os; os.setxattr(\"$m/file\", \"user.x\", b\"y\")'"
	refused "$m: link" "ln $m/file $m/link"
	refused "$m: unlink" "rm -f $m/file"
	refused "$m: rename" "mv $m/file $m/moved"
	refused "$m: rename over it" "mv -f $m/other $m/file"
	refused "$m: a new entry in the directory" "mkdir $m/dir/new"
	refused "$m: removing an entry of the directory" "rm -f $m/dir/inside"
done
try "files in an immutable directory stay writable" bash -c 'echo data >b/dir/inside'
chown 1000 a/other
refused "chattr +i by an unprivileged owner" \
	'cd a && setpriv --reuid 1000 --regid 1000 --clear-groups chattr +i other'
like "$(chattr +a a/other 2>&1)" 'not supported' "other flags are not supported"

cluster_umount a
cluster_umount b
cluster_stop
try "fsck accepts the flag" cluster_fsck
cluster_restart
cluster_mount a
is "$(flag a/file) $(cat a/file)" 'i own' "flag and content survive a restart"
try "chattr -i succeeds" chattr -i a/file a/dir
echo more >>a/file
is "$(cat a/file)" ownmore "the file is writable again"
try "and can be removed" rm -r a/file a/dir
cluster_end
done_testing
