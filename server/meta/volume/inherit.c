// SPDX-License-Identifier: MIT
/* inherit.c - applies the records that give a directory its inherited settings; see inherit.h. */
#include "server/meta/volume/inherit_i.h"

struct heir {
	struct cfs_inheritance record;
	struct cfs_inode dir;
	struct cfs_volume volume;
	uint64_t outdated; /* enum cfs_setting */
};

static uint64_t if_differs(enum cfs_setting setting, uint64_t value, uint64_t inherited)
{
	return value == inherited ? 0 : setting;
}

/* Packing follows from the directories above, as far as those are on this shard. */
static int compare_volume(struct cfs_tx *t, struct heir *h)
{
	const struct cfs_heritage *above = &h->record.heritage;
	const struct cfs_volume *volume = &h->volume;
	int rc = cfs_ms_required(cfs_ms_volume_get(t, h->dir.ino, &h->volume));

	h->outdated |= if_differs(CFS_SETTING_TRASH, volume->trash_on ? volume->trash_seconds : 0,
				  above->trash_seconds) |
		       if_differs(CFS_SETTING_NOWSYNC, volume->nowsync, !!above->nowsync);
	if (rc || !cfs_ms_is_anchored(&h->dir))
		return rc;
	rc = cfs_ms_pack_is_top(t, h->dir.ino);
	h->outdated |= if_differs(CFS_SETTING_PACK, !rc, !!above->packed);
	return cfs_ms_optional(rc);
}

/* Completes a heir that has its record. EALREADY: nothing is outdated. */
static int compare(struct cfs_tx *t, struct heir *h)
{
	const struct cfs_heritage *above = &h->record.heritage;
	struct cfs_dir_settings settings;
	struct cfs_dirsum sum;
	int rc = cfs_ms_live_dir(t, h->record.dir, &h->dir);

	if (!rc)
		rc = cfs_ms_settings_get(t, h->dir.ino, &settings);
	if (!rc)
		rc = cfs_ms_required(cfs_ms_dirsum_get(t, h->dir.ino, &sum, NULL));
	if (rc)
		return rc < 0 ? rc : EALREADY;
	h->outdated = if_differs(CFS_SETTING_BYTES, sum.limit_bytes, above->limit_bytes) |
		      if_differs(CFS_SETTING_INODES, sum.limit_inodes, above->limit_inodes);
	rc = h->dir.flags & CFS_IF_VOLUME ? compare_volume(t, h) : 0;
	h->outdated &= ~settings.own;
	return rc || h->outdated ? rc : EALREADY;
}

int cfs_meta_would_inherit(struct cfs_meta *m, const struct cfs_inheritance *record)
{
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) ?: compare(t, &(struct heir){ .record = *record });
}

static int load(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct heir *ret)
{
	const struct cfs_heritage *above = &ret->record.heritage;
	int rc;

	if (t->m->st.level < CFS_LEVEL_6)
		return EOPNOTSUPP;
	if (len != sizeof(ret->record))
		return CFS_E_PROTO;
	cfs_words_convert(&ret->record, body, sizeof(ret->record));
	if (above->trash_seconds > CFS_TRASH_SECONDS_MAX)
		return CFS_E_PROTO;
	if (!ret->record.dir)
		return 0;
	rc = compare(t, ret);
	/* A conversion moves inodes between two volumes, and recalls no lease for that. */
	if (!rc && !above->undecided && ret->outdated & (CFS_SETTING_TRASH | CFS_SETTING_NOWSYNC))
		rc = cfs_ms_outside_conversion(t, ret->dir.ino);
	return rc;
}

static int update(struct cfs_tx *t, struct heir *h)
{
	const struct cfs_heritage *above = &h->record.heritage;
	const struct cfs_limit_args limit = {
		.bytes = h->outdated & CFS_SETTING_BYTES ? above->limit_bytes : CFS_LIMIT_KEEP,
		.inodes = h->outdated & CFS_SETTING_INODES ? above->limit_inodes : CFS_LIMIT_KEEP,
	};
	int rc = 0;

	if (h->outdated & CFS_SETTING_TRASH)
		cfs_ms_set_trash(t, &h->volume, above->trash_seconds);
	if (h->outdated & CFS_SETTING_NOWSYNC)
		h->volume.nowsync = !!above->nowsync;
	if (h->outdated & (CFS_SETTING_TRASH | CFS_SETTING_NOWSYNC))
		rc = cfs_ms_volume_put(t, h->dir.ino, &h->volume);
	if (!rc && h->outdated & CFS_SETTING_PACK)
		rc = cfs_ms_pack_set_top(t, h->dir.ino, above->packed);
	if (!rc && h->outdated & (CFS_SETTING_BYTES | CFS_SETTING_INODES))
		rc = cfs_ms_limit_dir(t, h->dir.ino, &limit);
	return rc ?: cfs_ms_note_changed_volumes(t, h->dir.ino);
}

int cfs_ms_op_inherit(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct heir h;
	struct cfs_key k;
	const int rc = cfs_ms_totals_settle(t) ?: load(t, body, len, &h);

	if (rc)
		return rc;
	cfs_ms_note_change(t);
	if (h.record.dir)
		return h.record.heritage.undecided ? cfs_ms_own_settings(t, h.dir.ino, h.outdated) :
						     update(t, &h);
	cfs_key_init(&k, CFS_KEY_UNDECIDED);
	return cfs_ms_decided(t) == EINPROGRESS ? cfs_ms_db_del(t, &k) : EALREADY;
}

/* The new values must reach all writers, as they do if a request sets them. */
int cfs_ms_fp_inherit(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct heir h;
	const int rc = load(t, body, len, &h);

	if (rc || !h.record.dir || h.record.heritage.undecided)
		return rc;
	cfs_ms_fp_key(fp, h.dir.ino, 0, true);
	fp->reach = CFS_REACH_ALL;
	fp->barrier = h.dir.ino;
	fp->barrier_kind = CFS_BARRIER_POLICY;
	return 0;
}

/* It reads each SETTINGS record once, and writes only for those with a default quota. */
int cfs_ms_inherit_begin(struct cfs_tx *t)
{
	const struct cfs_state *st = &t->m->st;
	bool has_heirs = st->volumes.volumes > 1 || st->volumes.limits || st->shards.junctions;
	struct cfs_dir_settings settings;
	struct cfs_key k;
	MDB_val v;
	int rc = 0;

	for (uint64_t dir = 0; !rc && !(rc = cfs_ms_next_id(t, CFS_KEY_SETTINGS, &dir, &v));
	     dir++) {
		rc = cfs_ms_settings_get(t, dir, &settings);
		has_heirs |= cfs_has_default_quota(&settings);
		if (!rc && cfs_has_default_quota(&settings))
			rc = cfs_ms_settings_put(t, dir, &settings);
	}
	if (rc < 0 || !has_heirs)
		return cfs_ms_optional(rc);
	cfs_ms_note_changed_tree(t, CFS_MANY_TREES);
	cfs_key_init(&k, CFS_KEY_UNDECIDED);
	return cfs_ms_db_put(t, &k, "", 0);
}
