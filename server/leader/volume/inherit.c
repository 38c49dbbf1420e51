// SPDX-License-Identifier: MIT
/*
 * inherit.c - logs the settings that directories inherit (meta/volume/inherit.h).
 *
 * A pass examines every heir whose parent is on this shard. A new leader makes one, and so does any
 * change that heirs may have to follow. Passes are repeated until one finds nothing to do, which
 * also corrects a record that was outdated when it was applied.
 */
#include "base/limit.h"
#include "server/leader/volume/junction.h"

CFS_LIMIT(STEP_HEIRS, 2048u, 2);

static uint64_t *find_record(struct shard_heirs *heirs, uint64_t dir)
{
	for (unsigned i = 0; i < heirs->n_records; i++)
		if (heirs->dirs[i] == dir)
			return &heirs->dirs[i];
	return nullptr;
}

/* During the grace period, not every lease that must be recalled is known. */
static bool may_log(const struct cfs_shard *s)
{
	return !s->grace && s->peers->heirs.n_records < INHERIT_RECORDS_MAX &&
	       cfs_meta_level(s->p.meta) >= CFS_LEVEL_6;
}

static void try_log(struct cfs_shard *s, const struct cfs_inheritance *record)
{
	struct shard_heirs *heirs = &s->peers->heirs;
	struct cfs_inheritance body;

	if (!may_log(s) || find_record(heirs, record->dir))
		return;
	cfs_words_convert(&body, record, sizeof(body));
	struct shard_op *op = record_new(s, CFS_LOG_INHERIT, &body, sizeof(body));

	if (!op)
		return;
	heirs->dirs[heirs->n_records++] = record->dir;
	request_schedule(s, op);
}

void inherit_record_done(struct cfs_shard *s, const struct shard_op *op)
{
	struct shard_heirs *heirs = &s->peers->heirs;

	*find_record(heirs, cfs_get_le64(op->body)) = heirs->dirs[heirs->n_records - 1];
	heirs->n_records--;
}

bool inherit_offer(struct cfs_shard *s, const struct cfs_inheritance *record)
{
	if (cfs_meta_level(s->p.meta) < CFS_LEVEL_6 || find_record(&s->peers->heirs, record->dir))
		return false;
	const int rc = cfs_meta_would_inherit(s->p.meta, record);

	/* The volumes below it are still to be compared with its present values. */
	if (!rc && (record->heritage.undecided || !cfs_meta_is_undecided(s->p.meta)))
		try_log(s, record);
	return rc == EALREADY;
}

void inherit_decide(struct cfs_shard *s)
{
	try_log(s, &(struct cfs_inheritance){ .dir = 0 });
}

void inherit_restart(struct cfs_shard *s)
{
	s->peers->heirs.wanted = true;
}

/* A pass begins only after the records of the last one have ended, so it sees what they have done. */
void inherit_step(struct cfs_shard *s)
{
	struct shard_heirs *heirs = &s->peers->heirs;
	struct cfs_inheritance record;

	if (!heirs->walking && heirs->wanted && !heirs->n_records) {
		heirs->walk = (struct cfs_heir_walk){ 0 };
		heirs->walking = true;
		heirs->wanted = false;
	}
	for (unsigned left = STEP_HEIRS; left && heirs->walking && may_log(s); left--) {
		const int rc = cfs_meta_next_heir(s->p.meta, &heirs->walk, &record);

		if (!rc)
			try_log(s, &record);
		heirs->wanted |= rc <= 0;
		heirs->walking = rc >= 0 && rc != ENOENT;
	}
}

bool inherit_is_done(const struct cfs_shard *s)
{
	const struct shard_heirs *heirs = &s->peers->heirs;

	return cfs_meta_level(s->p.meta) < CFS_LEVEL_6 || (!heirs->walking && !heirs->wanted);
}
