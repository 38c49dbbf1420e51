# posix.sh: a part of ../pnfs.sh and ../knfsd.sh. The POSIX checks over NFS, except those that NFS cannot pass.
# shellcheck shell=bash

inapplicable=(
	# NFS has no POSIX ACLs, and extended attributes only in the user namespace.
	acl_access acl_minimal acl_default acl_default_minimal acl_rights
	write_caps kinds rights absent_then_set
	# An NFS server checks the permission at every READ.
	access_revoked
	# NFS has no such flags.
	fallocate_keep fallocate_zero rename_noreplace rename_exchange rename_whiteout dir_nlink
	tmpfile_basic tmpfile_excl
	# Linux renames an open file instead of removing it, and a removed directory is stale.
	link_removed rename_open unlinked_open removed_dir removed_cwd
	# Linux sends flock(2) as a byte-range lock, and polls for locks, so nothing sees a deadlock.
	exit_releases wait_signal flock_basic flock_upgrade flock_upgrade_nb kinds_apart unlinked closed
	deadlock counter
	# Applicable, but thousands of operations take too long under emulation.
	symlink_length link_many readdir_remove_all readdir_changing telldir deep_path recreate
)
if [ ! -d /proc/fs/nfsd/clients ]; then
	# Ganesha sends no birth time, limits attribute values to 8 KiB, and merges a user's second OPEN
	# into the first.
	inapplicable+=(btime value_limit create_readonly_mode)
else
	inapplicable+=(fallocate_setid) # FUSE does not say that knfsd acts for root, so the bits go
fi
for program in "$T_PROGS"/posix_{attrs,data,locks,names,open,xattr}; do
	mapfile -t checks < <("$program" --list | grep -vxFf <(printf '%s\n' "${inapplicable[@]}"))
	tap_from "$program" p "${checks[@]}"
done
