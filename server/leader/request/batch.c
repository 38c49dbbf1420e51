/* SPDX-License-Identifier: MIT */
/*
 * batch.c - log entries: requests that are ready are collected into one while others are on their way.
 *
 * When nothing is on its way, what is there goes at once, one request or many. Behind another entry it
 * pays to wait for company, but not for ever: PIPELINE_MIN requests go without waiting for
 * the one before, so that a slow journal never idles while a fast one gets large batches. Entries are known
 * by their time stamps, which grow strictly from entry to entry of a leader.
 */
#include "base/limit.h"
#include "server/meta/elapsed.h"
#include "server/meta/history.h"
#include "server/meta/junction/message.h"
#include "server/meta/scrub.h"
#include "server/meta/shards.h"
#include "server/leader/request/request.h"

CFS_LIMIT(INFLIGHT_MAX, SHARD_INFLIGHT_MAX, 1);
CFS_LIMIT(RECORDS_MAX, CFS_LOG_BATCH_MAX, 1); /* of one entry */
CFS_LIMIT(PIPELINE_MIN, 16u, 1); /* requests that make an entry worth proposing behind another one */

/* An idle leader logs an empty entry this often, so a restart loses no more elapsed time. */
#define IDLE_NS (60 * CFS_NSEC_PER_SEC)

void cfs_shard_raise_level(struct cfs_shard *s, uint64_t level)
{
	if (level > s->cluster_level && level <= CFS_LEVEL_MAX)
		s->cluster_level = (enum cfs_level)level;
}

static enum cfs_level batch_level(const struct cfs_shard *s)
{
	return cfs_max(cfs_meta_level(s->p.meta), s->cluster_level);
}

/* An entry is applied after it was dated, so counting from then cannot run ahead of real time. */
static void rebase_elapsed(struct cfs_shard *s)
{
	s->elapsed_base_ns = cfs_max(cfs_meta_elapsed_ns(s->p.meta), (uint64_t)1);
	s->elapsed_boot_ns = cfs_clock_boot_ns(s->p.clock);
}

uint64_t batch_elapsed_ns(struct cfs_shard *s)
{
	uint64_t ns = s->elapsed_base_ns + cfs_clock_boot_ns(s->p.clock) - s->elapsed_boot_ns;

	if (batch_level(s) < CFS_LEVEL_3)
		return 0;
	if (s->elapsed_base_ns && ns >= cfs_meta_elapsed_ns(s->p.meta))
		return ns;
	rebase_elapsed(s);
	return s->elapsed_base_ns;
}

uint64_t cfs_shard_elapsed_ns(struct cfs_shard *s)
{
	return batch_elapsed_ns(s);
}

/* append the record of `op` to the entry being built. false: there is no room left in it */
static bool batch_add(struct cfs_shard *s, struct shard_op *op)
{
	const uint32_t head = op->decision ? CFS_JUNCTION_HEAD_BYTES : 0;
	size_t len = sizeof(struct cfs_log_rec) + head + op->len + op->n_holders * sizeof(cfs_le64);
	size_t padded = (size_t)cfs_align_up(len, 8);
	struct cfs_log_rec rec = {
		.opcode = cfs_cpu_to_le16(head ? CFS_LOG_DECIDE : op->opcode),
		.n_holders = cfs_cpu_to_le16(op->n_holders),
		.body_len = cfs_cpu_to_le32(head + op->len),
		.session = cfs_cpu_to_le64(op->opcode == CFS_LOG_FENCE ? op->subject_session :
					   op->opcode == CFS_OP_SESSION_OPEN || !op->sess ? 0 : op->sess->id),
		.slot = op->hdr.slot,
		.seq = op->hdr.seq,
	};
	uint8_t *p = s->batch_buf + s->batch_len;

	CFS_ASSERT(sizeof(struct cfs_log_hdr) + padded <= CFS_LOG_ENTRY_MAX);
	if (s->batch.n == RECORDS_MAX || s->batch_len + padded > CFS_LOG_ENTRY_MAX)
		return false;
	memcpy(p, &rec, sizeof(rec));
	p += sizeof(rec);
	if (head)
		memcpy(p, op->decision, head);
	p += head;
	if (op->len)
		memcpy(p, op->body, op->len);
	p += op->len;
	for (unsigned i = 0; i < op->n_holders; i++, p += sizeof(cfs_le64)) {
		cfs_le64 h = cfs_cpu_to_le64(op->holders[i]);

		memcpy(p, &h, sizeof(h));
	}
	memset(p, 0, padded - len);
	s->batch_len += padded;
	s->batch.ops[s->batch.n++] = op;
	if (op->sess)
		s->request_ns = s->now_ns;
	return true;
}

enum verdict batch_join(struct cfs_shard *s, struct shard_op *op)
{
	if (cfs_list_empty(&s->ready_q) && batch_add(s, op))
		return request_park(s, op, WAIT_COMMIT, NULL);
	return request_park(s, op, WAIT_BATCH, &s->ready_q);
}

static void batch_reset(struct cfs_shard *s)
{
	s->batch.n = 0;
	s->batch_len = sizeof(struct cfs_log_hdr);
}

/* Only an entry raises the level of an added shard's state. */
static bool needs_empty_entry(const struct cfs_shard *s)
{
	if (s->cluster_level > cfs_meta_level(s->p.meta) && cfs_meta_shard_life(s->p.meta))
		return true;
	return s->now_ns >= s->proposed_ns + IDLE_NS;
}

static bool worth_it(const struct cfs_shard *s)
{
	/* Its records may rest on a failed read, and the sound members would apply them. */
	if (cfs_meta_is_damaged(s->p.meta))
		return false;
	if (!s->batch.n)
		return s->ready && !s->n_inflight && needs_empty_entry(s);
	if (s->n_inflight == INFLIGHT_MAX)
		return false;
	return !s->n_inflight || s->batch.n >= PIPELINE_MIN || !cfs_list_empty(&s->ready_q);
}

static int propose(struct cfs_shard *s)
{
	struct cfs_log_hdr hdr = {
		.magic = cfs_cpu_to_le32(CFS_LOG_MAGIC),
		.version = cfs_cpu_to_le16(cfs_level_log_version(batch_level(s))),
		.n = cfs_cpu_to_le16((uint16_t)s->batch.n),
		.elapsed_ns = cfs_cpu_to_le64(batch_elapsed_ns(s)),
	};
	const uint64_t ns = cfs_log_hdr_stamp(&hdr, cfs_clock_real_ns(s->p.clock),
					      cfs_max(s->last_ns, cfs_meta_time_ns(s->p.meta)));
	struct shard_entry *e;
	int rc;

	memcpy(s->batch_buf, &hdr, sizeof(hdr));
	rc = s->p.log_ops->propose(s->p.log, s->batch_buf, s->batch_len);
	if (rc)
		return rc;
	s->last_ns = ns;
	s->proposed_ns = cfs_clock_boot_ns(s->p.clock);
	e = &s->inflight[(s->inflight_head + s->n_inflight++) % SHARD_INFLIGHT_MAX];
	e->time = hdr.time;
	e->n = s->batch.n;
	memcpy(e->ops, s->batch.ops, s->batch.n * sizeof(e->ops[0]));
	s->st.batches++;
	s->st.batched_requests += s->batch.n;
	batch_reset(s);
	return 0;
}

/* propose what is worth it; at the end of every event, and again from the timer if the log was busy */
bool batch_kick(struct cfs_shard *s)
{
	int rc = 0;

	while (s->leader && !rc && worth_it(s)) {
		rc = propose(s);
		while (!rc && !cfs_list_empty(&s->ready_q)) {
			struct shard_op *op = cfs_list_first(&s->ready_q, struct shard_op, wait_link);

			if (!batch_add(s, op))
				break;
			request_unpark(s, op);
			request_park(s, op, WAIT_COMMIT, NULL);
		}
	}
	if (rc && rc != -EBUSY && rc != -ENOTCONN)
		cfs_err("shard %u: log %s refuses an entry: %s", s->p.shard, s->p.log_ops->name, strerror(-rc));
	return !rc || rc == -EBUSY;
}

/* The node logs cluster maps by itself, so one may have the same time stamp as a batch. */
bool batch_is_map(const void *entry, size_t len)
{
	struct cfs_log_rec rec;

	if (len < sizeof(struct cfs_log_hdr) + sizeof(rec))
		return false;
	memcpy(&rec, (const uint8_t *)entry + sizeof(struct cfs_log_hdr), sizeof(rec));
	return cfs_le16_to_cpu(rec.opcode) == CFS_LOG_MAP;
}

struct shard_entry *batch_find(struct cfs_shard *s, const void *entry, size_t len)
{
	struct shard_entry *e = &s->inflight[s->inflight_head];
	struct cfs_log_hdr hdr;

	memcpy(&hdr, entry, sizeof(hdr));
	s->last_ns = cfs_max(s->last_ns, cfs_le64_to_cpu(hdr.time.sec) * CFS_NSEC_PER_SEC + cfs_le32_to_cpu(hdr.time.nsec));
	if (!s->n_inflight || e->n != cfs_le16_to_cpu(hdr.n) || memcmp(&e->time, &hdr.time, sizeof(e->time)))
		return NULL;
	return batch_is_map(entry, len) ? NULL : e;
}

void batch_applied(struct cfs_shard *s, const void *entry, const struct shard_entry *own)
{
	struct cfs_log_hdr hdr;

	memcpy(&hdr, entry, sizeof(hdr));
	if (own) {
		for (unsigned i = 0; i < own->n; i++)
			CFS_ASSERT(!own->ops[i]); /* each record was reported */
		s->inflight_head = (s->inflight_head + 1) % SHARD_INFLIGHT_MAX;
		s->n_inflight--;
	} else if (hdr.elapsed_ns) {
		rebase_elapsed(s);
	}
}

/* leadership is lost: what is on its way may or may not be applied some day; who asked will ask again */
void batch_drop(struct cfs_shard *s)
{
	while (s->n_inflight) {
		struct shard_entry *e = &s->inflight[s->inflight_head];

		for (unsigned i = 0; i < e->n; i++) {
			if (e->ops[i])
				request_cancel(s, e->ops[i], CFS_E_NOTLEADER);
		}
		s->inflight_head = (s->inflight_head + 1) % SHARD_INFLIGHT_MAX;
		s->n_inflight--;
	}
	for (unsigned i = 0; i < s->batch.n; i++)
		request_cancel(s, s->batch.ops[i], CFS_E_NOTLEADER);
	while (!cfs_list_empty(&s->ready_q))
		request_cancel(s, cfs_list_first(&s->ready_q, struct shard_op, wait_link), CFS_E_NOTLEADER);
	batch_reset(s);
}
