// SPDX-License-Identifier: MIT
/* doubt.c - what recalls and snapshots do about silent sessions (docs/internals/silence.md). */
#include "server/leader/lease/scope.h"

#include "base/limit.h"

CFS_LIMIT(VOLUMES_NOTED, SILENCE_VOLUMES_MAX, 1);

void revoke_schedule(struct cfs_shard *s, struct shard_sess *sess)
{
	if (sess->silence.standing == CFS_STANDING_SILENT &&
	    cfs_list_empty(&sess->silence.due_link))
		cfs_list_add_tail(&s->silent_due, &sess->silence.due_link);
}

static bool doubts_volume(const struct shard_silence *silence, uint64_t volume)
{
	if (silence->n_volumes > SILENCE_VOLUMES_MAX)
		return true;
	for (uint32_t i = 0; i < silence->n_volumes; i++)
		if (silence->volumes[i] == volume)
			return true;
	return false;
}

void revoke_note_doubt(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	const uint64_t volume = ino ? cfs_meta_volume_of(s->p.meta, ino) : 0;
	struct shard_silence *silence = &sess->silence;

	if (doubts_volume(silence, volume))
		return;
	if (!silence->n_volumes)
		cfs_list_add_tail(&s->doubted, &silence->doubt_link);
	if (volume && silence->n_volumes < VOLUMES_NOTED)
		silence->volumes[silence->n_volumes++] = volume;
	else
		silence->n_volumes = SILENCE_VOLUMES_MAX + 1;
}

static bool doubts_tree(struct cfs_shard *s, const struct shard_silence *silence, uint64_t top)
{
	for (uint32_t i = 0; i < cfs_min(silence->n_volumes, (uint32_t)SILENCE_VOLUMES_MAX); i++)
		if (cfs_meta_tree_of(s->p.meta, silence->volumes[i]) == top)
			return true;
	return false;
}

const struct shard_sess *revoke_find_doubt(struct cfs_shard *s, uint64_t ino)
{
	const uint64_t volume = cfs_meta_volume_of(s->p.meta, ino);
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &s->doubted) {
		const struct shard_sess *sess =
			cfs_list_entry(pos, struct shard_sess, silence.doubt_link);

		if (doubts_volume(&sess->silence, volume) || doubts_tree(s, &sess->silence, ino))
			return sess;
	}
	return NULL;
}

bool revoke_spares(struct shard_op *op, const struct shard_sess *holder)
{
	if (holder->silence.standing != CFS_STANDING_SILENT || !op->barrier || !op->barrier->top ||
	    (op->barrier->kind != CFS_BARRIER_CUT && op->barrier->kind != CFS_BARRIER_TREE &&
	     !op->barrier->lossless))
		return false;
	if (op->barrier->lossless) {
		op->barrier->shard->spared.top = op->barrier->top;
		op->barrier->shard->spared.session = holder->id;
	}
	op->unstored = true;
	return true;
}

bool revoke_spares_lease(struct shard_op *op, const struct cfs_lease *l)
{
	return lease_may_be_dirty(l) &&
	       revoke_spares(op, cfs_container_of(l->owner, struct shard_sess, leases));
}
