// SPDX-License-Identifier: MIT
/* xattr.c - extended attributes (RFC 8276), which are those of the user namespace. */
#include "client/nfs/fsal_i.h"

#include <linux/limits.h>

struct name {
	char text[XATTR_NAME_MAX + 1];
};

static int import_name(const xattrkey4 *key, struct name *ret_name)
{
	const size_t len = key->utf8string_len;

	if (len > XATTR_NAME_MAX - strlen("user."))
		return -ENAMETOOLONG;
	if (!len || memchr(key->utf8string_val, 0, len))
		return -EINVAL;
	snprintf(ret_name->text, sizeof(ret_name->text), "user.%.*s", (int)len,
		 key->utf8string_val);
	return 0;
}

/* If its buffer is too small, Ganesha asks for the length and tries again. */
static fsal_status_t get(struct fsal_obj_handle *obj, xattrkey4 *key, xattrvalue4 *value)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct name name;
	int len = import_name(key, &name);

	if (!len)
		len = claudefs_getxattr(cfs_nfs_fs(), &caller, cfs_nfs_ino(obj), name.text,
					value->utf8string_val, value->utf8string_len);
	/* A buffer of length 0 has only measured a value that has grown. */
	if (len > 0 && value->utf8string_val && (u_int)len > value->utf8string_len)
		len = -ERANGE;
	if (len >= 0)
		value->utf8string_len = (u_int)len;
	return cfs_nfs_status(len == -ERANGE ? -E2BIG : len);
}

static fsal_status_t set(struct fsal_obj_handle *obj, setxattr_option4 option, xattrkey4 *key,
			 xattrvalue4 *value)
{
	static const unsigned flags[] = { [SETXATTR4_EITHER] = 0,
					  [SETXATTR4_CREATE] = CLAUDEFS_XATTR_CREATE,
					  [SETXATTR4_REPLACE] = CLAUDEFS_XATTR_REPLACE };
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct name name;
	int rc = (unsigned)option < CFS_ARRAY_SIZE(flags) ? import_name(key, &name) : -EINVAL;

	if (!rc)
		rc = claudefs_setxattr(cfs_nfs_fs(), &caller, cfs_nfs_ino(obj), name.text,
				       value->utf8string_val, value->utf8string_len, flags[option]);
	return cfs_nfs_status(rc);
}

static fsal_status_t remove_one(struct fsal_obj_handle *obj, xattrkey4 *key)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	struct name name;
	int rc = import_name(key, &name);

	if (!rc)
		rc = claudefs_removexattr(cfs_nfs_fs(), &caller, cfs_nfs_ino(obj), name.text);
	return cfs_nfs_status(rc);
}

static fsal_status_t list(struct fsal_obj_handle *obj, count4 max_bytes, nfs_cookie4 *cookie,
			  bool_t *ret_eof, xattrlist4 *ret_names)
{
	const struct claudefs_caller caller = cfs_nfs_caller();
	char *names = cfs_nfs_need(malloc(XATTR_LIST_MAX));
	const int len =
		claudefs_listxattr(cfs_nfs_fs(), &caller, cfs_nfs_ino(obj), names, XATTR_LIST_MAX);
	const fsal_status_t status = len < 0 ? cfs_nfs_status(len) :
					       fsal_listxattr_helper(names, (size_t)len, max_bytes,
								     cookie, ret_eof, ret_names);

	free(names);
	return status;
}

void cfs_nfs_xattr_ops(struct fsal_obj_ops *ops)
{
	ops->getxattrs = get;
	ops->setxattrs = set;
	ops->removexattrs = remove_one;
	ops->listxattrs = list;
}
