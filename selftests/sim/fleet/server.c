// SPDX-License-Identifier: MIT
/* server.c - a simulated node's disks, its start and its crash. */
#include "bucket.h"

#include "selftests/lib/c/raft_check.h"
#include "server/cluster/nodes/mark_file.h"
#include "server/meta/db/proof.h"
#include "server/node/sharding/runner_i.h"
#include "server/target/service_i.h"

#include <ftw.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#define DISK_BYTES (64u << 20)
#define PROBE_BYTES 8192u

void server_format_as(struct server *s, struct cfs_sim_disk *disk,
		      const struct cfs_format_params *params)
{
	struct cfs_dev *dev;
	char why[256];

	if (!cfs_sim_node_alive(s->machine))
		cfs_sim_node_restart(s->machine);
	CFS_ASSERT(!cfs_sim_disk_open(disk, &dev));
	if (cfs_store_format(dev, params, why, sizeof(why)))
		fail("cannot format: %s", why);
	cfs_dev_close(dev);
}

void server_format(struct server *s, unsigned disk)
{
	const struct cfs_format_params params = { .cluster = "fleet",
						  .target_id = s->index + disk * DISK_ID_STEP,
						  .label_time_ns = now() + 1,
						  .segment_bytes = 1u << 20 };

	server_format_as(s, s->disks[disk], &params);
	truth_forget_rot(params.target_id);
	cfs_raft_check_replace_disk(params.target_id + 1ULL);
}

void server_add_disk(struct server *s)
{
	const uint32_t least = world->shape.disk_bytes ? world->shape.disk_bytes : DISK_BYTES;
	const unsigned disk = s->n_disks++;

	s->disk_bytes[disk] = least + (world->shape.uniform ? 0 : pick(3) * least / 2);
	CFS_ASSERT(!cfs_sim_disk_create(s->machine, s->disk_bytes[disk], 4096, &s->disks[disk]));
	server_format(s, disk);
}

/* Its name appears in reports, so a replay gets the same one. */
static void create_state_directory(struct server *s)
{
	static char names[SERVERS_MAX][sizeof(s->dir)];
	char *name = names[s->index];

	if (!name[0] || mkdir(name, 0700)) {
		snprintf(name, sizeof(s->dir), "/dev/shm/claudefs-fleet.XXXXXX");
		CFS_ASSERT(mkdtemp(name));
	}
	memcpy(s->dir, name, sizeof(s->dir));
}

void server_create_machine(struct server *s)
{
	CFS_ASSERT(!cfs_sim_node_create(world->sim, s->addr, &s->machine));
	if (is_metadata(s) || world->shape.search)
		create_state_directory(s);
}

struct server *server_create(void)
{
	struct server *s = &world->servers[world->n_servers];

	s->index = world->n_servers++;
	snprintf(s->addr, sizeof(s->addr), "s%u:1", s->index);
	if (world->shape.racks)
		snprintf(s->rack, sizeof(s->rack), "r%hhu", (uint8_t)pick(world->shape.racks));
	server_create_machine(s);
	for_each_server(other)
	{
		if (other->isolated)
			cfs_sim_net_partition(s->machine, other->machine, true);
	}
	if (is_metadata(s)) {
		world->members[s->index] =
			(struct cfs_raft_member){ .id = s->index + 1, .address = s->addr };
		world->join[s->index] = s->addr;
	}
	server_add_disk(s);
	if (!world->shape.uniform && !pick(4) != world->shape.two_disks)
		server_add_disk(s);
	return s;
}

static void on_failed(void *arg, int err, const char *why)
{
	struct server *s = arg;

	if (!cfs_sim_node_alive(s->machine) || (s->has_damaged_state && strstr(why, "is damaged")))
		return;
	if (s->may_refuse)
		trace("node %u refuses: %s", s->index, why);
	else
		fail("node %u gives up: %s (%d)", s->index, why, err);
	s->refused = s->may_refuse;
	s->serving &= !s->refused;
}

static void on_started(void *arg, int err, const char *why)
{
	struct server *s = arg;

	if (err)
		on_failed(s, err, why);
	s->serving = !err;
}

void server_start(struct server *s)
{
	struct cfs_node_params p = { .data = &s->data,
				     .n_data = (world->seed + s->index) % 8 != 7,
				     .storage = !is_metadata(s),
				     .rack = s->rack,
				     .listen = s->addr,
				     .state_dir = s->dir,
				     .targets = s->targets,
				     .n_targets = s->n_wired ? s->n_wired : s->n_disks,
				     .members = world->members,
				     .n_members = is_founder(s) ? world->shape.metadata : 0,
				     .join = world->join,
				     .n_join = is_founder(s) ? 0 : world->shape.metadata,
				     .copies = world->shape.copies,
				     .erasure = true,
				     .down_out_ms = world->down_out_ms,
				     .background_rate = world->background_rate,
				     .split_slots = world->split_slots,
				     .probe_bytes = PROBE_BYTES,
				     .lease_ms = LEASE_MS,
				     .scrub_ms = world->scrub_ms,
				     .shard_free_bytes = SHARD_FREE_BYTES,
				     .no_compact = !world->shape.compacts,
				     .started = on_started,
				     .failed = on_failed,
				     .arg = s };

	if (s->node || s->lost || s->removed)
		return;
	trace("node %u starts", s->index);
	if (!cfs_sim_node_alive(s->machine))
		cfs_sim_node_restart(s->machine);
	for (s->n_targets = 0; s->n_targets < p.n_targets; s->n_targets++) {
		struct cfs_sim_disk *disk = (s->n_wired ? s->wired : s->disks)[s->n_targets];
		struct cfs_node_target *t = &s->targets[s->n_targets];

		*t = (struct cfs_node_target){ .path = s->addr,
					       .reactor = p.n_data &&
							  (p.storage || !(s->may_refuse ||
									  disk == s->disks[0])) };
		CFS_ASSERT(!disk || !cfs_sim_disk_open(disk, &t->dev));
	}
	if (world->bucket && (is_metadata(s) || s->index % 2 || world->shape.search)) {
		p.bucket = bucket_for(s);
		p.s3 = world->bucket->policy;
	}
	p.clock = cfs_sim_node_clock(s->machine);
	p.net = cfs_sim_node_net(s->machine);
	s->data = (struct cfs_reactor_seams){ p.clock, p.net };
	CFS_ASSERT(!cfs_node_create(&p, &s->node));
}

static void on_stopped(void *arg)
{
	(void)arg;
}

static void discard_state(const struct server *s)
{
	char shard[sizeof(s->dir) + 8];

	snprintf(shard, sizeof(shard), "%s/shard0", s->dir);
	(void)cfs_meta_discard(shard);
	rmdir(shard);
}

static void discard_added_shards(const struct server *s)
{
	char pattern[sizeof(s->dir) + 24];
	glob_t found;

	snprintf(pattern, sizeof(pattern), "%s/member-*/shard*", s->dir);
	if (!s->dir[0] || glob(pattern, GLOB_ONLYDIR, NULL, &found))
		return;
	for (size_t i = 0; i < found.gl_pathc; i++)
		(void)cfs_meta_discard(found.gl_pathv[i]);
	globfree(&found);
}

void server_empty_state(const struct server *s)
{
	char path[sizeof(s->dir) + 8];

	if (!is_metadata(s))
		return;
	snprintf(path, sizeof(path), "%s/shard0", s->dir);
	cfs_meta_drop_set_aside(path);
	discard_state(s);
	snprintf(path, sizeof(path), "%s/" CFS_MARK_FILE, s->dir);
	unlink(path);
}

void server_crash(struct server *s, enum cfs_sim_crash how)
{
	if (s->node) {
		trace("node %u %s", s->index, how == CFS_SIM_POWER ? "loses power" : "is killed");
		follow_map();
		cfs_sim_node_crash(s->machine, how);
		cfs_node_stop(s->node, on_stopped);
		cfs_sim_node_unwind(s->machine);
		cfs_node_abandon(s->node);
		bucket_release(s);
		for (unsigned i = 0; i < s->n_targets; i++)
			cfs_dev_close(s->targets[i].dev);
	}
	s->node = NULL;
	s->serving = false;
	if (how == CFS_SIM_POWER && is_metadata(s))
		discard_state(s);
	if (how == CFS_SIM_POWER) {
		discard_added_shards(s);
		s->has_damaged_state = false;
	}
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	(void)st;
	(void)type;
	(void)at;
	return remove(path);
}

void server_destroy(struct server *s)
{
	server_crash(s, CFS_SIM_KILL);
	if (s->dir[0])
		nftw(s->dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
}

static struct cfs_store *store_on(const struct server *s, uint32_t target)
{
	const struct cfs_local_target *t =
		s->serving ? cfs_reactor_target(cfs_service_main(s->node->host.service), target) :
			     NULL;

	return t ? t->store : NULL;
}

struct cfs_store *store_of(uint32_t target)
{
	struct cfs_store *store = store_on(server_of(target), target);

	for (unsigned i = 0; !store && world->shape.two_disks && i < world->n_servers; i++)
		store = store_on(&world->servers[i], target); /* the operator may have moved it */
	return store;
}

struct cfs_member *member_of(const struct server *s, uint32_t shard)
{
	struct cfs_runner *runner;

	if (!s->serving)
		return NULL;
	if (!shard)
		return is_metadata(s) ? &s->node->member : NULL;
	runner = cfs_agent_runner(s->node->agent, shard);
	return runner ? &runner->member : NULL;
}
