// SPDX-License-Identifier: MIT
/* gray.c - each fault is named, avoided and forgotten in time, and `healthy` means progress. */
#include "gray.h"

#include "server/cluster/stop_check.h"

#define DISK_BYTES (32u << 20)
#define NAMED_NS (30 * SECOND)
#define AVOIDED_NS (30 * SECOND)
#define RECOVERED_NS (150 * SECOND)
#define HEALTHY_NS (30 * SECOND)
#define OVERFLOW_PPM 100000u
#define COMMITS_MIN 20u /* that show that the clients work */

static struct {
	struct gray_fault fault;
	uint64_t commits, blocked;
	bool stalled;
	int stop_status;
	const struct server *stopping;
	char summary[128];
	struct progress {
		uint64_t since_ns, commits, epoch, scrubs[SERVERS_MAX];
	} healthy;
} gray;

const char *gray_summary(void)
{
	return gray.summary;
}

/* ---- at all times ---- */

static struct progress take_progress(void)
{
	struct progress p = { now(), world->counts.commits, world->map->epoch, { 0 } };

	for_each_server(s) p.scrubs[s->index] =
		cfs_service_scrub_passes(s->node->host.service) +
		cfs_service_count(s->node->host.service, CFS_COUNT_SCRUBBED);
	return p;
}

static bool has_dirty_group(void)
{
	for (const struct cfs_map_pool *p = world->map->pools; p < world->map->pools + CFS_POOLS;
	     p++)
		if (p->n_pgs && memchr(p->dirty, true, p->n_pgs))
			return true;
	return false;
}

static void check_progress(void)
{
	const struct progress *then = &gray.healthy, current = take_progress();

	if (!leader() || !says_healthy(leader()) || !then->since_ns) {
		gray.healthy = current;
		return;
	}
	if (now() < then->since_ns + HEALTHY_NS)
		return;
	if (current.commits < then->commits + COMMITS_MIN)
		fail("the cluster is healthy, but writes do not complete");
	if (current.epoch == then->epoch && has_dirty_group())
		fail("the cluster is healthy, but its groups stay dirty");
	for_each_server(s)
	{
		if (current.scrubs[s->index] == then->scrubs[s->index])
			fail("the cluster is healthy, but node %u does not scrub", s->index);
	}
	gray.healthy = current;
}

/* Once the server knows that writes hang, it must make no blocking one. */
static void check_blocking(void)
{
	const struct gray_fault *f = &gray.fault;
	struct cfs_target_status target;
	uint64_t blocked;

	if (!f->server)
		return;
	blocked = cfs_sim_disk_blocked(f->server->disks[f->disk]);
	if (gray.stalled && blocked != gray.blocked)
		fail("node %u blocks on a disk that it knows to hang", f->server->index);
	cfs_service_status(f->server->node->host.service, f->disk, &target);
	gray.stalled = atomic_load(&target.drive->stalled);
	gray.blocked = blocked;
}

static void watch(void *arg)
{
	if (world->workload == WORK_NONE)
		return;
	cfs_sim_at(world->sim, now() + SECOND, watch, arg);
	follow_map();
	check_progress();
	check_blocking();
}

/* ---- an episode ---- */

static bool is_named(void)
{
	return gray_is_named(&gray.fault);
}

static bool raises_alarm(void)
{
	return gray_has_alarm();
}

static bool clients_have_worked(void)
{
	return world->counts.commits >= gray.commits + COMMITS_MIN;
}

/* With two copies, every group may have the node that is alone in its rack. */
static bool can_write_without(const struct gray_fault *f)
{
	const struct cfs_map *map = world->map;
	const struct cfs_map_pool *pool = &map->pools[CFS_POOL_REPLICATED];

	for (uint32_t row = 0; row < pool->n_pgs; row++) {
		uint32_t sound = 0;

		for (uint32_t slot = 0; slot < pool->width; slot++)
			sound += !gray_impairs(
				f, map->targets[pool->rows[row * pool->width + slot]].id);
		if (sound >= cfs_map_write_quorum(map, CFS_POOL_REPLICATED))
			return true;
	}
	return false;
}

static bool is_avoided(void)
{
	const struct gray_fault *f = &gray.fault;
	const struct server *s = leader();

	follow_map();
	for (const struct cfs_target *t = world->map->targets;
	     t < world->map->targets + world->map->n_targets; t++)
		if (gray_impairs(f, t->id) && t->up == can_write_without(f))
			return false;
	if (f->kind <= GRAY_SLOW_DISK)
		return s && !gray_impairs(f, s->index);
	return s && s != f->server && (f->kind != GRAY_CUT_LINK || s != f->other);
}

static bool has_recovered(void)
{
	return leader() && says_healthy(leader()) && !raises_alarm();
}

static bool stop_is_decided(void)
{
	struct cfs_cluster_node *cluster = leader() ? &leader()->node->cluster : NULL;
	const char *why;

	gray.stop_status =
		cluster ? cfs_stop_check(cluster,
					 cfs_map_node(cluster->host->map, gray.stopping->index),
					 &why) :
			  EAGAIN;
	return gray.stop_status != EAGAIN;
}

/* Right after the fault has begun, when only a test of the parts can reveal it. */
static void ask_to_stop(const struct gray_fault *f)
{
	const struct server *s = &world->servers[pick(world->shape.metadata)];
	const bool hangs = f->kind <= GRAY_HUNG_DISK && gray_impairs(f, f->server->index);
	const bool is_cut = f->kind == GRAY_CUT_LINK && is_metadata(f->other) && s != f->other;

	gray.stopping = s;
	if (world->shape.metadata != 3 || !is_metadata(f->server) || s == f->server ||
	    !(hangs || is_cut || f->kind == GRAY_NO_LARGE))
		return;
	if (run_until(stop_is_decided, NAMED_NS / 2) && !gray.stop_status &&
	    cfs_map_target(leader()->node->host.map, s->index)->up)
		fail("ok-to-stop approves node %u, though the quorum then needs node %u", s->index,
		     f->server->index);
}

static void run_episode(void)
{
	struct gray_fault *f = &gray.fault;
	const size_t len = strlen(gray.summary);
	uint64_t began_ns;

	run_for(pick(5000) * MS);
	*f = gray_choose();
	gray.stalled = false;
	snprintf(gray.summary + len, sizeof(gray.summary) - len, ", %s", gray_names[f->kind]);
	world->counts.faults++;
	gray_set(f, true);
	began_ns = now();
	ask_to_stop(f);
	if (!run_until(is_named, began_ns + NAMED_NS - now()))
		fail("health does not name the %s of node %u: %s", gray_names[f->kind],
		     f->server->index, gray_report());
	if (!run_until(is_avoided, AVOIDED_NS))
		fail("the %s of node %u is not avoided: %s", gray_names[f->kind], f->server->index,
		     gray_report());
	gray.commits = world->counts.commits;
	if (!run_until(clients_have_worked, AVOIDED_NS))
		fail("work does not resume after the %s", gray_names[f->kind]);
	run_for(pick(10000) * MS);
	gray_set(f, false);
	if (!run_until(has_recovered, RECOVERED_NS))
		fail("the cluster does not recover from the %s: %s", gray_names[f->kind],
		     gray_report());
}

/* A queue that overflows now and then is no fault. */
static void run_without_fault(uint64_t span_ns)
{
	struct cfs_sim_node *machine = world->servers[pick(world->n_servers)].machine;

	cfs_sim_net_port(machine, &(struct cfs_sim_port){ .overflow_ppm = OVERFLOW_PPM });
	if (run_until(raises_alarm, span_ns))
		fail("an alarm without a fault: %s", gray_report());
	cfs_sim_net_port(machine, &(struct cfs_sim_port){ 0 });
}

static bool is_clean(void)
{
	follow_map();
	return !has_dirty_group() && has_recovered();
}

void scenario_gray(uint64_t seed, unsigned nodes)
{
	struct shape shape = storm_shape(seed, nodes ? nodes : 3 + (unsigned)(seed % 5));

	shape.copies = cfs_max(shape.copies, 2u);
	shape.gentle = true;
	shape.disk_bytes = DISK_BYTES;
	memset(&gray, 0, sizeof(gray));
	world_begin(seed, &shape);
	if (world->failed)
		return;
	world->workload = WORK_MIXED;
	watch(NULL);
	run_without_fault(seed % 4 ? 5 * SECOND : HEALTHY_NS + 2 * SECOND);
	for (unsigned i = 0; i <= !(seed % 3) && !world->failed; i++) {
		/* Otherwise a target may rightly stay in service for the sake of its data. */
		if (!run_until(is_clean, RECOVERED_NS))
			fail("the groups do not become clean");
		run_episode();
	}
	dismiss_clients();
	settle(seed % 4 == 1);
	verify_stored_bytes();
}
