// SPDX-License-Identifier: MIT
/* target_ids.c - see target_ids.h. */
#include "server/cluster/nodes/target_ids.h"

#include "server/cluster/nodes/members_i.h"
#include "server/meta/ops/spent_ids.h"

#include <errno.h>

#define BLOCK CFS_TARGET_ID_BLOCK /* ids that `claudefs cluster init` and `join` give to a node */
#define SPEND_AGAIN_NS (200 * CFS_NSEC_PER_MSEC)

struct census {
	uint32_t block; /* the first id of the node's */
	uint32_t taken; /* one bit for each id in it */
	uint32_t highest;
};
_Static_assert(BLOCK < 32, "a block fits the mask");

static void note(struct census *c, uint32_t id)
{
	c->highest = cfs_max(c->highest, id);
	if (id - c->block < BLOCK)
		c->taken |= 1u << (id - c->block);
}

static void note_all(struct census *c, const struct cfs_cluster_node *n, const struct cfs_map *map)
{
	const struct cfs_roster *roster = &n->membership->roster;
	const struct node_members *members = n->members;

	for (uint32_t i = 0; i < map->n_targets; i++)
		note(c, map->targets[i].id);
	for (uint32_t i = 0; i < map->n_nodes; i++)
		note(c, map->nodes[i].id);
	for (unsigned i = 0; i < roster->count; i++)
		for (uint32_t k = 0; k < cfs_report_targets(&roster->entries[i]->report); k++)
			note(c, cfs_le32_to_cpu(roster->entries[i]->report.targets[k].id));
	for (const struct member *m = members->m; m < members->m + members->count; m++) {
		if (m->id)
			note(c, (uint32_t)(m->id - 1));
		for (uint32_t k = 0; k < m->n_targets; k++)
			note(c, m->targets[k]);
	}
}

/* Return: 1, 0 or -errno. */
static int is_spent(const struct cfs_cluster_node *n, uint32_t id)
{
	uint64_t end;
	const int rc = cfs_meta_spent_ids_end(n->root->meta, (uint64_t)id + 1, &end);

	return rc ? rc : end == (uint64_t)id + 1;
}

static int spend(const struct cfs_cluster_node *n, const cfs_le32 *ids, uint32_t count)
{
	return cfs_shard_propose(n->root->shard, CFS_LOG_SPEND_IDS, ids, count * sizeof(ids[0]));
}

static int take_census(struct census *c, const struct cfs_cluster_node *n,
		       const struct cfs_map *map)
{
	const struct cfs_id_grants *grants = &n->membership->grants;
	uint64_t end = 0, block_end = 0;
	int rc = cfs_meta_spent_ids_end(n->root->meta, UINT64_MAX, &end);

	if (!rc)
		rc = cfs_meta_spent_ids_end(n->root->meta, (uint64_t)c->block + BLOCK, &block_end);
	note_all(c, n, map);
	end = cfs_max(end, grants->end);
	if (end)
		note(c, (uint32_t)(end - 1));
	if (block_end)
		note(c, (uint32_t)(block_end - 1));
	return rc;
}

/* The node's own block comes first, because a joining node gets the block after the highest id. */
static uint64_t choose(const struct census *c)
{
	const uint32_t next = 32u - (uint32_t)__builtin_clz(c->taken);

	return next < BLOCK ? c->block + next : (uint64_t)c->highest + 1;
}

const struct cfs_target *cfs_target_reservation(const struct cfs_map *map, uint32_t node)
{
	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++)
		if (t->node == node && cfs_target_is_reserved(t))
			return t;
	return NULL;
}

int cfs_target_reserve(const struct cfs_cluster_node *n, struct cfs_map *map, uint32_t node)
{
	struct census c = { .block = map->nodes[node].id / BLOCK * BLOCK };
	struct cfs_target target = { .node = node, .state = CFS_TARGET_OUT };
	uint64_t id;
	int rc = take_census(&c, n, map);

	if (rc)
		return rc;
	id = choose(&c);
	if (id > UINT32_MAX)
		return -ENOSPC;
	target.id = (uint32_t)id;
	rc = cfs_map_add_target(map, &target);
	return rc < 0 ? rc : 0;
}

static const struct cfs_id_grant *find_grant(const struct cfs_id_grants *grants, uint64_t request,
					     uint32_t count)
{
	for (unsigned i = 0; i < cfs_min(grants->count, CFS_MAP_NODES_MAX); i++)
		if (grants->latest[i].request == request && grants->latest[i].count == count)
			return &grants->latest[i];
	return NULL;
}

static int add_grant(const struct cfs_cluster_node *n, uint64_t request, uint32_t lowest,
		     uint32_t count)
{
	struct cfs_id_grants *grants = &n->membership->grants;
	cfs_le32 ids[CFS_SPEND_IDS_MAX];
	struct census c = { 0 };
	uint64_t first;
	int rc;

	if (n->membership->proposed_index) /* that map may have further ids */
		return -EAGAIN;
	rc = take_census(&c, n, n->host->map);
	first = cfs_align_up(cfs_max((uint64_t)c.highest + 1, (uint64_t)lowest), BLOCK);
	if (!rc && first + count > UINT32_MAX)
		rc = -ENOSPC;
	for (uint32_t i = 0; i < count; i++)
		ids[i] = cfs_cpu_to_le32((uint32_t)first + i);
	if (!rc)
		rc = spend(n, ids, count);
	if (rc)
		return rc == -ENOTCONN ? -EAGAIN : rc;
	grants->end = first + count;
	grants->latest[grants->count++ % CFS_MAP_NODES_MAX] = (struct cfs_id_grant){
		.request = request, .first = (uint32_t)first, .count = count
	};
	return 0;
}
_Static_assert(CFS_NODE_TARGETS_MAX <= CFS_SPEND_IDS_MAX, "the ids of a node fit one record");

int cfs_target_ids_grant(const struct cfs_cluster_node *n, uint64_t request, uint32_t lowest,
			 uint32_t count, uint32_t *ret_first)
{
	const struct cfs_id_grants *grants = &n->membership->grants;
	const struct cfs_id_grant *grant;
	int rc;

	CFS_ASSERT(count && count <= CFS_NODE_TARGETS_MAX);
	rc = find_grant(grants, request, count) ? 0 : add_grant(n, request, lowest, count);
	if (rc)
		return rc;
	grant = find_grant(grants, request, count);
	rc = grant ? is_spent(n, grant->first) : 0;
	if (rc <= 0)
		return rc ? rc : -EAGAIN;
	*ret_first = grant->first;
	return 0;
}

bool cfs_target_ids_release(const struct cfs_cluster_node *n, const uint32_t *ids, uint32_t count)
{
	const uint64_t now_ns = cfs_clock_boot_ns(n->host->p.clock);
	struct cfs_id_grants *grants = &n->membership->grants;
	cfs_le32 unspent[CFS_SPEND_IDS_MAX];
	uint32_t n_unspent = 0;

	for (uint32_t i = 0; i < count && n_unspent < CFS_SPEND_IDS_MAX; i++)
		if (is_spent(n, ids[i]) != 1)
			unspent[n_unspent++] = cfs_cpu_to_le32(ids[i]);
	if (n_unspent && now_ns >= grants->spent_ns + SPEND_AGAIN_NS) {
		grants->spent_ns = now_ns;
		(void)spend(n, unspent, n_unspent);
	}
	return !n_unspent;
}
