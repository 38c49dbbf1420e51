/* SPDX-License-Identifier: MIT */
/*
 * purge.c - what a node asks of targets, its own and others, through peer connections: to delete
 * the objects of files that are gone, and, for a replica that lags too far behind, the objects of
 * its leader's checkpoint.
 *
 * A round of deletions is reported to the shard when every target has answered: those objects that all of their
 * targets have deleted. The shard offers the others again. Targets that are leaving are told, too, as what they have is copied (refill.c); nobody
 * waits for them.
 */
#include "server/cluster/node_i.h"
#include "server/meta/staged.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define ROUNDS_MAX	4u

struct round {
	struct cfs_node *n;
	uint64_t epoch;			/* of the map by which they were asked */
	unsigned pending;
	unsigned count;
	struct {
		struct cfs_dead dead;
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

struct node_purge {
	unsigned rounds;
	bool closed;
	/* the object of a checkpoint that is being fetched */
	struct cfs_peer_call fetch;
	struct cfs_obj_read_req fetch_req;
	struct cfs_ckpt *fetch_for;
};

int cfs_node_purge_init(struct cfs_node *n)
{
	n->purge = calloc(1, sizeof(*n->purge));
	return n->purge ? 0 : -ENOMEM;
}

void cfs_node_purge_close(struct cfs_node *n)
{
	n->purge->closed = true;
}

bool cfs_node_purge_busy(const struct cfs_node *n)
{
	return n->purge && (n->purge->rounds || n->purge->fetch_for);
}

void cfs_node_purge_free(struct cfs_node *n)
{
	CFS_ASSERT(!cfs_node_purge_busy(n));
	free(n->purge);
	n->purge = NULL;
}

/* ---- deleting -------------------------------------------------------------------------------- */

static void round_put(struct round *r)
{
	uint64_t keys[CFS_OBJ_LIST_MAX];
	struct cfs_node *n = r->n;
	unsigned done = 0;

	if (--r->pending)
		return;
	n->purge->rounds--;
	for (unsigned i = 0; i < r->count && r->epoch == n->map->epoch; i++)	/* else others may have copies now */
		if (!r->objects[i].failed)
			keys[done++] = r->objects[i].dead.key;
	if (!n->purge->closed && n->shard)
		cfs_shard_dead_done(n->shard, keys, done);
	free(r);
}

/* is `target` one of those that hold the object? */
static bool on_target(const struct cfs_map *map, const struct cfs_oid *oid, uint32_t target)
{
	const uint32_t *row = cfs_map_pg(map, oid);

	for (uint32_t i = 0; row && i < map->replicas; i++)
		if (row[i] == target)
			return true;
	return false;
}

/* may it have the object? */
static bool concerns(const struct cfs_map *map, const struct cfs_oid *oid, const struct cfs_map_target *t)
{
	return cfs_map_is_leaving(t) || on_target(map, oid, cfs_le32_to_cpu(t->id));
}

static void part_failed(struct round *r, uint32_t target)
{
	for (unsigned i = 0; i < r->count; i++)
		r->objects[i].failed |= on_target(r->n->map, &r->objects[i].dead.oid, target);
}

static void part_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct part *part = call->user;
	struct round *r = part->round;
	uint32_t status = reply ? cfs_le32_to_cpu(reply->hdr.status) : 0;

	if (err || status) {
		part_failed(r, part->target);
		if (!r->n->purge->closed)
			cfs_warn("target %" PRIu32 " did not delete objects: %s", part->target,
				 err	      ? strerror(-err) :
				 status < 512 ? strerror((int)status) :
						"it refused");
	}
	free(part);
	round_put(r);
}

/* it has no device, and need not be asked. Our first one has the journal: its loss ends the node */
static bool is_gone(const struct cfs_node *n, const struct cfs_map_target *t)
{
	for (unsigned i = 1; i < n->n_targets; i++)
		if (n->targets[i].id == cfs_le32_to_cpu(t->id))
			return n->targets[i].dev->stat.gone;
	return !cfs_map_is_up(t);
}

/* 0, also when there is nothing for this target, or -errno: it will not be told */
static int send_part(struct round *r, const struct cfs_map_target *t)
{
	uint32_t id = cfs_le32_to_cpu(t->id), count = 0;
	struct cfs_obj_delete_req *req;
	struct cfs_oid *oids;
	struct part *part;
	int rc;

	for (unsigned i = 0; i < r->count; i++)
		count += concerns(r->n->map, &r->objects[i].dead.oid, t);
	if (!count)
		return 0;
	if (is_gone(r->n, t))
		return -ENODEV;
	part = calloc(1, sizeof(*part) + sizeof(*req) + count * sizeof(*oids));
	if (!part)
		return -ENOMEM;
	req = (struct cfs_obj_delete_req *)(void *)part->body;
	oids = (struct cfs_oid *)(void *)(part->body + sizeof(*req));
	req->target = t->id;
	req->n = cfs_cpu_to_le32(count);
	for (unsigned i = 0; i < r->count; i++)
		if (concerns(r->n->map, &r->objects[i].dead.oid, t))
			*oids++ = r->objects[i].dead.oid;
	part->round = r;
	part->target = id;
	part->call = (struct cfs_peer_call){
		.opcode = CFS_OP_OBJ_DELETE,
		.map_epoch = r->n->map->epoch,
		.body = part->body,
		.body_len = (uint32_t)(sizeof(*req) + count * sizeof(*oids)),
		.done = part_done,
		.user = part,
	};
	rc = cfs_peer_call(r->n->peers, t->addr, &part->call);
	if (rc)
		free(part);
	else
		r->pending++;
	return rc;
}

void cfs_node_delete_objects(void *arg, const struct cfs_dead *dead, unsigned count)
{
	struct cfs_node *n = arg;
	struct round *r;

	if (n->purge->closed || !n->map || !count || count > CFS_OBJ_LIST_MAX ||
	    n->purge->rounds >= ROUNDS_MAX)
		return;
	r = calloc(1, sizeof(*r) + count * sizeof(r->objects[0]));
	if (!r)
		return;
	r->n = n;
	r->epoch = n->map->epoch;
	r->count = count;
	r->pending = 1;
	n->purge->rounds++;
	for (unsigned i = 0; i < count; i++) {
		r->objects[i].dead = dead[i];
		/* it is still to be written, so it has to be deleted again after that */
		r->objects[i].failed = cfs_meta_is_staged(n->meta, &dead[i].oid);
		if (!cfs_map_pg(n->map, &dead[i].oid))
			cfs_err("dead object %" PRIu64 ":%" PRIu64
				" names a placement group that is not in the map",
				cfs_le64_to_cpu(dead[i].oid.owner),
				cfs_le64_to_cpu(dead[i].oid.seq));
	}
	for (uint32_t i = 0; i < n->map->n_targets; i++)
		if (send_part(r, &n->map->targets[i]))
			part_failed(r, cfs_le32_to_cpu(n->map->targets[i].id));
	round_put(r);
}

/* ---- fetching a checkpoint's objects --------------------------------------------------------- */

/* the payload, when reply and checksums say it is the whole object; else NULL */
static const void *fetched_data(struct cfs_msg *reply, uint32_t *ret_len)
{
	uint32_t crcs[CFS_OBJECT_CRCS];

	if (cfs_node_object_read(reply, crcs, NULL, ret_len) || cfs_payload_verify(reply->payload, *ret_len, crcs) >= 0)
		return NULL;
	return reply->payload;
}

static void fetch_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_node *n = call->user;
	struct cfs_ckpt *ck = n->purge->fetch_for;
	const void *data = NULL;
	uint32_t len = 0;

	n->purge->fetch_for = NULL;
	if (!err && reply->hdr.status)
		err = -EREMOTEIO;
	if (!err) {
		data = fetched_data(reply, &len);
		if (!data)
			err = -EBADMSG;
	}
	cfs_ckpt_fetched(ck, err, data, len);
}

void cfs_node_fetch(void *arg, struct cfs_ckpt *ck, const char *addr, uint32_t target,
		    const struct cfs_oid *oid, uint32_t len)
{
	struct cfs_node *n = arg;
	int rc;

	CFS_ASSERT(!n->purge->fetch_for);
	n->purge->fetch_req = (struct cfs_obj_read_req){ .oid = *oid,
							 .target = cfs_cpu_to_le32(target),
							 .len = cfs_cpu_to_le32(len) };
	n->purge->fetch = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_READ,
						  .body = &n->purge->fetch_req,
						  .body_len = sizeof(n->purge->fetch_req),
						  .done = fetch_done,
						  .user = n };
	n->purge->fetch_for = ck;
	rc = cfs_peer_call(n->peers, addr, &n->purge->fetch);
	if (rc) {
		n->purge->fetch_for = NULL;
		cfs_ckpt_fetched(ck, rc, NULL, 0);
	}
}
