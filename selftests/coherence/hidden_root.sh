#!/bin/bash
# An ordinary user's path walks through the mount point stay in the kernel. The root directory's
# ACL and entries remain coherent, and the FUSE root above it cannot be reached.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/ask_once.sh"
cluster_real || skip_all "there is no client to count requests"

walk() { # PATH
	# shellcheck disable=SC2016 # for the inner shell
	as 1001 bash -c 'for _ in {1..1000}; do [ -e "$0" ] || exit; done' "$1"
}

open_fuse_root() { # MOUNT: prints the error
	python3 -S -c 'import ctypes, errno, os, struct, sys
handle = struct.pack("5I", 12, 0x81, 0, 1, 0)
ctypes.CDLL(None, use_errno=True).open_by_handle_at(os.open(sys.argv[1], 0), handle, 0)
print(errno.errorcode.get(ctypes.get_errno()))' "$1"
}

check() { # MOUNT
	local top=$T_DIR/$1
	try "$1: a user's 1000 walks stay in the kernel" \
		wait_for 10 kernel_asks_at_most 20 "" "$top" walk "$top/file"
	setfacl -m u:1001:- a
	fails "$1: a new ACL of the root applies" "Permission denied" as 1001 stat "$top/file"
	try "$1: it admits other users" as 1002 stat "$top/file"
	setfacl -b a
	try "$1: its removal applies" as 1001 stat "$top/file"
	mv a/file a/dir/
	try "$1: an entry of the root is recalled" is_absent "$top/file"
	try "$1: a file is renamed into the root" mv "$top/dir/file" "$top/"
	is "$(stat -c %i "$top") $(cd -P "$top/.." && pwd)" "1 $T_DIR" "$1: it is the root"
	is "$(ls -A "$top")" $'dir\nfile' "$1: it lists nothing else"
	is "$(open_fuse_root "$top")" ESTALE "$1: the handle of the FUSE root is stale"
}

commands_begin
mkdir a/dir
touch a/file
check b
is "$(df --output=target b/dir | tail -n 1)" "$T_DIR/b" "df finds the mount"
cluster_mount c persist=auto,syncfs=off
if kernel_has fuse-resend; then try "the client is replaced" claudefs upgrade "$T_DIR/c"; fi
check c
cluster_umount c
commands_end
