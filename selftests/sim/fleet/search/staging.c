// SPDX-License-Identifier: MIT
/*
 * staging.c - small files whose data travels inside the COMMIT. The log holds such an object until
 * its shard's leader has written it to the targets, so the model expects no replica before that.
 */
#include "search.h"

#include "server/meta/objects.h"
#include "server/meta/staged.h"
#include "server/recovery/owners.h"

#define FOLLOW_NS (20 * MS)

static unsigned n_staged;

static struct cfs_meta *leading_state(const struct object *o)
{
	const uint32_t shard = cfs_oid_shard(&o->oid);
	const struct server *s = leader_of(shard);

	return s ? member_of(s, shard)->replica.meta : NULL;
}

static bool has_holder_down(const struct object *o)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(world->map, cfs_oid_pg(&o->oid), &group));
	for (uint32_t slot = 0; slot < group.width; slot++)
		if (!is_reachable(server_of(group.holders[slot].target)))
			return true;
	return false;
}

static void follow_object(struct object *o)
{
	struct cfs_meta *meta = leading_state(o);

	reach_if(!meta, RARE_STAGED_WITHOUT_LEADER);
	reach_if(meta && has_holder_down(o), RARE_STAGED_WITH_HOLDER_DOWN);
	reach_if(meta && world->map->n_moves, RARE_STAGED_WHILE_MOVING);
	if (!meta || cfs_meta_is_staged(meta, &o->oid))
		return;
	trace(OID_FORMAT " is no longer staged", OID_ARGS(o->oid));
	o->staged = false;
	n_staged--;
}

static void follow(void *arg)
{
	follow_map();
	for_each_object(o)
	{
		if (o->staged)
			follow_object(o);
	}
	if (n_staged)
		cfs_sim_at(world->sim, now() + FOLLOW_NS, follow, arg);
}

void staging_begin(void)
{
	n_staged = 0;
}

void staging_follow(struct object *o)
{
	o->staged = true;
	if (!n_staged++)
		cfs_sim_at(world->sim, now() + FOLLOW_NS, follow, NULL);
}

bool staging_is_drained(void)
{
	return !n_staged;
}

/* A target whose node has gone down since may have stored the object. */
static bool may_be_stored(const struct object *o)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(world->map, cfs_oid_pg(&o->oid), &group));
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++)
		if (!store_of(h->target) || cfs_store_has(store_of(h->target), &o->oid))
			return true;
	return false;
}

void staging_check_release(const struct cfs_oid *oids, size_t count)
{
	follow_map();
	for (size_t i = 0; i < count; i++) {
		const struct object *o = truth_find(&oids[i]);

		if (o && o->state == OBJECT_LIVE && !o->doomed && !may_be_stored(o))
			fail(OID_FORMAT " is released from the log, but no target has it",
			     OID_ARGS(o->oid));
	}
}

void event_stage(void)
{
	struct volume *v = files_any_volume();
	uint32_t status = 0;

	if (!v)
		return;
	if (pick(2))
		event_outage();
	for (unsigned left = 1 + pick(4); left && !status; left--)
		status = files_stage(v);
	note("files are staged: status %u", status);
	if (!pick(3))
		event_outage();
}
