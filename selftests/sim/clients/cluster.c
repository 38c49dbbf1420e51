// SPDX-License-Identifier: MIT
/* cluster.c - see cluster.h. */
#include "selftests/sim/clients/cluster.h"

#include <sys/stat.h>

#include "selftests/sim/clients/damage.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/wrong_state.h"
#include "server/cluster/nodes/membership.h"
#include "server/meta/scrub.h"
#include "server/node/node_i.h"

#define DOWN_OUT_MS 600000u /* the default */
#define COMPACT_MS 3000u
#define PACK_AFTER_MS 300u
#define SATURATED_TURN_NS 300000u

const char *const server_addresses[SERVERS_MAX] = { "127.0.0.1:1", "127.0.0.2:1", "127.0.0.3:1" };
const char *const storage_addresses[STORAGE_NODES] = { "127.0.0.4:1", "127.0.0.5:1" };
unsigned n_servers;

static struct cfs_raft_member members[SERVERS_MAX];

static struct server {
	char name[24]; /* also its state directory */
	struct cfs_sim_node *machine;
	struct cfs_sim_disk *disk;
	struct cfs_node_target target;
	struct cfs_node *node;
	unsigned index;
	bool serving;
	bool disturbed; /* a storage node, by a fault that has not ended */
	struct mount *parted_from; /* by that fault; or NULL */
} servers[SERVERS_MAX + STORAGE_NODES];

static struct server *const storage = servers + SERVERS_MAX;
static bool finalizing;

/* A new cluster takes the level of its first map. */
WRAP(int, cfs_cluster_propose_map, struct cfs_cluster_node *node, struct cfs_map *map,
     enum cfs_level level, uint64_t *ret_index)
{
	if (uses(USE_MIGRATION) && !node->host->map)
		level = CFS_LEVEL_3;
	else if (uses(USE_FINALIZE) && !finalizing)
		level = CFS_LEVEL_SERVED;
	return __real_cfs_cluster_propose_map(node, map, level, ret_index);
}

/* The cluster moves a leader by itself to balance its shards. */
WRAP(void, cfs_raft_log_yield, struct cfs_raft_log *log, uint64_t successor)
{
	note("a shard's leader is moved");
	faults_leader_changes(0);
	__real_cfs_raft_log_yield(log, successor);
}

static void rebuild(void *arg);

static void on_state(void *arg, int err, const char *why)
{
	struct server *server = arg;

	if (err && server->serving && wrong_state_is(server->node->root->meta) &&
	    cfs_meta_is_damaged(server->node->root->meta))
		after(0, rebuild, server);
	else if (err && cfs_sim_node_alive(server->machine))
		fail("%s stops: %s", server->name, why);
	server->serving = !err;
}

static void on_stopped(void *arg)
{
	(void)arg;
}

uint32_t cluster_copies(void)
{
	if (uses(USE_ONE_COPY))
		return 1;
	return uses(USE_STORAGE) ? cfs_min(n_servers, STORAGE_NODES) : n_servers;
}

static const char *address_of(const struct server *server)
{
	return server >= storage ? storage_addresses[server - storage] :
				   server_addresses[server->index];
}

/* A few requests then exceed a mount's fair share, and wait in the leader's queues. */
static bool is_saturated(void)
{
	return world.seed % 8 == 5;
}

static void start_server(struct server *server)
{
	const bool joins = server >= storage;
	const struct cfs_node_params params = {
		.clock = cfs_sim_node_clock(server->machine),
		.net = cfs_sim_node_net(server->machine),
		.listen = address_of(server),
		.state_dir = server->name,
		.targets = &server->target,
		.n_targets = 1,
		.storage = joins,
		.members = joins ? NULL : members,
		.n_members = joins ? 0 : n_servers,
		.join = joins ? server_addresses : NULL,
		.n_join = joins ? n_servers : 0,
		.copies = cluster_copies(),
		.compact_ms = uses(USE_COMPACTION) ? COMPACT_MS : 0,
		.pack_after_ms = uses(USE_PACKING) ? PACK_AFTER_MS : 0,
		.down_out_ms = uses(USE_STORAGE) ? DOWN_OUT_MS : 0,
		.fair_quantum = is_saturated() ? 1 : 0,
		.fair_turn_ns = is_saturated() ? SATURATED_TURN_NS : 0,
		.probe_bytes = 8192,
		.started = on_state,
		.failed = on_state,
		.arg = server,
	};

	server->target = (struct cfs_node_target){ .path = server->name };
	CFS_ASSERT(!cfs_sim_disk_open(server->disk, &server->target.dev));
	CFS_ASSERT(!cfs_node_create(&params, &server->node));
}

static void create_server(unsigned index)
{
	struct cfs_format_params format = { .cluster = "simulated",
					    .target_id = index,
					    .segment_bytes = CFS_MIB };
	struct server *server = &servers[index];
	struct cfs_dev *dev;
	char why[256] = "";

	server->index = index;
	snprintf(server->name, sizeof(server->name), "server%u", index + 1);
	if (server < storage)
		members[index] =
			(struct cfs_raft_member){ .id = index + 1, .address = address_of(server) };
	CFS_ASSERT(!mkdir(server->name, 0700));
	CFS_ASSERT(!cfs_sim_node_create(world.sim, server->name, &server->machine));
	CFS_ASSERT(!cfs_sim_disk_create(server->machine, DISK_BYTES, 4096, &server->disk));
	CFS_ASSERT(!cfs_sim_disk_open(server->disk, &dev));
	if (cfs_store_format(dev, &format, why, sizeof(why)))
		fail("cannot format a disk: %s", why);
	cfs_dev_close(dev);
	cfs_sim_disk_tap(server->disk, damage_misread);
}

bool cluster_serves_from(const struct cfs_sim_disk *disk)
{
	const struct server *server = servers;

	while (server->disk != disk)
		server++;
	return server->serving;
}

void cluster_start(void)
{
	n_servers = uses(USE_SHARDS) || uses(USE_ONE_COPY) || (!uses(USE_KERNEL) && one_in(3)) ?
			    SERVERS_MAX :
			    1;
	if (uses(USE_CODING) || (uses(USE_DOUBTS) && !one_in(4)))
		n_servers = SERVERS_MAX;
	for (unsigned i = 0; i < n_servers; i++)
		create_server(i);
	for (unsigned i = 0; i < n_servers; i++)
		start_server(&servers[i]);
	for (unsigned i = 0; uses(USE_STORAGE) && i < STORAGE_NODES; i++) {
		create_server(SERVERS_MAX + i);
		start_server(&storage[i]);
	}
}

bool cluster_is_whole(void)
{
	for (unsigned i = 0; i < n_servers; i++)
		if (!servers[i].serving)
			return false;
	return true;
}

uint64_t cluster_term(void)
{
	struct cfs_raft_stat stat;

	cfs_raft_log_stat(servers[0].node->root->raft, &stat);
	return stat.term;
}

static void restart(void *arg)
{
	struct server *server = arg;

	note("%s restarts", server->name);
	cfs_sim_node_restart(server->machine);
	/* The machine resets the old connections when their peers retransmit. */
	for (unsigned seat = 0; seat < n_seats; seat++)
		if (mounts[seat]->link == LINK_UP)
			cfs_sim_net_cut(mounts[seat]->machine, server->machine);
	server->disturbed = false;
	start_server(server);
}

static void crash(struct server *server, enum cfs_sim_crash how)
{
	note("%s %s", server->name, how == CFS_SIM_POWER ? "loses power" : "is killed");
	cfs_sim_node_crash(server->machine, how);
	cfs_node_stop(server->node, on_stopped);
	cfs_sim_node_unwind(server->machine);
	cfs_node_abandon(server->node);
	cfs_dev_close(server->target.dev);
	server->serving = false;
	/* A server discards the working copies of its metadata after a reboot. */
	for (unsigned shard = 0; how == CFS_SIM_POWER && shard <= uses(USE_SHARDS); shard++) {
		char path[64];

		snprintf(path, sizeof(path), "%s/shard%u", server->name, shard);
		(void)cfs_meta_discard(path);
	}
}

/* As claudefsd or its service manager does after damage to the state. */
static void rebuild(void *arg)
{
	crash(arg, CFS_SIM_KILL);
	after(between(0, 3 * SECOND), restart, arg);
}

static void set_parted(const struct server *server, bool parted)
{
	note("%s %s its peers", server->name, parted ? "loses" : "reaches");
	for (unsigned i = 0; i < n_servers; i++)
		if (i != server->index)
			cfs_sim_net_partition(server->machine, servers[i].machine, parted);
}

static void rejoin(void *server)
{
	set_parted(server, false);
}

static void disturb(struct server *victim, bool by_partition, uint64_t duration_ns)
{
	if (!victim->serving)
		fail("%s has not started", victim->name);
	if (by_partition) {
		set_parted(victim, true);
		after(duration_ns, rejoin, victim);
	} else {
		crash(victim, one_in(3) ? CFS_SIM_POWER : CFS_SIM_KILL);
		after(duration_ns, restart, victim);
	}
}

static bool leads(const struct server *server)
{
	return server->serving && cfs_node_is_leader(server->node);
}

/* As `claudefs cluster finalize`, which is repeated until it has taken effect. */
void cluster_finalize(void *arg)
{
	finalizing = true;
	for (unsigned i = 0; i < n_servers; i++) {
		struct cfs_node *node = servers[i].node;
		struct cfs_map *map;

		if (!leads(&servers[i]))
			continue;
		if (cfs_meta_level(node->root->meta) == CFS_LEVEL_MAX)
			return;
		note("the cluster is finalized");
		map = cfs_map_copy(node->cluster.host->map);
		CFS_ASSERT(map);
		cfs_membership_propose_at(node->cluster.membership, map, CFS_LEVEL_MAX);
		cfs_map_put(map);
	}
	after(SECOND, cluster_finalize, arg);
}

void cluster_disturb(uint64_t duration_ns)
{
	struct server *victim = &servers[pick(n_servers)];

	for (unsigned i = 0; i < n_servers; i++)
		if (leads(&servers[i]) && !one_in(3))
			victim = &servers[i];
	disturb(victim, n_servers > 1 && one_in(4), duration_ns);
}

void cluster_depose(uint64_t duration_ns)
{
	struct server *victim = servers;

	for (unsigned i = 0; i < n_servers; i++)
		if (leads(&servers[i]))
			victim = &servers[i];
	disturb(victim, n_servers > 1 && !one_in(3), duration_ns);
}

void cluster_reset_connections(const struct mount *mount)
{
	for (unsigned i = 0; i < n_servers; i++)
		cfs_sim_net_cut(mount->machine, servers[i].machine);
}

/* ---- storage nodes ---- */

static bool storage_is_whole(void)
{
	for (unsigned i = 0; i < STORAGE_NODES; i++)
		if (storage[i].disturbed || !storage[i].serving)
			return false;
	return true;
}

static void set_cut_off(struct server *node, bool cut_off)
{
	note("%s %s %s", node->name, cut_off ? "loses" : "reaches",
	     node->parted_from ? cfs_sim_node_name(node->parted_from->machine) : "the network");
	if (node->parted_from)
		cfs_sim_net_partition(node->machine, node->parted_from->machine, cut_off);
	else
		cfs_sim_net_isolate(node->machine, cut_off);
	node->disturbed = cut_off;
}

static void reconnect(void *node)
{
	set_cut_off(node, false);
}

static void stop_for(struct server *server, enum cfs_sim_crash how, uint64_t duration_ns)
{
	crash(server, how);
	server->disturbed = true;
	after(duration_ns, restart, server);
}

bool cluster_disturb_storage(struct mount *mount, uint64_t duration_ns)
{
	enum { KILLED, POWERLESS, ISOLATED, PARTED, KINDS } const kind = pick(KINDS);
	const unsigned spared = one_in(4) ? pick(STORAGE_NODES) : STORAGE_NODES;

	if (!storage_is_whole())
		return false;
	for (unsigned i = 0; i < STORAGE_NODES; i++) {
		const uint64_t own_ns = one_in(3) ? between(0, duration_ns) : duration_ns;

		if (i == spared)
			continue;
		if (kind < ISOLATED) {
			stop_for(&storage[i], kind == KILLED ? CFS_SIM_KILL : CFS_SIM_POWER,
				 own_ns);
			continue;
		}
		storage[i].parted_from = kind == PARTED ? mount : NULL;
		set_cut_off(&storage[i], true);
		after(own_ns, reconnect, &storage[i]);
	}
	return true;
}

bool cluster_cut_power(uint64_t servers_off_ns, uint64_t storage_off_ns)
{
	if (!storage_is_whole())
		return false;
	for (unsigned i = 0; i < n_servers; i++)
		stop_for(&servers[i], CFS_SIM_POWER, servers_off_ns);
	for (unsigned i = 0; i < STORAGE_NODES; i++)
		stop_for(&storage[i], CFS_SIM_POWER, storage_off_ns);
	return true;
}
