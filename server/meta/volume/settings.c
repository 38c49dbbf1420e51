// SPDX-License-Identifier: MIT
/* settings.c - a directory's snapshot policy and default quota, and which settings are its own. */
#include "server/meta/volume/inherit.h"
#include "server/meta/volume/volume_i.h"

static int index_default(struct cfs_tx *t, uint64_t dir, bool has_default)
{
	struct cfs_key k;

	if (!has_default)
		return cfs_ms_clear_id(t, CFS_KEY_DEFAULTED, dir);
	cfs_key_u64(&k, CFS_KEY_DEFAULTED, dir);
	return cfs_ms_db_put(t, &k, "", 0) ?: cfs_ms_anchor_note_limit(t, dir);
}

int cfs_ms_settings_put(struct cfs_tx *t, uint64_t dir, const struct cfs_dir_settings *settings)
{
	const bool has_default = cfs_has_default_quota(settings);
	const int rc = t->m->st.level >= CFS_LEVEL_6 ? index_default(t, dir, has_default) : 0;
	struct cfs_key k;

	if (rc || (!settings->policy && !has_default && !settings->own))
		return rc ?: cfs_ms_clear_id(t, CFS_KEY_SETTINGS, dir);
	cfs_key_u64(&k, CFS_KEY_SETTINGS, dir);
	return cfs_ms_words_put(t, &k, settings, cfs_settings_bytes(settings->own), NULL);
}

/* ---- inheritance ---- */

int cfs_ms_decided(struct cfs_tx *t)
{
	struct cfs_key k;
	MDB_val v;

	cfs_key_init(&k, CFS_KEY_UNDECIDED);
	const int rc = cfs_ms_db_get(t, &k, &v);

	return rc ? cfs_ms_optional(rc) : EINPROGRESS;
}

int cfs_ms_own_settings(struct cfs_tx *t, uint64_t dir, uint64_t settings)
{
	struct cfs_dir_settings stored;
	const int rc = cfs_ms_settings_get(t, dir, &stored);

	if (rc || t->m->st.level < CFS_LEVEL_6 || !(settings & ~stored.own))
		return rc;
	stored.own |= settings;
	return cfs_ms_settings_put(t, dir, &stored);
}

int cfs_ms_change_setting(struct cfs_tx *t, uint64_t dir, enum cfs_setting setting)
{
	const int rc = cfs_ms_decided(t) ?: cfs_ms_note_changed_volumes(t, dir);

	return rc ?: cfs_ms_own_settings(t, dir, setting);
}

int cfs_ms_inherited_flags(struct cfs_tx *t, uint64_t dir, uint32_t *ret_flags)
{
	struct cfs_dir_settings settings;
	const int rc = cfs_ms_decided(t) ?: cfs_ms_settings_get(t, dir, &settings);

	*ret_flags = rc || t->m->st.level < CFS_LEVEL_6 ?
			     0 :
			     (uint32_t)(~settings.own & CFS_SETTINGS) << CFS_INHERITED_SHIFT;
	return cfs_min(rc, 0);
}

int cfs_ms_note_changed_volumes(struct cfs_tx *t, uint64_t top)
{
	struct cfs_dirsum sum;
	const int rc = cfs_ms_dirsum_get(t, top, &sum, NULL);

	if (!rc && sum.total.v[CFS_TOTAL_VOLUMES])
		cfs_ms_note_changed_tree(t, top);
	return cfs_ms_optional(rc);
}

/* ---- the snapshot policy, and the requests ---- */

int cfs_ms_snap_policy(struct cfs_tx *t, uint64_t dir, enum cfs_snap_policy *ret)
{
	struct cfs_dir_settings settings = { 0 };
	struct cfs_dirsum sum = { .up = dir };
	int rc = 0;

	for (uint32_t left = CFS_DEPTH_MAX; !rc && sum.up && !settings.policy; left--) {
		dir = sum.up;
		rc = left ? cfs_ms_settings_get(t, dir, &settings) : -EUCLEAN;
		if (!rc)
			rc = cfs_ms_optional(cfs_ms_dirsum_get(t, dir, &sum, NULL));
	}
	if (settings.policy > CFS_SNAP_POLICY_ADMIN)
		return -EUCLEAN;
	*ret = settings.policy ? (enum cfs_snap_policy)settings.policy : CFS_SNAP_POLICY_OWNERS;
	return rc;
}

int cfs_ms_control_settings(struct cfs_tx *t, const struct cfs_volume_call *call,
			    struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_dir_settings settings;
	const int rc = cfs_ms_level_3(t) ? cfs_ms_settings_get(t, dir->ino, &settings) : EOPNOTSUPP;

	(void)rep;
	if (rc || call->args.snapshot_policy.policy > CFS_SNAP_POLICY_ADMIN)
		return rc ? rc : EINVAL;
	if (call->action == CFS_CONTROL_SNAPSHOT_POLICY) {
		settings.policy = call->args.snapshot_policy.policy;
		return cfs_ms_settings_put(t, dir->ino, &settings);
	}
	if (cfs_ms_decided(t))
		return cfs_ms_decided(t);
	if (dir->size)
		cfs_ms_note_changed_tree(t, dir->ino);
	if (call->args.limit.bytes != CFS_LIMIT_KEEP)
		settings.default_bytes = call->args.limit.bytes;
	if (call->args.limit.inodes != CFS_LIMIT_KEEP)
		settings.default_inodes = call->args.limit.inodes;
	return cfs_ms_settings_put(t, dir->ino, &settings);
}

int cfs_ms_control_own_limit(struct cfs_tx *t, const struct cfs_volume_call *call,
			     struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_limit_args *limit = &call->args.limit;
	const uint64_t named = (limit->bytes == CFS_LIMIT_KEEP ? 0 : CFS_SETTING_BYTES) |
			       (limit->inodes == CFS_LIMIT_KEEP ? 0 : CFS_SETTING_INODES);
	struct cfs_dir_settings settings;
	const int rc = cfs_ms_control_limit(t, call, dir, rep) ?:
			       cfs_ms_settings_get(t, dir->ino, &settings);

	if (rc || t->m->st.level < CFS_LEVEL_6 || !named)
		return rc;
	settings.own = (settings.own | named) & ~(named & limit->inherited);
	return cfs_ms_settings_put(t, dir->ino, &settings);
}
