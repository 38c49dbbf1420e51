// SPDX-License-Identifier: MIT
/* dead.c - has the targets delete dead objects, in rounds (docs/internals/deletion.md). */
#include "server/leader/volume/volume.h"

#include "base/limit.h"
#include "server/meta/generation.h"
#include "server/meta/scrub.h"

CFS_LIMIT(ROUND_OBJECTS, SHARD_DEAD_BATCH, 1);
CFS_LIMIT(KEYS_PER_RECORD, 256u, 1);
#define SHORT_RETRY_MS 5000u
/* A round delays the clients' requests by about 5 ms. */
#define BACKLOG_PAUSE_NS (32 * CFS_NSEC_PER_MSEC)

static void end_round(struct cfs_shard *s)
{
	s->dead_next_ns = s->now_ns;
	if (!s->dead_full)
		s->dead_next_ns +=
			(shard_space_tight(s) ? SHARD_DEAD_TIGHT_MS : SHARD_DEAD_EVERY_MS) *
			CFS_NSEC_PER_MSEC;
}

void dead_record_applied(struct cfs_shard *s)
{
	if (s->dead_records && --s->dead_records)
		return;
	end_round(s);
	if (s->dead_full)
		cfs_timer_set(s->p.clock, &s->dead_timer, s->now_ns + BACKLOG_PAUSE_NS);
}

/* In a shortage, the expiry of trash waits for the objects that a round has missed. */
static uint64_t sooner_ns(struct cfs_shard *s)
{
	return supply_is_short(s) ? (SHARD_DEAD_RETRY_MS - SHORT_RETRY_MS) * CFS_NSEC_PER_MSEC : 0;
}

void dead_sweep(struct cfs_shard *s)
{
	uint64_t now_ns = batch_elapsed_ns(s), grace_ns = s->p.grace_dead_ms * CFS_NSEC_PER_MSEC,
		 before_ns;
	uint64_t every_ms = SHARD_DEAD_EVERY_MS;
	struct cfs_time before = { .pad = 0 };
	int n;

	if (!s->p.delete_objects || s->now_ns < s->dead_next_ns)
		return;
	shard_space(s);
	if (shard_space_tight(s)) {
		grace_ns = 0;
		every_ms = SHARD_DEAD_TIGHT_MS;
	}
	before_ns = now_ns > grace_ns ? now_ns - grace_ns : 0;
	before.sec = cfs_cpu_to_le64(before_ns / CFS_NSEC_PER_SEC);
	before.nsec = cfs_cpu_to_le32((uint32_t)(before_ns % CFS_NSEC_PER_SEC));
	if (s->dead_again_ns && s->now_ns >= s->dead_again_ns - sooner_ns(s))
		s->dead_from = s->dead_again_ns = 0;
	n = cfs_meta_holds_deletion(s->p.meta) ?
		    0 :
		    cfs_meta_dead(s->p.meta, s->dead_from, &before, s->dead, ROUND_OBJECTS);
	if (n > 0 && !cfs_meta_confirms_death(s->p.meta, s->dead[n - 1].key)) {
		every_ms = SHARD_DEAD_TIGHT_MS;
		while (n > 0 && !cfs_meta_confirms_death(s->p.meta, s->dead[n - 1].key))
			n--;
	}
	s->dead_full = n == (int)ROUND_OBJECTS;
	if (n > 0)
		s->dead_from = s->dead[n - 1].key + 1;
	/* Objects on a target that was down are found again then. Deleting twice does no harm. */
	if (!s->dead_full && !s->dead_again_ns)
		s->dead_again_ns = s->now_ns + SHARD_DEAD_RETRY_MS * CFS_NSEC_PER_MSEC;
	s->dead_next_ns = s->now_ns + (n > 0 ? SHARD_DEAD_RETRY_MS : every_ms) * CFS_NSEC_PER_MSEC;
	if (n > 0)
		s->p.delete_objects(s->p.arg, s->dead, (unsigned)n);
	else if (n < 0)
		cfs_err("shard %u: dead objects cannot be read: %s", s->p.shard, strerror(-n));
}

void dead_deleted(struct cfs_shard *s, const uint64_t *keys, unsigned n)
{
	cfs_le64 body[KEYS_PER_RECORD_FULL];

	if (!n)
		end_round(s);
	for (unsigned first = 0; first < n; first += KEYS_PER_RECORD) {
		const uint32_t count = cfs_min(n - first, KEYS_PER_RECORD);

		for (uint32_t i = 0; i < count; i++)
			body[i] = cfs_cpu_to_le64(keys[first + i]);
		if (record_log(s, CFS_LOG_DEAD_DONE, 0, body, count * sizeof(body[0])))
			break; /* A later round finds them again. */
		s->dead_records++;
	}
}
