// SPDX-License-Identifier: MIT
/* heirs.c - finds the directories that inherit settings, and what they inherit; see inherit.h. */
#include "server/meta/volume/inherit_i.h"

static int heritage_of(struct cfs_tx *t, uint64_t ino, struct cfs_heritage *ret)
{
	struct cfs_dirsum own, parent;
	struct cfs_dir_settings settings;
	struct cfs_volume outer;
	int rc = cfs_ms_dirsum_get(t, ino, &own, NULL);

	if (!rc)
		rc = own.up == CFS_DIR_ANCHORS ? ENOENT :
						 cfs_ms_dirsum_get(t, own.up, &parent, NULL);
	if (!rc)
		rc = cfs_ms_volume_get(t, parent.volume, &outer);
	if (!rc)
		rc = cfs_ms_settings_get(t, own.up, &settings);
	if (rc)
		return rc;
	const int unpacked = cfs_ms_pack_applies(t, own.up);
	const int undecided = cfs_ms_decided(t);

	*ret = (struct cfs_heritage){ .trash_seconds = outer.trash_on ? outer.trash_seconds : 0,
				      .nowsync = outer.nowsync,
				      .packed = !unpacked,
				      .limit_bytes = settings.default_bytes,
				      .limit_inodes = settings.default_inodes,
				      .undecided = undecided != 0 };
	return cfs_min(cfs_min(unpacked, undecided), 0);
}

int cfs_meta_heritage(struct cfs_meta *m, uint64_t ino, struct cfs_heritage *ret)
{
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) ?: heritage_of(t, ino, ret);
}

/* The next entry of a directory with a default quota. */
static int next_in_defaulted(struct cfs_tx *t, struct cfs_heir_walk *walk, uint64_t *ret_dir)
{
	const uint64_t previous = walk->id;
	MDB_val v;
	int rc = cfs_ms_next_id(t, CFS_KEY_DEFAULTED, &walk->id, &v);

	if (rc)
		return rc;
	if (walk->id != previous)
		walk->cookie = 0;
	rc = cfs_ms_next_pair(t, CFS_KEY_DENTRY, walk->id, &walk->cookie, &v);
	if (rc == ENOENT) {
		walk->id++;
		walk->cookie = 0;
		return EAGAIN;
	}
	if (rc || v.mv_size < CFS_DENT_REC_LEN)
		return rc ?: -EUCLEAN;
	walk->cookie++;
	*ret_dir = cfs_get_le64(v.mv_data);
	return 0;
}

static int next_candidate(struct cfs_tx *t, struct cfs_heir_walk *walk, uint64_t *ret_dir)
{
	static const enum cfs_key_type tables[] = { CFS_KEY_VOLUME, CFS_KEY_LIMITED };
	MDB_val v;

	if (walk->table == CFS_ARRAY_SIZE(tables))
		return next_in_defaulted(t, walk, ret_dir);
	const int rc = cfs_ms_next_id(t, tables[walk->table], &walk->id, &v);

	*ret_dir = walk->id++;
	if (rc == ENOENT)
		*walk = (struct cfs_heir_walk){ .table = walk->table + 1 };
	return rc == ENOENT ? EAGAIN : rc;
}

int cfs_meta_next_heir(struct cfs_meta *m, struct cfs_heir_walk *walk, struct cfs_inheritance *ret)
{
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t) ?: next_candidate(t, walk, &ret->dir);

	if (rc)
		return rc;
	rc = heritage_of(t, ret->dir, &ret->heritage) ?: cfs_meta_would_inherit(m, ret);
	return rc > 0 ? EAGAIN : rc;
}

bool cfs_meta_has_nested_volumes(struct cfs_meta *m, uint64_t dir)
{
	struct cfs_dirsum sum = { 0 };
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) || cfs_ms_dirsum_get(t, dir, &sum, NULL) < 0 ||
	       sum.total.v[CFS_TOTAL_VOLUMES];
}

bool cfs_meta_is_undecided(struct cfs_meta *m)
{
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) || cfs_ms_decided(t);
}

uint64_t cfs_meta_take_changed_tree(struct cfs_meta *m)
{
	const uint64_t top = m->changed_tree;

	m->changed_tree = 0;
	return top;
}
