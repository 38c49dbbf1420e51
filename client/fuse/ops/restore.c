// SPDX-License-Identifier: MIT
/* restore.c - the open files that a previous daemon of a persistent mount left behind. */
#include "base/log.h"
#include "client/core/persist.h"
#include "client/fs/lock/lockstate.h"
#include "client/fuse/adapter.h"
#include "client/fuse/ops/fuse_fh.h"
#include "client/fuse/ops/offered.h"

#include <stdlib.h>

static int restore_fh(struct cfs_client *c, const struct cfs_pst_fh *r, uint64_t id)
{
	struct cfs_attr attr = { .ino = cfs_cpu_to_le64(r->ino) };
	struct cfs_fh *fh = cfs_fh_alloc(c);

	if (!fh)
		return -ENOMEM;
	fh->id = id;
	fh->parent = cfs_persist_annex(c->persist, id).dir;
	fh->flags = (int)r->flags;
	fh->flocked = r->kind == CFS_PST_FILE; /* not known; costs a request if not */
	fh->i = cfs_inode_get(c, r->ino);
	if (r->kind == CFS_PST_DIR)
		fh->dir = cfs_dirbuf_new();
	else if (fh->i && !fh->i->data)
		fh->i->data = cfs_data_get(c, &attr);
	if (!fh->i || (r->kind == CFS_PST_DIR ? !fh->dir : !fh->i->data) ||
	    !cfs_fhtab_restore(c->fs->fhtab, id, fh)) {
		cfs_inode_put(c, fh->i);
		cfs_dirbuf_free(fh->dir);
		free(fh);
		return -ENOMEM;
	}
	fh->i->n_open++;
	fh->i->inherited = true;
	if (r->kind == CFS_PST_FILE) {
		cfs_fuse_fh(fh)->io =
			cfs_iostate_open(&cfs_fuse_inode(fh->i)->io, (enum cfs_iomode)r->io);
		fh->opened = true;
		cfs_data_open_inherited(fh->i->data);
		cfs_kcopy_inherited(fh->i);
		if (r->io == CFS_IO_CACHED && (fh->flags & O_ACCMODE) != O_RDONLY)
			cfs_kcopy_opened_by_writer(
				fh->i, r->unique & CFS_PST_FH_WRITER ? (uint32_t)r->unique : 0);
	}
	cfs_fh_list(c, fh);
	if (r->state == CFS_PST_FH_OFFERED)
		cfs_offered_add(c->kernel->offered, id, r->unique);
	return 0;
}

static int restore_owners(struct cfs_client *c)
{
	struct cfs_persist *p = c->persist;
	int rc = 0;

	for (uint32_t i = 0; i < CFS_PST_OWNERS && !rc; i++) {
		struct cfs_fh *fh =
			p->owners[i].fh ? cfs_fhtab_get(c->fs->fhtab, p->owners[i].fh) : NULL;
		struct cfs_lock_owner o = { p->owners[i].owner, fh, i + 1 };

		if (fh)
			rc = -cfs_inode_owner_restore(fh->i, &o);
		else if (p->owners[i].fh) /* closed; the record was just to be deleted */
			cfs_persist_owner_del(p, i + 1);
	}
	return rc;
}

int cfs_fh_restore_all(struct cfs_client *c)
{
	struct cfs_persist *p = c->persist;
	unsigned n = 0;
	int rc = 0;

	for (uint32_t at = 0; at < p->head->fhs_top && !rc; at++) {
		const struct cfs_pst_fh *r = &p->fhs[at];

		if (r->state == CFS_PST_FH_FREE)
			continue;
		if (r->state > CFS_PST_FH_OPEN || r->kind > CFS_PST_DIR || !r->ino ||
		    (r->kind == CFS_PST_FILE && r->io != CFS_IO_DIRECT && r->io != CFS_IO_CACHED)) {
			cfs_err("open file %u of the previous daemon is invalid", at);
			return -EPROTO;
		}
		rc = restore_fh(c, r, cfs_persist_fh_id(p, at));
		n++;
	}
	if (!rc)
		rc = restore_owners(c);
	if (!rc)
		cfs_lockstate_restore(c);
	cfs_persist_inherit_writes(p);
	if (!rc)
		cfs_persist_inherit_splits(c, cfs_append_resume);
	cfs_info("%u open files and directories are inherited", n);
	return rc;
}

void cfs_fh_refused(struct cfs_client *c, uint64_t unique)
{
	uint64_t id = cfs_offered_refused(c->kernel->offered, unique);
	struct cfs_fh *fh = id ? cfs_fhtab_get(c->fs->fhtab, id) : NULL;

	if (fh)
		cfs_fh_put(c, fh);
}
