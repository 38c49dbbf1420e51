// SPDX-License-Identifier: MIT
/* map_codec.c - versions 1 and 2 of the cluster map; see claudefs/wire_map.h. */
#include "placement/map_codec_i.h"

#include "base/base.h"
#include "placement/map_delta.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

_Static_assert(sizeof(struct cfs_map_head) + CFS_MAP_NODES_MAX * sizeof(struct cfs_map_node_rec) +
			       CFS_SMALL_MAP_TARGETS_MAX * sizeof(struct cfs_map_target_rec) +
			       CFS_MAP_PGS_MAX * (CFS_MAP_REPLICAS_MAX * sizeof(cfs_le16) + 1) +
			       CFS_MAP_EC_PGS_MAX * ((3 + 6 + 11) * sizeof(cfs_le16) + 1) +
			       CFS_SMALL_MAP_MOVES_MAX * sizeof(struct cfs_map_move_rec) <=
		       CFS_BODY_MAX,
	       "a map that is not large fits a message");

/* ---- encoding ---- */

struct cfs_map_node_rec cfs_map_make_node(const struct cfs_map_node *node)
{
	struct cfs_map_node_rec rec = {
		.id = cfs_cpu_to_le32(node->id),
		.flags = cfs_cpu_to_le32((node->metadata ? CFS_MAP_NODE_METADATA : 0) |
					 (node->leaving ? CFS_MAP_NODE_LEAVING : 0)),
	};

	memcpy(rec.addr, node->addr, strlen(node->addr));
	memcpy(rec.rack, node->rack, strlen(node->rack));
	return rec;
}

struct cfs_map_target_rec cfs_map_make_target(const struct cfs_map *map, const struct cfs_target *t)
{
	return (struct cfs_map_target_rec){
		.incarnation = cfs_cpu_to_le64(t->incarnation),
		.id = cfs_cpu_to_le32(t->id),
		.weight = cfs_cpu_to_le32(t->weight),
		.node = cfs_cpu_to_le16((uint16_t)t->node),
		.state = (uint8_t)t->state,
		.flags = (t->up ? CFS_MAP_TARGET_UP : 0) |
			 (t->fixed_weight ? CFS_MAP_TARGET_FIXED_WEIGHT : 0),
		.maintenance_end = cfs_cpu_to_le32(map->nodes[t->node].maintenance_end_s),
	};
}

static void put_pool(const struct cfs_map_pool *pool, struct cfs_builder *b)
{
	for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++) {
		const cfs_le16 index = cfs_cpu_to_le16(pool->rows[i]);

		cfs_put_struct(b, &index);
	}
	for (uint32_t first = 0; first < pool->n_pgs; first += 8) {
		uint8_t bits = 0;

		for (uint32_t i = first; i < first + 8 && i < pool->n_pgs; i++)
			bits |= (uint8_t)(pool->dirty[i] << i % 8);
		cfs_put_struct(b, &bits);
	}
}

struct cfs_map_head cfs_map_make_head(const struct cfs_map *map)
{
	struct cfs_map_head head = { .epoch = cfs_cpu_to_le64(map->epoch),
				     .version = cfs_cpu_to_le32(map->large ? CFS_MAP_VERSION_LARGE :
									     CFS_MAP_VERSION),
				     .flags = cfs_cpu_to_le32(map->erasure ? CFS_MAP_ERASURE : 0),
				     .shards = cfs_cpu_to_le32(map->shards),
				     .n_nodes = cfs_cpu_to_le32(map->n_nodes),
				     .n_targets = cfs_cpu_to_le32(map->n_targets),
				     .n_moves = cfs_cpu_to_le32(map->n_moves),
				     .n_pools = cfs_cpu_to_le32(CFS_POOLS) };

	for (unsigned i = 0; i < CFS_POOLS; i++) {
		head.pools[i].n_pgs = cfs_cpu_to_le32(map->pools[i].n_pgs);
		head.pools[i].width = cfs_cpu_to_le32(map->pools[i].width);
	}
	return head;
}

static void encode_v2(const struct cfs_map *map, struct cfs_builder *b)
{
	const struct cfs_map_head head = cfs_map_make_head(map);

	cfs_put_struct(b, &head);
	for (uint32_t i = 0; i < map->n_nodes; i++) {
		const struct cfs_map_node_rec rec = cfs_map_make_node(&map->nodes[i]);

		cfs_put_struct(b, &rec);
	}
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_map_target_rec rec = cfs_map_make_target(map, &map->targets[i]);

		cfs_put_struct(b, &rec);
	}
	for (unsigned i = 0; i < CFS_POOLS; i++)
		put_pool(&map->pools[i], b);
	for (uint32_t i = 0; i < map->n_moves; i++) {
		const struct cfs_map_move_rec rec = { cfs_cpu_to_le16((uint16_t)map->moves[i].pg),
						      cfs_cpu_to_le16(map->moves[i].slot),
						      cfs_cpu_to_le16(map->moves[i].target) };

		cfs_put_struct(b, &rec);
	}
}

uint32_t cfs_map_encode(const struct cfs_map *map, void *buf)
{
	struct cfs_builder b;

	CFS_ASSERT(!map->large);
	cfs_builder_init(&b, buf, CFS_BODY_MAX);
	encode_v2(map, &b);
	CFS_ASSERT(cfs_builder_ok(&b) == 0);
	return (uint32_t)b.len;
}

/* ---- decoding: each function reports a malformed field through the cursor ---- */

static bool pool_shape_valid(const struct cfs_map_pool *pool, enum cfs_pool_id id)
{
	const struct cfs_code code = cfs_pool_code(id);

	if (pool->split > CFS_MAP_SPLIT_MAX || pool->n_pgs > CFS_MAP_ROWS_MAX ||
	    pool->n_pgs % (1u << pool->split) || (pool->split && !pool->n_pgs))
		return false;
	if (id == CFS_POOL_REPLICATED)
		return pool->n_pgs && cfs_pool_names(pool) <= CFS_MAP_PGS_MAX && pool->width &&
		       pool->width <= CFS_MAP_REPLICAS_MAX;
	return cfs_pool_names(pool) <= CFS_MAP_EC_PGS_MAX &&
	       pool->width == (pool->n_pgs ? code.data + code.parity : 0);
}

/* Checks the counts and allocates the tables. Return: 0, -EPROTO or -ENOMEM. */
static int allocate(struct cfs_map *map, struct cfs_cursor *c)
{
	bool ok;

	cfs_map_require(c, map->epoch && map->shards, "epoch or shards");
	cfs_map_require(c, map->n_targets && map->n_targets <= cfs_map_targets_max(map),
			"number of targets");
	cfs_map_require(c, map->n_nodes && map->n_nodes <= CFS_MAP_NODES_MAX, "number of nodes");
	cfs_map_require(c, map->n_moves <= cfs_map_moves_max(map), "number of moves");
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++)
		cfs_map_require(c, pool_shape_valid(&map->pools[id], id),
				"number of groups or replicas");
	if (c->err)
		return -EPROTO;
	map->nodes = calloc(map->n_nodes + 1, sizeof(*map->nodes));
	map->targets = calloc(map->n_targets + 1, sizeof(*map->targets));
	map->moves = calloc(map->n_moves + 1, sizeof(*map->moves));
	ok = map->nodes && map->targets && map->moves;
	for (struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++) {
		pool->rows = calloc((size_t)pool->n_pgs * pool->width + 1, sizeof(*pool->rows));
		pool->dirty = calloc(pool->n_pgs + 1, sizeof(*pool->dirty));
		ok = ok && pool->rows && pool->dirty;
	}
	return ok ? 0 : -ENOMEM;
}

static bool addr_valid(const char addr[CFS_ADDR_BYTES])
{
	return addr[0] && memchr(addr, 0, CFS_ADDR_BYTES);
}

/* Version 1 has no nodes: the targets at one address are one, with the lowest of their ids. */
static void take_target_v1(struct cfs_map *map, struct cfs_target *t, struct cfs_cursor *c)
{
	struct cfs_map_target rec;
	struct cfs_map_node *node = map->nodes;

	cfs_take_struct(c, &rec);
	cfs_map_require(c, addr_valid(rec.addr), "address of a target");
	cfs_map_require(c, cfs_le32_to_cpu(rec.state) <= (CFS_TARGET_UP | CFS_TARGET_LEAVING),
			"state of a target");
	if (c->err)
		return;
	t->id = cfs_le32_to_cpu(rec.id);
	t->up = cfs_le32_to_cpu(rec.state) & CFS_TARGET_UP;
	while (node < map->nodes + map->n_nodes && strcmp(node->addr, rec.addr) != 0)
		node++;
	if (node == map->nodes + map->n_nodes) {
		*node = (struct cfs_map_node){ .id = t->id, .metadata = true };
		memcpy(node->addr, rec.addr, strlen(rec.addr));
		map->n_nodes++;
	}
	node->id = cfs_min(node->id, t->id);
	t->node = (uint32_t)(node - map->nodes);
	if (cfs_le32_to_cpu(rec.state) & CFS_TARGET_LEAVING) {
		t->state = CFS_TARGET_REMOVED;
		node->leaving = true;
	}
}

static int decode_v1(struct cfs_map *map, struct cfs_cursor *c)
{
	struct cfs_map_pool *pool = &map->pools[CFS_POOL_REPLICATED];
	struct cfs_map_rep rep;
	int rc;

	cfs_take_struct(c, &rep);
	map->legacy = true;
	map->epoch = cfs_le64_to_cpu(rep.epoch);
	map->shards = cfs_le32_to_cpu(rep.shards);
	map->n_nodes = map->n_targets = cfs_le32_to_cpu(rep.n_targets);
	pool->n_pgs = cfs_le32_to_cpu(rep.n_pgs);
	pool->width = cfs_le32_to_cpu(rep.replicas);
	rc = allocate(map, c);
	if (rc)
		return rc;
	map->n_nodes = 0;
	for (uint32_t i = 0; i < map->n_targets; i++)
		take_target_v1(map, &map->targets[i], c);
	for (uint32_t i = 0; i < pool->n_pgs * pool->width && !c->err; i++) {
		const struct cfs_target *t;
		cfs_le32 id;

		cfs_take_struct(c, &id);
		t = cfs_map_target(map, cfs_le32_to_cpu(id));
		cfs_map_require(c, t, "group on a target that is not there");
		pool->rows[i] = t ? (uint16_t)(t - map->targets) : 0;
		pool->dirty[i / pool->width] = true;
	}
	return 0;
}

void cfs_map_take_node(struct cfs_map_node *node, struct cfs_cursor *c)
{
	struct cfs_map_node_rec rec;
	uint32_t flags;

	cfs_take_struct(c, &rec);
	flags = cfs_le32_to_cpu(rec.flags);
	cfs_map_require(c, addr_valid(rec.addr), "address of a node");
	cfs_map_require(c, cfs_rack_valid(rec.rack), "rack of a node");
	cfs_map_require(c, flags <= (CFS_MAP_NODE_METADATA | CFS_MAP_NODE_LEAVING),
			"flags of a node");
	if (c->err)
		return;
	node->id = cfs_le32_to_cpu(rec.id);
	node->metadata = flags & CFS_MAP_NODE_METADATA;
	node->leaving = flags & CFS_MAP_NODE_LEAVING;
	memcpy(node->addr, rec.addr, strlen(rec.addr));
	memcpy(node->rack, rec.rack, strlen(rec.rack));
}

void cfs_map_take_target(struct cfs_map *map, struct cfs_target *t, struct cfs_cursor *c)
{
	struct cfs_map_target_rec rec;

	cfs_take_struct(c, &rec);
	cfs_map_require(c, cfs_le16_to_cpu(rec.node) < map->n_nodes, "node of a target");
	cfs_map_require(c,
			rec.state < CFS_TARGET_STATES &&
				rec.flags <= (CFS_MAP_TARGET_UP | CFS_MAP_TARGET_FIXED_WEIGHT),
			"state of a target");
	*t = (struct cfs_target){ .id = cfs_le32_to_cpu(rec.id),
				  .node = cfs_le16_to_cpu(rec.node),
				  .weight = cfs_le32_to_cpu(rec.weight),
				  .incarnation = cfs_le64_to_cpu(rec.incarnation),
				  .state = (enum cfs_target_state)rec.state,
				  .up = rec.flags & CFS_MAP_TARGET_UP,
				  .fixed_weight = rec.flags & CFS_MAP_TARGET_FIXED_WEIGHT };
	if (!c->err)
		map->nodes[t->node].maintenance_end_s = cfs_le32_to_cpu(rec.maintenance_end);
}

static void take_pool(const struct cfs_map *map, struct cfs_map_pool *pool, struct cfs_cursor *c)
{
	const uint8_t *bits;

	for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++) {
		cfs_le16 index;

		cfs_take_struct(c, &index);
		pool->rows[i] = cfs_le16_to_cpu(index);
		cfs_map_require(c, pool->rows[i] < map->n_targets,
				"group on a target that is not there");
	}
	bits = cfs_take(c, (pool->n_pgs + 7) / 8, "dirty groups");
	for (uint32_t i = 0; bits && i < pool->n_pgs; i++)
		pool->dirty[i] = bits[i / 8] >> i % 8 & 1;
}

void cfs_map_check_move(const struct cfs_map *map, uint32_t i, struct cfs_cursor *c)
{
	const struct cfs_move *move = &map->moves[i];

	cfs_map_require(c,
			cfs_map_has_group(map, move->pg) && cfs_map_is_dirty(map, move->pg) &&
				move->slot < map->pools[cfs_pg_pool(move->pg)].width &&
				move->target < map->n_targets,
			"a move");
	cfs_map_require(c, !i || map->moves[i - 1].pg <= move->pg, "order of the moves");
	cfs_map_require(
		c, i < CFS_MAP_PREVIOUS_MAX || map->moves[i - CFS_MAP_PREVIOUS_MAX].pg != move->pg,
		"number of moves of a group");
}

static void take_move(struct cfs_map *map, uint32_t i, struct cfs_cursor *c)
{
	struct cfs_map_move_rec rec;

	cfs_take_struct(c, &rec);
	map->moves[i] = (struct cfs_move){ cfs_le16_to_cpu(rec.pg), cfs_le16_to_cpu(rec.slot),
					   cfs_le16_to_cpu(rec.target) };
	cfs_map_check_move(map, i, c);
}

int cfs_map_take_head(struct cfs_map *map, const struct cfs_map_head *head, struct cfs_cursor *c)
{
	cfs_map_require(c,
			cfs_le32_to_cpu(head->version) ==
					(map->large ? CFS_MAP_VERSION_LARGE : CFS_MAP_VERSION) &&
				cfs_le32_to_cpu(head->n_pools) == CFS_POOLS &&
				cfs_le32_to_cpu(head->flags) <= CFS_MAP_ERASURE,
			"version");
	map->epoch = cfs_le64_to_cpu(head->epoch);
	map->erasure = cfs_le32_to_cpu(head->flags) & CFS_MAP_ERASURE;
	map->shards = cfs_le32_to_cpu(head->shards);
	map->n_nodes = cfs_le32_to_cpu(head->n_nodes);
	map->n_targets = cfs_le32_to_cpu(head->n_targets);
	map->n_moves = cfs_le32_to_cpu(head->n_moves);
	for (unsigned i = 0; i < CFS_POOLS; i++) {
		map->pools[i].n_pgs = cfs_le32_to_cpu(head->pools[i].n_pgs);
		map->pools[i].width = cfs_le32_to_cpu(head->pools[i].width);
	}
	return allocate(map, c);
}

static int decode_v2(struct cfs_map *map, struct cfs_cursor *c)
{
	struct cfs_map_head head;
	int rc;

	cfs_take_struct(c, &head);
	rc = cfs_map_take_head(map, &head, c);
	if (rc)
		return rc;
	for (uint32_t i = 0; i < map->n_nodes; i++)
		cfs_map_take_node(&map->nodes[i], c);
	for (uint32_t i = 0; i < map->n_targets; i++)
		cfs_map_take_target(map, &map->targets[i], c);
	for (unsigned i = 0; i < CFS_POOLS; i++)
		take_pool(map, &map->pools[i], c);
	for (uint32_t i = 0; i < map->n_moves; i++)
		take_move(map, i, c);
	return 0;
}

static int compare_ids(const void *a, const void *b, void *map)
{
	const struct cfs_target *targets = ((const struct cfs_map *)map)->targets;
	const uint32_t x = targets[*(const uint16_t *)a].id, y = targets[*(const uint16_t *)b].id;

	return (x > y) - (x < y);
}

static int index_ids(struct cfs_map *map, struct cfs_cursor *c)
{
	map->by_id = calloc(map->n_targets + 1, sizeof(*map->by_id));
	if (!map->by_id)
		return -ENOMEM;
	for (uint32_t i = 0; i < map->n_targets; i++)
		map->by_id[i] = (uint16_t)i;
	qsort_r(map->by_id, map->n_targets, sizeof(*map->by_id), compare_ids, map);
	for (uint32_t i = 1; i < map->n_targets; i++)
		cfs_map_require(c, compare_ids(&map->by_id[i - 1], &map->by_id[i], map),
				"target named twice");
	for (uint32_t i = 0; i < map->n_nodes; i++)
		cfs_map_require(c, cfs_map_node(map, map->nodes[i].id) == &map->nodes[i],
				"node named twice");
	return 0;
}

int cfs_map_finish(struct cfs_map *map, int rc, struct cfs_cursor *c, struct cfs_map **ret_map,
		   const char **ret_why)
{
	if (!rc)
		rc = index_ids(map, c);
	if (!rc)
		rc = cfs_cursor_end(c);
	if (rc) {
		*ret_why = c->err ? c->err : "out of memory";
		cfs_map_put(map);
		return rc;
	}
	cfs_map_summarize(map);
	*ret_map = map;
	return 0;
}

int cfs_map_decode(const void *buf, size_t len, struct cfs_map **ret_map, const char **ret_why)
{
	const bool v2 = len >= sizeof(struct cfs_map_head) &&
			!cfs_get_le32((const uint8_t *)buf + offsetof(struct cfs_map_head, zero));
	struct cfs_map *map;
	struct cfs_cursor c;
	int rc = -ENOMEM;

	if (cfs_map_is_large(buf, len))
		return cfs_map_apply(NULL, buf, len, ret_map, ret_why);
	cfs_cursor_init(&c, buf, len);
	map = calloc(1, sizeof(*map));
	if (map) {
		map->refs = 1;
		rc = v2 ? decode_v2(map, &c) : decode_v1(map, &c);
	}
	return cfs_map_finish(map, rc, &c, ret_map, ret_why);
}
