// SPDX-License-Identifier: MIT
/* order.c - see order.h. */
#include "client/fs/order.h"

#include "client/fs/login.h"
#include "client/data/data_sync.h"

#include <claudefs/wire_volume.h>

void cfs_order_closed(const struct cfs_op *op, const struct cfs_fh *fh)
{
	if (!op->c->o.gateway) /* An NFS client commits a file before its close(2) returns. */
		cfs_data_note_closed(fh->i->data, cfs_login_of(op->tid));
}

static int store_others(const struct cfs_op *op, uint64_t victim,
			const struct cfs_waiting_change *change)
{
	const struct cfs_closed_set files = { .login = cfs_login_of(op->tid), .except = victim };

	return cfs_op_errno(cfs_data_store_closed(op->c, files, change));
}

int cfs_order_destruction(const struct cfs_op *op)
{
	return cfs_data_any_closed(op->c) ? store_others(op, 0, NULL) : 0;
}

static bool must_order(const struct cfs_op *op, struct cfs_data *d, uint64_t off)
{
	return cfs_data_any_closed(op->c) && !cfs_data_pass(d) && cfs_data_may_have_stored(d, off);
}

int cfs_order_overwrite(const struct cfs_op *op, struct cfs_data *d, uint64_t ino, uint64_t off)
{
	return must_order(op, d, off) ? store_others(op, ino, NULL) : 0;
}

int cfs_order_truncation(const struct cfs_op *op, struct cfs_data *d, uint64_t ino, uint64_t size)
{
	const struct cfs_waiting_change truncation = { .d = d, .truncates = true };

	return must_order(op, d, size) ? store_others(op, ino, &truncation) : 0;
}

int cfs_order_write(const struct cfs_op *op, const struct cfs_inode *inode, const struct cfs_io *io)
{
	const struct cfs_waiting_change write = {
		.d = inode->data, .off = io->off, .end = io->off + io->size, .how = io->how
	};

	return must_order(op, inode->data, io->off) ? store_others(op, inode->ino, &write) : 0;
}

/* A symlink counts, because it may be all that names the last complete checkpoint. */
static bool holds_data(const struct cfs_attr *attr)
{
	return attr->size && !S_ISDIR(cfs_le32_to_cpu(attr->mode));
}

/* Cached attributes can lag behind this client's own write-back, so the data path comes first. */
static bool may_hold_data(struct cfs_client *c, uint64_t ino)
{
	struct cfs_data *d = cfs_data_find(c, ino);
	struct cfs_attr attr;
	bool stored;

	if (!d)
		return !cfs_op_ttl(c, ino).until_ns || !cfs_dcache_attr(c->dcache, ino, &attr) ||
		       holds_data(&attr);
	stored = cfs_data_may_have_stored(d, 0);
	cfs_data_put(d);
	return stored;
}

/* The entries of a directory that many mounts change are not cached. As cfs_call(). */
static int look_up(struct cfs_op *op, uint64_t dir, const char *name, size_t len)
{
	const struct cfs_lookup_req body = { .dir = cfs_cpu_to_le64(dir),
					     .name_len = cfs_cpu_to_le32((uint32_t)len) };
	struct cfs_op_req r = { .opcode = CFS_OP_LOOKUP,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.more = { { (void *)name, len } } };

	return cfs_op_call(op, &r);
}

int cfs_order_removal(struct cfs_op *op, uint64_t dir, const char *name, size_t len)
{
	struct cfs_client *c = op->c;
	uint64_t victim = 0;
	int rc;

	if (!cfs_data_any_closed(c))
		return 0;
	/* The entry is a snapshot, or others may have replaced it unnoticed. */
	if (cfs_ino_is_view(dir) || !cfs_client_live(c, dir))
		return store_others(op, 0, NULL);
	if (cfs_dcache_name(c->dcache, dir, name, len, 0, &victim) == CFS_DC_ABSENT &&
	    cfs_op_ttl(c, dir).until_ns)
		return 0;
	if (!victim)
		victim = cfs_hint_get(c, dir, name, len);
	if (victim)
		return may_hold_data(c, victim) ? store_others(op, victim, NULL) : 0;
	rc = look_up(op, dir, name, len);
	if (cfs_given_up(rc))
		return cfs_op_errno(rc);
	return rc == ENOENT ? 0 : store_others(op, 0, NULL);
}
