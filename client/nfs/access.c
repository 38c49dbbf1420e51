// SPDX-License-Identifier: MIT
/*
 * access.c - makes Ganesha's permission checks follow POSIX ACLs.
 *
 * Ganesha's cache layer never calls an FSAL's test_access. It decides from the mode, or from an
 * NFSv4 ACL if the FSAL supports that attribute, which clients could then also set and verify. So
 * the layer's own operation is wrapped. Objects of other FSALs pass through unchanged.
 */
#include "client/nfs/fsal_i.h"

#include <mdcache_int.h>

static const struct fsal_module *own_module;
static struct fsal_obj_ops *cache_ops;
static __typeof__(cache_ops->test_access) test_mode;

static int find_denied(struct claudefs *fs, uint64_t ino, fsal_accessflags_t wanted,
		       fsal_accessflags_t *ret_denied)
{
	static const struct {
		fsal_accessflags_t flag;
		int mode;
	} rights[] = { { FSAL_R_OK, R_OK }, { FSAL_W_OK, W_OK }, { FSAL_X_OK, X_OK } };
	const struct claudefs_caller caller = cfs_nfs_caller();
	fsal_accessflags_t denied = 0;

	for (size_t i = 0; i < CFS_ARRAY_SIZE(rights); i++) {
		const int rc = wanted & rights[i].flag ?
				       claudefs_access(fs, &caller, ino, rights[i].mode) :
				       0;

		if (rc == -EACCES || rc == -EPERM)
			denied |= rights[i].flag;
		else if (rc && rc != -EROFS) /* the write itself reports that */
			return rc;
	}
	*ret_denied = denied;
	return 0;
}

static fsal_status_t test_access(struct fsal_obj_handle *obj, fsal_accessflags_t access,
				 fsal_accessflags_t *ret_allowed, fsal_accessflags_t *ret_denied,
				 bool owner_passes)
{
	const mdcache_entry_t *entry = container_of(obj, mdcache_entry_t, obj_handle);
	struct fsal_export *export = op_ctx->fsal_export->sub_export;
	const fsal_accessflags_t wanted = FSAL_MODE_MASK(access);
	fsal_accessflags_t denied = 0;
	struct claudefs_attr attr;
	struct cfs_nfs_export *own;
	uint64_t ino;
	int rc;

	if (!wanted || entry->sub_handle->fsal != own_module || !export ||
	    export->fsal != own_module)
		return test_mode(obj, access, ret_allowed, ret_denied, owner_passes);
	own = container_of(export, struct cfs_nfs_export, base);
	ino = cfs_nfs_ino_in(own, entry->sub_handle);
	rc = claudefs_getattr(own->fs, &cfs_nfs_root, ino, &attr);
	if (!rc && !(attr.flags & CLAUDEFS_ATTR_ACL))
		return test_mode(obj, access, ret_allowed, ret_denied, owner_passes);
	if (!rc && !(owner_passes && attr.uid == op_ctx->creds.caller_uid))
		rc = find_denied(own->fs, ino, wanted, &denied);
	if (rc)
		denied = wanted;
	if (ret_allowed)
		*ret_allowed = wanted & ~denied;
	if (ret_denied)
		*ret_denied = denied;
	return cfs_nfs_status(!rc && denied ? -EACCES : rc);
}

void cfs_nfs_wrap_access(const struct fsal_export *export)
{
	struct fsal_module *cache = export->up_ops->up_fsal_export->fsal;

	if (cache_ops)
		return;
	own_module = export->fsal;
	cache_ops = &container_of(cache, struct mdcache_fsal_module, module)->handle_ops;
	test_mode = cache_ops->test_access;
	/* After a reload of the configuration, other exports are serving requests already. */
	__atomic_store_n(&cache_ops->test_access, test_access, __ATOMIC_RELEASE);
}

void cfs_nfs_unwrap_access(void)
{
	if (cache_ops)
		cache_ops->test_access = test_mode;
}
