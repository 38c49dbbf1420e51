// SPDX-License-Identifier: MIT
/* tier_trash.c - finds the pins of deleted files; see cfs_meta_trash_pins(). */
#include "base/limit.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/trash_i.h"

CFS_LIMIT(EXTENT_BATCH, 64u, 1);

/* Advances @off as a CFS_TIER_UNPIN record will. *left stays above 0 only at the file's end. */
static int pass_extents(struct cfs_tx *t, const struct cfs_inode *in, uint64_t *off, uint32_t *left)
{
	struct cfs_ext extents[EXTENT_BATCH_FULL];
	unsigned n = EXTENT_BATCH;
	int rc = 0;

	while (!rc && n == EXTENT_BATCH && *left) {
		rc = cfs_ms_ext_read(t, in, *off, UINT64_MAX, extents, cfs_min(*left, EXTENT_BATCH),
				     &n);
		if (!rc && n) {
			*off = extents[n - 1].off + extents[n - 1].len;
			*left -= n;
		}
	}
	return rc;
}

/* Moves the cursor to the first entry at or after it. EAGAIN: it has only skipped old ones. */
static int seek_entry(struct cfs_tx *t, struct cfs_trash_cursor *c, struct cfs_trash_entry *ret)
{
	uint64_t volume, id;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_TRASH, c->volume, cfs_max(c->id, c->first_id));
	rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
	if (rc || key.mv_size != k.len)
		return rc ? rc : -EUCLEAN;
	volume = cfs_key_get_u64(key.mv_data, 1);
	id = cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN);
	if (volume != c->volume || id != c->id)
		c->off = 0;
	c->volume = volume;
	c->id = id;
	return id < c->first_id ? EAGAIN : cfs_ms_trash_next(t, volume, &id, ret, NULL);
}

int cfs_meta_trash_pins(struct cfs_meta *m, struct cfs_trash_cursor *c,
			struct cfs_tier_range ret[CFS_TIER_STEP])
{
	uint32_t left = CFS_TIER_STEP;
	struct cfs_tx *t;
	int n = 0, rc = cfs_ms_state_rd(m, &t);

	for (unsigned i = 0; !rc && left && i < CFS_TIER_STEP; i++) {
		struct cfs_trash_entry entry = { .ino = 0 };
		struct cfs_inode in;

		rc = seek_entry(t, c, &entry);
		c->done = rc == ENOENT;
		if (rc) {
			rc = rc == EAGAIN ? 0 : rc;
			continue;
		}
		rc = entry.link ? ENOENT : cfs_ms_inode_get_any(t, entry.ino, &in);
		if (!rc && in.flags & CFS_IF_PINNED && in.n_extents) {
			ret[n++] = (struct cfs_tier_range){ cfs_cpu_to_le64(in.ino),
							    cfs_cpu_to_le64(c->off) };
			rc = pass_extents(t, &in, &c->off, &left);
		}
		rc = cfs_ms_optional(rc);
		if (left) {
			c->id++;
			c->off = 0;
		}
	}
	return rc < 0 ? rc : n;
}
