// SPDX-License-Identifier: MIT
/* fetch.c - reads the objects of the leader's checkpoint, for a replica that lags too far behind. */
#include "server/target/fetch.h"

#include "server/member/replica_i.h"

#include <errno.h>

/* the payload, when reply and checksums say it is the whole object; else NULL */
static const void *fetched_data(struct cfs_msg *reply, uint32_t *ret_len)
{
	uint32_t crcs[CFS_OBJECT_CRCS];
	struct cfs_obj_read_rep rep;

	if (cfs_object_reply(reply, &rep, crcs) || rep.off)
		return NULL;
	*ret_len = cfs_le32_to_cpu(rep.len);
	return reply->payload;
}

static void fetch_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_replica *r = call->user;
	const void *data = NULL;
	uint32_t len = 0;

	r->fetch.busy = false;
	if (!err && reply->hdr.status)
		err = -EREMOTEIO;
	if (!err) {
		data = fetched_data(reply, &len);
		if (!data)
			err = -EBADMSG;
	}
	cfs_ckpt_fetched(r->ckpt, err, data, len);
}

void cfs_replica_fetch(void *arg, struct cfs_ckpt *ck, const char *addr, uint32_t target,
		       const struct cfs_oid *oid, uint32_t len)
{
	struct cfs_replica *r = arg;
	int rc;

	CFS_ASSERT(!r->fetch.busy);
	r->fetch.req = (struct cfs_obj_read_req){ .oid = *oid,
						  .target = cfs_cpu_to_le32(target),
						  .len = cfs_cpu_to_le32(len) };
	r->fetch.call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_READ,
						.body = &r->fetch.req,
						.body_len = sizeof(r->fetch.req),
						.done = fetch_done,
						.user = r };
	r->fetch.busy = true;
	rc = cfs_peer_call(cfs_reactor_peers(r->host->reactor), addr, &r->fetch.call);
	if (rc) {
		r->fetch.busy = false;
		cfs_ckpt_fetched(ck, rc, NULL, 0);
	}
}
