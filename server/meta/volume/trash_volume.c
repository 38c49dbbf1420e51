// SPDX-License-Identifier: MIT
/*
 * trash_volume.c - the trash of an automatic volume that is removed.
 *
 * Its entries move to a host: the enclosing volume. Those of an anchored volume cannot leave their
 * shard. They wait, with an entry for the root, until a restore makes a new volume there.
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

static int find_host(struct cfs_tx *t, uint64_t dir, uint64_t *ret_host, uint64_t *ret_seconds)
{
	struct cfs_volume volume;
	struct cfs_inode in;
	int rc = cfs_ms_level_3(t) ? cfs_ms_inode_get(t, dir, &in) : ENOENT;

	*ret_host = *ret_seconds = 0;
	if (!rc)
		rc = in.flags & CFS_IF_AUTO_VOLUMES ? cfs_ms_trash_of(t, in.volume, ret_host) :
						      ENOENT;
	if (!rc)
		rc = cfs_ms_volume_get(t, *ret_host, &volume);
	if (!rc && volume.trash_on)
		*ret_seconds = volume.trash_seconds;
	return cfs_ms_optional(rc);
}

int cfs_ms_trash_keeps_volumes(struct cfs_tx *t, uint64_t dir, uint64_t *ret_seconds)
{
	uint64_t host;

	return find_host(t, dir, &host, ret_seconds);
}

int cfs_ms_trash_is_host(struct cfs_tx *t, uint64_t volume)
{
	uint64_t root = 0;
	MDB_val v;

	return cfs_ms_next_pair(t, CFS_KEY_TRASH_MOVING, volume, &root, &v);
}

/* ---- moving ---- */

/* Deletes the records of a removed volume that neither has nor awaits entries. Sets its host then. */
static int forget_if_empty(struct cfs_tx *t, uint64_t root, uint64_t *ret_host)
{
	struct cfs_trash_removed removed;
	uint64_t id = 0;
	MDB_val v;
	int rc = cfs_ms_next_pair(t, CFS_KEY_TRASH, root, &id, &v);

	*ret_host = 0;
	if (rc == ENOENT)
		rc = cfs_ms_trash_is_host(t, root);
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

int cfs_ms_trash_seal(struct cfs_tx *t, uint64_t root, uint64_t seconds)
{
	return seconds ? removed_put(t, root, &(struct cfs_trash_removed){ .seconds = seconds }) :
			 cfs_ms_clear_id(t, CFS_KEY_TRASH_REMOVED, root);
}

int cfs_ms_trash_bequeath(struct cfs_tx *t, struct cfs_inode *root)
{
	static const struct cfs_tail nameless;
	struct cfs_trash_removed removed = { 0 };
	int rc;

	if (!cfs_ms_is_anchored(root)) {
		rc = find_host(t, root->parent, &removed.host, &removed.seconds);
		return rc || !removed.seconds ? rc :
						cfs_ms_trash_begin_move(t, root->ino, &removed);
	}
	rc = cfs_ms_trash_removed_get(t, root->ino, &removed);
	if (!rc)
		rc = cfs_ms_trash_insert(t, root->ino, root, root, &nameless, &removed.entry);
	return rc ? cfs_ms_optional(rc) : removed_put(t, root->ino, &removed);
}
