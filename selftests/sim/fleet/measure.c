// SPDX-License-Identifier: MIT
/* measure.c - counts messages and moved bytes in clusters of different sizes. */
#include "fleet.h"

#define IDLE_SECONDS 10u
#define TOLERANCE 1.05
#define MOVED_MAX 1.2 /* of the new node's share */

struct costs {
	unsigned nodes, groups, map_bytes;
	double per_file; /* client requests to create, write, commit and read one */
	double idle; /* messages per second and node */
	double moved;
};

static uint64_t backfilled_bytes(void)
{
	uint64_t bytes = 0;

	for_each_server(s) bytes +=
		cfs_service_count(s->node->host.service, CFS_COUNT_BACKFILLED_BYTES);
	return bytes;
}

static double add_node(void)
{
	struct server *s = server_create();
	uint64_t stored = 0;

	for_each_object(o) stored += o->state == OBJECT_LIVE ? o->len * world->shape.copies : 0;
	server_start(s);
	admin_run((struct command){ CFS_MEMBER_ADD, s->index, .with_addr = true });
	settle(false);
	return (double)backfilled_bytes() / ((double)stored / world->n_servers);
}

static bool measure(struct costs *costs)
{
	static uint8_t encoded[CFS_BODY_MAX];
	const struct shape shape = {
		.nodes = costs->nodes, .metadata = 3, .copies = 3, .uniform = true
	};
	uint64_t before;

	world_begin(1, &shape);
	run_for(30 * SECOND); /* Groups that have moved are checked once more for late writes. */
	before = world->counts.messages;
	run_for(IDLE_SECONDS * SECOND);
	costs->idle = (double)(world->counts.messages - before) / IDLE_SECONDS / costs->nodes;
	fill_groups();
	if (!world->failed) {
		costs->per_file =
			(double)world->counts.client_requests / (double)world->counts.reads;
		costs->groups = world->map->pools[CFS_POOL_REPLICATED].n_pgs;
		costs->map_bytes = cfs_map_encode(world->map, encoded);
		costs->moved = add_node();
	}
	return world_end();
}

bool measure_costs(bool report)
{
	struct costs sizes[] = { { .nodes = 5 }, { .nodes = 20 }, { .nodes = NODES_MAX } };
	bool ok = true;

	for (struct costs *c = sizes; c < sizes + CFS_ARRAY_SIZE(sizes); c++) {
		const bool good = measure(c) && c->per_file <= sizes[0].per_file * TOLERANCE &&
				  c->idle <= sizes[0].idle * TOLERANCE && c->moved > 0 &&
				  c->moved <= MOVED_MAX;

		if (report || !good)
			printf("# %2u nodes: %.2f requests per file, %.1f idle messages per node and second, "
			       "%.2f x its share moved to a new node, map of %u groups in %u bytes\n",
			       c->nodes, c->per_file, c->idle, c->moved, c->groups, c->map_bytes);
		ok &= good;
	}
	return ok;
}
