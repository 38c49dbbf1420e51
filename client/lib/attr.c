// SPDX-License-Identifier: MIT
/* attr.c - getattr, setattr, access and statfs. */
#include "client/lib/abi.h"
#include "client/lib/lookup.h"
#include "client/lib/permission.h"
#include "client/lib/upcall.h"

enum {
	SET_GIVEN_TIMES = CLAUDEFS_SET_ATIME | CLAUDEFS_SET_MTIME,
	SET_TIMES_NOW = CLAUDEFS_SET_ATIME_NOW | CLAUDEFS_SET_MTIME_NOW,
	SET_ALL = CLAUDEFS_SET_MODE | CLAUDEFS_SET_UID | CLAUDEFS_SET_GID | CLAUDEFS_SET_SIZE |
		  SET_GIVEN_TIMES | SET_TIMES_NOW,
};

int claudefs_getattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		     struct claudefs_attr *ret_attr)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = cfs_lib_stat(&call, cfs_lib_ino(fs, ino), &attr);
	if (!rc)
		cfs_abi_export_attr(&attr, ret_attr);
	cfs_lib_end(&call);
	return rc;
}

int claudefs_access(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		    int mode)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	int rc = mode & ~(R_OK | W_OK | X_OK) ? -EINVAL : cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = cfs_lib_attr(&call, cfs_lib_ino(fs, ino), &attr);
	if (!rc)
		rc = cfs_perm_check(&call, &attr, (unsigned)mode);
	cfs_lib_end(&call);
	return rc;
}

static bool is_valid_time(uint32_t mask, uint32_t given, uint32_t now,
			  const struct claudefs_time *time)
{
	return !(mask & given) || (!(mask & now) && time->nsec < CFS_NSEC_PER_SEC);
}

static int import_changes(struct claudefs_changes *dst, const struct claudefs_changes *src)
{
	const int rc = cfs_abi_import(dst, sizeof(*dst), src,
				      CFS_ABI_SIZE_THROUGH(struct claudefs_changes, mtime));

	if (rc)
		return rc;
	if (!(dst->mask & SET_ALL) || (dst->mask & ~(uint32_t)(SET_ALL | CLAUDEFS_SET_SYNC)) ||
	    dst->reserved || ((dst->mask & CLAUDEFS_SET_SIZE) && dst->size < 0) ||
	    ((dst->mask & CLAUDEFS_SET_UID) && dst->uid == UINT32_MAX) ||
	    ((dst->mask & CLAUDEFS_SET_GID) && dst->gid == UINT32_MAX) ||
	    !is_valid_time(dst->mask, CLAUDEFS_SET_ATIME, CLAUDEFS_SET_ATIME_NOW, &dst->atime) ||
	    !is_valid_time(dst->mask, CLAUDEFS_SET_MTIME, CLAUDEFS_SET_MTIME_NOW, &dst->mtime))
		return -EINVAL;
	return 0;
}

static int may_truncate(struct cfs_lib_call *call, const struct cfs_attr *attr,
			const struct claudefs_file *file)
{
	if (file)
		return cfs_lib_writable(file) ? 0 : -EINVAL;
	if (!S_ISREG(cfs_perm_mode(attr)))
		return S_ISDIR(cfs_perm_mode(attr)) ? -EISDIR : -EINVAL;
	return cfs_perm_check(call, attr, W_OK);
}

static bool may_chown(const struct cfs_lib_call *call, const struct cfs_attr *attr,
		      const struct claudefs_changes *changes)
{
	if (cfs_lib_is_root(call) || !(changes->mask & (CLAUDEFS_SET_UID | CLAUDEFS_SET_GID)))
		return true;
	if (!cfs_perm_acts_as_owner(call, attr))
		return false;
	if ((changes->mask & CLAUDEFS_SET_UID) && changes->uid != call->caller.uid)
		return false;
	return !(changes->mask & CLAUDEFS_SET_GID) || changes->gid == cfs_le32_to_cpu(attr->gid) ||
	       cfs_perm_in_group(&call->caller, changes->gid);
}

/* Write permission suffices to set both times to now, or the mtime along with the size. */
static int may_set_times(struct cfs_lib_call *call, const struct cfs_attr *attr, uint32_t mask)
{
	const uint32_t times = mask & (SET_GIVEN_TIMES | SET_TIMES_NOW);

	if (!times || cfs_perm_acts_as_owner(call, attr) ||
	    (times == CLAUDEFS_SET_MTIME_NOW && (mask & CLAUDEFS_SET_SIZE)))
		return 0;
	return times == SET_TIMES_NOW ? cfs_perm_check(call, attr, W_OK) : -EPERM;
}

static int may_change(struct cfs_lib_call *call, const struct cfs_attr *attr,
		      const struct claudefs_file *file, const struct claudefs_changes *changes)
{
	const bool chmod = changes->mask & CLAUDEFS_SET_MODE;
	const int rc = changes->mask & CLAUDEFS_SET_SIZE ? may_truncate(call, attr, file) : 0;

	if (rc)
		return rc;
	if (cfs_perm_is_immutable(attr))
		return -EPERM;
	if (chmod && S_ISLNK(cfs_perm_mode(attr)))
		return -EOPNOTSUPP;
	if (!may_chown(call, attr, changes) || (chmod && !cfs_perm_acts_as_owner(call, attr)))
		return -EPERM;
	return may_set_times(call, attr, changes->mask);
}

static struct cfs_time import_time(const struct claudefs_time *time)
{
	return (struct cfs_time){ .sec = cfs_cpu_to_le64((uint64_t)time->sec),
				  .nsec = cfs_cpu_to_le32(time->nsec) };
}

static struct cfs_setattr to_setattr(const struct cfs_lib_call *call, const struct cfs_attr *attr,
				     const struct claudefs_changes *changes)
{
	static const struct {
		enum claudefs_set_flag flag;
		uint32_t valid;
	} bits[] = {
		{ CLAUDEFS_SET_MODE, CFS_SA_MODE },
		{ CLAUDEFS_SET_UID, CFS_SA_UID },
		{ CLAUDEFS_SET_GID, CFS_SA_GID },
		{ CLAUDEFS_SET_SIZE, CFS_SA_SIZE },
		{ CLAUDEFS_SET_ATIME, CFS_SA_ATIME },
		{ CLAUDEFS_SET_MTIME, CFS_SA_MTIME },
		{ CLAUDEFS_SET_ATIME_NOW, CFS_SA_ATIME_NOW },
		{ CLAUDEFS_SET_MTIME_NOW, CFS_SA_MTIME_NOW },
	};
	const uint32_t gid =
		changes->mask & CLAUDEFS_SET_GID ? changes->gid : cfs_le32_to_cpu(attr->gid);
	struct cfs_setattr set = {
		.mode = changes->mode & ALLPERMS,
		.uid = changes->uid,
		.gid = changes->gid,
		.size = (uint64_t)changes->size,
		.unprivileged = !cfs_lib_is_root(call),
		.sync = changes->mask & CLAUDEFS_SET_SYNC,
	};

	for (size_t i = 0; i < CFS_ARRAY_SIZE(bits); i++)
		if (changes->mask & bits[i].flag)
			set.valid |= bits[i].valid;
	if (set.valid & CFS_SA_ATIME)
		set.atime = import_time(&changes->atime);
	if (set.valid & CFS_SA_MTIME)
		set.mtime = import_time(&changes->mtime);
	if (!cfs_perm_keeps_setgid(call, gid))
		set.mode &= ~(uint32_t)S_ISGID;
	return set;
}

static int apply_changes(struct cfs_lib_call *call, uint64_t ino, struct claudefs_file *file,
			 const struct claudefs_changes *changes, struct claudefs_attr *ret_attr)
{
	struct cfs_fh *fh = file && (changes->mask & CLAUDEFS_SET_SIZE) ? &file->fh : NULL;
	struct cfs_setattr set;
	struct cfs_entry entry;
	struct cfs_attr attr;
	int rc = cfs_lib_lock(call, ino, 0);

	if (rc)
		return rc;
	for (unsigned tries = 0; tries < CFS_OWNER_CHANGES_MAX; tries++) {
		rc = cfs_lib_attr(call, ino, &attr) ?: may_change(call, &attr, file, changes);
		if (rc)
			return rc;
		set = to_setattr(call, &attr, changes);
		cfs_upcall_changing_inode(call, ino);
		cfs_perm_tie_to_owner(call, &attr, tries);
		rc = cfs_lib_step(call, cfs_fs_setattr(&call->op, ino, fh, &set, &entry));
		if (!rc)
			cfs_abi_export_attr(&entry.attr, ret_attr);
		if (rc != -EOWNERDEAD)
			return rc;
	}
	return -ESTALE;
}

static int setattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		   struct claudefs_file *file, const struct claudefs_changes *given,
		   struct claudefs_attr *ret_attr)
{
	struct claudefs_changes changes;
	struct cfs_lib_call call;
	bool may_be_cached;
	int rc = import_changes(&changes, given);

	if (!rc)
		rc = cfs_lib_begin_change(&call, fs, caller);
	if (rc)
		return rc;
	rc = apply_changes(&call, ino, file, &changes, ret_attr);
	may_be_cached = rc || !(changes.mask & CLAUDEFS_SET_SYNC);
	if (may_be_cached && file)
		cfs_lib_hold_file(&call, file);
	else if (may_be_cached && (changes.mask & CLAUDEFS_SET_SIZE)) /* no fsync will follow */
		cfs_session_want_full_lease(fs->c);
	cfs_lib_end(&call);
	return rc;
}

int claudefs_setattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		     const struct claudefs_changes *changes, struct claudefs_attr *ret_attr)
{
	return setattr(fs, caller, cfs_lib_ino(fs, ino), NULL, changes, ret_attr);
}

int claudefs_fsetattr(struct claudefs_file *file, const struct claudefs_caller *caller,
		      const struct claudefs_changes *changes, struct claudefs_attr *ret_attr)
{
	return setattr(cfs_lib_of_fh(&file->fh), caller, file->fh.i->ino, file, changes, ret_attr);
}

int claudefs_statfs_at(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		       struct claudefs_usage *ret_usage)
{
	struct cfs_lib_call call;
	struct statvfs sv;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = -cfs_fs_statfs(&call.op, cfs_lib_ino(fs, ino), &sv);
	cfs_lib_end(&call);
	if (rc)
		return rc;
	*ret_usage = (struct claudefs_usage){
		.total_bytes = (uint64_t)sv.f_blocks * sv.f_frsize,
		.free_bytes = (uint64_t)sv.f_bfree * sv.f_frsize,
		.available_bytes = (uint64_t)sv.f_bavail * sv.f_frsize,
		.total_inodes = sv.f_files,
		.free_inodes = sv.f_ffree,
	};
	return 0;
}

int claudefs_statfs(struct claudefs *fs, const struct claudefs_caller *caller,
		    struct claudefs_usage *ret_usage)
{
	return claudefs_statfs_at(fs, caller, fs->root == CFS_INO_ROOT ? 0 : fs->root, ret_usage);
}
