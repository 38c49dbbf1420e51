// SPDX-License-Identifier: MIT
/* range_request.c - checks that a session may write a file before it gets range leases on it. */
#include "server/leader/serve/serve.h"

#include <sys/stat.h>

#include "base/test_assert.h"

static bool may_write(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		      struct cfs_attr *ret_attr)
{
	return !cfs_meta_getattr(s->p.meta, ino, ret_attr) &&
	       S_ISREG(cfs_le32_to_cpu(ret_attr->mode)) &&
	       access_lease_max(s, sess, ret_attr) == CFS_LEASE_EXCL;
}

/* Returns 0 or EBUSY. The allowance is 0 if no quota applies. */
static uint32_t find_allowance(struct cfs_shard *s, const struct shard_op *op, uint64_t ino,
			       uint64_t *ret_bytes)
{
	*ret_bytes = 0;
	if (!(cfs_meta_policy(s->p.meta, ino) & CFS_V_LIMITED))
		return 0;
	if (op->len == sizeof(struct cfs_range_terms))
		*ret_bytes = quota_range_offer(s, op->sess, ino);
	return *ret_bytes ? 0 : EBUSY;
}

enum verdict range_try(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_range_terms terms = { .allowance_bytes = 0 };
	struct cfs_range_req *req = &terms.range;
	uint64_t ino, allowance = 0;
	struct cfs_stride range;
	struct cfs_attr attr;
	uint32_t status;

	if (op->len == sizeof(*req) || op->len == sizeof(terms))
		memcpy(&terms, op->body, op->len);
	range = (struct cfs_stride){ .off = cfs_le64_to_cpu(req->off),
				     .end = cfs_le64_to_cpu(req->end),
				     .len = cfs_le64_to_cpu(req->len),
				     .step = cfs_le64_to_cpu(req->stride) };
	ino = cfs_le64_to_cpu(req->ino);
	status = range_check(s, op->sess, ino, may_write(s, op->sess, ino, &attr) ? &attr : NULL,
			     &range);
	if (!status)
		status = find_allowance(s, op, ino, &allowance);
	if (!status) {
		const enum verdict verdict = marks_await(s, op, ino, CFS_MARK_RANGES);

		if (verdict)
			return verdict;
		CFS_TEST_ASSERT(mark_is_applied(s, op->sess, ino, CFS_MARK_RANGES));
		if (!range_grant(s, op->sess, ino, &range) ||
		    (allowance && !quota_range_hold(s, op->sess, ino, allowance)))
			status = EBUSY;
	}
	req->end = cfs_cpu_to_le64(range.end);
	terms.allowance_bytes = cfs_cpu_to_le64(allowance);
	return request_answer(s, op, status, &terms, status ? 0 : op->len);
}

bool range_reclaim(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, bool trusted)
{
	struct cfs_attr attr;

	return range_is_held_by(sess, ino) ||
	       (trusted && may_write(s, sess, ino, &attr) && range_grant_whole(s, sess, ino));
}
