// SPDX-License-Identifier: MIT
/* world.c - creates a simulated cluster, advances its time, and counts its messages. */
#include "bucket.h"

#include "selftests/lib/c/raft_check.h"

#include <stdarg.h>

#define SCRUB_MS 10000u

struct world *world;
bool tracing;

static CFS_PRINTF(1, 0) void print_line(const char *format, va_list args)
{
	printf("# seed %" PRIu64 " at %" PRIu64 " ms: ", world->seed, (uint64_t)(now() / MS));
	vprintf(format, args);
	putchar('\n');
	fflush(stdout);
}

void fail(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (!world->failed)
		print_line(format, args);
	va_end(args);
	world->failed = true;
}

void trace(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (tracing)
		print_line(format, args);
	va_end(args);
}

void run_for(uint64_t ns)
{
	const uint64_t end_ns = now() + ns;

	while (now() < end_ns && !world->failed)
		cfs_sim_run(world->sim, cfs_min(end_ns, now() + 100 * MS));
}

bool run_until(bool (*condition)(void), uint64_t limit_ns)
{
	const uint64_t end_ns = now() + limit_ns;

	while (!world->failed && now() < end_ns) {
		if (condition())
			return true;
		run_for(250 * MS);
	}
	return false;
}

struct server *leader(void)
{
	for_each_server(s)
	{
		if (is_reachable(s) && cfs_node_is_leader(s->node))
			return s;
	}
	return NULL;
}

struct server *leader_of(uint32_t shard)
{
	for_each_server(s)
	{
		const struct cfs_member *m = is_reachable(s) ? member_of(s, shard) : NULL;

		if (m && cfs_replica_leads(&m->replica))
			return s;
	}
	return NULL;
}

void follow_map(void)
{
	for_each_server(s)
	{
		struct cfs_map *map = s->node ? s->node->host.map : NULL;

		if (!map || (world->map && map->epoch <= world->map->epoch))
			continue;
		cfs_map_put(world->map);
		world->map = cfs_map_get(map);
		trace("map %" PRIu64 " has %u moves", map->epoch, map->n_moves);
	}
}

static void count_message(const struct cfs_sim_node *from, const struct cfs_send *send)
{
	const uint16_t opcode = cfs_le16_to_cpu(send->hdr.opcode);
	struct cfs_obj_write_req pull;

	world->counts.messages++;
	if (send->hdr.flags & CFS_MSG_REPLY)
		return;
	world->counts.requests[opcode % OPCODES]++;
	world->counts.client_requests += cfs_sim_node_name(from)[0] == 'c' &&
					 opcode != CFS_OP_HEARTBEAT && opcode != CFS_OP_HELLO;
	if (world->on_request)
		world->on_request(from, opcode);
	if (opcode == CFS_OP_OBJ_PULL && world->on_pull) {
		memcpy(&pull, send->body, sizeof(pull));
		world->on_pull(cfs_oid_pg(&pull.oid));
	}
}

void world_create(uint64_t seed, const struct shape *shape)
{
	world = calloc(1, sizeof(*world));
	CFS_ASSERT(world && !cfs_sim_create(seed, NULL, &world->sim));
	world->seed = seed;
	world->shape = *shape;
	world->bucket = shape->s3 ? bucket_new(shape->s3) : NULL;
	world->down_out_ms = 2000 + pick(4000);
	world->scrub_ms = shape->uniform ? 0 : SCRUB_MS;
	/* A low rate keeps recoveries going until the next event. */
	world->background_rate =
		shape->uniform || shape->gentle || pick(2) ? 0 : 256u << (10 + pick(4));
	trace("%u nodes, %u with metadata, %u copies, %u racks", shape->nodes, shape->metadata,
	      shape->copies, shape->racks);
	cfs_sim_net_tap(world->sim, count_message);
	for (unsigned i = 0; i < shape->nodes; i++)
		server_create();
}

void world_begin(uint64_t seed, const struct shape *shape)
{
	world_create(seed, shape);
	for_each_server(s) server_start(s);
	watch_start();
	for (unsigned i = shape->metadata; i < shape->nodes; i++)
		admin_run((struct command){ CFS_MEMBER_ADD, i, .with_addr = true });
	settle(false);
	for (unsigned i = 0; i < CLIENTS; i++)
		client_start(&world->clients[i], i);
}

bool world_end(void)
{
	const bool ok = !world->failed;

	for (unsigned i = 0; i < CLIENTS; i++)
		client_reset(&world->clients[i]);
	for_each_server(s) server_destroy(s);
	cfs_raft_check_end();
	cfs_sim_destroy(world->sim);
	bucket_free(world->bucket);
	cfs_map_put(world->map);
	free(world);
	world = NULL;
	return ok;
}
