// SPDX-License-Identifier: MIT
/* outcome.c - tells a client the last reply in a slot of its evicted session, without leases. */
#include "server/leader/serve/serve.h"

#include "server/meta/replies.h"
#include "tls/creds.h"

void outcome_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	const struct cfs_identity *who = c->conn->who;
	struct cfs_outcome_req req;
	uint32_t status, len;

	if (cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(req)) {
		shard_reply_hdr(s, c, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	memcpy(&req, msg->body, sizeof(req));
	status = cfs_meta_outcome(s->p.meta, &req, who ? &who->rights.principal : NULL, s->out,
				  &len);
	if (cover_delays(s, cfs_le16_to_cpu(req.opcode), status, s->out, len))
		shard_reply_hdr(s, c, &msg->hdr, CFS_E_GRACE, NULL, 0);
	else
		shard_reply_hdr(s, c, &msg->hdr, status, s->out, len);
}
