// SPDX-License-Identifier: MIT
/* inexact.c - each end's list of the files whose latest transfer has omitted something. */
#include "server/meta/mirror/mirror_i.h"

#include "base/limit.h"

CFS_LIMIT(SCAN_KEYS, 1024u, 1); /* that one request examines */

int cfs_ms_inexact_get(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino,
		       uint64_t *ret_omissions)
{
	struct cfs_inexact rec;
	const int rc = cfs_ms_get_pair(t, CFS_KEY_INEXACT, end->root, ino, &rec, sizeof(rec));

	*ret_omissions = rec.end == end->m.self ? rec.omissions : 0;
	return cfs_ms_optional(rc);
}

int cfs_ms_inexact_set(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino,
		       uint64_t omissions)
{
	const struct cfs_inexact rec = { end->m.self, omissions & CFS_OMISSIONS };
	int rc = cfs_ms_inexact_drop(t, ino);

	if (rc || !rec.omissions || t->version < CFS_LOG_VERSION_LEVEL_5)
		return rc;
	t->m->st.mirrors.has_origins = true;
	rc = cfs_ms_put_pair(t, CFS_KEY_INEXACT, 0, ino, &end->root, sizeof(end->root), NULL);
	return rc ? rc :
		    cfs_ms_put_pair(t, CFS_KEY_INEXACT, end->root, ino, &rec, sizeof(rec), NULL);
}

int cfs_ms_mirror_note(struct cfs_mirror_call *c)
{
	struct cfs_inexact_item item;
	const size_t len = c->call->name_len;
	int rc = len % sizeof(item) || len > CFS_PAGE_RECORDS_MAX * sizeof(item) ? EINVAL : 0;

	for (size_t at = 0; !rc && at < len; at += sizeof(item)) {
		struct cfs_inode in;

		cfs_words_convert(&item, c->call->name + at, sizeof(item));
		rc = cfs_ms_inode_get(c->t, cfs_ino_live(item.ino), &in);
		if (!rc && in.volume == c->end.root)
			rc = cfs_ms_inexact_set(c->t, &c->end, in.ino, item.omissions);
		rc = cfs_ms_optional(rc);
	}
	return rc;
}

/* A file that only the round in progress has is left out. */
static int add_item(struct cfs_tx *t, const struct cfs_meta_end *end,
		    const struct cfs_snapshot *base, struct cfs_inexact_rep *rep)
{
	struct cfs_inexact_item *item = &rep->items[rep->n];
	struct cfs_inode in;
	int rc = cfs_ms_inexact_get(t, end, rep->cursor, &item->omissions);

	if (!rc)
		rc = cfs_ms_inode_get(t, rep->cursor, &in);
	item->ino = cfs_ino_in_slot(rep->cursor, base->slot);
	if (!rc && item->omissions && in.nlink && in.ino < base->frontier)
		rep->n++;
	return cfs_ms_optional(rc);
}

int cfs_ms_list_inexact(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t cursor,
			struct cfs_ms_out *o)
{
	struct cfs_inexact_rep rep = { .cursor = cursor };
	struct cfs_snapshot base;
	size_t size;
	MDB_val v;
	int rc = cfs_ms_snapshot_get(t, end->m.base.epoch, &base, NULL);

	for (unsigned left = SCAN_KEYS; !rc && left && rep.n < CFS_INEXACT_ITEMS_MAX; left--) {
		rc = cfs_ms_next_pair(t, CFS_KEY_INEXACT, end->root, &rep.cursor, &v);
		if (!rc)
			rc = add_item(t, end, &base, &rep);
		rep.cursor++;
	}
	if (rc)
		rep.cursor = 0;
	size = offsetof(struct cfs_inexact_rep, items) + rep.n * sizeof(rep.items[0]);
	cfs_words_convert(&rep, &rep, size);
	cfs_ms_out_add(o, &rep, size);
	return cfs_ms_optional(rc);
}
