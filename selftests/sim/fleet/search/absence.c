// SPDX-License-Identifier: MIT
/*
 * absence.c - a node stays down for longer than down_out_seconds. Nothing else happens meanwhile,
 * so only the rebuild, the journals and the trash's expiry change the free space.
 */
#include "search.h"

#include "server/cluster/outlook.h"

#define ABSENCE_NS (25 * SECOND)
#define LOOK_NS (100 * MS)
#define FILE_BYTES_MAX ((int64_t)FILE_OBJECTS_MAX * OBJECT_BYTES_MAX)

/* Negative while space is short. */
static int64_t spare_bytes(void)
{
	const struct space space = space_now();

	return (int64_t)space.free_bytes - (int64_t)(space.total_bytes * SHORT_PERCENT / 100);
}

/* What the journals leave to data on the running targets, divided by the replica count. */
static int64_t data_capacity_bytes(void)
{
	uint64_t sum = 0;

	for_each_target(t) sum += space_size_of(t);
	return (int64_t)(sum / cfs_map_replicas(world->map));
}

/* Each of their bytes can take one from statfs, which follows the fullest targets. */
static int64_t checkpoint_bytes(void)
{
	uint64_t sum = 0;

	for_each_server(s)
	{
		for (uint32_t shard = 0; shard < SHARDS; shard++)
			if (member_of(s, shard))
				sum += member_of(s, shard)->replica.space.last_bytes;
	}
	return (int64_t)sum;
}

static bool is_blocked(void)
{
	uint32_t target;

	return leader() && cfs_outlook_is_blocked(&leader()->node->cluster, &target);
}

static void watch_absence(bool is_rebuilt, int64_t spare_before)
{
	const uint64_t expired = search.expired_files;
	const int64_t first = spare_bytes();
	const int64_t capacity = data_capacity_bytes() - checkpoint_bytes();
	int64_t last, least = first, journal_growth;

	for (uint64_t ns = 0; ns < ABSENCE_NS; ns += LOOK_NS) {
		run_for(LOOK_NS);
		least = cfs_min(least, spare_bytes());
	}
	last = spare_bytes();
	journal_growth =
		cfs_max(capacity - (data_capacity_bytes() - checkpoint_bytes()), (int64_t)0);
	note("the free space above a tenth goes from %" PRId64 " to %" PRId64 " KiB, and %" PRIu64
	     " files expire",
	     first / 1024, last / 1024, search.expired_files - expired);
	reach_if(is_blocked(), RARE_REBUILD_BLOCKED);
	if (is_blocked() && first > 0 && last + journal_growth < -(int64_t)SEGMENT_BYTES)
		fail("a blocked rebuild has made space short");
	/* With less to spare, the journals' growth fills the cluster even without an outage. */
	if (is_rebuilt || spare_before < cfs_max((int64_t)SEGMENT_BYTES, first - least) ||
	    search.expired_files == expired)
		return;
	reach_if(true, RARE_EXPIRY_IN_OUTAGE);
	/* The leader expires as many bytes as are lacking, and each may free more than one. */
	least = cfs_min(least, (int64_t)0);
	if (last - least > WRITE_COST * (FILE_BYTES_MAX - least) &&
	    search.expired_files > expired + 1)
		fail("more trash has expired than the shortage needed");
}

static void set_maintenance(const struct server *s, uint32_t seconds)
{
	admin_run((struct command){ CFS_MEMBER_MAINTENANCE, s->index, .value = seconds });
}

static bool leaves_leader(const struct server *s)
{
	return leader() && s != leader() && is_reachable(s) && !s->leaving &&
	       cfs_map_node(world->map, s->index) && truth_keeps_quorum(s);
}

static void stay_down(bool is_rebuilt, struct server *s)
{
	int64_t spare_before;

	if (world->down_out_ms * MS > ABSENCE_NS / 2 || world->bucket || !rest() ||
	    !leaves_leader(s))
		return;
	for (unsigned i = 0; i < 5 && search.with[WITH_TRASH]; i++)
		event_remove();
	if (space_now().free_bytes <= PROBE_BYTES_MAX)
		space_fill_leaving(SHORT_PERCENT + 2 + pick(is_rebuilt ? 30 : 4));
	for (unsigned i = 0; i < search.n_files / 4 && search.with[WITH_TRASH] && !is_rebuilt; i++)
		event_remove();
	run_for(NOTICE_NS);
	spare_before = spare_bytes();
	if (spare_before <= 0)
		return;
	note("node %u stays down%s", s->index, is_rebuilt ? "" : ", in maintenance");
	set_maintenance(s, is_rebuilt ? 0 : 60);
	search.resting = true;
	outage_of_node(s, UNTIL_ENDED_NS);
	run_for(NOTICE_NS);
	watch_absence(is_rebuilt, spare_before);
	if (is_blocked() && !world->map->n_moves && !search.with[WITH_SHARDS])
		space_write_all();
	search.resting = false;
	outages_end();
}

void event_absence(void)
{
	struct server *s = any_server();

	stay_down(pick(2), s);
}

void absence_with_trash(void)
{
	stay_down(false, any_server());
}
