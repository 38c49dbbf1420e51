// SPDX-License-Identifier: MIT
/* lagging.c - targets that miss writes, and members whose leader has dropped what they miss. */
#include "search.h"

#include "placement/digest.h"
#include "server/raft/raft_log_i.h"

#define BURST_OBJECT_BYTES (CFS_DISK_BLOCK + 512U)
#define BURST_FILES_MAX (3 * CFS_DIGEST_CELLS / 2 / FILE_OBJECTS_MAX)
#define LOOK_NS (100 * MS)

static bool is_taken_for_down(uint32_t target)
{
	const struct cfs_target *t;

	follow_map();
	t = cfs_map_target(world->map, target);
	return !t || !t->up;
}

/* Returns how many objects it has written. */
static uint32_t write_burst(uint32_t row, uint32_t target)
{
	struct volume *v = files_any_volume();
	uint32_t written = 0;

	search.burst = (struct burst){ row, BURST_OBJECT_BYTES };
	for (uint32_t left = 1 + pick(BURST_FILES_MAX); v && left && is_taken_for_down(target);
	     left--) {
		if (files_write(v, CFS_POOL_REPLICATED, FILE_OBJECTS_MAX, WRITE_COVERED))
			break;
		written += FILE_OBJECTS_MAX;
	}
	search.burst = (struct burst){ 0 };
	return written;
}

/* One of a group's targets is down briefly, while objects of that group come and go. */
void event_missed_writes(void)
{
	const uint32_t row = pick(world->map->pools[CFS_POOL_REPLICATED].n_pgs);
	const uint64_t for_ns = (2500 + pick(2500)) * MS, end_ns = now() + for_ns;
	struct cfs_placement group;
	uint32_t target, written;

	if (!cfs_map_locate(world->map, cfs_pg_make(CFS_POOL_REPLICATED, row), &group) ||
	    group.width == 1)
		return;
	target = group.holders[pick(group.width)].target;
	note("target %u is down for %" PRIu64 " ms", target, (uint64_t)(for_ns / MS));
	outage_of_drive(target, for_ns);
	while (!is_taken_for_down(target) && now() < end_ns && !world->failed)
		run_for(LOOK_NS);
	written = write_burst(row, target);
	note("it misses %u objects of group %x", written, row);
	reach_if(written > CFS_DIGEST_CELLS, RARE_MANY_MISSED_WRITES);
	if (pick(2))
		event_remove();
}

static struct cfs_raft_log *log_of(const struct server *s, uint32_t shard)
{
	const struct cfs_member *member = s ? member_of(s, shard) : NULL;

	return member ? member->replica.raft : NULL;
}

static void take_checkpoint(const struct server *s, uint32_t shard)
{
	if (!log_of(s, shard))
		return;
	note("node %u takes a checkpoint of shard %u", s->index, shard);
	cfs_raft_log_checkpoint(log_of(s, shard));
}

void event_checkpoint(void)
{
	const uint32_t shard = search.volumes[pick(search.n_volumes)].shard;

	take_checkpoint(pick(2) ? leader_of(shard) : any_server(), shard);
}

/* A busy leader is cut off. Barriers stand for the requests of its many clients. */
void event_long_tail(void)
{
	static const uint64_t barrier;
	const uint32_t shard = search.volumes[pick(search.n_volumes)].shard;
	const uint32_t entries = pick(CFS_RAFT_PROPOSALS_MAX), ms = 2500 + pick(2500);
	const uint64_t end_ns = now() + ms * MS;
	struct server *s = leader_of(shard);
	struct cfs_raft_log *log = log_of(s, shard);

	if (!log || cfs_raft_alone(log))
		return;
	note("node %u is cut off for %u ms, with %u entries of shard %u", s->index, ms, entries,
	     shard);
	outage_of_links(s, ms * MS);
	for (uint32_t i = 0; i < entries; i++)
		cfs_raft_submit(log, RAFT_BARRIER, &barrier, sizeof(barrier));
	while (!leader_of(shard) && now() < end_ns && !world->failed)
		run_for(LOOK_NS);
	run_for(pick(1000) * MS);
	take_checkpoint(leader_of(shard), shard);
}
