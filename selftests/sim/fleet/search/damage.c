// SPDX-License-Identifier: MIT
/*
 * damage.c - blocks that misread for a while or for ever, replaced drives, and the replicas
 * that are left. Only lasting damage can doom an object: all others must be readable in the end.
 */
#include "search.h"

#include "server/store/store_i.h"

#define SPOTS_MAX 1024U
#define MARK_BYTES 16U
#define MARK_AT CFS_DISK_BLOCK /* in a replica; the cleaner packs others into its first block */
#define FOR_EVER UINT64_MAX

/* Some bytes of a replica. A write over them ends the fault, as on a real drive. */
struct spot {
	const struct object *object;
	uint64_t offset, until_ns;
	uint32_t target;
	uint8_t mark[MARK_BYTES];
	bool io_error; /* or else a flipped bit */
};

static struct spot spots[SPOTS_MAX];
static unsigned n_spots;

void damage_begin(void)
{
	n_spots = 0;
}

void damage_end(void)
{
	for (unsigned i = n_spots; i-- > 0;)
		if (spots[i].until_ns != FOR_EVER)
			spots[i] = spots[--n_spots];
	search.misread_until_ns = cfs_min(search.misread_until_ns, now());
}

static struct cfs_sim_disk *disk_of(uint32_t target)
{
	return server_of(target)->disks[target / DISK_ID_STEP];
}

static bool is_active(const struct spot *spot)
{
	return now() < spot->until_ns &&
	       !memcmp(cfs_sim_disk_bytes(disk_of(spot->target)) + spot->offset, spot->mark,
		       MARK_BYTES);
}

/* The reads of a store's start are left to the search of a single store. */
static int misread(const struct cfs_sim_disk *disk, uint64_t offset, uint8_t *buf, size_t len)
{
	for (const struct spot *spot = spots; spot < spots + n_spots; spot++) {
		if (spot->offset - offset >= len || disk_of(spot->target) != disk ||
		    !server_of(spot->target)->serving || !is_active(spot))
			continue;
		trace("target %u misreads " OID_FORMAT, spot->target, OID_ARGS(spot->object->oid));
		reach_if(world->map->n_moves, RARE_MISREAD_WHILE_MOVING);
		if (spot->io_error)
			return -EIO;
		buf[spot->offset - offset] = spot->mark[0] ^ 1;
	}
	return 0;
}

/* Where the replica's mark is on its drive; 0 if the drive does not have the right bytes. */
static uint64_t find_replica(const struct object *o, const struct cfs_holder *h)
{
	static uint8_t bytes[OBJECT_BYTES_MAX];
	const struct cfs_oid stored = cfs_oid_stored(&o->oid, h->slot);
	const uint8_t *disk = cfs_sim_disk_bytes(disk_of(h->target)), *record, *found;
	const struct cfs_store *store = store_of(h->target);
	struct cfs_loc loc;

	if (!store || !cfs_index_get(store->index, &stored, &loc))
		return 0;
	truth_bytes(o, h->slot, bytes);
	record = disk + CFS_DISK_SEG_OFF + (uint64_t)loc.seg * store->seg_bytes +
		 (uint64_t)loc.block * CFS_DISK_BLOCK;
	found = memmem(record, MARK_AT + 2UL * CFS_DISK_BLOCK, bytes + MARK_AT, MARK_BYTES);
	return found ? (uint64_t)(found - disk) : 0;
}

/* Whether it has a fault that lasts at least until then. */
static bool is_spoiled(const struct object *o, const struct cfs_holder *h, uint64_t until_ns)
{
	for (const struct spot *spot = spots; o->misread && spot < spots + n_spots; spot++) {
		uint64_t offset;

		if (spot->object != o || spot->target != h->target || spot->until_ns < until_ns)
			continue;
		offset = find_replica(o, h);
		if (!offset || offset == spot->offset)
			return true;
	}
	return false;
}

static bool is_stored(const struct object *o, const struct cfs_holder *h)
{
	const struct cfs_oid stored = cfs_oid_stored(&o->oid, h->slot);
	struct cfs_store *store = store_of(h->target);

	return store && cfs_store_has(store, &stored);
}

static struct cfs_placement group_of(const struct object *o)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(world->map, cfs_oid_pg(&o->oid), &group));
	return group;
}

uint32_t damage_count_good(const struct object *o, struct drives without)
{
	const struct cfs_placement group = group_of(o);
	uint64_t good = 0;

	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++) {
		const struct server *s = server_of(h->target);

		if (is_reachable(s) && !(without.nodes[h->target / DISK_ID_STEP] >> s->index & 1) &&
		    is_stored(o, h) && !is_spoiled(o, h, now()))
			good |= 1ULL << (group.pool ? h->slot : s->index);
	}
	return (uint32_t)__builtin_popcountll(good);
}

bool damage_is_readable(const struct object *o, struct drives without)
{
	return o->blob || o->staged ||
	       damage_count_good(o, without) >= cfs_pool_code(pool_of(o)).data;
}

/* A move may end before new damage is noticed, so a slot counts only if no holder has any. */
static void assess(struct object *o, uint32_t destroyed_target)
{
	const struct cfs_placement group = group_of(o);
	uint32_t stored = 0, damaged = 0;

	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++) {
		stored |= (uint32_t)is_stored(o, h) << h->slot;
		if (h->target == destroyed_target || is_spoiled(o, h, FOR_EVER))
			damaged |= 1U << h->slot;
	}
	if (damaged && !o->blob && (uint32_t)__builtin_popcount(stored & ~damaged) < group.data)
		o->doomed = true;
}

void damage_replace_drive(uint32_t target, uint64_t down_ns)
{
	note("target %u is replaced by an empty drive", target);
	reach_if(true, RARE_DRIVE_REPLACED);
	follow_map();
	for_each_object(o) assess(o, target);
	for (unsigned i = n_spots; i-- > 0;)
		if (spots[i].target == target)
			spots[i] = spots[--n_spots];
	outage_of_node(server_of(target), down_ns);
	server_crash(server_of(target), CFS_SIM_POWER);
	server_format(server_of(target), target / DISK_ID_STEP);
	files_note_degraded();
}

static void spoil(struct object *o, const struct cfs_holder *h, struct spot spot)
{
	static const uint8_t padding[MARK_BYTES];

	spot.object = o;
	spot.target = h->target;
	spot.io_error &= cfs_stored_len(&o->oid, o->len) >= MARK_AT + CFS_DISK_BLOCK;
	spot.offset = find_replica(o, h);
	memcpy(spot.mark, cfs_sim_disk_bytes(disk_of(h->target)) + spot.offset, MARK_BYTES);
	if (!spot.offset || n_spots == SPOTS_MAX || !memcmp(spot.mark, padding, MARK_BYTES))
		return;
	spots[n_spots++] = spot;
	o->misread = true;
	cfs_sim_disk_tap(disk_of(h->target), misread);
	if (spot.until_ns == FOR_EVER)
		assess(o, h->target);
}

static void spoil_drive(uint32_t target, uint32_t percent, struct spot spot)
{
	note("target %u misreads %u %% of its replicas", target, percent);
	for_each_object(o)
	{
		const struct cfs_placement group = group_of(o);

		for (uint32_t i = 0; i < group.n_holders; i++)
			if (group.holders[i].target == target && pick(100) < percent)
				spoil(o, &group.holders[i], spot);
	}
}

static void spoil_object(struct object *o, struct spot spot)
{
	const struct cfs_placement group = group_of(o);
	const uint32_t count = pick(2) ? group.n_holders : 1 + pick(group.n_holders);

	note("%u of %u holders misread " OID_FORMAT, count, group.n_holders, OID_ARGS(o->oid));
	for (uint32_t i = 0; i < count; i++)
		spoil(o, &group.holders[i], spot);
}

void damage_lose_object_on(uint32_t target)
{
	for_each_object(o)
	{
		const struct cfs_placement group = group_of(o);

		if (o->state != OBJECT_LIVE || group.holders[0].target != target)
			continue;
		note("all holders misread " OID_FORMAT " for ever", OID_ARGS(o->oid));
		for (uint32_t i = 0; i < group.n_holders; i++)
			spoil(o, &group.holders[i], (struct spot){ .until_ns = FOR_EVER });
		return;
	}
}

void event_misread(void)
{
	const bool lasting = search.with[WITH_DESTRUCTION] && !pick(3);
	const uint32_t ms = 1 + pick(10000);
	const struct spot spot = { .until_ns = lasting ? FOR_EVER : now() + ms * MS,
				   .io_error = !pick(3) };
	const uint32_t recent = pick(2) ? cfs_min(world->n_objects, 16U) : world->n_objects;
	struct object *o;

	if (!recent)
		return;
	o = &world->objects[world->n_objects - 1 - pick(recent)];
	world->counts.faults++;
	if (pick(2))
		spoil_object(o, spot);
	else
		spoil_drive(group_of(o).holders[0].target, lasting || pick(2) ? 5 : 100, spot);
	if (lasting) {
		note("  with %s, for ever", spot.io_error ? "EIO" : "a wrong bit");
	} else {
		note("  with %s, for %u ms", spot.io_error ? "EIO" : "a wrong bit", ms);
		search.misread_until_ns = cfs_max(search.misread_until_ns, spot.until_ns);
	}
	if (o->state == OBJECT_LIVE && leader() && pick(2))
		io_read(o);
}
