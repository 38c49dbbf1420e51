// SPDX-License-Identifier: MIT
/* xattr.c - extended attributes. Flags in the attributes often show that they are absent. */
#include "client/fs/busy_dirs.h"
#include "client/fs/fs.h"
#include "client/fs/removed.h"

/* Whether the cache shows that the inode lacks @name, or any attribute if that is NULL. */
static bool known_absent(struct cfs_client *c, uint64_t ino, const char *name)
{
	uint32_t flag = CFS_IF_XATTR;
	struct cfs_attr attr;

	if (name && !strcmp(name, "security.capability"))
		flag = CFS_IF_CAPS;
	else if (name && !strncmp(name, "system.posix_acl_", 17))
		flag = CFS_IF_ACL;
	if (!cfs_op_ttl(c, ino).until_ns ||
	    !(cfs_dcache_attr(c->dcache, ino, &attr) || cfs_busy_dirs_get(c, ino, &attr)))
		return false;
	if (cfs_le32_to_cpu(attr.flags) & flag)
		return false;
	cfs_count(c, dc_xattr);
	return true;
}

static bool is_removed(struct cfs_client *c, uint64_t ino, int rc)
{
	struct cfs_attr attr;

	return rc == ENOENT && cfs_removed_attr(c, ino, &attr);
}

static bool is_valid_length(size_t name_len)
{
	return name_len && name_len <= CFS_XATTR_NAME_MAX;
}

int cfs_fs_getxattr(struct cfs_op *op, uint64_t ino, const char *name, struct iovec *ret_value)
{
	const size_t len = strlen(name);
	const struct cfs_xattr_req body = { .ino = cfs_cpu_to_le64(ino),
					    .name_len = cfs_cpu_to_le32((uint32_t)len) };
	struct cfs_op_req r = { .opcode = CFS_OP_GETXATTR,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.more = { { (void *)(uintptr_t)name, len } } };
	int rc;

	if (!is_valid_length(len))
		return ERANGE;
	if (known_absent(op->c, ino, name)) {
		op->after.mirror_ino = ino;
		return ENODATA;
	}
	rc = cfs_op_call_cached(op, &r, 0);
	*ret_value = (struct iovec){ cfs_thread_buf(op->t), r.rep_len };
	return is_removed(op->c, ino, rc) ? ENODATA : cfs_op_errno_stale(rc);
}

int cfs_fs_listxattr(struct cfs_op *op, uint64_t ino, struct iovec *ret_names)
{
	const struct cfs_ino_req body = { .ino = cfs_cpu_to_le64(ino) };
	struct cfs_op_req r = { .opcode = CFS_OP_LISTXATTR,
				.fixed = &body,
				.fixed_len = sizeof(body) };
	const int rc = known_absent(op->c, ino, NULL) ? 0 : cfs_op_call_cached(op, &r, 0);

	*ret_names = (struct iovec){ cfs_thread_buf(op->t), r.rep_len };
	return is_removed(op->c, ino, rc) ? 0 : cfs_op_errno_stale(rc);
}

int cfs_fs_setxattr(struct cfs_op *op, uint64_t ino, const struct cfs_setxattr *set)
{
	const size_t len = strlen(set->name);
	const struct cfs_setxattr_req body = {
		.ino = cfs_cpu_to_le64(ino),
		.name_len = cfs_cpu_to_le32((uint32_t)len),
		.value_len = cfs_cpu_to_le32((uint32_t)set->size),
		.flags = cfs_cpu_to_le32(set->flags),
		.extra = cfs_cpu_to_le32(set->kill_sgid ? CFS_XATTR_KILL_SGID : 0),
	};
	struct cfs_attr_rep rep;
	struct cfs_op_req r = {
		.opcode = CFS_OP_SETXATTR,
		.mutating = true,
		.fixed = &body,
		.fixed_len = sizeof(body),
		.more = { { (void *)(uintptr_t)set->name, len },
			  { (void *)(uintptr_t)set->value, set->size } },
		.rep = &rep,
		.rep_max = sizeof(rep),
	};
	struct cfs_ttl ttl;
	int rc;

	if (!is_valid_length(len))
		return ERANGE;
	if (set->size > CFS_XATTR_SIZE_MAX)
		return E2BIG;
	rc = cfs_op_mutate(op, &r, sizeof(rep), &ino, 1);
	if (rc)
		return cfs_op_errno_stale(rc);
	cfs_op_tell_data(op->c, &rep.attr, 0);
	ttl = cfs_op_ttl(op->c, ino);
	/* The result carries no attributes, so the front end would go on with those it has. */
	if (!(cfs_op_changed_attr(op->c, &rep.attr, cfs_le32_to_cpu(rep.valid), r.break_gen, &ttl) >
	      0))
		op->after.stale = ino;
	return 0;
}
