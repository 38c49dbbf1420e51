// SPDX-License-Identifier: MIT
/*
 * atime.c - logs the accesses that move an access time, without keys or recalls: those of OPENs,
 * before they get the file's content, and those that clients report for cached files.
 */
#include "base/limit.h"
#include "server/leader/serve/serve.h"
#include "server/meta/atime.h"

/* Reports on their way through the log, beyond which further ones wait at their clients. */
CFS_LIMIT(LOGGING_BYTES_MAX, 256 * CFS_KIB, 1);
CFS_LIMIT(OPENS_MAX, 256u, 1); /* in one record */

static int64_t wall_s(const struct cfs_shard *s)
{
	return (int64_t)(cfs_clock_real_ns(s->p.clock) / CFS_NSEC_PER_SEC);
}

/* ---- opens ---- */

bool atime_counts_open(const struct shard_conn *c, enum cfs_lease_mode want, uint32_t flags)
{
	return c->reports_atimes && want == CFS_LEASE_SHARED && !(flags & CFS_OPEN_NOATIME);
}

static bool needs_record(struct cfs_shard *s, const struct shard_op *op,
			 struct cfs_atime_item *ret_item)
{
	const struct cfs_atime_item file = { .ino = cfs_cpu_to_le64(op->ino),
					     .change = cfs_cpu_to_le64(CFS_ATIME_CHANGE_UNKNOWN) };

	return op->open.is_unlogged_access &&
	       cfs_meta_atime_moves(s->p.meta, &file, wall_s(s), ret_item);
}

static bool log_opens(struct cfs_shard *s, const struct cfs_atime_item *items, unsigned n)
{
	const uint32_t len = n * (uint32_t)sizeof(*items);

	s->logs_opens = n && !record_log(s, CFS_LOG_ATIMES, 0, items, len);
	if (s->logs_opens)
		s->atime_bytes += len;
	return s->logs_opens;
}

enum verdict atime_await(struct cfs_shard *s, struct shard_op *op, const struct cfs_attr *attr)
{
	struct cfs_atime_item item;

	if (!cfs_atime_is_stale(attr->atime, wall_s(s)) || cfs_ino_is_view(op->ino) ||
	    !needs_record(s, op, &item))
		return VERDICT_NEXT;
	if (!s->logs_opens) {
		if (!log_opens(s, &item, 1))
			return VERDICT_RETRY;
		op->open.is_unlogged_access = false;
	}
	return request_park(s, op, WAIT_ATIME, &s->atime_waiters);
}

/* One record is on its way at a time. The OPENs that have arrived meanwhile share the next one. */
int atime_record_applied(struct cfs_shard *s, struct shard_op *op, const struct applied *applied)
{
	struct cfs_atime_item items[OPENS_MAX_FULL];
	struct shard_op *opens[OPENS_MAX_FULL];
	struct cfs_list *pos, *next;
	unsigned n = 0;

	(void)applied;
	if (cfs_le16_to_cpu(op->hdr.opcode) == CFS_OP_ATIMES)
		return 0;
	cfs_list_for_each_safe(pos, next, &s->atime_waiters) {
		struct shard_op *open = cfs_list_entry(pos, struct shard_op, wait_link);

		if (n == OPENS_MAX)
			break;
		if (needs_record(s, open, &items[n]))
			opens[n++] = open;
		else
			request_wake(s, open);
	}
	if (log_opens(s, items, n)) {
		while (n)
			opens[--n]->open.is_unlogged_access = false;
		return 0;
	}
	while (!cfs_list_empty(&s->atime_waiters))
		request_wake(s, cfs_list_first(&s->atime_waiters, struct shard_op, wait_link));
	return 0;
}

/* ---- reports ---- */

static void log_items(struct cfs_shard *s, struct shard_conn *c, struct cfs_msg_hdr hdr,
		      const struct cfs_builder *items)
{
	struct shard_op *op;

	hdr.body_len = cfs_cpu_to_le32((uint32_t)items->len);
	op = request_new(s, c, &hdr, items->buf);
	if (!op)
		return;
	op->opcode = CFS_LOG_ATIMES;
	s->atime_bytes += op->len;
	request_expedite(s, op);
}

static uint32_t refusal(const struct cfs_shard *s, uint32_t len)
{
	if (!cfs_atime_body_is_valid(len))
		return CFS_E_PROTO;
	return s->atime_bytes >= LOGGING_BYTES_MAX ? CFS_E_GRACE : 0;
}

void atime_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	const int64_t now_s = wall_s(s);
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	const uint32_t status = refusal(s, len);
	struct cfs_builder moving;

	if (status) {
		shard_reply_hdr(s, c, &msg->hdr, status, NULL, 0);
		return;
	}
	cfs_builder_init(&moving, s->cb_out, CFS_BODY_MAX);
	for (size_t at = 0; at < len; at += sizeof(struct cfs_atime_item)) {
		struct cfs_atime_item seen, stored = { 0 };

		memcpy(&seen, (const uint8_t *)msg->body + at, sizeof(seen));
		if (cfs_meta_atime_moves(s->p.meta, &seen, now_s, &stored))
			cfs_put_struct(&moving, &seen);
		memcpy(s->out + at, &stored, sizeof(stored));
	}
	if (moving.len)
		log_items(s, c, msg->hdr, &moving);
	else
		shard_reply_hdr(s, c, &msg->hdr, 0, s->out, len);
}
