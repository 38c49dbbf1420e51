// SPDX-License-Identifier: MIT
/* volume.c - see volume.h. Both requests wait for all earlier intents (intents.h). */
#include "client/fs/volume.h"

#include "client/fs/fs.h"
#include "client/fs/intents.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/order.h"
#include "client/fs/removals.h"

#include <claudefs/wire_mirror.h>
#include <claudefs/wire_trash.h>

static size_t reply_size(const struct cfs_volume_req *req)
{
	if (cfs_volume_is_control(req))
		return sizeof(union cfs_control_rep);
	return cfs_le32_to_cpu(req->action) == CFS_QUERY_TOTALS ? sizeof(struct cfs_totals_rep) :
								  sizeof(struct cfs_rows_rep);
}

static bool destroys_data(const struct cfs_volume_req *req)
{
	switch (cfs_le32_to_cpu(req->action)) {
	case CFS_CONTROL_EXCHANGE:
	case CFS_CONTROL_REMOVE:
	case CFS_CONTROL_ROLLBACK:
	case CFS_CONTROL_TRASH_DROP:
	case CFS_CONTROL_REMOVED_TRASH_DROP:
		return true;
	default:
		return false;
	}
}

int cfs_fs_volume(struct cfs_op *op, const struct cfs_volume_caller *caller,
		  const struct cfs_volume_req *req, const char *name, struct iovec *ret_reply)
{
	const bool control = cfs_volume_is_control(req);
	cfs_le32 groups[CFS_VOLUME_GROUPS_MAX];
	struct cfs_volume_req body = *req;
	struct cfs_op_req r = {
		.opcode = control ? CFS_OP_CONTROL : CFS_OP_QUERY,
		.mutating = control,
		.timeout_ms = op->timeout_ms,
		.map_epoch = op->map_epoch,
		.fixed = &body,
		.fixed_len = sizeof(body),
		.more = { { groups, caller->n_groups * sizeof(groups[0]) },
			  { (void *)name, cfs_le32_to_cpu(req->name_len) } },
	};
	int rc;

	if (req->source &&
	    cfs_shard_of(cfs_le64_to_cpu(req->source)) != cfs_shard_of(cfs_le64_to_cpu(req->ino)))
		return EXDEV;
	if (caller->n_groups > CFS_VOLUME_GROUPS_MAX)
		return E2BIG;
	if (cfs_le32_to_cpu(req->name_len) > cfs_volume_name_max(cfs_le32_to_cpu(req->action)))
		return ENAMETOOLONG;
	rc = destroys_data(req) ? cfs_order_destruction(op) : 0;
	if (rc)
		return rc;
	cfs_lockstate_await_release(op->c);
	for (uint32_t i = 0; i < caller->n_groups; i++)
		groups[i] = cfs_cpu_to_le32(caller->groups[i]);
	body.uid = cfs_cpu_to_le32(caller->uid);
	body.gid = cfs_cpu_to_le32(caller->gid);
	body.flags = cfs_cpu_to_le32(caller->flags);
	body.n_groups = cfs_cpu_to_le32(caller->n_groups);
	if (cfs_le32_to_cpu(req->action) == CFS_CONTROL_REMOVE)
		body.args.remove.removal = cfs_cpu_to_le64(cfs_removal_number(op->tid));
	if (cfs_names_removed_volume(cfs_le32_to_cpu(req->action)))
		body.ino = body.args.trash_drop.removed_root;
	if (control) /* no later intent may rely on the directory as it is now */
		cfs_intents_revoke(op->c, cfs_le64_to_cpu(req->ino));
	rc = cfs_op_call_want(op, &r, reply_size(req));
	if (control)
		cfs_statfs_expire(op->c);
	if (!rc)
		*ret_reply = (struct iovec){ cfs_thread_buf(op->t), r.rep_len };
	return cfs_op_errno(rc);
}

int cfs_fs_volume_flush(struct cfs_op *op)
{
	uint32_t seen = 0;
	const int err = cfs_fs_sync(op->c, &seen);

	return cfs_given_up(-err) ? err : 0;
}
