// SPDX-License-Identifier: MIT
/* recall.c - see recall.h. */
#include "server/s3/recall.h"

#include <claudefs/wire_s3.h>

#include "server/s3/chunks.h"
#include "server/s3/pattern.h"
#include "server/store/codec.h"
#include "server/target/fetch.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define AHEAD_BYTES_MAX (128 * CFS_MIB)
#define BLOBS_TRIED_MAX 4u /* a repack may move the object during a read */
#define OTHERS_MAX 16u /* metadata servers, also while some are being replaced */
#define DETOURS_NS (4 * CFS_NSEC_PER_SEC) /* after which a read asks no further server */

struct cfs_recall {
	struct cfs_recall_params p;
	struct cfs_chunks *chunks;
	struct cfs_pattern *pattern;
	_Atomic bool enabled;
	uint32_t detour; /* counts failed detours, and so selects the server for the next one */
	uint32_t detour_failures; /* since the last success */
};

struct cfs_recall *cfs_recall_new(const struct cfs_recall_params *p)
{
	struct cfs_recall *recall = calloc(1, sizeof(*recall));

	if (!recall)
		return NULL;
	recall->p = *p;
	if (!p->bucket)
		return recall;
	recall->enabled = true;
	recall->chunks = cfs_chunks_new(p->reactor, p->bucket, p->cache_bytes);
	recall->pattern = cfs_pattern_new(cfs_min(p->cache_bytes / 2, (uint64_t)AHEAD_BYTES_MAX));
	if (recall->chunks && recall->pattern)
		return recall;
	cfs_recall_free(recall);
	return NULL;
}

void cfs_recall_free(struct cfs_recall *recall)
{
	if (!recall)
		return;
	cfs_chunks_free(recall->chunks);
	free(recall->pattern);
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

static void post(struct cfs_clock *to, struct cfs_mail *mail, void (*fn)(struct cfs_mail *mail))
{
	mail->fn = fn;
	cfs_clock_post(to, mail);
}

/* ---- read-ahead ---- */

struct ahead_job {
	struct cfs_job job;
	struct cfs_recall *recall;
	struct cfs_mail mail;
	struct cfs_locate locate;
	struct cfs_tier_object objects[CFS_LOCATE_MAX];
};

static void fetch_ahead(struct cfs_mail *mail)
{
	struct ahead_job *j = cfs_container_of(mail, struct ahead_job, mail);

	for (unsigned i = 0; i < j->locate.count; i++)
		cfs_chunks_prefetch(j->recall->chunks, &j->objects[i]);
	cfs_job_free(&j->job);
}

static void looked_ahead(struct cfs_locate *locate, int err)
{
	struct ahead_job *j = cfs_container_of(locate, struct ahead_job, locate);

	if (err)
		locate->count = 0;
	post(cfs_reactor_clock(j->job.reactor), &j->mail, fetch_ahead);
}

static void look_ahead(struct cfs_mail *mail)
{
	struct ahead_job *j = cfs_container_of(mail, struct ahead_job, mail);

	j->recall->p.locate(j->recall->p.arg, &j->locate);
}

static void read_ahead(struct cfs_recall *recall, uint64_t ino, const struct cfs_fetch_ahead *ahead)
{
	struct ahead_job *j = ino && ahead->from < ahead->to ?
				      cfs_job_new(recall->p.reactor, sizeof(*j), NULL) :
				      NULL;

	if (!j)
		return;
	j->recall = recall;
	j->locate = (struct cfs_locate){ .ino = ino,
					 .from = ahead->from,
					 .to = ahead->to,
					 .objects = j->objects,
					 .done = looked_ahead };
	post(recall->p.main_clock, &j->mail, look_ahead);
}

/* ---- one read ---- */

struct read_job {
	struct cfs_job job;
	struct cfs_recall *recall;
	struct cfs_recall_query *query;
	struct cfs_access access;
	struct cfs_mail mail;
	struct cfs_locate locate;
	struct cfs_tier_object object;
	int located;
	unsigned blobs_tried, detours;
	uint32_t detour;
	int own_err; /* of this server's attempt; 0: it has made none */
	struct cfs_chunk_read read;
	uint8_t *fragments; /* all of them, if a parity fragment is asked for */
	struct cfs_peer_call call;
	struct {
		struct cfs_obj_read_req read;
		struct cfs_obj_read_opts opts;
		struct cfs_file_pos pos;
	} body;
};

static void release_read(struct cfs_job *job)
{
	free(cfs_container_of(job, struct read_job, job)->fragments);
}

static void finish(struct read_job *j, int err)
{
	j->query->done(j->query, err);
	cfs_job_free(&j->job);
}

static int make_result(struct cfs_recall_query *q, uint32_t obj_len)
{
	if (q->off >= obj_len || obj_len > CFS_OBJECT_MAX)
		return -EINVAL;
	q->obj_len = obj_len;
	q->ret_off = (uint32_t)cfs_align_down(q->off, CFS_CRC_BLOCK);
	q->ret_len = cfs_min((uint32_t)cfs_align_up(q->off + q->len, CFS_CRC_BLOCK), obj_len) -
		     q->ret_off;
	free(q->data);
	q->data = malloc(q->ret_len);
	return q->data ? 0 : -ENOMEM;
}

static void read_here(struct read_job *j);
static void locate(struct read_job *j);
static void take_detour(struct read_job *j);

static int take_reply(struct cfs_recall_query *q, const struct cfs_msg *reply)
{
	uint32_t crcs[CFS_OBJECT_CRCS];
	struct cfs_obj_read_rep rep;
	int rc = cfs_object_reply(reply, &rep, crcs);

	if (!rc)
		rc = make_result(q, cfs_le32_to_cpu(rep.obj_len));
	if (rc)
		return rc;
	if (cfs_le32_to_cpu(rep.off) != q->ret_off || cfs_le32_to_cpu(rep.len) != q->ret_len)
		return -EPROTO;
	memcpy(q->data, reply->payload, q->ret_len);
	return 0;
}

/* Promotion can wait if the leader cannot be asked, or cannot read. */
static void fail_at_leader(struct read_job *j, int err)
{
	if (j->locate.hot) {
		j->locate.hot = false;
		locate(j);
	} else {
		finish(j, err);
	}
}

static void passed_on(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct read_job *j = cfs_container_of(call, struct read_job, call);
	const int rc = err ? -EAGAIN : take_reply(j->query, reply);

	if (rc && cfs_le32_to_cpu(j->body.opts.flags) & CFS_OBJ_READ_LEADER)
		fail_at_leader(j, rc);
	else if (err)
		read_here(j);
	else
		finish(j, rc);
}

static void pass_on(struct read_job *j, const char *addr, uint32_t flags,
		    void (*done)(struct cfs_peer_call *call, int err, struct cfs_msg *reply))
{
	const struct cfs_recall_query *q = j->query;
	int rc;

	j->body.read = (struct cfs_obj_read_req){ .oid = q->oid,
						  .off = cfs_cpu_to_le32(q->off),
						  .len = cfs_cpu_to_le32(q->len) };
	j->body.opts.flags = cfs_cpu_to_le32(CFS_OBJ_READ_BLOB | CFS_OBJ_READ_FILE | flags);
	j->body.pos = q->pos;
	j->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_READ,
					  .body = &j->body,
					  .body_len = sizeof(j->body),
					  .done = done };
	rc = cfs_peer_call(cfs_reactor_peers(j->job.reactor), addr, &j->call);
	if (rc)
		done(&j->call, rc, NULL);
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

static bool may_detour(const struct read_job *j)
{
	return !(j->query->flags & CFS_OBJ_READ_LEADER);
}

static void detour_ended(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct read_job *j = cfs_container_of(call, struct read_job, call);
	struct cfs_recall *recall = j->recall;

	if (!err && !take_reply(j->query, reply)) {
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
	const uint64_t now_ns = cfs_clock_boot_ns(cfs_reactor_clock(j->job.reactor));
	const char *addr = NULL;
	const uint32_t others = find_detour(j->recall, &addr);
	const bool late = now_ns - j->access.now_ns > DETOURS_NS;

	if (j->detours < others && !late) {
		j->detours++;
		j->detour = j->recall->detour;
		pass_on(j, addr, CFS_OBJ_READ_LEADER, detour_ended);
	} else if (!j->own_err && !late) {
		read_here(j);
	} else if (j->own_err && (j->detours >= others || j->recall->detour_failures >= others)) {
		finish(j, j->own_err);
	} else {
		finish(j, -EAGAIN);
	}
}

static void fail_here(struct read_job *j, int err)
{
	j->own_err = err;
	if (may_detour(j))
		take_detour(j);
	else
		finish(j, err);
}

/* ---- reading from the bucket ---- */

static void compute_parity(const struct read_job *j, enum cfs_pool_id pool)
{
	const struct cfs_recall_query *q = j->query;
	uint8_t *ranges[CFS_EC_WIDTH_MAX];

	for (uint32_t i = 0; i < cfs_pool_code(pool).data + cfs_pool_code(pool).parity; i++)
		ranges[i] = j->fragments + (size_t)i * q->obj_len + q->ret_off;
	ranges[cfs_oid_slot(&q->oid)] = q->data;
	cfs_ec_encode(pool, q->ret_len, (const uint8_t *const *)ranges,
		      ranges + cfs_pool_code(pool).data);
}

static void chunk_read(struct cfs_chunk_read *read, int err)
{
	struct read_job *j = cfs_container_of(read, struct read_job, read);
	struct cfs_access done = j->access;

	if (err == -EBADMSG && ++j->blobs_tried < BLOBS_TRIED_MAX) {
		j->locate.bad_blob = read->object.blob;
		locate(j);
		return;
	}
	if (err == -EIO || (err && err != -EBADMSG && cfs_chunks_failing(j->recall->chunks))) {
		fail_here(j, err);
		return;
	}
	if (!err && j->fragments)
		compute_parity(j, cfs_pg_pool(cfs_oid_pg(&read->object.oid)));
	if (done.off + done.len >= j->query->obj_len)
		done.len = CFS_OBJECT_MAX - done.off; /* its last page may be short */
	if (!err && !j->query->background)
		cfs_pattern_note(j->recall->pattern, &done);
	finish(j, err);
}

/* A data fragment is a range of the object, padded with zeros. Parity takes the whole object. */
static int aim_read(struct read_job *j, const struct cfs_tier_object *object)
{
	const struct cfs_code code = cfs_pool_code(cfs_pg_pool(cfs_oid_pg(&object->oid)));
	struct cfs_recall_query *q = j->query;
	const bool whole = cfs_oid_eq(&q->oid, &object->oid);
	const uint32_t stored_len = whole ? object->len : cfs_stored_len(&q->oid, object->len);
	const uint32_t slot = whole ? 0 : cfs_oid_slot(&q->oid);
	const int rc = slot < code.data + code.parity ? make_result(q, stored_len) : -ENOENT;

	if (rc)
		return rc;
	if (slot < code.data) {
		j->read.off = cfs_min(slot * stored_len + q->ret_off, object->len);
		j->read.len = cfs_min(q->ret_len, object->len - j->read.off);
		j->read.to = q->data;
		memset(q->data + j->read.len, 0, q->ret_len - j->read.len);
		return 0;
	}
	if (!j->fragments)
		j->fragments = calloc(code.data + code.parity, stored_len);
	j->read.len = object->len;
	j->read.to = j->fragments;
	return j->fragments ? 0 : -ENOMEM;
}

static void read_object(struct read_job *j, const struct cfs_tier_object *object)
{
	const int rc = aim_read(j, object);

	j->read.object = *object;
	j->read.done = chunk_read;
	if (!rc && j->read.len)
		cfs_chunks_read(j->recall->chunks, &j->read);
	else
		finish(j, rc);
}

static void on_located(struct cfs_mail *mail)
{
	struct read_job *j = cfs_container_of(mail, struct read_job, mail);

	if (!j->located)
		read_object(j, &j->object);
	else if (j->located == -EBADMSG || j->located == -EIO)
		fail_here(j, j->located);
	else if (j->located != -EREMOTE)
		finish(j, j->located);
	else if (j->query->flags & CFS_OBJ_READ_LEADER)
		fail_at_leader(j, -EAGAIN);
	else
		pass_on(j, j->locate.leader,
			CFS_OBJ_READ_LEADER | (j->locate.hot ? CFS_OBJ_READ_HOT : 0), passed_on);
}

static void located(struct cfs_locate *answer, int err)
{
	struct read_job *j = cfs_container_of(answer, struct read_job, locate);

	j->located = err;
	post(cfs_reactor_clock(j->job.reactor), &j->mail, on_located);
}

static void ask_main(struct cfs_mail *mail)
{
	struct read_job *j = cfs_container_of(mail, struct read_job, mail);

	j->recall->p.locate(j->recall->p.arg, &j->locate);
}

static void locate(struct read_job *j)
{
	j->locate.done = located;
	post(j->recall->p.main_clock, &j->mail, ask_main);
}

static void read_here(struct read_job *j)
{
	struct cfs_recall *recall = j->recall;
	struct cfs_tier_object object;

	if (recall->chunks && !j->query->background) {
		struct cfs_fetch_ahead ahead = { .sequential = true };

		j->locate.hot = j->query->flags & CFS_OBJ_READ_HOT ||
				cfs_pattern_repeats(recall->pattern, &j->access);
		if (!j->locate.hot || j->query->flags & CFS_OBJ_READ_LEADER)
			ahead = cfs_pattern_follow(recall->pattern, &j->access);
		j->read.whole = ahead.sequential;
		read_ahead(recall, j->access.ino, &ahead);
	}
	if (recall->chunks && !j->locate.hot &&
	    cfs_chunks_locate(recall->chunks, &j->locate.oid, &object))
		read_object(j, &object);
	else
		locate(j);
}

/* Rendezvous hashing over the metadata servers that are up. NULL if there is none. */
static const char *reader_of(const struct cfs_map *map, uint64_t key)
{
	const char *addr = NULL;
	uint64_t best = 0;

	for (uint32_t i = 0; map && i < map->n_targets; i++) {
		const struct cfs_map_node *node = &map->nodes[map->targets[i].node];
		const uint64_t score = cfs_hash_u64(cfs_hash_u64(key) + node->id);

		if (node->metadata && map->targets[i].up && score >= best) {
			best = score;
			addr = node->addr;
		}
	}
	return addr;
}

void cfs_recall_read(struct cfs_recall *recall, struct cfs_recall_query *query)
{
	const struct cfs_oid oid = cfs_oid_object(&query->oid);
	const uint64_t ino = cfs_le64_to_cpu(query->pos.ino);
	const char *reader = NULL;
	struct read_job *j;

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
	j->locate.oid = oid;
	j->locate.objects = &j->object;
	j->access = (struct cfs_access){ .oid = query->oid,
					 .off = query->off,
					 .len = query->len,
					 .ino = ino,
					 .file_off = cfs_le64_to_cpu(query->pos.off),
					 .now_ns = cfs_clock_boot_ns(
						 cfs_reactor_clock(recall->p.reactor)) };
	if (!query->flags && !query->background)
		reader = reader_of(cfs_reactor_map(recall->p.reactor),
				   ino ? ino : cfs_oid_hash(&oid));
	if (reader && strcmp(reader, recall->p.address) != 0)
		pass_on(j, reader, 0, passed_on);
	else if (recall->chunks && cfs_chunks_failing(recall->chunks) && may_detour(j))
		take_detour(j);
	else
		read_here(j);
}
