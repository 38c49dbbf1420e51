#!/bin/bash
# An ACL that changed after the kernel's attributes had expired applies under the file's new name.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"

commands_begin
cluster_umount a
cluster_mount a # without nowsync
mkdir a/dir
touch a/dir/{added,removed}
chmod 640 a/dir/removed
setfacl -m u:1001:r a/dir/removed
try "a user can read both files" as 1001 test -r b/dir/added -a -r b/dir/removed
sleep 17 # beyond the kernel's timeouts
setfacl -m u:1001:- a/dir/added
setfacl -b a/dir/removed
for name in added removed; do
	mv a/dir/$name{,.new}
	refused "Permission denied" "an ACL was $name" as 1001 dd if=b/dir/$name.new status=none
done
commands_end
