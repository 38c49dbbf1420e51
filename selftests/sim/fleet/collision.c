// SPDX-License-Identifier: MIT
/* collision.c - the leader logs a new map and a client's request with the same time stamp. */
#include "fleet.h"

static unsigned collisions_left;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
void __real_cfs_shard_msg(struct cfs_shard *shard, struct cfs_conn *conn, struct cfs_msg *msg);
void __wrap_cfs_shard_msg(struct cfs_shard *shard, struct cfs_conn *conn, struct cfs_msg *msg);

void __wrap_cfs_shard_msg(struct cfs_shard *shard, struct cfs_conn *conn, struct cfs_msg *msg)
{
	if (collisions_left && msg->hdr.opcode == cfs_cpu_to_le16(CFS_OP_MKNODE) && leader()) {
		struct cfs_node *n = leader()->node;
		struct cfs_map *map = cfs_map_copy(n->host.map);

		collisions_left -= !cfs_membership_propose(n->cluster.membership, map);
		cfs_map_put(map);
	}
	__real_cfs_shard_msg(shard, conn, msg);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

void scenario_collision(uint64_t seed)
{
	const struct shape shape = { .nodes = 3, .metadata = 3, .copies = 2, .uniform = true };

	world_begin(seed, &shape);
	collisions_left = 20;
	fill_groups();
	if (collisions_left)
		fail("too few maps were proposed");
	collisions_left = 0;
}
