// SPDX-License-Identifier: MIT
/* privs.c - see privs.h. */
#include "client/fs/privs.h"

#include "client/data/data_coherence.h"
#include "client/fs/fs.h"

enum { RECHECK_MS = 100 };

/* Sends a request that returns attributes, and updates every cache. @valid: CFS_SA_* */
static int change(struct cfs_op *op, uint64_t ino, struct cfs_op_req request, uint32_t valid)
{
	struct cfs_attr_rep rep;
	int rc;

	request.mutating = true;
	request.rep = &rep;
	request.rep_max = sizeof(rep);
	cfs_busy_begin(op->c, ino);
	rc = cfs_op_call_want(op, &request, sizeof(rep));
	if (!rc) {
		const struct cfs_ttl ttl = cfs_op_ttl(op->c, cfs_attr_ino(&rep.attr));

		cfs_op_tell_data(op->c, &rep.attr, valid);
		cfs_op_changed_attr(op->c, &rep.attr, cfs_le32_to_cpu(rep.valid), request.break_gen,
				    &ttl);
		cfs_front(op->c)->cache.inval_mode(op->c, ino);
	}
	cfs_busy_end(op->c, ino);
	return cfs_op_errno_stale(rc);
}

static int clear_capabilities(struct cfs_op *op, const struct cfs_attr *attr)
{
	char name[] = "security.capability";
	const struct cfs_setxattr_req body = {
		.ino = attr->ino,
		.name_len = cfs_cpu_to_le32(sizeof(name) - 1),
		.flags = cfs_cpu_to_le32(CFS_XATTR_REMOVE),
	};
	const struct cfs_op_req request = {
		.opcode = CFS_OP_SETXATTR,
		.fixed = &body,
		.fixed_len = sizeof(body),
		.more = { { name, sizeof(name) - 1 } },
	};
	int err = 0;

	if (cfs_le32_to_cpu(attr->flags) & CFS_IF_CAPS)
		err = change(op, cfs_attr_ino(attr), request, 0);
	return err == ENODATA ? 0 : err;
}

/* Set-gid without group execute, which the server never clears, goes for a caller outside the group. */
static bool loses_plain_setgid(const struct cfs_op *op, const struct cfs_attr *attr)
{
	return (cfs_le32_to_cpu(attr->mode) & (S_ISGID | S_IXGRP)) == S_ISGID &&
	       !cfs_front(op->c)->in_group(op, cfs_le32_to_cpu(attr->gid)) &&
	       cfs_front(op->c)->unprivileged(op);
}

bool cfs_privs_runs_setid(uint32_t mode)
{
	return (mode & S_ISUID) || ((mode & S_ISGID) && (mode & S_IXGRP));
}

bool cfs_privs_loses_setid(const struct cfs_op *op, const struct cfs_attr *attr)
{
	return cfs_privs_runs_setid(cfs_le32_to_cpu(attr->mode)) || loses_plain_setgid(op, attr);
}

int cfs_privs_clear_all(struct cfs_op *op, const struct cfs_attr *attr)
{
	const uint32_t valid = CFS_SA_KILLPRIV | (loses_plain_setgid(op, attr) ? CFS_SA_MODE : 0);
	const struct cfs_setattr_req body = {
		.ino = attr->ino,
		.mode = cfs_cpu_to_le32(cfs_le32_to_cpu(attr->mode) & (S_ISVTX | ACCESSPERMS)),
		.valid = cfs_cpu_to_le32(valid),
	};
	const struct cfs_op_req request = {
		.opcode = CFS_OP_SETATTR,
		.fixed = &body,
		.fixed_len = sizeof(body),
	};

	return change(op, cfs_attr_ino(attr), request, valid);
}

int cfs_privs_clear(struct cfs_op *op, uint64_t ino, bool unprivileged)
{
	struct cfs_attr attr;
	const int err = cfs_op_getattr(op, ino, &attr);

	if (err)
		return err;
	return unprivileged && cfs_privs_loses_setid(op, &attr) ? cfs_privs_clear_all(op, &attr) :
								  clear_capabilities(op, &attr);
}

int cfs_privs_write(struct cfs_op *op, struct cfs_fh *fh, bool unprivileged, bool by_commit)
{
	struct cfs_attr attr;
	uint64_t now_ns;

	if (unprivileged && (!by_commit || cfs_dcache_attr(op->c->dcache, fh->i->ino, &attr)))
		return cfs_privs_clear(op, fh->i->ino, true);
	if (!unprivileged && cfs_dcache_attr(op->c->dcache, fh->i->ino, &attr)) {
		__atomic_store_n(&fh->privs_due_ns, 0, __ATOMIC_RELAXED);
		return clear_capabilities(op, &attr);
	}
	now_ns = cfs_boot_ns();
	if (now_ns < __atomic_load_n(&fh->privs_due_ns, __ATOMIC_RELAXED) ||
	    cfs_data_lacks_privileges(fh->i->data))
		return 0;
	__atomic_store_n(&fh->privs_due_ns, now_ns + RECHECK_MS * CFS_NSEC_PER_MSEC,
			 __ATOMIC_RELAXED);
	return cfs_privs_clear(op, fh->i->ino, unprivileged);
}

int cfs_privs_setattr(struct cfs_op *op, uint64_t ino, const struct cfs_setattr *set)
{
	struct cfs_attr attr;
	int err;

	if (set->valid & CFS_SA_SIZE)
		return cfs_privs_clear(op, ino, set->unprivileged);
	if (!(set->valid & (CFS_SA_UID | CFS_SA_GID)))
		return 0;
	err = cfs_op_getattr(op, ino, &attr);
	if (err || S_ISDIR(cfs_le32_to_cpu(attr.mode)))
		return err == ESTALE ? 0 : err; /* SETATTR itself handles removed inodes */
	/* The server clears the other bits together with the change of owner. */
	return loses_plain_setgid(op, &attr) ? cfs_privs_clear_all(op, &attr) : 0;
}
