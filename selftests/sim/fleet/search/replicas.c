// SPDX-License-Identifier: MIT
/*
 * replicas.c - compares the decisions that give up redundancy with what the drives hold, when they
 * are made. A later repair would hide a wrong one.
 */
#include "search.h"

#include "server/recovery/recovery_i.h"
#include "server/store/store_i.h"

/* Whether its shard's leader and the search agree that flash must have it. */
static bool needs_replicas(const struct object *o)
{
	const uint32_t shard = cfs_oid_shard(&o->oid);
	const struct server *s = leader_of(shard);
	struct cfs_object_info info;

	return o->state == OBJECT_LIVE && !o->staged && !o->blob && !o->doomed && !o->misread &&
	       s && !cfs_meta_object(member_of(s, shard)->replica.meta, &o->oid, &info) &&
	       info.referenced && !info.entry.blob;
}

/* False too if the drive is down, or has been replaced since the map was made. */
static bool lacks(const struct cfs_map *map, const struct cfs_holder *h, const struct object *o)
{
	const struct cfs_oid stored = cfs_oid_stored(&o->oid, h->slot);
	struct cfs_store *store = store_of(h->target);
	struct cfs_store_stat stat;

	if (!store || cfs_store_has(store, &stored))
		return false;
	cfs_store_stat(store, &stat);
	return stat.incarnation == map->targets[h->index].incarnation;
}

static void check_clean(const struct cfs_recovery *r, uint32_t pg)
{
	/* A client may still write by an earlier map, so later objects are left to a recheck. */
	const uint64_t changed_ns = now() - (recovery_now(r) - group_of(r, pg)->changed_ns);
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(r->map, pg, &group));
	for_each_object(o)
	{
		if (cfs_oid_pg(&o->oid) != pg || o->live_ns + MS >= changed_ns)
			continue;
		for (uint32_t slot = 0; slot < group.width; slot++)
			if (lacks(r->map, &group.holders[slot], o) && needs_replicas(o))
				fail("group %x is called clean, but target %u lacks " OID_FORMAT,
				     pg, group.holders[slot].target, OID_ARGS(o->oid));
	}
}

static void check_deletion(uint32_t target, const struct cfs_oid *stored)
{
	const struct cfs_oid oid = cfs_oid_object(stored);
	const struct object *o = truth_find(&oid);
	struct cfs_placement group;

	if (!o || !needs_replicas(o) || !cfs_map_locate(world->map, cfs_oid_pg(&oid), &group))
		return;
	reach_if(true, RARE_STRAY_DELETED);
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.width; h++)
		if (h->target == target && cfs_holder_keeps(h, stored) && !group.dirty)
			fail("target %u deletes its replica of " OID_FORMAT, target, OID_ARGS(oid));
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
typeof(cfs_recovery_verdict) __real_cfs_recovery_verdict, __wrap_cfs_recovery_verdict;
typeof(cfs_store_delete) __real_cfs_store_delete, __wrap_cfs_store_delete;

enum cfs_group_verdict __wrap_cfs_recovery_verdict(const struct cfs_recovery *r,
						   const struct cfs_map *next, uint32_t pg)
{
	const enum cfs_group_verdict verdict = __real_cfs_recovery_verdict(r, next, pg);

	if (world->shape.search && verdict == CFS_GROUP_IS_CLEAN)
		check_clean(r, pg);
	return verdict;
}

void __wrap_cfs_store_delete(struct cfs_store *store, struct cfs_store_delete *d)
{
	for (uint32_t i = 0; world->shape.search && i < d->n; i++) {
		follow_map();
		if (cfs_store_has(store, &d->oids[i]))
			check_deletion(cfs_le32_to_cpu(store->sb.target_id), &d->oids[i]);
	}
	__real_cfs_store_delete(store, d);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
