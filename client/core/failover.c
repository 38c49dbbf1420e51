// SPDX-License-Identifier: MIT
/* failover.c - see failover.h. */
#include "client/core/failover.h"

#include <string.h>

#include "client/core/client.h"

#define GROUP_TARGETS_MAX 16u
/* With three nodes and two copies, so many draws miss the remaining group once in 17,000 times. */
#define GROUP_DRAWS 24u

static unsigned count_usable(struct cfs_client *c, const uint32_t *targets, unsigned n,
			     uint32_t except_node)
{
	unsigned usable = 0;

	for (unsigned i = 0; i < n; i++) {
		struct cfs_route route;

		if (!cfs_client_route(c, targets[i], &route) && route.node != except_node &&
		    !cfs_node_silent(c, route.node) && cfs_client_target_good(c, targets[i]))
			usable++;
	}
	return usable;
}

static bool has_other_copy(struct cfs_client *c, const struct cfs_call *call, uint32_t node)
{
	uint32_t targets[GROUP_TARGETS_MAX];
	struct cfs_obj_read_req req;

	if (!call->n_body || call->body[0].iov_len < sizeof(req))
		return false;
	memcpy(&req, call->body[0].iov_base, sizeof(req));
	return count_usable(c, targets,
			    cfs_client_pg_targets(c, &req.oid, targets, GROUP_TARGETS_MAX), node);
}

/* Draws groups as the caller's next attempt will. Object names need not be consecutive. */
static bool has_other_group(struct cfs_client *c, uint32_t node)
{
	for (unsigned i = 0; i < GROUP_DRAWS; i++) {
		uint32_t targets[GROUP_TARGETS_MAX];
		struct cfs_oid oid = cfs_client_new_oid(c, CFS_INO_ROOT);
		unsigned n = cfs_client_pg_targets(c, &oid, targets, GROUP_TARGETS_MAX);

		if (n && count_usable(c, targets, n, node) == n)
			return true;
	}
	return false;
}

bool cfs_can_fail_over(struct cfs_client *c, const struct cfs_call *call, uint32_t node)
{
	switch (call->opcode) {
	case CFS_OP_OBJ_READ:
		return has_other_copy(c, call, node);
	case CFS_OP_OBJ_WRITE:
		return has_other_group(c, node);
	default:
		return call->opcode == CFS_OP_OBJ_DELETE || call->opcode == CFS_OP_OBJ_LOCATE;
	}
}
