// SPDX-License-Identifier: MIT
/* screen.c - see screen.h. */
#include "server/recovery/screen.h"

#include "server/meta/tier/tally.h"
#include "server/reactor/task.h"
#include "server/target/request.h"

#include <errno.h>
#include <string.h>

#define HEAD_BYTES offsetof(struct cfs_screen_rep, rest.objects)

/* It uses the metadata only at its start, so it may outlive the member. */
struct screening {
	struct cfs_job job;
	struct cfs_caller *caller;
	struct cfs_msg_hdr hdr;
	struct cfs_screen_rep rep;
	unsigned pending;
	bool doubtful[CFS_OWNER_BATCH];
	struct probe {
		struct screening *screening;
		struct cfs_peer_call call;
		struct {
			struct cfs_obj_delete_req head;
			struct cfs_oid oids[CFS_OWNER_BATCH];
		} body;
	} probes[CFS_EC_WIDTH_MAX];
};

static size_t reply_bytes(const struct cfs_screen_rep *rep)
{
	return HEAD_BYTES + cfs_le32_to_cpu(rep->rest.n) * sizeof(rep->rest.objects[0]);
}

const struct cfs_screen_rep *cfs_screen_reply(const struct cfs_msg *reply)
{
	const size_t len = reply && !reply->hdr.status ? cfs_le32_to_cpu(reply->hdr.body_len) : 0;
	const struct cfs_screen_rep *rep =
		len >= HEAD_BYTES && len <= sizeof(*rep) ? reply->body : NULL;

	return rep && len == reply_bytes(rep) ? rep : NULL;
}

int cfs_screen_tally(struct cfs_meta *meta, uint32_t pg, struct cfs_screen_rep *ret)
{
	uint32_t objects = 0;
	const int rc = cfs_meta_tally(meta, pg, &objects);

	if (rc && rc != -EAGAIN)
		return rc;
	memset(ret, 0, HEAD_BYTES);
	ret->good = cfs_cpu_to_le32(objects);
	ret->rest.end = cfs_cpu_to_le32(!rc);
	return 0;
}

static void probe_over(struct screening *s)
{
	struct cfs_objects_rep *rest = &s->rep.rest;
	const uint32_t count = cfs_le32_to_cpu(rest->n);
	uint32_t kept = 0;

	if (--s->pending)
		return;
	for (uint32_t i = 0; i < count; i++)
		if (s->doubtful[i] || rest->objects[i].staged)
			rest->objects[kept++] = rest->objects[i];
	rest->n = cfs_cpu_to_le32(kept);
	s->rep.good = cfs_cpu_to_le32(cfs_le32_to_cpu(s->rep.good) + count - kept);
	cfs_caller_reply(s->caller, &s->hdr, 0, &s->rep, (uint32_t)reply_bytes(&s->rep));
	cfs_job_free(&s->job);
}

static void probed(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct screening *s = cfs_container_of(call, struct probe, call)->screening;
	const bool answered = !err && !reply->hdr.status && reply->hdr.body_len == s->rep.rest.n;
	const uint8_t *states = answered ? reply->body : NULL;

	for (uint32_t i = 0; i < cfs_le32_to_cpu(s->rep.rest.n); i++)
		s->doubtful[i] |= !states || states[i] != CFS_REPLICA_GOOD;
	probe_over(s);
}

static void send_probe(struct screening *s, const struct cfs_host *host,
		       const struct cfs_screen_req *req, uint32_t slot)
{
	const struct cfs_map *map = host->map;
	const struct cfs_target *t =
		map ? cfs_map_target(map, cfs_le32_to_cpu(req->targets[slot])) : NULL;
	const uint32_t count = cfs_le32_to_cpu(s->rep.rest.n);
	struct probe *probe = &s->probes[slot];
	int rc;

	probe->screening = s;
	probe->body.head = (struct cfs_obj_delete_req){ req->targets[slot], s->rep.rest.n };
	for (uint32_t i = 0; i < count; i++)
		probe->body.oids[i] = cfs_oid_stored(&s->rep.rest.objects[i].oid, slot);
	probe->call = (struct cfs_peer_call){
		.opcode = CFS_OP_OBJ_PROBE,
		.map_epoch = cfs_le64_to_cpu(req->epoch),
		.body = &probe->body,
		.body_len = (uint32_t)(sizeof(probe->body.head) + count * sizeof(struct cfs_oid)),
		.done = probed
	};
	s->pending++;
	rc = t ? cfs_peer_call(cfs_reactor_peers(host->reactor), map->nodes[t->node].addr,
			       &probe->call) :
		 -ENODEV;
	if (rc)
		probed(&probe->call, rc, NULL);
}

static void release(struct cfs_job *job)
{
	cfs_caller_put(cfs_container_of(job, struct screening, job)->caller);
}

/* Returns the pause. */
static uint32_t charge(const struct cfs_host *host, uint32_t objects)
{
	const uint64_t pause_ns = cfs_tasks_charge(host->tasks, cfs_clock_boot_ns(host->p.clock),
						   (objects + 1ull) * CFS_TASKS_ENTRY_COST);

	return (uint32_t)cfs_min(pause_ns / CFS_NSEC_PER_MSEC, (uint64_t)CFS_SCREEN_PAUSE_MAX_MS);
}

/* 0 if it will be answered, or else the status. */
static uint32_t start(const struct cfs_host *host, struct cfs_meta *meta, struct cfs_caller *caller,
		      const struct cfs_msg *msg)
{
	const struct cfs_screen_req *req = msg->body;
	const uint32_t slots = cfs_le32_to_cpu(req->slots);
	struct screening *s = cfs_job_new(host->reactor, sizeof(*s), release);

	if (!s)
		return ENOMEM;
	caller->refs++;
	s->caller = caller;
	s->hdr = msg->hdr;
	s->pending = 1;
	if (!cfs_meta_objects_ready(meta) ||
	    (slots ? cfs_owner_objects(meta, &req->list, &s->rep.rest) :
		     cfs_screen_tally(meta, cfs_le32_to_cpu(req->list.pg), &s->rep))) {
		cfs_job_free(&s->job);
		return EIO;
	}
	s->rep.pause_ms = cfs_cpu_to_le32(charge(host, cfs_le32_to_cpu(s->rep.rest.n)));
	for (uint32_t slot = 0; slot < CFS_EC_WIDTH_MAX && s->rep.rest.n; slot++)
		if (slots >> slot & 1)
			send_probe(s, host, req, slot);
	probe_over(s);
	return 0;
}

void cfs_screen_serve(const struct cfs_host *host, struct cfs_meta *meta, struct cfs_caller *caller,
		      const struct cfs_msg *msg)
{
	const struct cfs_screen_req *req = msg->body;
	const bool valid = cfs_le32_to_cpu(msg->hdr.body_len) == sizeof(*req) &&
			   !(cfs_le32_to_cpu(req->slots) >> CFS_EC_WIDTH_MAX);
	const uint32_t status = valid ? start(host, meta, caller, msg) : CFS_E_PROTO;

	if (status)
		cfs_caller_reply(caller, &msg->hdr, status, NULL, 0);
}
