// SPDX-License-Identifier: MIT
/*
 * dismantle.c - the pages that revert a replica to nothing, from format level 5 on.
 *
 * What is left to do is what the live root and the limbo still have. So these pages need no position,
 * and cost only the volume's own inodes.
 */
#include "server/meta/mirror/diff_i.h"

/* The first entry at or after *cookie, which then follows it. */
static int next_entry(struct cfs_tx *t, uint64_t dir, uint64_t *cookie, struct cfs_dent_view *ret)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_DENTRY, dir, *cookie);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_ID_LEN, &key, &v);
	if (!rc)
		rc = cfs_ms_dent_decode(&key, &v, ret);
	if (!rc)
		*cookie = ret->d.cookie + 1;
	return rc;
}

static int add(struct cfs_diff *d, struct cfs_diff_item item)
{
	return d->left-- > 0 ? cfs_diff_add(d, item) : EMSGSIZE;
}

static int detach_all(struct cfs_diff *d, uint64_t dir)
{
	struct cfs_dent_view entry;
	uint64_t cookie = 0;
	int rc;

	while (!(rc = next_entry(d->t, dir, &cookie, &entry))) {
		struct cfs_diff_item item = { .kind = CFS_DIFF_REC_DETACH,
					      .name = entry.name,
					      .name_len = entry.name_len };

		rc = cfs_ms_id_of(d->t, d->end, entry.d.ino, &item.other);
		if (!rc)
			rc = add(d, item);
		if (rc)
			return rc;
	}
	return cfs_ms_optional(rc);
}

static int delete_parked(struct cfs_diff *d)
{
	struct cfs_dent_view entry;
	uint64_t cookie = 0;
	int rc;

	while (!(rc = next_entry(d->t, d->end->m.limbo, &cookie, &entry))) {
		rc = cfs_ms_id_of(d->t, d->end, entry.d.ino, &d->id);
		if (!rc && S_ISDIR(entry.d.mode))
			rc = detach_all(d, entry.d.ino);
		if (!rc)
			rc = add(d, (struct cfs_diff_item){ .kind = CFS_DIFF_REC_DELETE });
		if (rc)
			return rc;
	}
	return cfs_ms_optional(rc);
}

int cfs_diff_dismantle(struct cfs_diff *d)
{
	int rc;

	d->id = CFS_MIRROR_ROOT_ID;
	rc = detach_all(d, d->end->root);
	if (!rc)
		rc = delete_parked(d);
	if (!rc && !d->records)
		d->at = (struct cfs_diff_cursor){ .phase = CFS_DIFF_CONTENT };
	return rc;
}
