// SPDX-License-Identifier: MIT
/* request.c - the credentials and the status of a request. */
#include "client/nfs/fsal_i.h"

const struct claudefs_caller cfs_nfs_root = { .struct_size = sizeof(cfs_nfs_root) };

struct claudefs_caller cfs_nfs_caller(void)
{
	const struct user_cred *creds = &op_ctx->creds;

	return (struct claudefs_caller){ .struct_size = sizeof(struct claudefs_caller),
					 .uid = creds->caller_uid,
					 .gid = creds->caller_gid,
					 .n_groups = creds->caller_glen,
					 .groups = creds->caller_garray };
}

fsal_status_t cfs_nfs_status(int64_t rc)
{
	const int err = rc < 0 ? (int)-rc : 0;

	switch (err) {
	case ELOOP:
		return fsalstat(ERR_FSAL_SYMLINK, err);
	case ENODATA:
		return fsalstat(ERR_FSAL_NOXATTR, err);
	case E2BIG:
		return fsalstat(ERR_FSAL_XATTR2BIG, err);
	case EBADMSG:
		return fsalstat(ERR_FSAL_BADHANDLE, err);
	/* Ganesha would make these DELAY, which clients repeat without end. */
	case EBUSY:
		return fsalstat(ERR_FSAL_FILE_OPEN, err);
	case ETIMEDOUT:
	case ETIME:
		return fsalstat(ERR_FSAL_IO, err);
	default:
		return fsalstat(posix2fsal_error(err), err);
	}
}

int cfs_nfs_access(struct claudefs *fs, uint64_t ino, int mode)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	const int rc = claudefs_access(fs, &caller, ino, mode);

	return rc == -EACCES && mode == R_OK ? claudefs_access(fs, &caller, ino, X_OK) : rc;
}

int cfs_nfs_may_use(struct claudefs *fs, uint64_t ino, int mode)
{
	struct claudefs_attr attr;
	const int rc = claudefs_getattr(fs, &cfs_nfs_root, ino, &attr);

	return rc || attr.uid == op_ctx->creds.caller_uid ? rc : cfs_nfs_access(fs, ino, mode);
}
