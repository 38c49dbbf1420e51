// SPDX-License-Identifier: MIT
/* range_request.c - checks that a session may write a file before it gets range leases on it. */
#include "server/leader/serve/serve.h"

#include <sys/stat.h>

static bool may_write(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		      struct cfs_attr *ret_attr)
{
	return !cfs_meta_getattr(s->p.meta, ino, ret_attr) &&
	       S_ISREG(cfs_le32_to_cpu(ret_attr->mode)) &&
	       access_lease_max(s, sess, ret_attr) == CFS_LEASE_EXCL;
}

enum verdict range_try(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_range_req req = { .ino = 0 };
	struct cfs_stride range;
	struct cfs_attr attr;
	uint32_t status;
	uint64_t ino;

	if (op->len == sizeof(req))
		memcpy(&req, op->body, sizeof(req));
	range = (struct cfs_stride){ .off = cfs_le64_to_cpu(req.off),
				     .end = cfs_le64_to_cpu(req.end),
				     .len = cfs_le64_to_cpu(req.len),
				     .step = cfs_le64_to_cpu(req.stride) };
	ino = cfs_le64_to_cpu(req.ino);
	status = range_check(s, op->sess, ino, may_write(s, op->sess, ino, &attr) ? &attr : NULL,
			     &range);
	if (!status) {
		const enum verdict verdict = marks_await(s, op, ino, CFS_MARK_RANGES);

		if (verdict)
			return verdict;
		status = range_grant(s, op->sess, ino, &range) ? 0 : EBUSY;
	}
	req.end = cfs_cpu_to_le64(range.end);
	return request_answer(s, op, status, &req, status ? 0 : sizeof(req));
}

bool range_reclaim(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, bool trusted)
{
	struct cfs_attr attr;

	return range_is_held_by(sess, ino) ||
	       (trusted && may_write(s, sess, ino, &attr) && range_grant_whole(s, sess, ino));
}
