// SPDX-License-Identifier: MIT
/* space.c - statfs is right, only users fill the cluster, and only that expires the trash. */
#include "search.h"

#include "server/cluster/outlook.h"
#include "server/leader/shard_i.h"
#include "server/meta/objects.h"
#include "server/store/store_i.h"
#include "server/s3/tier_i.h"

#include <math.h>

#define WATCH_NS (250 * MS)
#define FULL_PERCENT 3 /* of the targets are free when statfs has less than a hundredth */
#define FILLED_NS (8 * SECOND)
#define EXPIRY_NS (20 * SECOND)

static struct {
	/* The last time when all parts worked and no data moved. */
	struct space steady;
	uint64_t steady_ns, steady_written_bytes;
	uint64_t steady_sizes[DISKS_MAX * DISK_ID_STEP]; /* what the journals left of each target */
	bool steady_journal_full;
	uint64_t written_bytes, written_ns;
	uint64_t may_expire_until_ns;
	uint64_t last_segment_ns; /* less than a segment was left, or a preview has said so */
	struct {
		int64_t needed_bytes; /* of the capacity, after the command */
		uint64_t written_bytes, ns;
	} preview; /* the last one */
	struct space targets[DISKS_MAX * DISK_ID_STEP]; /* at the last observation */
	uint64_t peak_total_bytes; /* since the cluster was last steady */
	uint64_t spared_until_ns;
	uint64_t emptied_ns; /* a target has gained more than a segment of free space */
	uint64_t not_filled_ns, not_overdue_ns;
} seen;

static struct cfs_replica *leading_replica(uint32_t shard)
{
	const struct server *s = leader_of(shard);

	return s ? &member_of(s, shard)->replica : NULL;
}

struct space space_now(void)
{
	struct space space = { 0 };

	if (leading_replica(0))
		cfs_shard_space(leading_replica(0)->shard, &space.total_bytes, &space.free_bytes);
	return space;
}

static struct cfs_store_stat stat_of(const struct cfs_target *t)
{
	struct cfs_store_stat stat = { 0 };

	if (store_of(t->id))
		cfs_store_stat(store_of(t->id), &stat);
	return stat;
}

bool space_suits_shard(const struct cfs_target *t, uint32_t shard)
{
	const struct cfs_replica *r = leading_replica(shard);
	const uint64_t checkpoint_bytes = r ? r->space.used_bytes : 0;

	return t->state == CFS_TARGET_IN &&
	       stat_of(t).free_bytes >= SHARD_FREE_BYTES + checkpoint_bytes;
}

bool space_is_tight(void)
{
	for_each_target(t)
	{
		const struct cfs_store_stat stat = stat_of(t);

		if (t->state == CFS_TARGET_IN && stat.free_bytes < stat.total_bytes / 5)
			return true;
	}
	return space_now().free_bytes < space_now().total_bytes / 5; /* reservations count here */
}

bool misreads_take_space(void)
{
	for_each_target(t)
	{
		if (stat_of(t).stranded_bytes > stat_of(t).total_bytes / 100)
			return true;
	}
	return false;
}

/* Whether the space may count as short after so many further bytes. */
static bool is_short(struct space space, uint64_t bytes)
{
	return space.free_bytes <
	       space.total_bytes * SHORT_PERCENT / 100 + SEGMENT_BYTES + WRITE_COST * bytes;
}

static bool users_may_have_filled(void)
{
	return is_short(seen.steady, search.written_bytes - seen.steady_written_bytes);
}

uint64_t space_size_of(const struct cfs_target *t)
{
	return stat_of(t).total_bytes;
}

/* Whether the metadata has nearly outgrown the target of some journal. */
static bool journal_is_short(void)
{
	for (uint32_t shard = 0; shard < SHARDS; shard++) {
		const struct cfs_replica *r = leading_replica(shard);

		if (r && r->shard->space.state_used > r->shard->space.state_limit / 4 * 3)
			return true;
	}
	return false;
}

/* Any growth of the metadata then reaches its limit, at which statfs shows no free space. */
static bool journal_target_is_full(void)
{
	for_each_target(t)
	{
		if (t->id < DISK_ID_STEP && is_metadata(server_of(t->id)) && store_of(t->id) &&
		    !stat_of(t).free_bytes)
			return true;
	}
	return false;
}

/* Journals count as stored data, and statfs follows the fullest target. */
static bool data_may_have_filled(void)
{
	uint64_t most = 0;

	for_each_target(t)
	{
		if (store_of(t->id) && space_size_of(t) < seen.steady_sizes[t->id])
			most = cfs_max(most, seen.steady_sizes[t->id] - space_size_of(t));
	}
	return is_short(seen.steady,
			search.written_bytes - seen.steady_written_bytes + most / WRITE_COST);
}

static bool may_expire_trash(struct space space)
{
	const bool lasting = now() + SECOND > seen.steady_ns + world->down_out_ms * MS;
	const bool commanded = search.commanded_ns > seen.steady_ns;

	return journal_is_short() || data_may_have_filled() ||
	       ((is_short(space, 0) || !is_calm()) && (lasting || commanded));
}

/* Follows the leaders' states. Returns whether the file's data is still referenced. */
static bool follow_file(const struct user_file *f, struct cfs_meta *meta)
{
	struct cfs_object_info info;
	struct cfs_extent first;

	for (uint32_t i = 0; world->bucket && f->volume->shard && i < f->n_objects; i++) {
		if (cfs_meta_object(meta, &f->objects[i]->oid, &info) || !info.referenced)
			continue;
		f->objects[i]->blob = info.entry.blob;
		f->objects[i]->evicted = cfs_is_evicted(info.entry.residence);
	}
	if (f->state == FILE_TRASHED && f->objects[0]->relocated)
		return compaction_find_extent(meta, f, 0, &first);
	return f->state != FILE_TRASHED ||
	       (!cfs_meta_object(meta, &f->objects[0]->oid, &info) && info.referenced);
}

/* Returns how many files are in the trash. */
static unsigned check_trash(void)
{
	const struct cfs_replica *leaders[SHARDS];
	unsigned count = 0;

	for (uint32_t shard = 0; shard < SHARDS; shard++) {
		const struct server *s = leader_of(shard);

		/* A damaged state hides objects that the other members still have. */
		leaders[shard] = s && !s->has_damaged_state ? leading_replica(shard) : NULL;
	}
	for_each_file(f)
	{
		const struct cfs_replica *r = leaders[f->volume->shard];

		/* A snapshot would hide an expiry. */
		if (f->state == FILE_TRASHED &&
		    (now() + SECOND > f->expires_ns ||
		     (now() < seen.may_expire_until_ns &&
		      memchr(f->volume->snapshots, true, SNAPSHOTS_MAX))))
			files_set_state(f, FILE_GONE);
		if (r && !follow_file(f, r->meta)) {
			if (now() > seen.may_expire_until_ns)
				fail("trash has expired, although %" PRIu64 " of %" PRIu64
				     " KiB were free %" PRIu64 " ms ago",
				     seen.steady.free_bytes >> 10, seen.steady.total_bytes >> 10,
				     (uint64_t)((now() - seen.steady_ns) / MS));
			reach_if(true, RARE_TRASH_EXPIRED_EARLY);
			search.expired_files++;
			files_set_state(f, FILE_GONE);
			seen.not_overdue_ns = now();
		}
		count += f->state == FILE_TRASHED && !f->snapshots;
	}
	return count;
}

/*
 * Whether journals and writers have since taken what a command's preview had left, except for the
 * segment that is open and the one that the cleaner needs.
 */
static bool preview_is_overtaken(struct space space)
{
	const uint64_t written = search.written_bytes - seen.preview.written_bytes;

	return seen.preview.ns >= seen.steady_ns &&
	       seen.preview.needed_bytes + (int64_t)(WRITE_COST * written + 2 * SEGMENT_BYTES) >
		       (int64_t)space.total_bytes;
}

/* A command that lowers the capacity can be undone, so the trash outlasts it as it does an outage. */
static void follow_capacity(uint64_t total_bytes)
{
	if (search.commanded_ns > seen.steady_ns && total_bytes < seen.peak_total_bytes / 20 * 19)
		seen.spared_until_ns = now() + world->down_out_ms * MS;
	seen.peak_total_bytes = total_bytes;
}

static bool is_full_target(struct space space)
{
	return space.free_bytes < space.total_bytes * FULL_PERCENT / 100;
}

/* Since the last observation. */
static bool has_emptied(const struct cfs_target *t)
{
	return stat_of(t).free_bytes > seen.targets[t->id].free_bytes + SEGMENT_BYTES;
}

/* What recovery leaves free on these small drives is about one segment, which a journal may take. */
static void follow_journals(void)
{
	for_each_target(t)
	{
		const struct cfs_store_stat stat = stat_of(t);
		const struct space before = seen.targets[t->id];
		const struct space after = { .total_bytes = stat.total_bytes,
					     .free_bytes = stat.free_bytes };

		if (after.total_bytes < before.total_bytes && is_full_target(after) &&
		    !is_full_target(before))
			seen.last_segment_ns = now();
		if (has_emptied(t))
			seen.emptied_ns = now();
		seen.targets[t->id] = after;
	}
}

/* Whether a writer or a rebuild waits for space, and no recent disturbance may yet return any. */
static bool space_is_awaited(void)
{
	const struct cfs_replica *r = leading_replica(0);

	return r && !r->shard->space_withheld &&
	       (cfs_clock_boot_ns(r->host->p.clock) < r->shard->space.awaited_until_ns ||
		cfs_outlook_rebuild_waits(&leader()->node->cluster));
}

void space_observe(void)
{
	const struct space space = space_now();
	const bool known = is_calm() && space.total_bytes;
	const bool full = space.free_bytes < space.total_bytes / 100;
	const bool scarce = space.free_bytes < space.total_bytes / 20;
	const bool steady = known && !world->map->n_moves &&
			    now() > cfs_max(search.commanded_ns, seen.last_segment_ns) + NOTICE_NS;
	unsigned trashed;

	if (seen.written_bytes != search.written_bytes)
		seen.written_ns = now();
	seen.written_bytes = search.written_bytes;
	if (!known || !full || users_may_have_filled() || seen.last_segment_ns >= seen.steady_ns ||
	    preview_is_overtaken(space) || misreads_take_space() ||
	    (seen.steady_journal_full && journal_is_short()))
		seen.not_filled_ns = now();
	if (now() > seen.not_filled_ns + FILLED_NS)
		fail("recovery has filled the cluster, which had %" PRIu64 " of %" PRIu64
		     " KiB free",
		     seen.steady.free_bytes >> 10, seen.steady.total_bytes >> 10);
	seen.peak_total_bytes = cfs_max(seen.peak_total_bytes, space.total_bytes);
	if (steady)
		follow_capacity(space.total_bytes);
	if (steady && seen.not_filled_ns == now() && now() > seen.written_ns + SECOND) {
		seen.steady = space;
		seen.steady_ns = now();
		seen.steady_journal_full = journal_target_is_full();
		seen.steady_written_bytes = search.written_bytes;
		for_each_target(t) seen.steady_sizes[t->id] = space_size_of(t);
	}
	if (may_expire_trash(space))
		seen.may_expire_until_ns = now() + NOTICE_NS;
	trashed = check_trash();
	reach_if(trashed && space.free_bytes < space.total_bytes * SHORT_PERCENT / 100 &&
			 now() > seen.may_expire_until_ns,
		 RARE_TRASH_IN_PASSING_SHORTAGE);
	if (!trashed || !scarce || !steady || world->bucket || misreads_take_space() ||
	    now() < seen.spared_until_ns || !space_is_awaited())
		seen.not_overdue_ns = now();
	if (now() > seen.not_overdue_ns + EXPIRY_NS)
		fail("stored data fills the cluster, but its trash does not expire");
}

/* bucket_watch() checks the recovery points of shard 0. */
static bool point_keeps_dead_blob(void)
{
	const struct cfs_replica *r = world->bucket ? leading_replica(0) : NULL;
	struct cfs_blob blob;

	return r && cfs_meta_tier(r->meta)->points[0].id &&
	       cfs_meta_blobs_in(r->meta, CFS_BLOBS_DEAD, 0, &blob, 1) == 1 &&
	       blob.since_index > cfs_meta_tier(r->meta)->points[0].index;
}

/* A new leader deletes no blob at first, so the collector must have seen it too. */
static bool older_point_keeps_dead_blob(void)
{
	const struct cfs_member *m = world->bucket && leader() ? member_of(leader(), 0) : NULL;
	const struct cfs_recovery_point *points;
	struct cfs_blob blob;

	if (!m || !m->tier || !m->tier->term.blobs_wait)
		return false;
	points = cfs_meta_tier(m->replica.meta)->points;
	return points[1].id &&
	       cfs_meta_blobs_in(m->replica.meta, CFS_BLOBS_DEAD, 0, &blob, 1) == 1 &&
	       blob.since_index > points[1].index && blob.since_index <= points[0].index;
}

static void watch(void *arg)
{
	cfs_sim_at(world->sim, now() + WATCH_NS, watch, arg);
	reach_if(point_keeps_dead_blob(), RARE_POINT_KEEPS_DEAD_BLOB);
	reach_if(older_point_keeps_dead_blob(), RARE_OLDER_POINT_KEEPS_DEAD_BLOB);
	follow_journals();
	space_observe();
}

/* The largest part of any target that lies unused in its cleaner's two open segments. */
static json_int_t most_held_percent(void)
{
	uint64_t most = 0;

	for_each_target(t)
	{
		const struct cfs_store *store = store_of(t->id);
		uint64_t blocks = 0;

		for (unsigned cls = CFS_OS_CLEAN; store && cls < CFS_OS_CLASSES; cls++)
			if (store->open[cls])
				blocks += store->seg_blocks - store->open[cls]->head;
		most = cfs_max(most, 100 * blocks * CFS_DISK_BLOCK / (stat_of(t).total_bytes + 1));
	}
	return (json_int_t)most;
}

/* On these small drives, the last tenth can be less than what a journal takes at a time. */
void space_expect(const json_t *preview)
{
	const json_t *after = json_object_get(preview, "after");
	const json_int_t capacity = json_integer_value(json_object_get(after, "capacity_bytes"));
	const json_int_t percent = json_integer_value(json_object_get(after, "full_percent"));
	const json_int_t held = most_held_percent();

	trace("the preview expects %lld %% of %lld KiB to be used", percent, capacity >> 10);
	trace("a cleaner holds %lld %% of its target", held);
	if (percent > 100 - SHORT_PERCENT && !json_array_size(json_object_get(preview, "warnings")))
		return;
	seen.preview.needed_bytes = capacity * (percent + held + FULL_PERCENT) / 100;
	seen.preview.written_bytes = search.written_bytes;
	seen.preview.ns = now();
	if (capacity - seen.preview.needed_bytes < (json_int_t)SEGMENT_BYTES)
		seen.last_segment_ns = now();
}

void space_begin(void)
{
	memset(&seen, 0, sizeof(seen));
	watch(NULL);
}

/* What is stored, and cannot be evicted to the bucket. */
static uint64_t bytes_bound_to_flash(void)
{
	uint64_t stored = 0, evictable = 0;

	for_each_target(t) stored += stat_of(t).live_bytes;
	for_each_object(o)
	{
		if (o->state == OBJECT_LIVE && o->blob && !search.pinned)
			evictable += (uint64_t)damage_count_good(o, NO_DRIVES) *
				     cfs_stored_len(&o->oid, o->len);
	}
	return stored - cfs_min(stored, evictable);
}

/* No drive takes more than one replica of everything, whatever the racks and weights are. */
void space_check_refusal(const struct server *s, const char *why)
{
	const uint64_t bytes = bytes_bound_to_flash() / cfs_min(cfs_map_replicas(world->map), 3U);

	if (!is_calm() || world->map->n_moves || cfs_meta_reserved(leader()->node->root->meta))
		return;
	if (now() < seen.emptied_ns + NOTICE_NS) /* The leader has older reports. */
		return;
	for_each_target(t)
	{
		if (t->state == CFS_TARGET_IN &&
		    (has_emptied(t) || bytes + 2 * SEGMENT_BYTES > stat_of(t).total_bytes / 2))
			return;
	}
	fail("a drain on node %u is refused, although any drive could take all %" PRIu64 " KiB: %s",
	     s->index, bytes >> 10, why);
}

/* Returns how much it has committed. */
static uint64_t pour(uint64_t bytes, uint32_t n_objects, enum write_mode mode, bool coded)
{
	const uint64_t file_bytes = (uint64_t)n_objects * OBJECT_BYTES_MAX;
	uint64_t done = 0;

	for (unsigned failures = 0; done + file_bytes <= bytes && failures < 2 && !world->failed;) {
		struct volume *v = files_any_volume();

		if (v && !files_write(v, coded ? files_any_pool() : CFS_POOL_REPLICATED, n_objects,
				      mode))
			done += file_bytes;
		else
			failures++;
	}
	return done;
}

void space_fill_leaving(uint32_t percent)
{
	const uint64_t goal_bytes = space_now().total_bytes * percent / 100;
	struct space space = space_now();

	for (unsigned round = 0; round < 3 && space.free_bytes > goal_bytes; round++) {
		if (!pour((space.free_bytes - goal_bytes) * 4 / 5, round ? 4 : FILE_OBJECTS_MAX,
			  WRITE_UNCOVERED, true))
			break;
		run_for(1500 * MS);
		space = space_now();
	}
	note("%" PRIu64 " of %" PRIu64 " KiB are free", space.free_bytes >> 10,
	     space.total_bytes >> 10);
	reach_if(space.free_bytes < space.total_bytes / 10, RARE_NEARLY_FULL);
}

/* Journals take their segments out of the targets' sizes. */
static uint64_t sum_of_sizes(void)
{
	uint64_t bytes = 0;

	for_each_target(t) bytes += stat_of(t).total_bytes;
	return bytes;
}

/* No writer gets the rest of a segment that a cleaner has opened. */
static uint64_t held_by_cleaners(void)
{
	uint64_t bytes = 0;

	for_each_target(t) bytes += stat_of(t).bytes_moved ? SEGMENT_BYTES : 0;
	return bytes / cfs_map_replicas(world->map);
}

/*
 * An object may need a block for its header, and its grant twice its size for each replica. Groups
 * are chosen at random, so a target's share of the objects varies by about their square root.
 */
static uint64_t least_writable(uint64_t free_bytes)
{
	const uint64_t objects = free_bytes / (OBJECT_BYTES_MAX + CFS_DISK_BLOCK);
	const uint64_t lost = 2ULL * cfs_map_replicas(world->map) + (uint64_t)sqrt((double)objects);

	return (objects - cfs_min(objects, lost)) * OBJECT_BYTES_MAX;
}

void space_write_all(void)
{
	const unsigned first = search.n_files;
	const uint64_t said = space_now().free_bytes, sizes = sum_of_sizes();
	uint64_t done, taken;

	if (said > PROBE_BYTES_MAX)
		return;
	note("the %" PRIu64 " KiB that statfs calls free are written", said >> 10);
	/* These drives fill up before a client stops avoiding one that has just returned. */
	io_begin();
	done = pour(said * 2 / 3, FILE_OBJECTS_MAX, WRITE_UNCOVERED, false);
	done += pour(said - done, 4, WRITE_COVERED, false);
	done += pour(said - done, 1, WRITE_COVERED, false);
	taken = sizes - cfs_min(sizes, sum_of_sizes());
	if (done + taken + held_by_cleaners() < least_writable(said) && !misreads_take_space())
		fail("statfs has called %" PRIu64 " KiB free, but only %" PRIu64
		     " can be written, and journals have taken %" PRIu64,
		     said >> 10, done >> 10, taken >> 10);
	reach_if(true, RARE_FREE_SPACE_WRITTEN);
	if (!pick(3))
		return;
	note("those files are removed");
	for (unsigned i = first; i < search.n_files; i++)
		if (search.files[i].named)
			files_remove(&search.files[i]);
}

void event_write_free_space(void)
{
	if (space_now().free_bytes <= PROBE_BYTES_MAX && rest())
		space_write_all();
}
