// SPDX-License-Identifier: MIT
/* permission.c - see permission.h. */
#include "client/lib/permission.h"

#include "client/fs/privs.h"
#include "client/lib/acl.h"

bool cfs_perm_in_group(const struct claudefs_caller *caller, uint32_t gid)
{
	for (uint32_t i = 0; i < caller->n_groups; i++)
		if (caller->groups[i] == gid)
			return true;
	return caller->gid == gid;
}

void cfs_perm_tie_to_owner(struct cfs_lib_call *call, const struct cfs_attr *attr, bool is_retry)
{
	call->op.if_owner.uid = cfs_le32_to_cpu(attr->uid);
	call->op.if_owner.applies = !cfs_lib_is_root(call) && cfs_perm_acts_as_owner(call, attr);
	call->op.if_owner.changes = is_retry;
}

bool cfs_perm_acts_as_owner(const struct cfs_lib_call *call, const struct cfs_attr *attr)
{
	return cfs_lib_is_root(call) || call->caller.uid == cfs_le32_to_cpu(attr->uid);
}

bool cfs_perm_keeps_setgid(const struct cfs_lib_call *call, uint32_t gid)
{
	return cfs_lib_is_root(call) || cfs_perm_in_group(&call->caller, gid);
}

static int check_bits(uint32_t granted, unsigned want)
{
	return want & ~granted ? -EACCES : 0;
}

int cfs_perm_check(struct cfs_lib_call *call, const struct cfs_attr *attr, unsigned want)
{
	const uint32_t mode = cfs_perm_mode(attr);

	if ((want & W_OK) && call->fs->read_only)
		return -EROFS;
	if ((want & W_OK) && cfs_perm_is_immutable(attr))
		return -EPERM;
	if (cfs_lib_is_root(call)) {
		const bool executable = S_ISDIR(mode) || (mode & (S_IXUSR | S_IXGRP | S_IXOTH));

		return check_bits(R_OK | W_OK | (executable ? X_OK : 0), want);
	}
	if (call->caller.uid == cfs_le32_to_cpu(attr->uid))
		return check_bits(mode >> 6, want);
	/* Linux ignores an ACL whose mask is empty. */
	if (want && (cfs_le32_to_cpu(attr->flags) & CFS_IF_ACL) && (mode & S_IRWXG)) {
		const int rc = cfs_acl_check(call, attr, want);

		if (rc != -ENODATA)
			return rc;
	}
	if (cfs_perm_in_group(&call->caller, cfs_le32_to_cpu(attr->gid)))
		return check_bits(mode >> 3, want);
	return check_bits(mode, want);
}

int cfs_perm_search(struct cfs_lib_call *call, uint64_t dir, struct cfs_attr *ret_attr)
{
	const int rc = cfs_lib_attr(call, dir, ret_attr);

	if (rc)
		return rc;
	return S_ISDIR(cfs_perm_mode(ret_attr)) ? cfs_perm_check(call, ret_attr, X_OK) : -ENOTDIR;
}

int cfs_perm_delete(struct cfs_lib_call *call, const struct cfs_attr *dir,
		    const struct cfs_attr *victim)
{
	const int rc = cfs_perm_check(call, dir, W_OK | X_OK);

	if (rc)
		return rc;
	if ((cfs_perm_mode(dir) & S_ISVTX) && !cfs_perm_acts_as_owner(call, dir) &&
	    !cfs_perm_acts_as_owner(call, victim))
		return -EPERM;
	return cfs_perm_is_immutable(victim) ? -EPERM : 0;
}

int cfs_perm_link_source(struct cfs_lib_call *call, const struct cfs_attr *source)
{
	const uint32_t mode = cfs_perm_mode(source);
	int rc;

	if (cfs_perm_acts_as_owner(call, source))
		return 0;
	if (!S_ISREG(mode) || cfs_privs_runs_setid(mode))
		return -EPERM;
	rc = cfs_perm_check(call, source, R_OK | W_OK);
	return rc == -EACCES ? -EPERM : rc;
}

uint32_t cfs_perm_new_mode(const struct cfs_lib_call *call, const struct cfs_attr *dir,
			   uint32_t mode)
{
	if ((mode & S_IXGRP) && (cfs_perm_mode(dir) & S_ISGID) &&
	    !cfs_perm_keeps_setgid(call, cfs_le32_to_cpu(dir->gid)))
		return mode & ~(uint32_t)S_ISGID;
	return mode;
}
