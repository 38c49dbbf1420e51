// SPDX-License-Identifier: MIT
/* retainer.c - see retainer.h. */
#include "server/recovery/retainer.h"

#include "server/leader/trash.h"

#define RETENTION_NS (CFS_NSEC_PER_SEC * 86400 * CFS_RETENTION_DAYS)
#define TICK_NS CFS_NSEC_PER_SEC
#define RELEASE_PAUSE_NS (10 * CFS_NSEC_PER_MSEC)
/* Parts of the capacity, or of the free space. The shards share each equally. */
#define RETAINED_PART 16u
#define RESERVED_PART 10u /* with less free space, the trash expires early */
#define RELIEF_PART 4u /* freeing less is not worth the backup */

struct share {
	uint64_t total_bytes, free_bytes;
};

static struct share share_of(const struct cfs_replica *replica)
{
	const uint32_t shards = cfs_max(replica->host->map->shards, 1u);
	uint64_t total_bytes, free_bytes;

	cfs_shard_space(replica->shard, &total_bytes, &free_bytes);
	return (struct share){ total_bytes / shards, free_bytes / shards };
}

bool cfs_retention_has_space(const struct cfs_replica *replica, uint64_t bytes)
{
	const struct share share = share_of(replica);
	const uint64_t spare_bytes =
		share.free_bytes - cfs_min(share.free_bytes, share.total_bytes / RESERVED_PART);

	return cfs_meta_retention(replica->meta).bytes + bytes <=
	       cfs_min(share.total_bytes / RETAINED_PART, spare_bytes);
}

static bool takes_too_much(const struct cfs_replica *replica, uint64_t bytes)
{
	return cfs_shard_lacks_space(replica->shard) &&
	       bytes > share_of(replica).free_bytes / RELIEF_PART;
}

static enum cfs_age_out find_cause(const struct cfs_replica *replica,
				   const struct cfs_retention *state)
{
	if (!state->since_ns)
		return CFS_AGED_NOT;
	if (cfs_shard_elapsed_ns(replica->shard) > state->since_ns + RETENTION_NS)
		return CFS_AGED_BY_TIME;
	return state->bytes && takes_too_much(replica, state->bytes) ? CFS_AGED_BY_SPACE :
								       CFS_AGED_NOT;
}

/* A record that gets lost is proposed again. */
static void propose(struct cfs_retainer *r, const struct cfs_retention_step *step, size_t count)
{
	r->proposed_after = cfs_meta_applied(r->replica->meta);
	(void)cfs_shard_propose(r->replica->shard, CFS_LOG_RETENTION, step,
				offsetof(struct cfs_retention_step, oids) +
					count * sizeof(step->oids[0]));
}

/* Passes are repeated until one finds nothing. */
static void release_batch(struct cfs_retainer *r, uint64_t floor)
{
	struct cfs_retention_step step = { .kind = cfs_cpu_to_le64(CFS_RETENTION_RELEASE) };
	int count;

	if (!r->cursor.owner)
		r->pass_floor = floor;
	count = cfs_meta_releasable(r->replica->meta, &r->cursor, step.oids);
	if (count)
		r->pass_floor = 0;
	if (count > 0)
		propose(r, &step, (size_t)count);
	if (!r->cursor.owner)
		r->released_floor = r->pass_floor;
}

static bool is_releasing(const struct cfs_retainer *r, const struct cfs_retention *state)
{
	return state->bytes && r->released_floor != state->floor;
}

static bool leads(const struct cfs_retainer *r)
{
	return r->replica && cfs_replica_leads(r->replica) && r->replica->host->map;
}

static void age_out(struct cfs_retainer *r, enum cfs_age_out cause)
{
	const struct cfs_retention_step step = { .kind = cfs_cpu_to_le64(CFS_RETENTION_AGE_OUT),
						 .value = cfs_cpu_to_le64(cause) };

	if (cause)
		propose(r, &step, 0);
}

static void tick(struct cfs_task *task)
{
	struct cfs_retainer *r = cfs_container_of(task, struct cfs_retainer, task);
	struct cfs_retention state;

	cfs_task_run(task, TICK_NS, 0);
	if (!leads(r))
		return;
	state = cfs_meta_retention(r->replica->meta);
	if (is_releasing(r, &state))
		cfs_task_run(task, RELEASE_PAUSE_NS, 0);
	if (r->proposed_after == cfs_meta_applied(r->replica->meta))
		return;
	if (is_releasing(r, &state))
		release_batch(r, state.floor);
	else
		age_out(r, find_cause(r->replica, &state));
}

bool cfs_retainer_frees_space(const struct cfs_retainer *r)
{
	struct cfs_retention state;

	if (!leads(r))
		return false;
	state = cfs_meta_retention(r->replica->meta);
	return state.bytes && (is_releasing(r, &state) || find_cause(r->replica, &state));
}

void cfs_retainer_start(struct cfs_retainer *r, struct cfs_replica *replica)
{
	r->replica = replica;
	cfs_task_init(&r->task, replica->host->tasks, replica->host->p.clock, tick);
	cfs_task_run(&r->task, TICK_NS, 0);
}

void cfs_retainer_close(struct cfs_retainer *r)
{
	cfs_task_close(&r->task);
	r->replica = NULL;
}
