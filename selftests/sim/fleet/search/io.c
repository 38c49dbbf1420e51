// SPDX-License-Identifier: MIT
/* io.c - stores and reads objects by the rules of the real client (client/data/objects). */
#include "search.h"

#define ATTEMPTS 8U
#define CODED_ATTEMPTS 6U /* then the object is replicated */
#define AVOID_NS (30 * SECOND)
#define MAP_PAUSE_NS (300 * MS) /* for a new map to reach the targets and all shards */
#define GRANT_LIMIT_NS (20 * SECOND)

static uint64_t avoided_until_ns[DISKS_MAX * DISK_ID_STEP];

void io_begin(void)
{
	memset(avoided_until_ns, 0, sizeof(avoided_until_ns));
}

bool io_take_grant(struct client *c, uint64_t bytes)
{
	const uint64_t end_ns = now() + GRANT_LIMIT_NS;
	struct grant *grant = &c->grant;

	grant->need = bytes;
	grant->refused = false;
	while (grant->unused < grant->need && !grant->refused && now() < end_ns && !world->failed) {
		if (!c->beat_tag)
			c->beat_ns = 0;
		run_for(25 * MS);
	}
	grant->need = 0;
	reach_if(grant->refused, RARE_GRANT_REFUSED);
	if (grant->unused < bytes)
		return false;
	grant->unused -= bytes;
	grant->used += bytes;
	return true;
}

/* The first writable group that is not avoided, or else the one that has failed longest ago. */
static bool choose_group(const struct cfs_map *map, enum cfs_pool_id pool, uint32_t *ret_pg)
{
	const uint32_t first = search.burst.object_bytes ? search.burst.row : pick(CFS_MAP_PGS_MAX);
	const uint32_t n_pgs = map->pools[pool].n_pgs;
	uint64_t best_ns = UINT64_MAX;

	for (uint32_t i = 0; i < n_pgs && best_ns > now(); i++) {
		const uint32_t pg = cfs_pg_make(pool, (first + i) % n_pgs);
		struct cfs_placement group;
		uint64_t until_ns = 0;

		if (cfs_map_access(map, pg) == CFS_GROUP_UNWRITABLE)
			continue;
		CFS_ASSERT(cfs_map_locate(map, pg, &group));
		for (uint32_t slot = 0; slot < group.width; slot++)
			if (group.holders[slot].up)
				until_ns = cfs_max(until_ns,
						   avoided_until_ns[group.holders[slot].target]);
		if (until_ns < best_ns) {
			best_ns = until_ns;
			*ret_pg = pg;
		}
	}
	return best_ns != UINT64_MAX;
}

static bool has_map(struct client *c)
{
	return script_take_over(c) && (c->heard_epoch <= c->map->epoch || !script_fetch_map(c));
}

static void name_object(struct client *c, struct object *o, uint32_t pg)
{
	c->oid_seq++;
	o->oid.owner = cfs_cpu_to_le64(c->session);
	o->oid.seq = cfs_cpu_to_le64(pg * (1ULL << CFS_OID_PG_SHIFT) | c->oid_seq);
}

struct object *io_new_object(struct client *c, uint32_t len)
{
	struct object *o = &world->objects[world->n_objects];
	uint32_t pg = 0;

	CFS_ASSERT(world->n_objects < OBJECTS_MAX);
	if (!has_map(c) || !choose_group(c->map, CFS_POOL_REPLICATED, &pg))
		return NULL;
	*o = (struct object){ .len = len, .state = OBJECT_UNSURE };
	name_object(c, o, pg);
	world->n_objects++;
	return o;
}

static uint32_t write_to_group(struct client *c, struct object *o, uint32_t pg)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(c->map, pg, &group));
	name_object(c, o, pg);
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.width; h++) {
		uint32_t status = h->up ? script_write_replica(c, o, h) : 0;

		if (status == ENOTCONN) /* cfs_flight_finish() also tries a new connection */
			status = script_write_replica(c, o, h);
		if (!status)
			continue;
		trace("target %u answers a write with %u", h->target, status);
		if (status != CFS_E_MAPEPOCH)
			avoided_until_ns[h->target] = now() + AVOID_NS;
		return status;
	}
	return 0;
}

uint32_t io_write(struct client *c, enum cfs_pool_id pool, uint32_t len, struct object **ret)
{
	struct object *o = &world->objects[world->n_objects];
	uint32_t status = 0, pg = 0;

	CFS_ASSERT(world->n_objects < OBJECTS_MAX);
	*o = (struct object){ .len = len };
	for (unsigned attempt = 0; attempt < ATTEMPTS && status != ESTALE; attempt++) {
		if (!has_map(c) || (attempt && script_fetch_map(c)))
			return ESTALE;
		if (!(attempt < CODED_ATTEMPTS && choose_group(c->map, pool, &pg)) &&
		    !choose_group(c->map, CFS_POOL_REPLICATED, &pg))
			return ENODEV;
		status = write_to_group(c, o, pg);
		if (status == ENOSPC)
			io_delete(c, o);
		if (status == CFS_E_MAPEPOCH && attempt >= ATTEMPTS / 2)
			run_for(MAP_PAUSE_NS);
		if (!status) {
			reach_if(pool_of(o) == CFS_POOLS - 1, RARE_WIDEST_CODE);
			o->state = OBJECT_WRITTEN;
			o->map_epoch = c->map->epoch;
			world->n_objects++;
			*ret = o;
			break;
		}
	}
	return status;
}

void io_delete(struct client *c, struct object *o)
{
	struct cfs_placement group;

	o->state = OBJECT_DEAD;
	if (!has_map(c) || !cfs_map_locate(c->map, cfs_oid_pg(&o->oid), &group))
		return;
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++) {
		const struct {
			struct cfs_obj_delete_req head;
			struct cfs_oid oid;
		} req = { { .target = cfs_cpu_to_le32(h->target), .n = cfs_cpu_to_le32(1) },
			  cfs_oid_stored(&o->oid, h->slot) };

		if (h->up && c->session == cfs_le64_to_cpu(o->oid.owner))
			script_ask_target(c, h->target, CFS_OP_OBJ_DELETE, &req, sizeof(req));
	}
}

static bool read_replica(struct client *c, const struct object *o, const struct cfs_holder *h)
{
	static uint8_t want[OBJECT_BYTES_MAX];
	const uint32_t len = truth_bytes(o, h->slot, want);
	const struct cfs_obj_read_req req = { .oid = cfs_oid_stored(&o->oid, h->slot),
					      .target = cfs_cpu_to_le32(h->target),
					      .len = cfs_cpu_to_le32(len) };
	const uint32_t status = script_ask_target(c, h->target, CFS_OP_OBJ_READ, &req, sizeof(req));

	if (status)
		trace("target %u answers a read of " OID_FORMAT " with %u", h->target,
		      OID_ARGS(o->oid), status);
	else if (memcmp(want, c->fragments[0], len) != 0)
		fail("target %u returns wrong bytes for " OID_FORMAT, h->target, OID_ARGS(o->oid));
	return !status;
}

bool io_read(const struct object *o)
{
	struct client *c = &world->clients[cfs_shard_of(cfs_le64_to_cpu(o->oid.owner))];
	struct cfs_placement group;
	uint32_t slots = 0, have = 0;

	if (!has_map(c) || !cfs_map_locate(c->map, cfs_oid_pg(&o->oid), &group))
		return false;
	for (uint32_t i = 0; i < group.n_holders; i++) {
		const struct cfs_holder *h = &group.holders[i];

		if (!h->up || slots >> h->slot & 1 || !read_replica(c, o, h))
			continue;
		slots |= 1U << h->slot;
		have++;
		if (have == group.data) {
			world->counts.reads++;
			world->counts.degraded_reads += i >= group.data;
			reach_if(o->evicted, RARE_ONLY_IN_BUCKET);
			return true;
		}
	}
	return false;
}

bool io_read_within(const struct object *o, uint64_t limit_ns)
{
	const uint64_t end_ns = now() + limit_ns;

	while (o->state == OBJECT_LIVE && !io_read(o)) {
		if (now() > end_ns || world->failed)
			return false;
		run_for(250 * MS);
	}
	return true;
}
