// SPDX-License-Identifier: MIT
/* xattr.c - extended attributes, with the access rules of each namespace in xattr(7). */
#include "client/lib/acl.h"
#include "client/lib/permission.h"
#include "client/lib/upcall.h"

#include <sys/xattr.h>

_Static_assert((int)CLAUDEFS_XATTR_CREATE == XATTR_CREATE, "setxattr(2)");
_Static_assert((int)CLAUDEFS_XATTR_REPLACE == XATTR_REPLACE, "setxattr(2)");

enum xattr_class {
	CLASS_USER,
	CLASS_TRUSTED,
	CLASS_SECURITY,
	CLASS_ACCESS_ACL,
	CLASS_DEFAULT_ACL,
	CLASS_UNSUPPORTED,
};

static bool has_prefix(const char *name, const char *prefix)
{
	return !strncmp(name, prefix, strlen(prefix));
}

static enum xattr_class classify(const char *name)
{
	if (has_prefix(name, "user."))
		return CLASS_USER;
	if (has_prefix(name, "trusted."))
		return CLASS_TRUSTED;
	if (has_prefix(name, "security."))
		return CLASS_SECURITY;
	if (!strcmp(name, CFS_ACL_ACCESS_NAME))
		return CLASS_ACCESS_ACL;
	return strcmp(name, CFS_ACL_DEFAULT_NAME) ? CLASS_UNSUPPORTED : CLASS_DEFAULT_ACL;
}

static int check_name(const char *name)
{
	if (!name)
		return -EINVAL;
	return *name && strlen(name) <= CFS_XATTR_NAME_MAX ? 0 : -ERANGE;
}

static bool has_user_xattrs(const struct cfs_attr *attr)
{
	return S_ISREG(cfs_perm_mode(attr)) || S_ISDIR(cfs_perm_mode(attr));
}

static int may_get(struct cfs_lib_call *call, const struct cfs_attr *attr, const char *name)
{
	switch (classify(name)) {
	case CLASS_USER:
		return has_user_xattrs(attr) ? cfs_perm_check(call, attr, R_OK) : -ENODATA;
	case CLASS_TRUSTED:
		return cfs_lib_is_root(call) ? 0 : -ENODATA;
	case CLASS_SECURITY:
		return 0;
	case CLASS_ACCESS_ACL:
	case CLASS_DEFAULT_ACL:
		return S_ISLNK(cfs_perm_mode(attr)) ? -EOPNOTSUPP : 0;
	case CLASS_UNSUPPORTED:
		break;
	}
	return -EOPNOTSUPP;
}

static int may_set(struct cfs_lib_call *call, const struct cfs_attr *attr, const char *name)
{
	const uint32_t mode = cfs_perm_mode(attr);
	const bool owner = cfs_perm_acts_as_owner(call, attr);

	if (cfs_perm_is_immutable(attr))
		return -EPERM;
	switch (classify(name)) {
	case CLASS_USER:
		if (!has_user_xattrs(attr) || (S_ISDIR(mode) && (mode & S_ISVTX) && !owner))
			return -EPERM;
		return cfs_perm_check(call, attr, W_OK);
	case CLASS_TRUSTED:
	case CLASS_SECURITY:
		return cfs_lib_is_root(call) ? 0 : -EPERM;
	case CLASS_ACCESS_ACL:
	case CLASS_DEFAULT_ACL:
		if (!owner)
			return -EPERM;
		return S_ISLNK(mode) ? -EOPNOTSUPP : 0;
	case CLASS_UNSUPPORTED:
		break;
	}
	return -EOPNOTSUPP;
}

static int copy_out(const struct iovec *value, void *buf, size_t size)
{
	if (size && value->iov_len > size)
		return -ERANGE;
	if (size)
		memcpy(buf, value->iov_base, value->iov_len);
	return (int)value->iov_len;
}

int claudefs_getxattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		      const char *name, void *buf, size_t size)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	struct iovec value;
	int rc = check_name(name);

	if (!rc)
		rc = cfs_lib_begin(&call, fs, caller);
	if (rc)
		return rc;
	rc = cfs_lib_attr(&call, cfs_lib_ino(fs, ino), &attr);
	if (!rc)
		rc = may_get(&call, &attr, name);
	if (!rc)
		rc = -cfs_fs_getxattr(&call.op, cfs_lib_ino(fs, ino), name, &value);
	if (!rc)
		rc = copy_out(&value, buf, size);
	cfs_lib_end(&call);
	return rc;
}

static int hide_trusted(struct iovec *names)
{
	char *list = names->iov_base;
	size_t kept = 0, size;

	if (names->iov_len && list[names->iov_len - 1])
		return -EIO;
	for (size_t at = 0; at < names->iov_len; at += size) {
		size = strlen(list + at) + 1;
		if (classify(list + at) == CLASS_TRUSTED)
			continue;
		memmove(list + kept, list + at, size);
		kept += size;
	}
	names->iov_len = kept;
	return 0;
}

int claudefs_listxattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		       char *buf, size_t size)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	struct iovec names;
	int rc = cfs_lib_begin(&call, fs, caller);

	if (rc)
		return rc;
	rc = cfs_lib_attr(&call, cfs_lib_ino(fs, ino), &attr);
	if (!rc)
		rc = -cfs_fs_listxattr(&call.op, cfs_lib_ino(fs, ino), &names);
	if (!rc && !cfs_lib_is_root(&call))
		rc = hide_trusted(&names);
	if (!rc)
		rc = copy_out(&names, buf, size);
	cfs_lib_end(&call);
	return rc;
}

static int apply_xattr(struct cfs_lib_call *call, uint64_t ino, struct cfs_setxattr *set)
{
	for (unsigned tries = 0; tries < CFS_OWNER_CHANGES_MAX; tries++) {
		struct cfs_attr attr;
		int rc = cfs_lib_attr(call, ino, &attr) ?: may_set(call, &attr, set->name);

		if (rc)
			return rc;
		set->kill_sgid = set->size && classify(set->name) == CLASS_ACCESS_ACL &&
				 !cfs_perm_keeps_setgid(call, cfs_le32_to_cpu(attr.gid));
		cfs_upcall_changing_inode(call, ino);
		cfs_perm_tie_to_owner(call, &attr, tries);
		rc = -cfs_fs_setxattr(&call->op, ino, set);
		if (rc != -EOWNERDEAD)
			return rc;
	}
	return -ESTALE;
}

static int change_xattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
			struct cfs_setxattr *set)
{
	struct cfs_lib_call call;
	int rc = check_name(set->name);

	if (!rc)
		rc = cfs_lib_begin_change(&call, fs, caller);
	if (rc)
		return rc;
	rc = cfs_lib_lock(&call, ino, 0) ?: apply_xattr(&call, ino, set);
	cfs_lib_end(&call);
	return rc;
}

int claudefs_setxattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
		      const char *name, const void *value, size_t size, unsigned flags)
{
	struct cfs_setxattr set = { .name = name, .value = value, .size = size, .flags = flags };

	if (flags > CLAUDEFS_XATTR_REPLACE || (size && !value))
		return -EINVAL;
	return size > CFS_XATTR_SIZE_MAX ? -E2BIG :
					   change_xattr(fs, caller, cfs_lib_ino(fs, ino), &set);
}

int claudefs_removexattr(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino,
			 const char *name)
{
	struct cfs_setxattr set = { .name = name, .flags = CFS_XATTR_REMOVE };

	return change_xattr(fs, caller, cfs_lib_ino(fs, ino), &set);
}
