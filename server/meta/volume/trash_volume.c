// SPDX-License-Identifier: MIT
/*
 * trash_volume.c - the trash of a volume that is removed.
 *
 * Its entries move to a host: the enclosing volume. Those of an anchored volume cannot leave their
 * shard. They stay there, with an entry for the root, and the junction's entry leads to them.
 *
 * From format level 5 on, a host may be removed in turn. Its records then last until the entries of
 * its nested volumes have arrived, and have gone on with its own.
 */
#include "server/meta/volume/trash_i.h"

int cfs_ms_trash_removed_get(struct cfs_tx *t, uint64_t root, struct cfs_trash_removed *ret)
{
	return cfs_ms_words_get(t, CFS_KEY_TRASH_REMOVED, root, ret, sizeof(*ret), NULL);
}

static int removed_put(struct cfs_tx *t, uint64_t root, const struct cfs_trash_removed *removed)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_TRASH_REMOVED, root);
	return cfs_ms_words_put(t, &k, removed, sizeof(*removed), NULL);
}

/*
 * From format level 6 on, a trash that is off still takes the entries of an automatic volume, and one
 * that is on takes those of any volume that has inherited it.
 */
int cfs_ms_trash_host_of(struct cfs_tx *t, uint64_t dir, struct cfs_trash_host *ret)
{
	const bool at_level_6 = t->m->st.level >= CFS_LEVEL_6;
	struct cfs_volume volume;
	struct cfs_inode in;
	int rc = cfs_ms_level_3(t) ? cfs_ms_inode_get(t, dir, &in) : ENOENT;

	*ret = (struct cfs_trash_host){};
	if (rc || !(in.flags & CFS_IF_AUTO_VOLUMES || at_level_6))
		return cfs_ms_optional(rc);
	rc = cfs_ms_trash_of(t, in.volume, &ret->volume) ?:
							   cfs_ms_volume_get(t, ret->volume, &volume);
	if (!rc && (volume.trash_on || (in.flags & CFS_IF_AUTO_VOLUMES && at_level_6))) {
		ret->seconds = volume.trash_seconds;
		ret->terms = (volume.trash_on ? 0 : CFS_SEAL_TRASH_OFF) |
			     (in.flags & CFS_IF_AUTO_VOLUMES ? 0 : CFS_SEAL_ONLY_HEIRS);
	}
	return cfs_ms_optional(rc);
}

int cfs_ms_trash_host_for(struct cfs_tx *t, uint64_t root, struct cfs_trash_host *host)
{
	struct cfs_dir_settings settings = {};
	const int rc =
		host->terms & CFS_SEAL_ONLY_HEIRS ? cfs_ms_settings_get(t, root, &settings) : 0;

	if (settings.own & CFS_SETTING_TRASH)
		host->seconds = 0;
	return rc;
}

int cfs_ms_trash_is_host(struct cfs_tx *t, uint64_t volume)
{
	uint64_t root = 0;
	MDB_val v;

	return cfs_ms_next_pair(t, CFS_KEY_TRASH_MOVING, volume, &root, &v);
}

/* 0 or ENOENT. */
static int has_or_awaits_entries(struct cfs_tx *t, uint64_t root)
{
	uint64_t id = 0;
	MDB_val v;
	const int rc = cfs_ms_next_pair(t, CFS_KEY_TRASH, root, &id, &v);

	return rc == ENOENT ? cfs_ms_trash_is_host(t, root) : rc;
}

/* ---- moving ---- */

/* Deletes the records of a removed volume that neither has nor awaits entries. Sets its host then. */
static int forget_if_empty(struct cfs_tx *t, uint64_t root, uint64_t *ret_host)
{
	struct cfs_trash_removed removed;
	int rc = has_or_awaits_entries(t, root);

	*ret_host = 0;
	if (rc != ENOENT)
		return rc;
	rc = cfs_ms_trash_removed_get(t, root, &removed);
	if (!rc && removed.host)
		rc = cfs_ms_del_pair(t, CFS_KEY_TRASH_MOVING, removed.host, root);
	if (rc)
		return cfs_ms_optional(rc);
	*ret_host = removed.host;
	return cfs_ms_del_id(t, CFS_KEY_TRASH_REMOVED, root);
}

/* The loop ends, because each turn deletes a record. */
int cfs_ms_trash_removed_check(struct cfs_tx *t, uint64_t root)
{
	struct cfs_volume volume;
	int rc;

	do {
		rc = forget_if_empty(t, root, &root);
		if (!rc && root)
			rc = cfs_ms_volume_get(t, root, &volume);
	} while (rc == ENOENT);
	return rc;
}

static int move_some(struct cfs_tx *t, uint64_t root, uint64_t host)
{
	struct cfs_trash_item item;
	int rc = 0;

	for (uint32_t left = cfs_ms_step_items(t); !rc && left; left--) {
		rc = cfs_ms_trash_first(t, root, 0, &item);
		if (!rc)
			rc = cfs_ms_trash_move(t, &item, host);
	}
	return rc == ENOENT ? cfs_ms_trash_removed_check(t, root) : rc;
}

int cfs_ms_trash_begin_move(struct cfs_tx *t, uint64_t root,
			    const struct cfs_trash_removed *removed)
{
	struct cfs_key k;
	int rc = removed_put(t, root, removed);

	cfs_key_u64x2(&k, CFS_KEY_TRASH_MOVING, removed->host, root);
	if (!rc)
		rc = cfs_ms_db_put(t, &k, "", 0);
	return rc ? rc : move_some(t, root, removed->host);
}

int cfs_ms_trash_move_step(struct cfs_tx *t)
{
	uint64_t host = 0, root = 0;
	MDB_val v;
	int rc = cfs_ms_next_id(t, CFS_KEY_TRASH_MOVING, &host, &v);

	if (!rc)
		rc = cfs_ms_next_pair(t, CFS_KEY_TRASH_MOVING, host, &root, &v);
	/* A move ends only after those into its volume, so the innermost one goes first. */
	for (uint32_t left = CFS_DEPTH_MAX; !rc && left; left--) {
		uint64_t inner = 0;

		rc = cfs_ms_next_pair(t, CFS_KEY_TRASH_MOVING, root, &inner, &v);
		if (rc == ENOENT)
			return move_some(t, root, host);
		host = root;
		root = inner;
	}
	return rc ? rc : -EUCLEAN;
}

/* ---- removing ---- */

int cfs_ms_trash_seal(struct cfs_tx *t, uint64_t root, const struct cfs_trash_host *host)
{
	const struct cfs_trash_removed removed = { .seconds = host->seconds };
	int rc = host->seconds ? 0 : ENOENT;

	if (!rc && t->m->st.level >= CFS_LEVEL_6 &&
	    (host->terms & CFS_SEAL_TRASH_OFF || cfs_ms_is_orphaned(t, root)))
		rc = has_or_awaits_entries(t, root);
	if (rc == ENOENT)
		return cfs_ms_clear_id(t, CFS_KEY_TRASH_REMOVED, root);
	return rc ?: removed_put(t, root, &removed);
}

int cfs_ms_control_removed_trash(struct cfs_tx *t, const struct cfs_volume_call *call,
				 struct cfs_inode *root, union cfs_control_rep *)
{
	const uint64_t seconds = call->args.trash.keep_s;
	struct cfs_trash_removed removed;

	if (!call->caller.admin)
		return EPERM;
	if (!seconds || seconds > CFS_TRASH_SECONDS_MAX)
		return EINVAL;
	const int rc = cfs_ms_trash_removed_get(t, root->ino, &removed);

	removed.seconds = seconds;
	return rc ?: removed_put(t, root->ino, &removed);
}

bool cfs_meta_trash_outlives(struct cfs_meta *m, uint64_t root)
{
	struct cfs_trash_removed removed;
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && !cfs_ms_trash_removed_get(t, root, &removed);
}

int cfs_ms_trash_bequeath(struct cfs_tx *t, struct cfs_inode *root)
{
	static const struct cfs_tail nameless;
	struct cfs_trash_removed removed = { 0 };
	int rc;

	if (!cfs_ms_is_anchored(root)) {
		struct cfs_trash_host host;

		rc = cfs_ms_trash_host_of(t, root->parent, &host);
		removed =
			(struct cfs_trash_removed){ .seconds = host.seconds, .host = host.volume };
		return rc || !removed.seconds ? rc :
						cfs_ms_trash_begin_move(t, root->ino, &removed);
	}
	rc = cfs_ms_trash_removed_get(t, root->ino, &removed);
	if (!rc)
		rc = cfs_ms_trash_insert(t, root->ino, root, root, &nameless, &removed.entry);
	return rc ? cfs_ms_optional(rc) : removed_put(t, root->ino, &removed);
}
