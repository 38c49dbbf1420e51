// SPDX-License-Identifier: MIT
/* truth.c - what the stores really hold, whatever the cluster believes. */
#include "fleet.h"

#include "base/rng.h"
#include "server/store/codec.h"

uint32_t truth_bytes(const struct object *o, uint32_t slot, uint8_t out[OBJECT_BYTES_MAX])
{
	static uint8_t all[3 * OBJECT_BYTES_MAX];
	const enum cfs_pool_id pool = cfs_pg_pool(cfs_oid_pg(&o->oid));
	const struct cfs_code code = cfs_pool_code(pool);
	const uint32_t len = cfs_stored_len(&o->oid, o->len);
	uint8_t *fragments[CFS_EC_WIDTH_MAX];
	struct cfs_rng rng;

	cfs_rng_seed(&rng, (uint64_t)(o - world->objects));
	for (uint32_t at = 0; at < o->len; at += sizeof(uint64_t)) {
		const uint64_t word = cfs_rng_next(&rng);

		memcpy(all + at, &word, sizeof(word));
	}
	memset(all + o->len, 0, len * code.data - o->len);
	for (uint32_t i = 0; i < CFS_EC_WIDTH_MAX; i++)
		fragments[i] = all + (i < code.data + code.parity ? i * len : 0);
	if (pool && slot >= code.data)
		cfs_ec_encode(pool, len, (const uint8_t *const *)fragments, fragments + code.data);
	memcpy(out, fragments[slot], len);
	return len;
}

struct object *truth_find(const struct cfs_oid *oid)
{
	for_each_object(o)
	{
		if (cfs_oid_eq(&o->oid, oid))
			return o;
	}
	return NULL;
}

static bool is_replica(const struct rot *rot, uint32_t target, const struct cfs_oid *stored)
{
	return rot->target == target && cfs_oid_eq(&rot->stored, stored);
}

void truth_forget_rot(uint32_t target)
{
	for (unsigned i = world->n_rots; i-- > 0;)
		if (world->rots[i].target == target)
			world->rots[i] = world->rots[--world->n_rots];
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
void __real_cfs_store_write(struct cfs_store *store, struct cfs_store_write *w);
void __wrap_cfs_store_write(struct cfs_store *store, struct cfs_store_write *w);

void __wrap_cfs_store_write(struct cfs_store *store, struct cfs_store_write *w)
{
	for (unsigned i = world->n_rots; i-- > 0;)
		if (cfs_oid_eq(&world->rots[i].stored, &w->oid) &&
		    store_of(world->rots[i].target) == store && !cfs_store_has(store, &w->oid))
			world->rots[i] = world->rots[--world->n_rots];
	__real_cfs_store_write(store, w);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static bool is_good(const struct object *o, const struct cfs_holder *h, const struct harm *harm)
{
	const struct cfs_oid stored = cfs_oid_stored(&o->oid, h->slot);
	const struct server *s = server_of(h->target);

	if (!(harm->ignore_isolation ? s->node != NULL : is_reachable(s)) || s == harm->server ||
	    !store_of(h->target) || (harm->rot && is_replica(harm->rot, h->target, &stored)))
		return false;
	if (o->blob && harm->server) /* any holder reads it through */
		return true;
	for (unsigned i = 0; i < world->n_rots && !harm->ignore_rot; i++)
		if (is_replica(&world->rots[i], h->target, &stored))
			return false;
	return cfs_store_has(store_of(h->target), &stored);
}

static bool is_stored_as(const struct object *o, const struct cfs_oid *stored)
{
	const struct cfs_oid oid = cfs_oid_object(stored);

	return cfs_oid_eq(&o->oid, &oid);
}

/* Whether the leader may be about to forget the previous holders, as far as this object goes. */
static bool has_arrived(const struct object *o, const struct cfs_placement *group)
{
	for (const struct cfs_holder *h = group->holders; h < group->holders + group->width; h++)
		if (!h->up || (is_reachable(server_of(h->target)) &&
			       !is_good(o, h, &(struct harm){ .ignore_rot = true })))
			return false;
	return true;
}

uint32_t truth_good(const struct object *o, const struct harm *harm)
{
	struct cfs_placement group;
	uint32_t good = 0;

	CFS_ASSERT(cfs_map_locate(world->map, cfs_map_group(world->map, &o->oid), &group));
	/* A move can end before anyone notices new harm, so its sources are no redundancy against that. */
	if ((harm->rot && is_stored_as(o, &harm->rot->stored)) ||
	    (harm->server && has_arrived(o, &group)))
		group.n_holders = group.width;
	for (uint32_t i = 0; i < group.n_holders; i++)
		if (is_good(o, &group.holders[i], harm))
			good |= 1u << (group.pool ? group.holders[i].slot : i);
	return (uint32_t)__builtin_popcount(good);
}

const struct object *truth_victim(const struct harm *harm, bool only_live)
{
	follow_map();
	for_each_object(o)
	{
		const uint32_t needed = cfs_pool_code(cfs_pg_pool(cfs_oid_pg(&o->oid))).data;
		uint32_t left;

		if ((only_live ? o->state != OBJECT_LIVE : o->state == OBJECT_DEAD) ||
		    (o->blob && harm->rot))
			continue;
		left = truth_good(o, harm);
		if (left + (uint32_t)__builtin_popcount(o->unsent) < needed &&
		    (o->state == OBJECT_LIVE || o->state == OBJECT_WRITING ||
		     left < truth_good(o, &(struct harm){ 0 })))
			return o;
	}
	return NULL;
}

bool truth_keeps_quorum(const struct server *without)
{
	unsigned voters = 0;

	for_each_server(s)
	{
		struct cfs_raft_stat raft;

		if (!is_metadata(s) || !is_reachable(s) || s == without)
			continue;
		cfs_raft_log_stat(s->node->root->raft, &raft);
		voters += !raft.rejoining && raft.last;
	}
	return voters > world->shape.metadata / 2;
}
