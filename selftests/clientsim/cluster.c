// SPDX-License-Identifier: MIT
/* cluster.c - see cluster.h. */
#include "selftests/clientsim/cluster.h"

#include <sys/stat.h>

#include "selftests/clientsim/faults.h"
#include "server/node/node_i.h"

const char *const server_addresses[SERVERS_MAX] = { "127.0.0.1:1", "127.0.0.2:1", "127.0.0.3:1" };
unsigned n_servers;

static struct cfs_raft_member members[SERVERS_MAX];

static struct server {
	unsigned index;
	char name[24]; /* also its state directory */
	struct cfs_sim_node *machine;
	struct cfs_sim_disk *disk;
	struct cfs_node_target target;
	struct cfs_node *node;
	bool serving;
} servers[SERVERS_MAX];

/* A new cluster takes the level of its first map. */
WRAP(int, cfs_cluster_propose_map, void *node, struct cfs_map *map, enum cfs_level level,
     uint64_t *ret_index)
{
	return __real_cfs_cluster_propose_map(node, map, uses(USE_LEVEL_3) ? CFS_LEVEL_3 : level,
					      ret_index);
}

/* The cluster moves a leader by itself to balance its shards. */
WRAP(void, cfs_raft_log_yield, struct cfs_raft_log *log, uint64_t successor)
{
	note("a shard's leader is moved");
	faults_leader_changes(0);
	__real_cfs_raft_log_yield(log, successor);
}

static void on_state(void *arg, int err, const char *why)
{
	struct server *server = arg;

	if (err && cfs_sim_node_alive(server->machine))
		fail("%s stops: %s", server->name, why);
	server->serving = !err;
}

static void on_stopped(void *arg)
{
	(void)arg;
}

static void start_server(struct server *server)
{
	const struct cfs_node_params params = {
		.clock = cfs_sim_node_clock(server->machine),
		.net = cfs_sim_node_net(server->machine),
		.listen = server_addresses[server->index],
		.state_dir = server->name,
		.targets = &server->target,
		.n_targets = 1,
		.members = members,
		.n_members = n_servers,
		.copies = uses(USE_ONE_COPY) ? 1 : n_servers,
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
	members[index] =
		(struct cfs_raft_member){ .id = index + 1, .address = server_addresses[index] };
	CFS_ASSERT(!mkdir(server->name, 0700));
	CFS_ASSERT(!cfs_sim_node_create(world.sim, server->name, &server->machine));
	CFS_ASSERT(!cfs_sim_disk_create(server->machine, DISK_BYTES, 4096, &server->disk));
	CFS_ASSERT(!cfs_sim_disk_open(server->disk, &dev));
	if (cfs_store_format(dev, &format, why, sizeof(why)))
		fail("cannot format a disk: %s", why);
	cfs_dev_close(dev);
}

void cluster_start(void)
{
	n_servers = uses(USE_SHARDS) || uses(USE_ONE_COPY) || one_in(3) ? SERVERS_MAX : 1;
	for (unsigned i = 0; i < n_servers; i++)
		create_server(i);
	for (unsigned i = 0; i < n_servers; i++)
		start_server(&servers[i]);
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
		cfs_meta_discard(path);
	}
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

void cluster_disturb(uint64_t duration_ns)
{
	struct server *victim = &servers[pick(n_servers)];

	for (unsigned i = 0; i < n_servers; i++)
		if (servers[i].serving && cfs_node_is_leader(servers[i].node) && !one_in(3))
			victim = &servers[i];
	if (!victim->serving)
		fail("%s has not started", victim->name);
	if (n_servers > 1 && one_in(4)) {
		set_parted(victim, true);
		after(duration_ns, rejoin, victim);
	} else {
		crash(victim, one_in(3) ? CFS_SIM_POWER : CFS_SIM_KILL);
		after(duration_ns, restart, victim);
	}
}
