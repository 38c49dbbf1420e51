// SPDX-License-Identifier: MIT
/*
 * changes.c - merges the CHANGED keys of all snapshots in a range of epochs.
 *
 * A deleted snapshot hands its records to an earlier one in the range. Results are in the order of
 * the keys, so a listing that spans many requests misses none of them.
 */
#include "server/meta/mirror/mirror_i.h"

#include <stdlib.h>

#include "base/limit.h"

CFS_LIMIT(GROWTH, 64u, 1); /* of the array of epochs */

static const struct cfs_change the_end = { UINT64_MAX, UINT64_MAX };

/* Those of the volume's snapshots that are listed under @list. */
static int add_epochs(struct cfs_tx *t, uint64_t list, uint64_t volume, uint64_t epoch,
		      uint64_t newer, struct cfs_changes *c)
{
	struct cfs_snapshot snap;
	MDB_val v;
	int rc;

	for (; !(rc = cfs_ms_next_pair(t, CFS_KEY_VOLUME_SNAP, list, &epoch, &v)) && epoch < newer;
	     epoch++) {
		rc = cfs_ms_required(cfs_ms_snapshot_get(t, epoch, &snap, NULL));
		if (rc)
			return rc;
		if (snap.volume != volume)
			continue;
		if (c->n % GROWTH == 0) {
			void *more = reallocarray(c->epochs, c->n + GROWTH, sizeof(*c->epochs));

			if (!more)
				return -ENOMEM;
			c->epochs = more;
		}
		c->epochs[c->n++] = (struct cfs_changed_epoch){ .epoch = epoch };
	}
	return cfs_ms_optional(rc);
}

/* Snapshots that are being deleted are listed under volume 0, and may still have records. */
int cfs_ms_changes_open(struct cfs_tx *t, uint64_t volume, uint64_t older, uint64_t newer,
			struct cfs_changes *ret)
{
	int rc;

	*ret = (struct cfs_changes){ .n = 0 };
	rc = older ? add_epochs(t, volume, volume, older, newer, ret) : 0;
	return rc || !older ? rc : add_epochs(t, 0, volume, older, newer, ret);
}

void cfs_changes_rewind(struct cfs_changes *c)
{
	for (unsigned i = 0; i < c->n; i++)
		memset(c->epochs[i].next, 0, sizeof(c->epochs[i].next));
}

static bool precedes(struct cfs_change a, struct cfs_change b)
{
	return a.ino < b.ino || (a.ino == b.ino && a.cookie < b.cookie);
}

static int seek(struct cfs_tx *t, uint64_t epoch, enum cfs_changed kind, struct cfs_change from,
		struct cfs_change *ret)
{
	static const enum cfs_key_type types[] = { [CFS_CHANGED_INODES] = CFS_KEY_INODE,
						   [CFS_CHANGED_NAMES] = CFS_KEY_DENTRY,
						   [CFS_CHANGED_XATTRS] = CFS_KEY_XATTR };
	struct cfs_key original, k;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&original, types[kind], from.ino);
	if (kind == CFS_CHANGED_NAMES)
		cfs_key_add_u64(&original, from.cookie);
	cfs_ms_changed_key(&k, &original, epoch);
	*ret = the_end;
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_ID_LEN + 1, &key, &v);
	if (rc || key.mv_size < k.len)
		return rc ? cfs_ms_optional(rc) : -EUCLEAN;
	ret->ino = cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN + 1);
	ret->cookie =
		kind == CFS_CHANGED_NAMES ? cfs_key_get_u64(key.mv_data, 2 * CFS_KEY_ID_LEN) : 0;
	return 0;
}

int cfs_ms_changes_next(struct cfs_tx *t, struct cfs_changes *c, enum cfs_changed kind,
			struct cfs_change *at)
{
	struct cfs_change first = the_end;

	for (unsigned i = 0; i < c->n; i++) {
		struct cfs_changed_epoch *e = &c->epochs[i];
		struct cfs_change *next = &e->next[kind];
		const int rc =
			!next->ino || precedes(*next, *at) ? seek(t, e->epoch, kind, *at, next) : 0;

		if (rc)
			return rc;
		if (precedes(*next, first))
			first = *next;
	}
	*at = first;
	return first.ino == the_end.ino ? ENOENT : 0;
}
