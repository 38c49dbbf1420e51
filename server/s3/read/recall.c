// SPDX-License-Identifier: MIT
/* recall.c - see recall.h. */
#include "server/s3/read/recall.h"

#include <claudefs/wire_s3.h>

#include "server/s3/read/assemble.h"
#include "server/s3/read/locator.h"
#include "server/s3/read/pattern.h"
#include "server/s3/read/readers.h"
#include "server/s3/read/relay.h"
#include "server/target/fetch.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STRIPE_BYTES (256 * CFS_MIB) /* of a file, which one server reads */
#define AHEAD_BYTES_MAX (128 * CFS_MIB)
#define BLOBS_TRIED_MAX 4u /* a repack may move the object during a read */
#define OTHERS_MAX 16u /* metadata servers, also while some are being replaced */
#define DETOURS_NS (4 * CFS_NSEC_PER_SEC) /* after which a read asks no further server */
#define DETOUR_STAY_NS (2 * CFS_NSEC_PER_SEC) /* above a client's pause between two attempts */

/*
 * For how long a read waits before it is answered with -EINPROGRESS. Clients give a request 15 s,
 * and servers 10 s. A released client fails a read after three such answers, so they come late.
 */
#define CLIENT_WAIT_NS (13 * CFS_NSEC_PER_SEC)
#define BACKGROUND_WAIT_NS (60 * CFS_NSEC_PER_SEC)
static const uint64_t hop_wait_ns[CFS_RELAY_HOPS] = {
	[CFS_HOP_FIRST] = 6 * CFS_NSEC_PER_SEC,
	[CFS_HOP_LAST] = 3 * CFS_NSEC_PER_SEC,
};

struct cfs_recall {
	struct cfs_recall_params p;
	struct cfs_chunks *chunks; /* these two: NULL without a bucket */
	struct cfs_pattern *pattern;
	struct cfs_locator *locator;
	struct cfs_relay relays[CFS_RELAY_HOPS];
	struct cfs_readers readers;
	_Atomic bool enabled;
	bool spreads; /* the cluster is known to use S3, so storage nodes are worth asking */
	uint32_t detour; /* counts failed detours, and so selects the server for the next one */
	uint32_t detour_failures; /* since the last success */
	uint64_t detour_until_ns; /* a detour's GET is under way, so reads return to it */
};

struct cfs_recall *cfs_recall_new(const struct cfs_recall_params *p)
{
	struct cfs_recall *recall = calloc(1, sizeof(*recall));

	if (!recall)
		return NULL;
	recall->p = *p;
	recall->locator = cfs_locator_new(&recall->p);
	for (enum cfs_relay_hop hop = 0; hop < CFS_RELAY_HOPS; hop++)
		cfs_relay_init(&recall->relays[hop], cfs_reactor_relay_peers(p->reactor, hop));
	if (p->bucket) {
		recall->enabled = recall->spreads = true;
		recall->chunks = cfs_chunks_new(p->reactor, p->bucket, p->cache_bytes);
		recall->pattern =
			cfs_pattern_new(cfs_min(p->cache_bytes / 2, (uint64_t)AHEAD_BYTES_MAX));
	}
	if (recall->locator && (!p->bucket || (recall->chunks && recall->pattern)))
		return recall;
	cfs_recall_free(recall);
	return NULL;
}

void cfs_recall_free(struct cfs_recall *recall)
{
	if (!recall)
		return;
	cfs_chunks_free(recall->chunks);
	cfs_pattern_free(recall->pattern);
	free(recall->locator);
	free(recall);
}

void cfs_recall_enable(struct cfs_recall *recall)
{
	atomic_store_explicit(&recall->enabled, true, memory_order_relaxed);
}

bool cfs_recall_failure(const struct cfs_recall *recall, char ret_why[CFS_BUCKET_WHY_MAX])
{
	return recall->chunks &&
	       cfs_chunks_failure(recall->chunks, cfs_clock_boot_ns(recall->p.main_clock), ret_why);
}

static uint64_t now_ns(const struct cfs_recall *recall)
{
	return cfs_clock_boot_ns(cfs_reactor_clock(recall->p.reactor));
}

/* ---- choosing a server ---- */

/* NULL if it is this one, or if there is none. Valid until the reactor's map is next asked for. */
static const struct cfs_map_node *other_reader(struct cfs_recall *recall, enum cfs_reader_role role,
					       uint64_t key)
{
	const struct cfs_map *map = cfs_reactor_map(recall->p.reactor);
	const struct cfs_map_node *node =
		cfs_readers_choose(&recall->readers, map, role, key, now_ns(recall));

	if (node && !recall->chunks && !node->metadata && !strcmp(node->addr, recall->p.address)) {
		cfs_readers_refused(&recall->readers, map, node->id, now_ns(recall));
		node = cfs_readers_choose(&recall->readers, map, role, key, now_ns(recall));
	}
	return node && strcmp(node->addr, recall->p.address) != 0 ? node : NULL;
}

static const struct cfs_map_node *other_file_reader(struct cfs_recall *recall, uint64_t file,
						    uint64_t off)
{
	return other_reader(recall, recall->spreads ? CFS_READER_OF_FILE : CFS_READER_METADATA,
			    file + cfs_hash_u64(off / STRIPE_BYTES));
}

/* ---- read-ahead ---- */

struct ahead_job {
	struct cfs_job job;
	struct cfs_recall *recall;
	struct cfs_lookup lookup;
	struct cfs_tier_object objects[CFS_LOCATE_MAX];
};

static void fetch_ahead(struct cfs_lookup *lookup, int err)
{
	struct ahead_job *j = cfs_container_of(lookup, struct ahead_job, lookup);

	if (!err)
		cfs_chunks_prefetch(j->recall->chunks, j->objects, lookup->locate.count);
	cfs_job_free(&j->job);
}

static void read_ahead(struct cfs_recall *recall, const struct cfs_access *access,
		       struct cfs_fetch_ahead ahead)
{
	const uint64_t stripe_end = cfs_align_down(access->file_off, STRIPE_BYTES) + STRIPE_BYTES;
	struct ahead_job *j;

	if (ahead.to > stripe_end && other_file_reader(recall, access->ino, stripe_end))
		ahead.to = stripe_end;
	j = ahead.from < ahead.to ? cfs_job_new(recall->p.reactor, sizeof(*j), NULL) : NULL;
	if (!j)
		return;
	j->recall = recall;
	j->lookup = (struct cfs_lookup){ .locate = { .ino = access->ino,
						     .from = ahead.from,
						     .to = ahead.to,
						     .objects = j->objects },
					 .done = fetch_ahead };
	cfs_locator_ask(recall->locator, &j->lookup);
}

/* ---- one read ---- */

struct read_job {
	struct cfs_job job;
	struct cfs_recall *recall;
	struct cfs_recall_query *query;
	struct cfs_access access;
	uint64_t deadline_ns;
	struct cfs_timer timer;
	struct cfs_lookup lookup;
	struct cfs_tier_object object;
	struct cfs_assembly assembly;
	unsigned blobs_tried, detours;
	uint32_t detour;
	int own_err; /* of this server's attempt; 0: it has made none */
	uint32_t asked_id; /* of the node that `call` goes to, if it may refuse */
	struct cfs_relay_call call;
	struct {
		struct cfs_obj_read_req read;
		struct cfs_obj_read_opts opts;
		struct cfs_file_pos pos;
		struct cfs_blob_place place;
	} body;
};

static void ask_file_reader(struct read_job *j);
static void read_here(struct read_job *j);
static void ask_blob_reader(struct read_job *j);
static void read_bucket(struct read_job *j);
static void take_detour(struct read_job *j);

static void release_read(struct cfs_job *job)
{
	struct read_job *j = cfs_container_of(job, struct read_job, job);

	cfs_timer_cancel(cfs_reactor_clock(job->reactor), &j->timer);
	cfs_assembly_destroy(&j->assembly);
}

static bool is_last_hop(const struct read_job *j)
{
	return j->query->flags & (CFS_OBJ_READ_LEADER | CFS_OBJ_READ_PLACED);
}

/* A GET that has used up its retries is repeated, unless the caller has other servers to ask. */
static void finish(struct read_job *j, int err)
{
	if (err == -ETIMEDOUT)
		err = is_last_hop(j) ? -EAGAIN : -EINPROGRESS;
	if (err == -EINPROGRESS && j->query->background)
		err = -EAGAIN;
	j->recall->spreads |= !err;
	j->query->done(j->query, err);
	cfs_job_free(&j->job);
}

static void succeed(struct read_job *j)
{
	if (!j->query->background && !(j->query->flags & CFS_OBJ_READ_PLACED))
		cfs_pattern_note(j->recall->pattern, &j->access, j->query->obj_len);
	finish(j, 0);
}

/* A question or a call that is under way ends by itself. */
static void wait_is_over(struct cfs_timer *timer)
{
	struct read_job *j = cfs_container_of(timer, struct read_job, timer);

	if (cfs_assembly_cancel(&j->assembly) || cfs_relay_cancel(&j->call))
		finish(j, -EINPROGRESS);
}

static void wait_until(struct read_job *j, uint64_t deadline_ns)
{
	cfs_timer_set(cfs_reactor_clock(j->job.reactor), &j->timer, deadline_ns);
}

/* ---- passing a read on ---- */

static struct read_job *job_of(struct cfs_relay_call *call)
{
	return cfs_container_of(call, struct read_job, call);
}

/* A call starts only if its answer will be in time. */
static void pass_on(struct read_job *j, const char *addr, uint32_t flags,
		    void (*done)(struct cfs_relay_call *call, int err, struct cfs_msg *reply))
{
	const struct cfs_recall_query *q = j->query;
	const enum cfs_relay_hop hop =
		flags & (CFS_OBJ_READ_LEADER | CFS_OBJ_READ_PLACED) ? CFS_HOP_LAST : CFS_HOP_FIRST;
	const size_t unused = flags & CFS_OBJ_READ_PLACED ? 0 : sizeof(j->body.place);

	if (now_ns(j->recall) + hop_wait_ns[hop] > j->deadline_ns) {
		finish(j, -EINPROGRESS);
		return;
	}
	j->body.read = (struct cfs_obj_read_req){ .oid = q->oid,
						  .off = cfs_cpu_to_le32(q->off),
						  .len = cfs_cpu_to_le32(q->len) };
	j->body.opts.flags = cfs_cpu_to_le32(CFS_OBJ_READ_BLOB | CFS_OBJ_READ_FILE | flags);
	j->body.pos = q->pos;
	j->call = (struct cfs_relay_call){ .peer = { .opcode = CFS_OP_OBJ_READ,
						     .body = &j->body,
						     .body_len =
							     (uint32_t)(sizeof(j->body) - unused) },
					   .done = done };
	snprintf(j->call.addr, sizeof(j->call.addr), "%s", addr);
	wait_until(j, j->deadline_ns - hop_wait_ns[hop]);
	cfs_relay_send(&j->recall->relays[hop], &j->call);
}

static int take_reply(struct cfs_recall_query *q, const struct cfs_msg *reply)
{
	uint32_t crcs[CFS_OBJECT_CRCS];
	struct cfs_obj_read_rep rep;
	int rc;

	if (cfs_obj_read_is_waiting(cfs_le32_to_cpu(reply->hdr.status),
				    cfs_le32_to_cpu(reply->hdr.body_len)))
		return -EINPROGRESS;
	rc = cfs_object_reply(reply, &rep, crcs);
	if (!rc)
		rc = cfs_recall_make_result(q, cfs_le32_to_cpu(rep.obj_len));
	if (rc)
		return rc;
	if (cfs_le32_to_cpu(rep.off) != q->ret_off || cfs_le32_to_cpu(rep.len) != q->ret_len)
		return -EPROTO;
	memcpy(q->data, reply->payload, q->ret_len);
	return 0;
}

/* Whether the node has no bucket, or does not know the request's flags. It is then left out. */
static bool take_refusal(struct read_job *j, const struct cfs_msg *reply)
{
	const uint32_t status = cfs_le32_to_cpu(reply->hdr.status);

	if (!(cfs_le32_to_cpu(j->body.opts.flags) & (CFS_OBJ_READ_SPREAD | CFS_OBJ_READ_PLACED)) ||
	    (status != EOPNOTSUPP && status != CFS_E_PROTO))
		return false;
	cfs_readers_refused(&j->recall->readers, cfs_reactor_map(j->job.reactor), j->asked_id,
			    now_ns(j->recall));
	return true;
}

/* ---- detours: reads through another server's access to the bucket ---- */

/* How many other metadata servers there are. *ret_addr: the one that is next. */
static uint32_t find_detour(const struct cfs_recall *recall, const char **ret_addr)
{
	const struct cfs_map *map = cfs_reactor_map(recall->p.reactor);
	const char *others[OTHERS_MAX];
	uint32_t count = 0;

	for (uint32_t i = 0; map && i < map->n_nodes && count < OTHERS_MAX; i++)
		if (map->nodes[i].metadata && strcmp(map->nodes[i].addr, recall->p.address) != 0)
			others[count++] = map->nodes[i].addr;
	if (count)
		*ret_addr = others[recall->detour % count];
	return count;
}

/* Once every server has failed, another GET that hangs does not postpone the error. */
static void wait_for_detour(struct read_job *j)
{
	struct cfs_recall *recall = j->recall;
	const char *addr = NULL;
	const bool all_failed = recall->detour_failures >= find_detour(recall, &addr);

	if (!all_failed)
		recall->detour_until_ns = now_ns(recall) + DETOUR_STAY_NS;
	finish(j, all_failed && j->own_err == -EIO ? -EIO : -EINPROGRESS);
}

static void detour_ended(struct cfs_relay_call *call, int err, struct cfs_msg *reply)
{
	struct read_job *j = job_of(call);
	struct cfs_recall *recall = j->recall;
	const int rc = err ? -EAGAIN : take_reply(j->query, reply);

	if (rc == -EINPROGRESS) {
		wait_for_detour(j);
		return;
	}
	if (!rc) {
		recall->detour_failures = 0;
		finish(j, 0);
		return;
	}
	if (recall->detour == j->detour) {
		recall->detour++;
		recall->detour_failures++;
	}
	take_detour(j);
}

/* A read that runs out of time is final only if every server has failed; clients repeat others. */
static void take_detour(struct read_job *j)
{
	const uint64_t at_ns = now_ns(j->recall);
	const char *addr = NULL;
	const uint32_t others = find_detour(j->recall, &addr);
	const bool late = at_ns - j->access.now_ns > DETOURS_NS ||
			  at_ns + hop_wait_ns[CFS_HOP_LAST] > j->deadline_ns;

	if (j->detours < others && !late) {
		j->detours++;
		j->detour = j->recall->detour;
		pass_on(j, addr, CFS_OBJ_READ_LEADER, detour_ended);
	} else if (!j->own_err && !late) {
		read_here(j);
	} else if (j->own_err && (j->detours >= others || j->recall->detour_failures >= others)) {
		finish(j, j->own_err);
	} else {
		finish(j, -EINPROGRESS);
	}
}

static void fail_here(struct read_job *j, int err)
{
	j->own_err = err;
	if (is_last_hop(j))
		finish(j, err);
	else
		take_detour(j);
}

/* ---- finding the object ---- */

static void locate(struct read_job *j)
{
	cfs_locator_ask(j->recall->locator, &j->lookup);
}

/* Promotion can wait if the leader cannot be asked, or cannot read. */
static void fail_at_leader(struct read_job *j, int err)
{
	if (j->lookup.locate.hot) {
		j->lookup.locate.hot = false;
		locate(j);
	} else {
		finish(j, err);
	}
}

static void leader_answered(struct cfs_relay_call *call, int err, struct cfs_msg *reply)
{
	struct read_job *j = job_of(call);
	const int rc = err ? -EAGAIN : take_reply(j->query, reply);

	if (rc == -EINPROGRESS)
		locate(j);
	else if (rc)
		fail_at_leader(j, rc);
	else
		finish(j, 0);
}

/* Small files, and what is promoted, meet their neighbours on the server of their blob. */
static bool belongs_with_blob(const struct read_job *j)
{
	if (is_last_hop(j) || j->blobs_tried)
		return false;
	return j->query->background || (j->object.len <= CFS_SMALL_OBJECT_BYTES &&
					j->access.file_off < CFS_SMALL_OBJECT_BYTES);
}

static void located(struct cfs_lookup *lookup, int err)
{
	struct read_job *j = cfs_container_of(lookup, struct read_job, lookup);

	if (!err && belongs_with_blob(j))
		ask_blob_reader(j);
	else if (!err)
		read_bucket(j);
	else if (err == -EBADMSG || err == -EIO)
		fail_here(j, err);
	else if (err != -EREMOTE)
		finish(j, err);
	else if (is_last_hop(j))
		fail_at_leader(j, -EAGAIN);
	else
		pass_on(j, lookup->locate.leader,
			CFS_OBJ_READ_LEADER | (lookup->locate.hot ? CFS_OBJ_READ_HOT : 0),
			leader_answered);
}

/* ---- reading from the bucket ---- */

static void assembled(struct cfs_assembly *assembly, int err)
{
	struct read_job *j = cfs_container_of(assembly, struct read_job, assembly);

	if (!err) {
		succeed(j);
	} else if (err == -EBADMSG && !(j->query->flags & CFS_OBJ_READ_PLACED) &&
		   ++j->blobs_tried < BLOBS_TRIED_MAX) {
		j->lookup.locate.bad_blob = j->object.blob;
		locate(j);
	} else if (err == -EIO || (err != -EBADMSG && cfs_chunks_failing(j->recall->chunks))) {
		fail_here(j, err);
	} else {
		finish(j, err);
	}
}

static void read_bucket(struct read_job *j)
{
	wait_until(j, j->deadline_ns);
	cfs_assembly_start(&j->assembly, j->recall->chunks, &j->object);
}

/* After a failure this server tries itself, and then knows what to report or whom else to ask. */
static void blob_reader_answered(struct cfs_relay_call *call, int err, struct cfs_msg *reply)
{
	struct read_job *j = job_of(call);
	const int rc = err ? -EAGAIN : take_reply(j->query, reply);

	if (!rc)
		succeed(j);
	else if (rc == -EINPROGRESS || (!err && take_refusal(j, reply)))
		ask_blob_reader(j);
	else
		read_bucket(j);
}

static void ask_blob_reader(struct read_job *j)
{
	const struct cfs_tier_object *o = &j->object;
	const struct cfs_map_node *node =
		other_reader(j->recall, CFS_READER_OF_BLOB,
			     cfs_hash_u64(o->blob) + o->offset / CFS_BLOB_REGION_BYTES);

	if (!node) {
		read_bucket(j);
		return;
	}
	j->asked_id = node->id;
	j->body.place = (struct cfs_blob_place){
		.life = cfs_cpu_to_le64(o->life),
		.blob = cfs_cpu_to_le64(o->blob),
		.len = cfs_cpu_to_le32(o->len),
		.offset = cfs_cpu_to_le32(o->offset),
		.flags = cfs_cpu_to_le32(j->query->background ? CFS_BLOB_PLACE_BACKGROUND : 0)
	};
	pass_on(j, node->addr, CFS_OBJ_READ_PLACED, blob_reader_answered);
}

static void read_placed(struct read_job *j)
{
	const struct cfs_blob_place *place = &j->query->place;

	j->object = (struct cfs_tier_object){ .oid = j->lookup.locate.oid,
					      .len = cfs_le32_to_cpu(place->len),
					      .blob = cfs_le64_to_cpu(place->blob),
					      .offset = cfs_le32_to_cpu(place->offset),
					      .life = cfs_le64_to_cpu(place->life) };
	j->assembly.background = cfs_le32_to_cpu(place->flags) & CFS_BLOB_PLACE_BACKGROUND;
	if (j->object.len > CFS_OBJECT_MAX || j->object.offset > INT32_MAX)
		finish(j, -EINVAL);
	else if (cfs_chunks_failing(j->recall->chunks))
		finish(j, -EAGAIN);
	else
		read_bucket(j);
}

/* ---- the server of a file ---- */

/* A client that rebuilds a fragment reads the others twice, which says nothing of the application. */
static bool lacks_fragment(const struct read_job *j)
{
	const struct cfs_map *map = cfs_reactor_map(j->job.reactor);
	struct cfs_placement group;

	if (!map || !cfs_map_locate(map, cfs_map_group(map, &j->query->oid), &group) ||
	    group.pool == CFS_POOL_REPLICATED)
		return false;
	for (uint32_t slot = 0; slot < group.data; slot++)
		if (!group.holders[slot].up)
			return true;
	return false;
}

static void read_here(struct read_job *j)
{
	struct cfs_recall *recall = j->recall;

	if (recall->chunks && !j->query->background) {
		struct cfs_fetch_ahead ahead;

		j->access.repeats =
			cfs_pattern_repeats(recall->pattern, &j->access) && !lacks_fragment(j);
		ahead = cfs_pattern_follow(recall->pattern, &j->access);
		j->lookup.locate.hot = ahead.hot || j->query->flags & CFS_OBJ_READ_HOT;
		j->assembly.order = ahead.sequential ? CFS_READ_SEQUENTIAL :
				    j->access.ino    ? CFS_READ_RANDOM :
						       CFS_READ_UNKNOWN;
		read_ahead(recall, &j->access, ahead);
	}
	locate(j);
}

static void read_or_detour(struct read_job *j)
{
	const struct cfs_recall *recall = j->recall;

	if (recall->chunks && !is_last_hop(j) &&
	    (cfs_chunks_failing(recall->chunks) || now_ns(recall) < recall->detour_until_ns))
		take_detour(j);
	else
		read_here(j);
}

/* A storage node may be cut off from the metadata, although the map has it up. */
static void file_reader_answered(struct cfs_relay_call *call, int err, struct cfs_msg *reply)
{
	struct read_job *j = job_of(call);
	const int rc = err ? -EAGAIN : take_reply(j->query, reply);

	if (rc == -EINPROGRESS || (!err && take_refusal(j, reply)))
		ask_file_reader(j);
	else if (err ||
		 (rc == -EAGAIN && cfs_le32_to_cpu(j->body.opts.flags) & CFS_OBJ_READ_SPREAD))
		read_here(j);
	else
		finish(j, rc);
}

static void ask_file_reader(struct read_job *j)
{
	const struct cfs_access *a = &j->access;
	const struct cfs_map_node *node = other_file_reader(
		j->recall, a->ino ? a->ino : cfs_oid_hash(&j->lookup.locate.oid), a->file_off);

	if (!node) {
		read_or_detour(j);
		return;
	}
	j->asked_id = node->id;
	pass_on(j, node->addr, node->metadata ? 0 : CFS_OBJ_READ_SPREAD, file_reader_answered);
}

static uint64_t wait_ns(const struct read_job *j)
{
	if (j->query->flags)
		return hop_wait_ns[is_last_hop(j) ? CFS_HOP_LAST : CFS_HOP_FIRST];
	return j->query->background ? BACKGROUND_WAIT_NS : CLIENT_WAIT_NS;
}

void cfs_recall_read(struct cfs_recall *recall, struct cfs_recall_query *query)
{
	const struct cfs_oid oid = cfs_oid_object(&query->oid);
	struct read_job *j;

	if (query->flags & (CFS_OBJ_READ_SPREAD | CFS_OBJ_READ_PLACED) && !recall->chunks) {
		query->done(query, -EOPNOTSUPP);
		return;
	}
	if (!atomic_load_explicit(&recall->enabled, memory_order_relaxed) ||
	    cfs_pg_pool(cfs_oid_pg(&oid)) >= CFS_POOLS) {
		query->done(query, -ENOENT);
		return;
	}
	j = cfs_job_new(recall->p.reactor, sizeof(*j), release_read);
	if (!j) {
		query->done(query, -ENOMEM);
		return;
	}
	j->recall = recall;
	j->query = query;
	j->access = (struct cfs_access){ .oid = query->oid,
					 .off = query->off,
					 .len = query->len,
					 .ino = cfs_le64_to_cpu(query->pos.ino),
					 .file_off = cfs_le64_to_cpu(query->pos.off),
					 .now_ns = now_ns(recall) };
	j->deadline_ns = j->access.now_ns + wait_ns(j);
	j->timer.fn = wait_is_over;
	j->lookup = (struct cfs_lookup){ .locate = { .oid = oid, .objects = &j->object },
					 .done = located };
	j->assembly.query = query;
	j->assembly.background = query->background;
	j->assembly.done = assembled;
	if (query->flags & CFS_OBJ_READ_PLACED)
		read_placed(j);
	else if (query->flags || query->background)
		read_or_detour(j);
	else
		ask_file_reader(j);
}
