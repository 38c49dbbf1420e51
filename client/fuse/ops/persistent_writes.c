// SPDX-License-Identifier: MIT
/* persistent_writes.c - see persistent_writes.h. */
#include "client/fuse/ops/persistent_writes.h"

#include "client/core/persist.h"
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/data/data_sync.h"
#include "client/fuse/caller/knfsd.h"

void cfs_persistent_writer_arrives(const struct cfs_op *op, const struct cfs_fh *fh)
{
	cfs_persist_fh_writer(op->c->persist, fh->id, op->tid);
}

bool cfs_persistent_write_is_repeatable(const struct cfs_op *op)
{
	return op->c->persist && cfs_knfsd_is_caller(op->tid);
}

void cfs_persistent_write_ends(const struct cfs_op *op, const struct cfs_write *w, int64_t result)
{
	const bool is_last_piece =
		(w->io.how & (CFS_DATA_APPEND | CFS_DATA_MORE)) == CFS_DATA_APPEND;

	if (!op->c->persist)
		return;
	if (!(w->io.how & CFS_DATA_MAPPED) && (result < 0 || is_last_piece))
		cfs_data_end_append(w->inode->data);
	if (w->io.how & CFS_DATA_MAPPED && result > 0)
		cfs_data_pages_committed(w->inode->data, w->io.off, (uint64_t)result);
}

bool cfs_persistent_forgets_errors(const struct cfs_client *c)
{
	return c->persist;
}

void cfs_persistent_write_answered(struct cfs_client *c, const struct cfs_write *w)
{
	cfs_persist_write_done(c->persist, w->turn.unique);
	if (w->io.how & CFS_DATA_APPEND)
		cfs_persist_append_done(c->persist, w->turn.unique);
}
