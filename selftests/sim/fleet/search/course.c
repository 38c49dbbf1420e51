// SPDX-License-Identifier: MIT
/* course.c - a seed chooses a cluster and some features, fills the cluster, and draws events. */
#include "search.h"

#include "base/rng.h"

#include <limits.h>
#include <malloc.h>

#define ALWAYS FEATURES

/* A leader stages only while the cluster has space for the most that can be staged. */
#define STAGING_DISK_BYTES (96 * CFS_MIB)
#define STAGING_FILES 12U /* such a cluster starts nearly empty */

struct search search;
bool search_stays_basic;

static const struct {
	const char *name;
	unsigned percent; /* of the seeds */
} features[FEATURES] = {
	[WITH_CODES] = { "codes", 40 },
	[WITH_SHARDS] = { "shards", 25 },
	[WITH_SNAPSHOTS] = { "snapshots", 40 },
	[WITH_TRASH] = { "trash", 60 },
	[WITH_S3] = { "s3", 20 },
	[WITH_WRITERS] = { "writers", 50 },
	[WITH_LATE_COMMITS] = { "late-commits", 40 },
	[WITH_GROWTH] = { "growth", 40 },
	[WITH_DRAINS] = { "drains", 60 },
	[WITH_SETTINGS] = { "settings", 40 },
	[WITH_OUTAGES] = { "outages", 60 },
	[WITH_SHORTAGES] = { "shortages", 30 },
	[WITH_MISREADS] = { "misreads", 50 },
	[WITH_DESTRUCTION] = { "destruction", 50 },
	[WITH_PROBES] = { "probes", 50 },
	[WITH_COMPACTION] = { "compaction", 40 },
	[WITH_STAGING] = { "staging", 20 },
	[WITH_SLOW_LINKS] = { "slow-links", 30 },
	[WITH_QUESTIONS] = { "questions", 40 },
	[WITH_LOST_JOURNALS] = { "lost-journals", 25 },
	[WITH_DEPOSED_LEADERS] = { "deposed-leaders", 15 },
	[WITH_SHARD_OUTAGES] = { "shard-outages", 70 },
	[WITH_CORRUPT_BLOBS] = { "corrupt-blobs", 60 },
	[WITH_DAMAGED_STATES] = { "damaged-states", 25 },
	[WITH_TWO_JOURNALS] = { "two-journals", 70 },
	[WITH_LOST_DRIVES] = { "lost-drives", 20 },
	[WITH_MISSED_WRITES] = { "missed-writes", 30 },
	[WITH_CHECKPOINTS] = { "checkpoints", 35 },
	[WITH_FULL_JOURNALS] = { "full-journals", 25 },
	[WITH_BROKEN_LINKS] = { "broken-links", 25 },
};

#define WEIGHT_MAX 8U
static const struct event {
	void (*run)(void);
	enum feature feature;
	unsigned weight;
} events[] = {
	{ event_read, ALWAYS, 2 },
	{ event_remove, ALWAYS, 3 },
	{ event_ok_to_stop, ALWAYS, 4 },
	{ event_write, WITH_WRITERS, 6 },
	{ event_write_uncommitted, WITH_LATE_COMMITS, 6 },
	{ event_commit, WITH_LATE_COMMITS, 2 },
	{ event_new_volume, WITH_SHARDS, 2 },
	{ event_shard, WITH_SHARDS, 3 },
	{ event_snapshot, WITH_SNAPSHOTS, 3 },
	{ event_trash, WITH_TRASH, 2 },
	{ event_tier, WITH_S3, 3 },
	{ event_grow, WITH_GROWTH, 4 },
	{ event_drain, WITH_DRAINS, 6 },
	{ event_lone_drain, WITH_DRAINS, 1 },
	{ event_setting, WITH_SETTINGS, 5 },
	{ event_outage, WITH_OUTAGES, 8 },
	{ event_shortage, WITH_SHORTAGES, 5 },
	{ event_misread, WITH_MISREADS, 8 },
	{ event_tolerated_failure, WITH_PROBES, 4 },
	{ event_write_free_space, WITH_PROBES, 1 },
	{ event_absence, WITH_OUTAGES, 2 },
	{ event_fragment, WITH_COMPACTION, 6 },
	{ event_abandon, WITH_DESTRUCTION, 2 },
	{ event_stage, WITH_STAGING, 8 },
	{ event_slow_link, WITH_SLOW_LINKS, 6 },
	{ event_question_recovery, WITH_QUESTIONS, 6 },
	{ event_election_after_loss, WITH_LOST_JOURNALS, 4 },
};

/* These come between the others, so that a seed without their features keeps its events. */
#define INTERLUDE_WEIGHT_MAX 16U
static const struct event interludes[] = {
	{ event_deposed_leader, WITH_DEPOSED_LEADERS, 2 },
	{ event_shard_outage, WITH_SHARD_OUTAGES, 2 },
	{ event_corrupt_blob, WITH_CORRUPT_BLOBS, 3 },
	{ event_damaged_state, WITH_DAMAGED_STATES, 2 },
	{ event_two_journals, WITH_TWO_JOURNALS, 3 },
	{ event_lost_drive, WITH_LOST_DRIVES, 3 },
	{ event_missed_writes, WITH_MISSED_WRITES, 2 },
	{ event_checkpoint, WITH_CHECKPOINTS, 4 },
	{ event_long_tail, WITH_CHECKPOINTS, 2 },
	{ event_full_journal, WITH_FULL_JOURNALS, 3 },
	{ event_broken_link, WITH_BROKEN_LINKS, 3 },
};

static unsigned below(struct cfs_rng *rng, unsigned n)
{
	return (unsigned)cfs_rng_below(rng, n);
}

/* Small clusters are cheaper, and have more special cases. */
static unsigned choose_size(struct cfs_rng *rng)
{
	static const unsigned common[] = { 1, 2, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 6, 6, 6, 7 };

	return below(rng, 14) ? common[below(rng, CFS_ARRAY_SIZE(common))] : 8 + below(rng, 17);
}

static struct cfs_s3_policy choose_policy(struct cfs_rng *rng)
{
	struct cfs_s3_policy policy = CFS_S3_POLICY_DEFAULTS;

	policy.mode = below(rng, 4) ? CFS_S3_CACHE : CFS_S3_TIERED;
	policy.upload_seconds = 1 + below(rng, 4);
	policy.cold_seconds = 10 + below(rng, 60);
	policy.checkpoint_seconds = 6;
	policy.blob_bytes = CFS_MIB;
	return policy;
}

static void choose_features(struct cfs_rng *rng, enum feature first, enum feature end)
{
	for (enum feature feature = first; feature < end; feature++)
		search.with[feature] = below(rng, 100) < features[feature].percent;
}

static void create_world(uint64_t seed, unsigned nodes)
{
	static struct cfs_s3_policy policy;
	struct shape shape = { .search = true };
	struct cfs_rng rng;
	unsigned dice;

	cfs_rng_seed(&rng, seed);
	choose_features(&rng, 0, BASIC_FEATURES);
	policy = choose_policy(&rng);
	shape.s3 = search.with[WITH_S3] ? &policy : NULL;
	shape.compacts = search.with[WITH_COMPACTION];
	shape.nodes = choose_size(&rng);
	shape.nodes = nodes ? nodes : shape.nodes;
	shape.metadata = shape.nodes < 3 ? 1 : shape.nodes < 5 || below(&rng, 6) ? 3 : 5;
	dice = below(&rng, 10);
	shape.copies = shape.nodes < 3 || !dice ? 1 : dice < 7 ? 2 : 3;
	shape.racks = below(&rng, 3) ? 1 + below(&rng, 4) : 0;
	shape.uniform = below(&rng, 3);
	shape.two_disks = shape.nodes < 4 && below(&rng, 2);
	shape.disk_bytes = (shape.uniform && shape.nodes < 8 ? 20 : 16) * CFS_MIB;
	if (search.with[WITH_SHARDS])
		shape.disk_bytes += 4 * CFS_MIB;
	if (!search_stays_basic)
		choose_features(&rng, BASIC_FEATURES, FEATURES);
	search.with[WITH_SHARD_OUTAGES] &= search.with[WITH_SHARDS] && shape.nodes > shape.metadata;
	search.with[WITH_TWO_JOURNALS] &= shape.metadata == 5;
	if (search.with[WITH_TWO_JOURNALS]) { /* the model cannot assess a loss of compacted data */
		search.with[WITH_DESTRUCTION] = true;
		search.with[WITH_COMPACTION] = shape.compacts = false;
	}
	/* Only with one replica does a single drive take uncommitted data with it. */
	search.with[WITH_LOST_DRIVES] |= shape.copies == 1 && !search_stays_basic;
	search.with[WITH_LOST_DRIVES] &= !search.with[WITH_COMPACTION];
	search.with[WITH_CORRUPT_BLOBS] &= search.with[WITH_S3];
	if (search.with[WITH_STAGING])
		shape.disk_bytes = STAGING_DISK_BYTES;
	world_create(seed, &shape);
	cfs_raft_check_begin(
		&(struct cfs_raft_observer){ .fail = fail, .promised = election_promised });
	world->outage = true; /* damage.c decides what may be lost */
	world->down_out_ms = pick(2) ? 3000 + pick(5000) : 600000;
	world->scrub_ms = pick(4) ? 0 : 30000;
	world->background_rate = 0;
	search.drive_rate = pick(2) ? 0 : 64 * CFS_KIB << pick(3);
}

/* The racks stay random, become equal, or get a dominant one, in a third of the seeds each. */
static void arrange_racks(void)
{
	const uint32_t dice = pick(3);

	for_each_server(s)
	{
		if (s->rack[0] && dice == 0)
			s->rack[1] = (char)('0' + s->index % world->shape.racks);
		else if (s->rack[0] && dice == 1 && pick(3))
			s->rack[1] = '0';
	}
}

static void describe(void)
{
	char text[SERVERS_MAX * 24] = "";
	size_t len = 0;

	for (enum feature feature = 0; feature < FEATURES; feature++)
		if (search.with[feature])
			len += (size_t)snprintf(text + len, sizeof(text) - len, " %s",
						features[feature].name);
	note("%u nodes, %u copies, out after %" PRIu64 " ms, with%s", world->shape.nodes,
	     world->shape.copies, world->down_out_ms, text);
	len = 0;
	for_each_server(s)
	{
		len += (size_t)snprintf(text + len, sizeof(text) - len, " %s:%" PRIu64 "+%" PRIu64,
					s->rack, s->disk_bytes[0] >> 20, s->disk_bytes[1] >> 20);
	}
	note("racks and drives in MiB:%s", text);
}

static bool has_map(void)
{
	follow_map();
	return leader() && world->map;
}

static bool start_cluster(void)
{
	for_each_server(s) server_start(s);
	for (unsigned shard = 0; shard < SHARDS; shard++) {
		world->clients[shard].shard = shard;
		world->clients[shard].dormant = shard != 0;
		client_start(&world->clients[shard], shard);
	}
	if (!run_until(has_map, 60 * SECOND)) {
		fail("the cluster does not form");
		return false;
	}
	for (unsigned i = world->shape.metadata; i < world->shape.nodes; i++)
		admin_run((struct command){ CFS_MEMBER_ADD, i, .with_addr = true });
	world->workload = WORK_FILL;
	world->filled = UINT_MAX; /* so the clients do only what they are told */
	watch_start();
	commands_begin();
	space_begin();
	if (search.with[WITH_SHARDS])
		event_shard();
	return rest();
}

static void populate(void)
{
	for (unsigned left = search.with[WITH_SHARDS] ? 3 : 1; left; left--)
		event_new_volume();
	if (!search.n_volumes) {
		fail("a new cluster takes no volume");
		return;
	}
	for (unsigned i = 0; i < STAGING_FILES && search.with[WITH_STAGING]; i++)
		files_write(&search.volumes[pick(search.n_volumes)], files_any_pool(),
			    FILE_OBJECTS_MAX, WRITE_UNCOVERED);
	if (!search.with[WITH_STAGING])
		space_fill_leaving(3 + pick(pick(3) ? 88 : 28));
	event_remove();
}

static bool is_basic(const struct event *e)
{
	return e->feature == ALWAYS || e->feature < BASIC_FEATURES;
}

/* The basic events come first in the table. */
static unsigned count_events(void)
{
	unsigned count = 0;

	for (const struct event *e = events; e < events + CFS_ARRAY_SIZE(events); e++)
		count += !search_stays_basic || is_basic(e);
	return count;
}

static void pause_for(uint64_t ns)
{
	if (search.with[WITH_QUESTIONS])
		questions_ask_for(ns);
	else
		run_for(ns);
}

static void run_event(void)
{
	for (;;) {
		const struct event *e = &events[pick(count_events())];

		if ((e->feature == ALWAYS || search.with[e->feature]) &&
		    pick(WEIGHT_MAX) < e->weight) {
			follow_map();
			e->run();
			return;
		}
	}
}

static void run_interludes(void)
{
	for (const struct event *e = interludes; e < interludes + CFS_ARRAY_SIZE(interludes); e++)
		if (search.with[e->feature] && pick(INTERLUDE_WEIGHT_MAX) < e->weight)
			e->run();
}

void scenario_search(uint64_t seed, unsigned nodes)
{
	/* Otherwise page faults take a third of the time. */
	mallopt(M_MMAP_THRESHOLD, 32 << 20);
	mallopt(M_TRIM_THRESHOLD, INT_MAX);
	memset(&search, 0, sizeof(search));
	record_begin();
	io_begin();
	damage_begin();
	staging_begin();
	create_world(seed, nodes);
	arrange_racks();
	describe();
	outages_begin();
	if (start_cluster())
		populate();
	for (unsigned left = 8 + pick(16); left && !world->failed; left--) {
		pause_for(pick(pick(2) ? 100 : 3000) * MS);
		run_interludes();
		run_event();
	}
	if (!world->failed && search.with[WITH_TRASH])
		absence_with_trash();
	if (!world->failed)
		rest_and_verify();
	if (world->failed)
		record_print();
	record_report_states();
}
