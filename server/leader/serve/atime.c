// SPDX-License-Identifier: MIT
/* atime.c - logs the reported accesses that move an access time, without keys or recalls. */
#include "server/leader/serve/serve.h"
#include "server/meta/atime.h"

/* Reports on their way through the log, beyond which further ones wait at their clients. */
#define LOGGING_BYTES_MAX (256 * CFS_KIB)

bool atime_is_recorded(const struct cfs_shard *s, const struct shard_conn *c)
{
	return c->reports_atimes && !c->sess->rights.read_only &&
	       cfs_meta_level(s->p.meta) >= CFS_LEVEL_4;
}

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
	if (cfs_meta_level(s->p.meta) < CFS_LEVEL_4)
		return EOPNOTSUPP;
	return s->atime_bytes >= LOGGING_BYTES_MAX ? CFS_E_GRACE : 0;
}

void atime_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	const int64_t now_s = (int64_t)(cfs_clock_real_ns(s->p.clock) / CFS_NSEC_PER_SEC);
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
