// SPDX-License-Identifier: MIT
/*
 * keep.c - a round that brings lost data leaves the replica's previous state in a named snapshot.
 *
 * Until the commit, the snapshot that clients see is only marked as an administrator's. It has no
 * name by which it could be deleted, and a round that is reverted leaves nothing behind.
 *
 * The snapshots of a directory that a round deletes stay too, as those of the replica's root.
 */
#include "server/meta/mirror/mirror_i.h"

#include <inttypes.h>
#include <stdio.h>

int cfs_ms_mirror_keep(struct cfs_mirror_call *c)
{
	const struct cfs_taker admin = { .admin = true };
	int rc;

	if (c->end.m.work != CFS_MIRROR_RECEIVING || !c->end.m.base.serial)
		return EINVAL;
	rc = cfs_ms_taker_may_add(c->t, c->root, &admin);
	return rc ? rc : cfs_ms_snapshot_claim(c->t, c->end.m.shown, &admin);
}

/* ENOENT: the snapshot is not to be kept. */
static int choose_name(struct cfs_tx *t, uint64_t root, const struct cfs_mirror *m,
		       struct cfs_entry_name *ret_name)
{
	struct cfs_snapshot snap;
	const int rc = cfs_ms_snapshot_get(t, m->shown, &snap, NULL);

	if (rc)
		return rc;
	if (m->work != CFS_MIRROR_RECEIVING || !(snap.uid & CFS_SNAP_PROTECTED))
		return ENOENT;
	ret_name->len = (uint32_t)snprintf(ret_name->bytes, sizeof(ret_name->bytes),
					   CFS_MIRROR_KEPT_PREFIX "%" PRIu64, m->shown);
	return cfs_ms_snapdir_free_name(t, root, ret_name);
}

int cfs_ms_shown_release(struct cfs_mirror_call *c, bool keeps_previous)
{
	struct cfs_mirror_previous *previous = &c->end.previous;
	const bool stays = keeps_previous && previous->has_deleted &&
			   previous->n - previous->n_older < CFS_PREVIOUS_POINTS_MAX &&
			   c->t->m->st.level >= CFS_LEVEL_6;
	struct cfs_entry_name name;
	const int rc = choose_name(c->t, c->end.root, &c->end.m, &name);

	previous->has_deleted = false;
	if (rc != ENOENT)
		return rc ?: cfs_ms_snapdir_adopt(c->t, c->root, c->end.m.shown, &name);
	if (!stays)
		return cfs_ms_snapshot_delete(c->t, c->end.m.shown);
	previous->epochs[previous->n++] = c->end.m.shown;
	return 0;
}

int cfs_ms_keep_footprint(struct cfs_tx *t, uint64_t root, struct cfs_footprint *fp)
{
	struct cfs_mirror m;
	int rc = cfs_ms_mirror_get(t, root, &m);

	if (!rc)
		rc = choose_name(t, root, &m, &fp->name);
	if (rc)
		return cfs_ms_optional(rc);
	return cfs_ms_snapdir_footprint(t, root, fp->name.bytes, fp->name.len, true, fp);
}

/* ---- the snapshots of a deleted directory ---- */

static int find_rescued(struct cfs_tx *t, const struct cfs_volume_call *call, uint64_t *ret_epoch,
			struct cfs_entry_name *ret_name)
{
	const uint64_t dir = cfs_ino_live(call->args.mirror.rescue.dir);
	struct cfs_tail dir_name, name;
	struct cfs_snapshot snap;
	struct cfs_dirsum sum;
	MDB_val v;

	*ret_epoch = 0;
	int rc = cfs_ms_next_pair(t, CFS_KEY_DIR_SNAP, dir, ret_epoch, &v) ?:
			 cfs_ms_snapshot_get(t, *ret_epoch, &snap, &name);

	if (rc || snap.volume != call->ino || dir == call->ino)
		return rc ?: ENOENT;
	struct cfs_view view;

	rc = cfs_ms_view_open(t, *ret_epoch, &view); /* in limbo, the directory has lost its name */
	t->view = &view;
	if (!rc)
		rc = cfs_ms_dirsum_get(t, dir, &sum, &dir_name);
	cfs_ms_view_leave(t);
	if (rc)
		return cfs_ms_required(rc);
	snprintf(ret_name->bytes, sizeof(ret_name->bytes), "%.*s" CFS_MIRROR_RESCUED_INFIX "%.*s",
		 (int)cfs_min(dir_name.len, CFS_NAME_MAX / 2), dir_name.bytes,
		 (int)cfs_min(name.len, CFS_NAME_MAX / 2 - 1), name.bytes);
	ret_name->len = (uint32_t)strlen(ret_name->bytes);
	return cfs_ms_snapdir_free_name(t, call->ino, ret_name);
}

int cfs_ms_mirror_rescue(struct cfs_mirror_call *c)
{
	struct cfs_entry_name name;
	uint64_t epoch;

	if (c->end.m.work == CFS_MIRROR_IDLE)
		return EINVAL;
	return find_rescued(c->t, c->call, &epoch, &name) ?:
		       cfs_ms_snapdir_move(c->t, epoch, c->root, &name);
}

int cfs_ms_rescue_footprint(struct cfs_tx *t, const struct cfs_volume_call *call,
			    struct cfs_footprint *fp)
{
	uint64_t epoch;
	const int rc = find_rescued(t, call, &epoch, &fp->name) ?:
			       cfs_ms_snapdir_footprint(t, call->ino, fp->name.bytes, fp->name.len,
							true, fp);

	fp->reach = CFS_REACH_ALL;
	return rc;
}
