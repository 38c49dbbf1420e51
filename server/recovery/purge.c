/* SPDX-License-Identifier: MIT */
/*
 * purge.c - deletes the objects of files that are gone, on this node's targets and on others.
 *
 * A round of deletions is reported to the shard when every target has answered: those objects that all of their
 * targets have deleted. The shard offers the others again. Previous holders are told, too, but nobody waits for them: a sweep
 * finds what they keep. Nor does an eviction wait for any target, since flash would fill up meanwhile.
 */
#include "server/recovery/purge.h"

#include "base/limit.h"
#include "server/meta/objects.h"
#include "server/meta/scrub.h"
#include "server/meta/staged.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

CFS_LIMIT(ROUNDS_MAX, 4u, 1);

struct round {
	struct cfs_purge *purge;
	struct cfs_map *map;		/* by which they were asked */
	unsigned pending;
	unsigned count;
	struct {
		struct cfs_dead dead;
		struct cfs_placement group;
		bool failed;
	} objects[];
};

/* one target's part of a round */
struct part {
	struct cfs_peer_call call;
	struct round *round;
	uint32_t target;
	_Alignas(8) uint8_t body[];
};

/* ---- deleting -------------------------------------------------------------------------------- */

static void leave_to_sweep(const struct cfs_purge *purge, const struct cfs_oid *oid)
{
	struct cfs_placement group;

	if (cfs_map_locate(purge->replica->host->map, cfs_map_group(purge->replica->host->map, oid), &group))
		for (uint32_t i = 0; i < group.n_holders; i++)
			purge->left_over(purge->replica->arg, group.holders[i].target);
}

static void round_put(struct round *r)
{
	uint64_t keys[CFS_OBJ_LIST_MAX];
	struct cfs_purge *purge = r->purge;
	unsigned done = 0;

	if (--r->pending)
		return;
	purge->rounds--;
	for (unsigned i = 0; i < r->count; i++) {
		const struct cfs_dead *dead = &r->objects[i].dead;
		bool gone = !r->objects[i].failed && r->map == purge->replica->host->map;	/* else others may have copies now */

		if (!gone && cfs_died_evicted(&dead->died))
			leave_to_sweep(purge, &dead->oid);
		if (gone || cfs_died_evicted(&dead->died))
			keys[done++] = dead->key;
	}
	if (!purge->closed && purge->replica->shard)
		cfs_shard_dead_done(purge->replica->shard, keys, done);
	cfs_map_put(r->map);
	free(r);
}

static void part_failed(struct round *r, uint32_t target)
{
	for (unsigned i = 0; i < r->count; i++)
		for (uint32_t slot = 0; slot < r->objects[i].group.width; slot++)
			r->objects[i].failed |= r->objects[i].group.holders[slot].target == target;
}

static void part_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct part *part = call->user;
	struct round *r = part->round;
	uint32_t status = reply ? cfs_le32_to_cpu(reply->hdr.status) : 0;

	if (err || status) {
		part_failed(r, part->target);
		if (!r->purge->closed && status != CFS_E_MAPEPOCH)
			cfs_warn("target %" PRIu32 " did not delete objects: %s", part->target,
				 err	      ? strerror(-err) :
				 status < 512 ? strerror((int)status) :
						"it refused");
	}
	free(part);
	round_put(r);
}

static const struct cfs_holder *holder_on(const struct cfs_placement *group, uint32_t index)
{
	for (uint32_t i = 0; i < group->n_holders; i++)
		if (group->holders[i].index == index)
			return &group->holders[i];
	return NULL;
}

/* `count` ids are this target's. 0, or -errno: it will not be told */
static int send_part(struct round *r, uint32_t index, uint32_t count)
{
	const struct cfs_target *t = &r->map->targets[index];
	struct cfs_obj_delete_req *req;
	struct cfs_oid *oids;
	struct part *part;
	int rc;

	if (!t->up)
		return -ENODEV;
	part = calloc(1, sizeof(*part) + sizeof(*req) + count * sizeof(*oids));
	if (!part)
		return -ENOMEM;
	req = (struct cfs_obj_delete_req *)(void *)part->body;
	oids = (struct cfs_oid *)(void *)(part->body + sizeof(*req));
	req->target = cfs_cpu_to_le32(t->id);
	req->n = cfs_cpu_to_le32(count);
	for (unsigned i = 0; i < r->count; i++) {
		const struct cfs_holder *h = holder_on(&r->objects[i].group, index);

		if (h)
			*oids++ = cfs_oid_stored(&r->objects[i].dead.oid, h->slot);
	}
	part->round = r;
	part->target = t->id;
	part->call = (struct cfs_peer_call){
		.opcode = CFS_OP_OBJ_DELETE,
		.map_epoch = r->map->epoch,
		.body = part->body,
		.body_len = (uint32_t)(sizeof(*req) + count * sizeof(*oids)),
		.done = part_done,
		.user = part,
	};
	rc = cfs_peer_call(cfs_reactor_peers(r->purge->replica->host->reactor), cfs_map_addr(r->map, index), &part->call);
	if (rc)
		free(part);
	else
		r->pending++;
	return rc;
}

/* A wrong bit in an entry of the dead list can name any other object. */
static bool is_unused(struct cfs_meta *meta, const struct cfs_oid *oid)
{
	struct cfs_object_info info;

	if (cfs_meta_object(meta, oid, &info) || info.state == CFS_OBJECT_LIVE) {
		cfs_err("object %" PRIu64 ":%" PRIu64 " is listed as dead, but a file uses it: it is kept",
			cfs_le64_to_cpu(oid->owner), cfs_le64_to_cpu(oid->seq));
		cfs_meta_suspect(meta);
		return false;
	}
	return info.state != CFS_OBJECT_PENDING ||
	       cfs_meta_confirms(meta, CFS_VERDICT_UNNEEDED, cfs_le64_to_cpu(oid->owner),
				 cfs_le64_to_cpu(oid->seq));
}

void cfs_purge_objects(struct cfs_purge *purge, const struct cfs_dead *dead, unsigned count)
{
	uint32_t counts[CFS_MAP_TARGETS_MAX] = { 0 };
	struct cfs_map *map = purge->replica->host->map;
	struct round *r;

	if (purge->closed || !map || !count || count > CFS_OBJ_LIST_MAX ||
	    purge->rounds >= ROUNDS_MAX)
		return;
	r = calloc(1, sizeof(*r) + count * sizeof(r->objects[0]));
	if (!r)
		return;
	r->purge = purge;
	r->map = cfs_map_get(map);
	r->count = count;
	r->pending = 1;
	purge->rounds++;
	for (unsigned i = 0; i < count; i++) {
		struct cfs_placement *group = &r->objects[i].group;

		r->objects[i].dead = dead[i];
		if (!is_unused(purge->replica->meta, &dead[i].oid)) {
			r->objects[i].failed = true;
			continue;
		}
		/* it is still to be written, so it has to be deleted again after that */
		r->objects[i].failed = cfs_meta_is_staged(purge->replica->meta, &dead[i].oid);
		if (!cfs_map_locate(map, cfs_map_group(map, &dead[i].oid), group))
			cfs_err("dead object %" PRIu64 ":%" PRIu64
				" names a placement group that is not in the map",
				cfs_le64_to_cpu(dead[i].oid.owner),
				cfs_le64_to_cpu(dead[i].oid.seq));
		for (const struct cfs_holder *h = group->holders; h < group->holders + group->n_holders; h++)
			counts[h->index] += holder_on(group, h->index) == h;
	}
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (counts[i] && send_part(r, i, counts[i]))
			part_failed(r, map->targets[i].id);
	round_put(r);
}
