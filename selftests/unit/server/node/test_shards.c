// SPDX-License-Identifier: MIT
/* lane: long */
/*
 * test_shards.c - added shards on simulated nodes: their life cycle under power cuts and lost disks,
 * and that their members behave like those of shard 0.
 */
#include <errno.h>
#include <ftw.h>
#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "server/cluster/shards/coordinator_i.h"
#include "base/version.h"
#include "server/meta/shards.h"
#include "server/node/node_i.h"
#include "server/node/sharding/runner_i.h"
#include "server/store/journals.h"
#include "server/store/store_i.h"
#include "selftests/lib/sim/sim.h"

#define SERVERS 4u
#define VOTERS 3u
#define STORAGE (&servers[VOTERS])
#define DOWN_OUT_MS 20000u
#define DISK_BYTES (256u << 20)
#define ELECTIONS_MAX 4u
#define WAIT_STEPS 1200u

static struct cfs_sim *sim;
static struct cfs_raft_member members[SERVERS];
static struct server {
	char addr[16], dir[64];
	struct cfs_sim_node *machine;
	struct cfs_sim_disk *disk;
	struct cfs_node_target target;
	struct cfs_node *node;
} servers[SERVERS];

static void on_event(void *arg, int err, const char *why)
{
	const struct server *s = arg;

	if (err && cfs_sim_node_alive(s->machine))
		fail_msg("%s: %s", s->addr, why);
}

static void on_stopped(void *arg)
{
	(void)arg;
}

static void start(struct server *s)
{
	static const char *const join[VOTERS] = { "s0:1", "s1:1", "s2:1" };
	struct cfs_node_params p = { .listen = s->addr,
				     .state_dir = s->dir,
				     .targets = &s->target,
				     .n_targets = 1,
				     .members = members,
				     .n_members = s == STORAGE ? 0 : VOTERS,
				     .storage = s == STORAGE,
				     .join = join,
				     .n_join = s == STORAGE ? VOTERS : 0,
				     .copies = 2,
				     .down_out_ms = DOWN_OUT_MS,
				     .no_compact = true,
				     .lease_ms = 1000,
				     .log_trailing = 1,
				     .started = on_event,
				     .failed = on_event,
				     .arg = s };

	if (!cfs_sim_node_alive(s->machine))
		cfs_sim_node_restart(s->machine);
	p.clock = cfs_sim_node_clock(s->machine);
	p.net = cfs_sim_node_net(s->machine);
	assert_int_equal(cfs_sim_disk_open(s->disk, &s->target.dev), 0);
	assert_int_equal(cfs_node_create(&p, &s->node), 0);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	(void)st;
	(void)type;
	return at->level ? remove(path) : 0;
}

/* The states are lost, so the next start needs the journals and the checkpoints. */
static void cut_power(struct server *s)
{
	cfs_sim_node_crash(s->machine, CFS_SIM_POWER);
	cfs_node_stop(s->node, on_stopped);
	cfs_sim_node_unwind(s->machine);
	cfs_node_abandon(s->node);
	cfs_dev_close(s->target.dev);
	s->node = NULL;
	assert_int_equal(nftw(s->dir, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0);
}

static void new_disk(struct server *s)
{
	const struct cfs_format_params format = { .cluster = "shards",
						  .target_id = (uint32_t)(s - servers),
						  .segment_bytes = 4u << 20,
						  .label_time_ns =
							  cfs_sim_now(sim) + CFS_NSEC_PER_SEC };
	struct cfs_dev *dev;
	char why[256];

	if (!cfs_sim_node_alive(s->machine))
		cfs_sim_node_restart(s->machine);
	assert_int_equal(cfs_sim_disk_create(s->machine, DISK_BYTES, 4096, &s->disk), 0);
	assert_int_equal(cfs_sim_disk_open(s->disk, &dev), 0);
	assert_int_equal(cfs_store_format(dev, &format, why, sizeof(why)), 0);
	cfs_dev_close(dev);
}

static void run_ms(uint64_t ms)
{
	cfs_sim_run(sim, cfs_sim_now(sim) + ms * CFS_NSEC_PER_MSEC);
}

#define AWAIT(condition)                                     \
	for (unsigned waited = 0; !(condition); run_ms(100)) \
	assert_in_range(waited++, 0, WAIT_STEPS)

static struct cfs_node *root(void)
{
	for (const struct server *s = servers; s < servers + SERVERS; s++)
		if (s->node && cfs_node_is_leader(s->node))
			return s->node;
	return NULL;
}

static const struct cfs_shard_entry *entry(uint32_t shard)
{
	AWAIT(root());
	return &root()->cluster.coordinator->table.shards[shard];
}

static uint32_t ask(const struct cfs_member_req *req)
{
	char why[CFS_MEMBER_WHY_MAX];

	return root() ? cfs_members_change(&root()->cluster, req, why) : EAGAIN;
}

static uint32_t command(uint32_t action, uint64_t id, uint32_t value)
{
	const struct cfs_member_req req = { .action = action, .member = id + 1, .value = value };
	uint32_t status;

	AWAIT((status = ask(&req)) != EAGAIN);
	return status;
}

static struct cfs_replica *replica_on(const struct server *s, uint32_t shard)
{
	struct cfs_runner *r = s->node ? cfs_agent_runner(s->node->agent, shard) : NULL;

	if (s->node && !shard)
		return s->node->root->shard ? s->node->root : NULL;
	return r ? &r->member.replica : NULL;
}

static struct server *leader_of(uint32_t shard)
{
	for (struct server *s = servers; s < servers + SERVERS; s++)
		if (replica_on(s, shard) && cfs_shard_knows_sessions(replica_on(s, shard)->shard))
			return s;
	return NULL;
}

static uint64_t applied(const struct cfs_replica *r)
{
	struct cfs_raft_stat stat;

	cfs_raft_log_stat(r->raft, &stat);
	return stat.applied;
}

static bool is_whole(uint32_t shard)
{
	const struct cfs_shard_entry *e = entry(shard);
	bool whole = e->state == CFS_SHARD_ACTIVE && e->n_members == 3 && leader_of(shard);

	for (uint64_t i = 0; whole && i < e->n_members; i++) {
		const struct cfs_replica *r = replica_on(&servers[e->members[i].target], shard);

		whole = r &&
			cfs_coordinator_condition(root()->cluster.coordinator, shard, i) >=
				MEMBER_FOLLOWER &&
			applied(r) == cfs_raft_log_last(replica_on(leader_of(shard), shard)->raft);
	}
	return whole;
}

static void add_shard(uint32_t shard)
{
	assert_int_equal(command(CFS_MEMBER_SHARD_ADD, cfs_sim_now(sim), 3), 0);
	AWAIT(is_whole(shard));
}

/* Commits changes to shard 1. Return: the last owner id that they have allocated. */
static uint64_t take_mover(void)
{
	const struct cfs_replica *r;
	uint64_t before;

	AWAIT(leader_of(1));
	r = replica_on(leader_of(1), 1);
	for (unsigned i = 0; i < 2 * ELECTIONS_MAX; i++) {
		before = cfs_meta_mover(r->meta);
		assert_int_equal(cfs_shard_propose(r->shard, CFS_LOG_MOVER, NULL, 0), 0);
		AWAIT(cfs_meta_mover(r->meta) != before);
	}
	return cfs_meta_mover(r->meta);
}

/* Each new leader takes another one. */
static void assert_mover(uint64_t mover)
{
	AWAIT(is_whole(1));
	for (unsigned i = 0; i < 3; i++)
		assert_in_range(
			cfs_meta_mover(replica_on(&servers[entry(1)->members[i].target], 1)->meta),
			mover, mover + ELECTIONS_MAX);
}

/* Of added shards. */
static unsigned journals_on(const struct server *s)
{
	uint32_t groups[CFS_DISK_VOTE_GROUPS];

	AWAIT(s->node->host.phase == CFS_HOST_SERVING);
	return cfs_store_journals(cfs_service_store(s->node->host.service, 0), groups) -
	       !s->node->host.p.storage;
}

static int set_up(void **state)
{
	struct cfs_member_req admit = { .action = CFS_MEMBER_ADD, .addr = "s3:1" };

	(void)state;
	assert_int_equal(cfs_sim_create(1, NULL, &sim), 0);
	for (uint32_t id = 0; id < SERVERS; id++) {
		struct server *s = &servers[id];

		snprintf(s->addr, sizeof(s->addr), "s%u:1", id);
		snprintf(s->dir, sizeof(s->dir), "/dev/shm/claudefs-shards.XXXXXX");
		assert_non_null(mkdtemp(s->dir));
		members[id] = (struct cfs_raft_member){ .id = id + 1, .address = s->addr };
		s->target.path = s->addr;
		assert_int_equal(cfs_sim_node_create(sim, s->addr, &s->machine), 0);
		new_disk(s);
	}
	for (unsigned i = 0; i < SERVERS; i++)
		start(&servers[i]);
	AWAIT(!ask(&admit));
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (struct server *s = servers; s < servers + SERVERS; s++) {
		if (s->node)
			cut_power(s);
		assert_int_equal(rmdir(s->dir), 0);
	}
	cfs_sim_destroy(sim);
	return 0;
}

static void restart_all(void)
{
	for (unsigned i = 0; i < SERVERS; i++)
		cut_power(&servers[i]);
	for (unsigned i = 0; i < SERVERS; i++)
		start(&servers[i]);
}

static void test_checkpoints_and_power_cuts(void **state)
{
	uint64_t last = 0;

	(void)state;
	add_shard(1);
	assert_int_equal(cfs_shard_of(take_mover()), 1);
	/* The others drop the entries that it misses, so it has to fetch a checkpoint. */
	cut_power(STORAGE);
	last = take_mover();
	for (unsigned i = 0; i < VOTERS; i++)
		cfs_node_checkpoint(servers[i].node);
	run_ms(3000);
	start(STORAGE);
	assert_mover(last);
	assert_true(replica_on(STORAGE, 1)->restore_bytes > 0);
	restart_all();
	assert_mover(last);
}

static void test_lost_members_are_replaced(void **state)
{
	uint64_t mover, member;

	(void)state;
	add_shard(1);
	mover = take_mover();
	member = replica_on(STORAGE, 1)->member;
	cut_power(STORAGE);
	new_disk(STORAGE);
	start(STORAGE);
	assert_mover(mover);
	assert_null(cfs_shard_member(entry(1), member));

	assert_non_null(replica_on(&servers[0], 1));
	cut_power(&servers[0]);
	assert_mover(mover);
	start(&servers[0]);
	AWAIT(!journals_on(&servers[0]));
	assert_null(replica_on(&servers[0], 1));
}

static void test_no_quorum_changes_nothing(void **state)
{
	struct cfs_shard_entry before;
	uint64_t mover;

	(void)state;
	add_shard(1);
	mover = take_mover();
	before = *entry(1);
	cut_power(STORAGE);
	run_ms(6000);
	assert_int_equal(cfs_coordinator_depends_on(root()->cluster.coordinator, NULL, 0), 1);
	cut_power(&servers[0]);
	run_ms(2ull * DOWN_OUT_MS);
	assert_memory_equal(entry(1)->members, before.members, sizeof(before.members));
	assert_int_equal(command(CFS_MEMBER_SHARD_REMOVE, 1, 0), EHOSTDOWN);
	start(STORAGE);
	assert_mover(mover);
}

/* Each round has its power cuts at later steps of adding and removing, and reuses the shard's id. */
static void test_life_cycle_under_power_cuts(void **state)
{
	const struct cfs_member_req removal = { .action = CFS_MEMBER_SHARD_REMOVE, .member = 2 };
	uint64_t mover = 0, next;

	(void)state;
	for (uint64_t ms = 0; ms < 3000; ms += 350) {
		AWAIT(!command(CFS_MEMBER_SHARD_ADD, ms, 3));
		run_ms(ms);
		restart_all();
		AWAIT(is_whole(1));
		next = take_mover();
		assert_true(next > mover);
		mover = next;
		ask(&removal);
		run_ms(ms);
		restart_all();
		AWAIT(!ask(&removal));
		for (unsigned i = 0; i < SERVERS; i++)
			AWAIT(!journals_on(&servers[i]));
	}
}

/* ---- one kind of member ---- */

#define UNUSED_OPCODE 250u

struct client {
	struct cfs_conn *conn;
	bool answered;
	uint32_t status;
};

static void on_reply(struct cfs_conn *conn, struct cfs_msg *msg)
{
	struct client *c = conn->user;

	c->answered = true;
	c->status = cfs_le32_to_cpu(msg->hdr.status);
}

static void on_hang_up(struct cfs_conn *conn, int err)
{
	(void)err;
	((struct client *)conn->user)->conn = NULL;
}

static uint32_t call(struct client *c, uint16_t opcode, const void *body, uint32_t len)
{
	struct cfs_send send = { .body = body, .body_len = len };

	cfs_hdr_init(&send.hdr, opcode);
	c->answered = false;
	assert_non_null(c->conn);
	assert_int_equal(cfs_conn_send(c->conn, &send), 0);
	AWAIT(c->answered);
	return c->status;
}

static void dial(struct client *c, const struct server *s, uint32_t shard, enum cfs_role role)
{
	static const struct cfs_conn_handler handler = { .on_msg = on_reply,
							 .on_close = on_hang_up };
	struct cfs_net *net = cfs_sim_node_net(STORAGE->machine);
	struct cfs_hello_req req = { .version_min = cfs_cpu_to_le32(CFS_WIRE_VERSION),
				     .version_max = cfs_cpu_to_le32(CFS_WIRE_VERSION),
				     .role = cfs_cpu_to_le32(role),
				     .flags = cfs_cpu_to_le32(shard << CFS_HELLO_SHARD_SHIFT |
							      CFS_VERSION_CODE
								      << CFS_HELLO_VERSION_SHIFT) };

	memcpy(req.cluster, s->node->host.cluster, sizeof(req.cluster));
	assert_int_equal(net->ops->connect(net, s->addr, &handler, c, &c->conn), 0);
	assert_int_equal(call(c, CFS_OP_HELLO, &req, sizeof(req)), 0);
}

static void hang_up(struct client *c)
{
	cfs_conn_close(c->conn);
	AWAIT(!c->conn);
}

/* @as_leader: the status of a request that only the leader answers. */
static void assert_answers(const struct server *s, uint32_t shard, uint32_t as_leader)
{
	const cfs_le32 added = cfs_cpu_to_le32(1);
	const struct cfs_oid absent = { cfs_cpu_to_le64(1), cfs_cpu_to_le64(1) };
	struct client c;

	for (enum cfs_role role = CFS_ROLE_WORKER; role <= CFS_ROLE_PEER; role++) {
		const bool has_status =
			!shard && (role == CFS_ROLE_WORKER || role == CFS_ROLE_ADMIN);

		dial(&c, s, shard, role);
		assert_int_equal(call(&c, CFS_OP_MAP, NULL, 0), 0);
		assert_int_equal(call(&c, CFS_OP_SHARD_ROUTE, &added, sizeof(added)), 0);
		assert_int_equal(call(&c, UNUSED_OPCODE, NULL, 0), CFS_E_PROTO);
		assert_int_equal(call(&c, CFS_OP_STATUS, NULL, 0), has_status ? 0 : CFS_E_PROTO);
		assert_int_equal(call(&c, CFS_OP_SHARD_STAGED, &absent, sizeof(absent)),
				 role == CFS_ROLE_PEER ? as_leader : CFS_E_PROTO);
		if (role >= CFS_ROLE_ADMIN)
			assert_int_equal(call(&c, CFS_OP_STATFS, NULL, 0), CFS_E_PROTO);
		hang_up(&c);
	}
}

static void assert_members_answer(uint32_t shard)
{
	unsigned asked = 0;

	add_shard(1);
	for (const struct server *s = servers; s < servers + SERVERS; s++)
		if (replica_on(s, shard)) {
			assert_answers(s, shard, s == leader_of(shard) ? ENOENT : CFS_E_NOTLEADER);
			asked++;
		}
	assert_int_equal(asked, VOTERS);
}

static void test_requests_to_shard_0(void **state)
{
	(void)state;
	assert_members_answer(0);
	assert_answers(STORAGE, 0, CFS_E_PROTO);
}

static void test_requests_to_an_added_shard(void **state)
{
	(void)state;
	assert_members_answer(1);
}

static json_int_t connections(const struct server *s)
{
	char *text = cfs_node_status(s->node);
	json_t *status = json_loads(text, 0, NULL);
	json_int_t count;

	assert_int_equal(json_unpack(status, "{s:{s:I}}", "node", "connections", &count), 0);
	json_decref(status);
	free(text);
	return count;
}

static void test_connections_are_counted(void **state)
{
	(void)state;
	add_shard(1);
	run_ms(10000); /* until the servers have all their connections to each other */
	for (uint32_t shard = 0; shard <= 1; shard++) {
		const json_int_t before = connections(STORAGE);
		struct client c;

		dial(&c, STORAGE, shard, CFS_ROLE_WORKER);
		assert_int_equal(connections(STORAGE), before + 1);
		hang_up(&c);
		AWAIT(connections(STORAGE) == before);
	}
}

static uint64_t checkpoints(const struct cfs_replica *r)
{
	struct cfs_raft_stat stat;

	cfs_raft_log_stat(r->raft, &stat);
	return stat.checkpoints;
}

static void test_damaged_checkpoints_are_replaced(void **state)
{
	(void)state;
	add_shard(1);
	assert_mover(
		take_mover()); /* a checkpoint needs a command after the last change of members */
	cfs_node_checkpoint(servers[0].node);
	for (uint32_t shard = 0; shard <= 1; shard++) {
		const struct cfs_replica *r = replica_on(&servers[0], shard);
		struct cfs_store *store = r->journal_target.store;
		uint64_t cursor = 0, before;
		struct cfs_oid oid;
		uint32_t len;

		AWAIT(checkpoints(r) && !cfs_ckpt_busy(r->ckpt));
		before = checkpoints(r);
		do
			assert_int_equal(cfs_store_list(store, &cursor, &oid, &len, 1), 1);
		while (cfs_le64_to_cpu(oid.owner) != CFS_OID_OWNER_META ||
		       cfs_oid_pg(&oid) != shard);
		store->damaged(store->arg, store, &oid);
		AWAIT(checkpoints(r) > before);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_checkpoints_and_power_cuts, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_lost_members_are_replaced, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_no_quorum_changes_nothing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_life_cycle_under_power_cuts, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(test_requests_to_shard_0, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_requests_to_an_added_shard, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_connections_are_counted, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_damaged_checkpoints_are_replaced, set_up,
						tear_down),
	};

	cfs_log_set_level(CFS_LOG_ERR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
