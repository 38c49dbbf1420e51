// SPDX-License-Identifier: MIT
/*
 * previous.c - the points that the replicas of a tree keep after a round has deleted files.
 *
 * Members are cut at different times. A file that moves between two of them can therefore be deleted
 * from one replica before it arrives in the other. It has arrived once a pass is complete that began
 * after the deletion, which is the second complete pass from then on. Format level 6.
 */
#include "server/meta/mirror/mirror_i.h"

#include <inttypes.h>
#include <stdio.h>

static uint64_t take_oldest(struct cfs_mirror_previous *previous)
{
	const uint64_t epoch = previous->epochs[0];

	previous->n--;
	previous->n_older -= previous->n_older != 0;
	memmove(previous->epochs, previous->epochs + 1, previous->n * sizeof(epoch));
	previous->epochs[previous->n] = 0;
	return epoch;
}

int cfs_ms_previous_drop(struct cfs_mirror_call *c, bool all)
{
	struct cfs_mirror_previous *previous = &c->end.previous;
	int rc = 0;

	while (!rc && (all ? previous->n : previous->n_older))
		rc = cfs_ms_snapshot_delete(c->t, take_oldest(previous));
	previous->n_older = previous->n;
	return rc;
}

int cfs_ms_mirror_age(struct cfs_mirror_call *c)
{
	return cfs_ms_previous_drop(c, c->call->args.mirror.age.all != 0);
}

/* ---- a forced promotion ---- */

static int choose_name(struct cfs_tx *t, uint64_t root, uint64_t epoch,
		       struct cfs_entry_name *ret_name)
{
	ret_name->len = (uint32_t)snprintf(ret_name->bytes, sizeof(ret_name->bytes),
					   CFS_MIRROR_PREVIOUS_PREFIX "%" PRIu64, epoch);
	return cfs_ms_snapdir_free_name(t, root, ret_name);
}

int cfs_ms_previous_name(struct cfs_mirror_call *c)
{
	const uint64_t epoch = take_oldest(&c->end.previous);
	struct cfs_entry_name name;

	return choose_name(c->t, c->end.root, epoch, &name)					?:
		       cfs_ms_snapshot_claim(c->t, epoch, &(struct cfs_taker){ .admin = true }) ?:
		       cfs_ms_snapdir_adopt(c->t, c->root, epoch, &name);
}

int cfs_ms_previous_footprint(struct cfs_tx *t, uint64_t root, struct cfs_footprint *fp)
{
	struct cfs_mirror_previous previous;
	int rc = cfs_ms_previous_get(t, root, &previous);

	if (rc || !previous.n)
		return rc;
	rc = choose_name(t, root, previous.epochs[0], &fp->name) ?:
		     cfs_ms_snapdir_footprint(t, root, fp->name.bytes, fp->name.len, true, fp);
	fp->reach = CFS_REACH_ALL;
	return rc;
}
