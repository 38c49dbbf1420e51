// SPDX-License-Identifier: MIT
/* stale.c - finds write-backs whose lease has ended in a failover, or during a silence. */
#include "server/leader/admit/admit.h"

bool commit_is_stale(struct cfs_shard *s, const struct shard_op *op)
{
	struct shard_commit c;

	/* A session that is in time for this leader may have lost the lease under the last one. */
	if (op->opcode != CFS_OP_COMMIT ||
	    (!op->sess->is_older && op->sess->silence.standing == CFS_STANDING_PLAIN))
		return false;
	for (commit_first(&c, op); commit_next(&c);) {
		uint64_t ino = cfs_le64_to_cpu(c.item.ino);
		const struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);
		struct cfs_attr attr;

		if (!(cfs_le32_to_cpu(c.item.flags) & CFS_CI_WRITEBACK) ||
		    (obj && obj->excl && obj->excl->owner == &op->sess->leases) ||
		    range_is_held_by(op->sess, ino) || cfs_meta_getattr(s->p.meta, ino, &attr))
			continue;
		if (op->sess->silence.was_silent || (obj && obj->excl) ||
		    cfs_data_version(cfs_le64_to_cpu(attr.change)) !=
			    cfs_data_version(cfs_le64_to_cpu(c.writeback.change)))
			return true;
	}
	return false;
}
