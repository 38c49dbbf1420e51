// SPDX-License-Identifier: MIT
/* outcome.c - see outcome.h. */
#include "client/core/outcome.h"

#include "base/log.h"
#include "rpc/opname.h"

#include <claudefs/wire_outcome.h>
#include <errno.h>

/* Locks and files without a name end with their session. */
static bool is_undone_by_eviction(const struct cfs_call *call)
{
	const struct cfs_mknode_req *mknode = call->body[0].iov_base;

	return call->opcode == CFS_OP_LOCK ||
	       (call->opcode == CFS_OP_MKNODE && cfs_le32_to_cpu(mknode->flags) & CFS_MK_TMPFILE);
}

int cfs_call_outcome(struct cfs_client *c, struct cfs_call *call, uint64_t session,
		     const struct cfs_slot *slot, bool unanswered)
{
	struct cfs_outcome_req req = { .session = cfs_cpu_to_le64(session),
				       .seq = cfs_cpu_to_le64(slot->seq),
				       .slot = cfs_cpu_to_le32(slot->slot),
				       .opcode = cfs_cpu_to_le16(call->opcode) };
	const struct iovec body = { &req, sizeof(req) };
	struct cfs_call ask = { .opcode = CFS_OP_OUTCOME,
				.shard = slot->shard,
				.body = &body,
				.n_body = 1,
				.rep = call->rep,
				.rep_max = call->rep_max,
				.timeout_ms = call->timeout_ms };
	char buf[16];
	const char *const name = cfs_op_name(call->opcode, buf);
	int rc = is_undone_by_eviction(call) ? CFS_E_UNAPPLIED : cfs_call_again(c, &ask);

	call->rep_len = ask.rep_len;
	if (rc == CFS_E_BADSESSION || rc == EIO)
		rc = unanswered ? EIO : CFS_E_UNAPPLIED;
	if (rc == EIO) {
		cfs_warn("%s fails, and may have been applied before the eviction", name);
	} else if (rc == CFS_E_UNAPPLIED && call->opcode != CFS_OP_LOCK && c->up->lost_locks(c)) {
		cfs_warn("%s fails: the eviction has revoked its caller's locks", name);
		rc = EIO;
	} else if (rc == CFS_E_UNAPPLIED) {
		cfs_info("%s is repeated after the eviction", name);
	} else if (rc >= 0) {
		cfs_info("%s was applied before the eviction", name);
	}
	return rc;
}
