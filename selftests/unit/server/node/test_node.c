/* SPDX-License-Identifier: MIT */
/* lane: ci */
/*
 * timeout: 300 Proves of whole nodes (server/node/node.h), in the simulator's time, network and
 * disks, with a client that asks again, with the same slot and seq, until it is answered: whatever
 * was answered is there after kills, power cuts and the loss of the state directory, and was done
 * exactly once; checkpoints are taken and used meanwhile; a stop is clean at any moment; what is
 * dead is deleted, also beside a target that has lost its device, and a start does without one; three members go on without one, agree in the end key by key, bring back one that was away for long by
 * their leader's checkpoint, and outlive one that lost its disk.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "server/node/node_i.h"
#include "base/version.h"
#include "server/store/store_i.h"
#include "selftests/lib/sim/sim.h"
#include "server/cluster/nodes/mark_file.h"
#include "server/meta/db/proof.h"

#define DISK_BYTES	(256u << 20)
#define SERVERS		5u
#define MS		CFS_NSEC_PER_MSEC

static struct cfs_sim *sim;
static const uint8_t cluster[16] = "node test";

struct server {
	unsigned i;
	char addr[16], dir[64];
	struct cfs_sim_node *sn;
	struct cfs_sim_disk *disk;
	struct cfs_dev *dev;
	struct cfs_sim_disk *disk2;	/* NULL: it has one target */
	struct cfs_dev *dev2;
	bool pulled;			/* the second one */
	struct cfs_node *node;
	bool started, stopped, failed;
	char refused[256];		/* why it does not start */
	struct cfs_raft_member members[SERVERS];
	const char *join;
	struct cfs_node_target targets[2];
	struct cfs_reactor_seams data;
};
static struct server servers[SERVERS];
static unsigned n_servers;
static unsigned founders;		/* of them: the others join later. 0: all */
static uint64_t checkpoint_bytes;

/* ---- servers --------------------------------------------------------------------------------- */

static void on_started(void *arg, int err, const char *why)
{
	struct server *s = arg;

	if (err)
		snprintf(s->refused, sizeof(s->refused), "%s", why);
	s->started = true;
}

static void on_failed(void *arg, int err, const char *why)
{
	struct server *s = arg;

	if (cfs_sim_node_alive(s->sn))
		fail_msg("server %u failed: %d %s", s->i, err, why);
	s->failed = true;
}

static void on_stopped(void *arg)
{
	((struct server *)arg)->stopped = true;
}

static void begin_start(struct server *s)
{
	struct cfs_node_params p = { .listen = s->addr,
				     .state_dir = s->dir,
				     .targets = s->targets,
				     .n_targets = s->disk2 ? 2 : 1,
				     .lease_ms = 1000,
				     .checkpoint_bytes = checkpoint_bytes,
				     .started = on_started,
				     .failed = on_failed,
				     .arg = s };

	if (!cfs_sim_node_alive(s->sn))
		cfs_sim_node_restart(s->sn);
	assert_int_equal(cfs_sim_disk_open(s->disk, &s->dev), 0);
	s->targets[0] = (struct cfs_node_target){ .path = s->addr, .dev = s->dev };
	s->dev2 = NULL;
	if (s->disk2 && !s->pulled)
		assert_int_equal(cfs_sim_disk_open(s->disk2, &s->dev2), 0);
	s->targets[1] = (struct cfs_node_target){ .path = "second", .dev = s->dev2, .reactor = 1 };
	p.clock = cfs_sim_node_clock(s->sn);
	p.net = cfs_sim_node_net(s->sn);
	s->data = (struct cfs_reactor_seams){ p.clock, p.net };
	p.data = &s->data;
	p.n_data = 1;
	for (unsigned i = 0; i < n_servers; i++)
		s->members[i] = (struct cfs_raft_member){ .id = i + 1, .address = servers[i].addr };
	p.members = s->members;
	p.n_members = founders ? founders : n_servers;
	if (s->i >= p.n_members) {
		s->join = servers[s->i > 1].addr;
		p.join = &s->join;
		p.n_join = 1;
		p.n_members = 0;
	}
	s->started = s->stopped = s->failed = false;
	s->refused[0] = 0;
	assert_int_equal(cfs_node_create(&p, &s->node), 0);
}

static void await_start(struct server *s)
{
	while (!s->started)
		assert_true(cfs_sim_step(sim));
}

static void start(struct server *s)
{
	begin_start(s);
	await_start(s);
	if (s->refused[0])
		fail_msg("server %u does not start: %s", s->i, s->refused);
}

/* a new cluster's servers wait for each other */
static void start_all(void)
{
	for (unsigned i = 0; i < n_servers; i++)
		begin_start(&servers[i]);
	for (unsigned i = 0; i < n_servers; i++) {
		await_start(&servers[i]);
		assert_string_equal(servers[i].refused, "");
	}
}

static void close_disks(struct server *s)
{
	cfs_dev_close(s->dev);
	cfs_dev_close(s->dev2);
}

static void crash(struct server *s, enum cfs_sim_crash how, bool lose_state)
{
	char shard[96];

	cfs_sim_node_crash(s->sn, how);
	cfs_node_stop(s->node, on_stopped);
	cfs_sim_node_unwind(s->sn);
	cfs_node_abandon(s->node);
	close_disks(s);
	s->node = NULL;
	snprintf(shard, sizeof(shard), "%s/shard0", s->dir);
	if (how == CFS_SIM_POWER ||
	    lose_state) /* the working copy is not to be trusted: cfs_meta_open() would see that */
		assert_int_equal(cfs_meta_discard(shard), 0);
}

static bool is_stopped(void *arg)
{
	return ((struct server *)arg)->stopped;
}

static void stop(struct server *s)
{
	cfs_node_stop(s->node, on_stopped);
	assert_true(
		cfs_sim_run_until(sim, is_stopped, s, cfs_sim_now(sim) + 10 * CFS_NSEC_PER_SEC));
	cfs_node_destroy(s->node);
	close_disks(s);
	s->node = NULL;
	cfs_sim_node_crash(s->sn, CFS_SIM_KILL);	/* the process ends */
}

static void format_disk(struct server *s, uint32_t target, uint64_t bytes, struct cfs_sim_disk **ret_disk)
{
	struct cfs_format_params fp = { .target_id = target, .label_time_ns = cfs_sim_now(sim), .segment_bytes = 4u << 20 };
	struct cfs_dev *dev;
	char err[256] = "";

	if (!cfs_sim_node_alive(s->sn))
		cfs_sim_node_restart(s->sn);
	memcpy(fp.cluster, cluster, sizeof(cluster));
	assert_int_equal(cfs_sim_disk_create(s->sn, bytes, 4096, ret_disk), 0);
	assert_int_equal(cfs_sim_disk_open(*ret_disk, &dev), 0);
	assert_int_equal(cfs_store_format(dev, &fp, err, sizeof(err)), 0);
	cfs_dev_close(dev);
}

static void format(struct server *s)
{
	format_disk(s, s->i, DISK_BYTES, &s->disk);
}

static void format_second(struct server *s, uint64_t bytes)
{
	format_disk(s, n_servers, bytes, &s->disk2);
}

/* ---- a client: one request at a time --------------------------------------------------------- */

static struct client {
	struct cfs_sim_node *sn;
	struct cfs_conn *conn;
	unsigned at;			/* server asked */
	bool greeted, answered;
	uint64_t session, seq, tag;
	uint32_t status;
	uint8_t body[4096];
	uint32_t body_len;
	uint64_t hello_status;
} cl;

static void cl_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	(void)conn;
	if (!(msg->hdr.flags & CFS_MSG_REPLY) || cfs_le64_to_cpu(msg->hdr.tag) != cl.tag)
		return;
	cl.answered = true;
	cl.status = cfs_le32_to_cpu(msg->hdr.status);
	cl.body_len = cfs_min(cfs_le32_to_cpu(msg->hdr.body_len), (uint32_t)sizeof(cl.body));
	memcpy(cl.body, msg->body, cl.body_len);
}

static void cl_close(struct cfs_conn *conn, int err)
{
	(void)err;
	if (conn == cl.conn)
		cl.conn = NULL;
}

static const struct cfs_conn_handler cl_handler = { .on_msg = cl_msg, .on_close = cl_close };

static bool cl_over(void *arg)
{
	(void)arg;
	return cl.answered || !cl.conn;
}

static void hang_up(void)
{
	struct cfs_conn *conn = cl.conn;

	cl.conn = NULL;
	cl.greeted = false;
	if (conn)
		cfs_conn_close(conn);
}

/* one try at the server cl.at: true with an answer */
static bool try_once(const struct cfs_msg_hdr *hdr, const void *body, uint32_t len)
{
	struct cfs_send send = { .hdr = *hdr, .body = body, .body_len = len };

	cl.answered = false;
	send.hdr.tag = cfs_cpu_to_le64(++cl.tag);
	if (cfs_conn_send(cl.conn, &send))
		return false;
	cfs_sim_run_until(sim, cl_over, NULL, cfs_sim_now(sim) + 2 * CFS_NSEC_PER_SEC);
	return cl.answered;
}

static bool dial(void)
{
	struct cfs_net *net = cfs_sim_node_net(cl.sn);
	struct cfs_hello_req req = { .version_min = cfs_cpu_to_le32(1),
				     .version_max = cfs_cpu_to_le32(1),
				     .role = cfs_cpu_to_le32(CFS_ROLE_WORKER),
				     .flags = cfs_cpu_to_le32(CFS_VERSION_CODE << CFS_HELLO_VERSION_SHIFT) };
	struct cfs_msg_hdr hdr;

	hang_up();
	if (net->ops->connect(net, servers[cl.at].addr, &cl_handler, NULL, &cl.conn))
		return false;
	cfs_hdr_init(&hdr, CFS_OP_HELLO);
	hdr.session = cfs_cpu_to_le64(cl.session);
	cl.greeted = try_once(&hdr, &req, sizeof(req)) && cl.status == 0;
	return cl.greeted;
}

static void (*on_retry)(void);		/* the weather */

/* until some server answers with something final */
static uint32_t call(uint16_t op, const void *body, uint32_t len)
{
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, op);
	hdr.session = cfs_cpu_to_le64(cl.session);
	if (cfs_op_mutates(op) && op != CFS_OP_SESSION_OPEN) {
		hdr.slot = 0;
		hdr.seq = cfs_cpu_to_le64(++cl.seq);
	}
	for (unsigned tries = 0; tries < 3000; tries++) {
		bool ok = (cl.conn && cl.greeted) || dial();

		ok = ok && try_once(&hdr, body, len);
		if (ok && cl.status != CFS_E_GRACE && cl.status != CFS_E_NOTLEADER)
			return cl.status;
		if (!ok || cl.status == CFS_E_NOTLEADER) {
			hang_up();
			cl.at = (cl.at + 1) % n_servers;
		}
		if (on_retry)
			on_retry();
		cfs_sim_run(sim, cfs_sim_now(sim) + 50 * MS);
	}
	fail_msg("no answer for opcode %u: %s, last status %u", op,
		 cl.answered ? "answered" : "silent", cl.status);
	return 0;
}

static void open_session(void)
{
	struct cfs_session_open_req req = { .slots = cfs_cpu_to_le32(1) };
	struct cfs_session_open_rep rep;
	uint64_t random = cfs_sim_random(sim);

	memcpy(req.nonce, &random, sizeof(random));
	cl.session = 0;
	assert_int_equal(call(CFS_OP_SESSION_OPEN, &req, sizeof(req)), 0);
	memcpy(&rep, cl.body, sizeof(rep));
	cl.session = cfs_le64_to_cpu(rep.session);
	cl.seq = 0;
	hang_up();
}

static uint32_t make(uint32_t n)
{
	struct {
		struct cfs_mknode_req req;
		char name[32];
	} mk = { .req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
			  .mode = cfs_cpu_to_le32(S_IFREG | 0644) } };
	int len = snprintf(mk.name, sizeof(mk.name), "file%u", n);

	mk.req.name_len = cfs_cpu_to_le32((uint32_t)len);
	return call(CFS_OP_MKNODE, &mk, (uint32_t)(sizeof(mk.req) + (size_t)len));
}

static uint32_t look(uint32_t n)
{
	struct {
		struct cfs_lookup_req req;
		char name[32];
	} lk = { .req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT) } };
	int len = snprintf(lk.name, sizeof(lk.name), "file%u", n);

	lk.req.name_len = cfs_cpu_to_le32((uint32_t)len);
	return call(CFS_OP_LOOKUP, &lk, (uint32_t)(sizeof(lk.req) + (size_t)len));
}

/* ---- the world ------------------------------------------------------------------------------- */

static void begin(uint64_t seed, unsigned n)
{
	n_servers = n;
	founders = 0;
	on_retry = NULL;
	memset(&cl, 0, sizeof(cl));
	memset(servers, 0, sizeof(servers));
	assert_int_equal(cfs_sim_create(seed, NULL, &sim), 0);
	for (unsigned i = 0; i < n; i++) {
		struct server *s = &servers[i];

		s->i = i;
		snprintf(s->addr, sizeof(s->addr), "s%u:1", i);
		strcpy(s->dir, "/tmp/claudefs-node.XXXXXX");
		assert_non_null(mkdtemp(s->dir));
		assert_int_equal(cfs_sim_node_create(sim, s->addr, &s->sn), 0);
		format(s);
	}
	assert_int_equal(cfs_sim_node_create(sim, "client", &cl.sn), 0);
}

static void end(void)
{
	char shard[96];

	hang_up();
	for (unsigned i = 0; i < n_servers; i++) {
		struct server *s = &servers[i];

		if (s->node)
			crash(s, CFS_SIM_KILL, false);
		snprintf(shard, sizeof(shard), "%s/shard0", s->dir);
		(void)cfs_meta_discard(shard);
		cfs_meta_drop_set_aside(shard);
		rmdir(shard);
		snprintf(shard, sizeof(shard), "%s/" CFS_MARK_FILE, s->dir);
		unlink(shard);
		assert_int_equal(rmdir(s->dir), 0);
	}
	cfs_sim_destroy(sim);
}

/* ---- one node -------------------------------------------------------------------------------- */

static unsigned crashes;

static void weather_one(void)
{
	struct server *s = &servers[0];

	if (!s->node)
		start(s);
}

static void strike(void *arg)
{
	struct server *s = arg;
	bool power = cfs_sim_chance(sim, 400000);

	if (!s->node || !s->started)
		return;
	crash(s, power ? CFS_SIM_POWER : CFS_SIM_KILL, cfs_sim_chance(sim, 300000));
	crashes++;
}

static void one_node_seed(uint64_t seed)
{
	struct server *s = &servers[0];
	struct cfs_raft_stat st;
	uint32_t n = 0;

	checkpoint_bytes = 20000;	/* several in each life */
	begin(seed, 1);
	on_retry = weather_one;
	crashes = 0;
	start(s);
	open_session();
	for (unsigned round = 0; round < 12; round++) {
		unsigned count = 40 + (unsigned)cfs_sim_below(sim, 60);

		cfs_sim_at(sim, cfs_sim_now(sim) + cfs_sim_below(sim, 60 * MS), strike, s);
		for (unsigned i = 0; i < count; i++)
			assert_int_equal(make(n++),
					 0); /* never EEXIST: a repeat gets the first answer */
	}
	assert_true(crashes >= 6);
	if (!s->node)
		start(s);
	for (uint32_t i = 0; i < n; i++)
		assert_int_equal(look(i), 0);
	assert_int_equal(look(n), ENOENT);
	cfs_raft_log_stat(s->node->root->raft, &st);
	assert_true(st.snapshot > 0);
	assert_int_equal(cfs_meta_check(s->node->root->meta, false, NULL, NULL), 0);
	stop(s);			/* a clean one, and a quick start from it */
	start(s);
	assert_int_equal(s->node->root->restore_ns, 0);
	for (uint32_t i = 0; i < n; i += 7)
		assert_int_equal(look(i), 0);
	end();
}

static void one_node(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 4; seed++)
		one_node_seed(seed);
}

/* a stop at any moment of a busy node ends, and what was answered is there */
static void stops(void **state)
{
	struct server *s = &servers[0];
	uint32_t n = 0;

	(void)state;
	checkpoint_bytes = 8000;
	begin(77, 1);
	start(s);
	on_retry = weather_one;
	open_session();
	for (unsigned round = 0; round < 15; round++) {
		struct {
			struct cfs_mknode_req req;
			char name[32];
		} mk = { .req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT),
				  .mode = cfs_cpu_to_le32(S_IFREG | 0644) } };
		struct cfs_send send = { .body = &mk };

		for (unsigned i = 0; i < 30; i++)
			assert_int_equal(make(n++), 0);
		/* one more, not waited for */
		int len = snprintf(mk.name, sizeof(mk.name), "file%u", n);
		mk.req.name_len = cfs_cpu_to_le32((uint32_t)len);
		send.body_len = (uint32_t)(sizeof(mk.req) + (size_t)len);
		cfs_hdr_init(&send.hdr, CFS_OP_MKNODE);
		send.hdr.session = cfs_cpu_to_le64(cl.session);
		send.hdr.slot = 0;
		send.hdr.seq = cfs_cpu_to_le64(cl.seq + 1);
		assert_int_equal(cfs_conn_send(cl.conn, &send), 0);
		cfs_sim_run(sim, cfs_sim_now(sim) + cfs_sim_below(sim, 2 * MS));
		stop(s);
		start(s);
		assert_int_equal(make(n++),
				 0); /* the same slot and seq: done or not, it is done once */
	}
	for (uint32_t i = 0; i < n; i++)
		assert_int_equal(look(i), 0);
	end();
}

static void ignore(void *arg)
{
	(void)arg;
}

#define OBJECT_BYTES	100000u

static struct cfs_oid object_of(uint32_t n, uint64_t pg)
{
	return (struct cfs_oid){ .owner = cfs_cpu_to_le64(cl.session), .seq = cfs_cpu_to_le64(pg << CFS_OID_PG_SHIFT | (n + 1)) };
}

/* the object of file `n` in this placement group, to this target of the server that is connected */
static void write_object(uint32_t n, uint64_t pg, uint32_t target)
{
	static uint8_t data[OBJECT_BYTES] __attribute__((aligned(4096)));
	struct {
		struct cfs_obj_write_req req;
		cfs_le32 crcs[2];
	} wr = { .req = { .oid = object_of(n, pg), .target = cfs_cpu_to_le32(target), .len = cfs_cpu_to_le32(sizeof(data)) } };
	struct cfs_send send = { .payload = data,
				 .payload_len = sizeof(data),
				 .payload_done = ignore,
				 .body = &wr,
				 .body_len = sizeof(wr) };
	uint32_t crcs[2];

	cfs_payload_crcs(data, sizeof(data), crcs);
	wr.crcs[0] = cfs_cpu_to_le32(crcs[0]);
	wr.crcs[1] = cfs_cpu_to_le32(crcs[1]);
	cfs_hdr_init(&send.hdr, CFS_OP_OBJ_WRITE);
	send.hdr.session = cfs_cpu_to_le64(cl.session);
	send.hdr.tag = cfs_cpu_to_le64(++cl.tag);
	cl.answered = false;
	assert_int_equal(cfs_conn_send(cl.conn, &send), 0);
	assert_true(cfs_sim_run_until(sim, cl_over, NULL, cfs_sim_now(sim) + 5 * CFS_NSEC_PER_SEC));
	assert_true(cl.answered && cl.status == 0);
}

static void commit_object(cfs_le64 ino, uint32_t n, uint64_t pg)
{
	struct {
		struct cfs_commit_req req;
		struct cfs_commit_item item;
		struct cfs_extent ext;
	} commit = { .req = { .n = cfs_cpu_to_le32(1) },
		     .item = { .ino = ino, .n_extents = cfs_cpu_to_le32(1), .size = cfs_cpu_to_le64(OBJECT_BYTES) },
		     .ext = { .len = cfs_cpu_to_le32(OBJECT_BYTES), .obj_len = cfs_cpu_to_le32(OBJECT_BYTES), .oid = object_of(n, pg) } };

	assert_int_equal(call(CFS_OP_COMMIT, &commit, sizeof(commit)), 0);
}

/* file `n`, with one object in this placement group, which is on this target */
static void store_file(uint32_t n, uint64_t pg, uint32_t target)
{
	struct cfs_entry_rep entry;

	assert_int_equal(make(n), 0);
	memcpy(&entry, cl.body, sizeof(entry));
	write_object(n, pg, target);
	commit_object(entry.attr.ino, n, pg);
}

static void unlink_file(uint32_t n)
{
	struct {
		struct cfs_unlink_req req;
		char name[32];
	} un = { .req = { .dir = cfs_cpu_to_le64(CFS_INO_ROOT) } };
	int len = snprintf(un.name, sizeof(un.name), "file%u", n);

	un.req.name_len = cfs_cpu_to_le32((uint32_t)len);
	assert_int_equal(call(CFS_OP_UNLINK, &un, (uint32_t)(sizeof(un.req) + (size_t)len)), 0);
}

static uint64_t objects_on(unsigned target)
{
	struct cfs_target_status st;

	cfs_service_status(servers[0].node->host.service, target, &st);
	return st.store.objects;
}

/* of group `pg`, by the first server's map */
static uint32_t target_of(uint32_t pg, unsigned slot)
{
	struct cfs_placement group;

	assert_true(cfs_map_locate(servers[0].node->host.map, pg, &group));
	return group.holders[slot].target;
}

static uint32_t group_on(uint32_t target)
{
	uint32_t pg = 0;

	while (target_of(pg, 0) != target)
		pg++;
	return pg;
}

/*
 * the objects of a file that is gone are deleted on their target, after the grace of dead objects
 */
static void dead_objects(void **state)
{
	(void)state;
	checkpoint_bytes = 0;
	begin(21, 1);
	start(&servers[0]);
	open_session();
	store_file(0, 3, 0);
	assert_int_equal(objects_on(0), 1);
	unlink_file(0);
	cfs_sim_run(sim, cfs_sim_now(sim) + 30 * CFS_NSEC_PER_SEC);
	assert_int_equal(objects_on(0), 1);	/* readers may still be at it */
	cfs_sim_run(sim, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC);
	assert_int_equal(objects_on(0), 0);
	end();
}

/*
 * of two targets one loses its device: what is dead on the other is deleted in the same round, the rest when the device is back
 */
static void dead_on_gone_target(void **state)
{
	struct cfs_meta_stat st;
	struct cfs_node *n;

	(void)state;
	checkpoint_bytes = 0;
	begin(22, 1);
	format_second(&servers[0], DISK_BYTES);
	start(&servers[0]);
	n = servers[0].node;
	open_session();
	assert_int_equal(n->host.map->n_targets, 2);
	for (uint32_t i = 0; i < 4; i++)
		store_file(i, group_on(i % 2), i % 2);
	assert_int_equal(objects_on(0), 2);
	assert_int_equal(objects_on(1), 2);
	servers[0].dev2->stat.gone = true;
	for (uint32_t i = 0; i < 4; i++)
		unlink_file(i);
	cfs_sim_run(sim, cfs_sim_now(sim) + 90 * CFS_NSEC_PER_SEC);
	assert_int_equal(objects_on(0), 0);
	assert_int_equal(objects_on(1), 2);
	assert_int_equal(cfs_meta_stat(n->root->meta, &st), 0);
	assert_int_equal(st.dead_objects, 2);
	servers[0].dev2->stat.gone = false;
	cfs_sim_run(sim, cfs_sim_now(sim) + 90 * CFS_NSEC_PER_SEC);
	assert_int_equal(objects_on(1), 0);
	assert_int_equal(cfs_meta_stat(n->root->meta, &st), 0);
	assert_int_equal(st.dead_objects, 0);
	end();
}

/* a node starts without its second target, tells clients, by the map, not to write there, and has all again when it is back */
static void start_without_second(void **state)
{
	struct server *s = &servers[0];
	uint64_t epoch;

	(void)state;
	checkpoint_bytes = 0;
	begin(23, 1);
	format_second(s, DISK_BYTES);
	start(s);
	open_session();
	store_file(0, group_on(0), 0);
	store_file(1, group_on(1), 1);
	epoch = s->node->host.map->epoch;
	hang_up();
	crash(s, CFS_SIM_POWER, true);
	s->pulled = true;
	start(s);
	assert_int_equal(look(1), 0);		/* so it leads, and has its map */
	assert_int_equal(cfs_service_n_targets(s->node->host.service), 1);
	assert_true(s->node->host.map->epoch > epoch);
	epoch = s->node->host.map->epoch;
	assert_int_equal(s->node->host.map->targets[0].up, 1);
	assert_int_equal(s->node->host.map->targets[1].up, 0);
	unlink_file(0);
	unlink_file(1);
	cfs_sim_run(sim, cfs_sim_now(sim) + 90 * CFS_NSEC_PER_SEC);
	assert_int_equal(objects_on(0), 0);
	hang_up();
	stop(s);
	s->pulled = false;
	start(s);
	open_session();			/* the first one was silent for too long */
	assert_int_equal(look(1), ENOENT);
	assert_true(s->node->host.map->epoch > epoch);
	assert_int_equal(s->node->host.map->targets[1].up, 1);
	assert_int_equal(objects_on(1), 1);
	cfs_sim_run(sim, cfs_sim_now(sim) + 90 * CFS_NSEC_PER_SEC);
	assert_int_equal(objects_on(1), 0);
	end();
}

/* ---- three members --------------------------------------------------------------------------- */

static bool all_equal(void *arg)
{
	uint64_t applied = cfs_meta_applied(servers[0].node->root->meta);

	(void)arg;
	for (unsigned i = 1; i < 3; i++)
		if (!servers[i].node->root->meta || cfs_meta_applied(servers[i].node->root->meta) != applied)
			return false;
	return true;
}

static void agree(void)
{
	uint64_t digest[3];

	hang_up();
	assert_true(
		cfs_sim_run_until(sim, all_equal, NULL, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC));
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(cfs_meta_digest(servers[i].node->root->meta, &digest[i]), 0);
	assert_int_equal(digest[0], digest[1]);
	assert_int_equal(digest[0], digest[2]);
}

static unsigned down(void)
{
	unsigned n = 0;

	for (unsigned i = 0; i < 3; i++)
		n += !servers[i].node;
	return n;
}

static void strike_three(void *arg)
{
	struct server *s = &servers[cfs_sim_below(sim, 3)];

	(void)arg;
	if (s->node && down() == 0) {	/* a majority stays */
		crash(s, cfs_sim_chance(sim, 500000) ? CFS_SIM_POWER : CFS_SIM_KILL,
		      cfs_sim_chance(sim, 300000));
		crashes++;
	}
}

static void come_back(void *arg)
{
	(void)arg;
	for (unsigned i = 0; i < 3; i++)
		if (!servers[i].node) {
			start(&servers[i]);
			return;
		}
}

static void three_members(void **state)
{
	uint32_t n = 0;

	(void)state;
	checkpoint_bytes = 100000;
	crashes = 0;
	begin(5, 3);
	start_all();
	open_session();
	for (unsigned round = 0; round < 10; round++) {
		cfs_sim_at(sim, cfs_sim_now(sim) + cfs_sim_below(sim, 100 * MS), strike_three,
			   NULL);
		for (unsigned i = 0; i < 50; i++)
			assert_int_equal(make(n++), 0);
		come_back(NULL);
	}
	cfs_sim_run(sim, cfs_sim_now(sim) + 100 * MS);	/* the last strike may be yet to come */
	come_back(NULL);
	assert_true(crashes >= 5);
	for (uint32_t i = 0; i < n; i++)
		assert_int_equal(look(i), 0);
	agree();
	end();
}

static struct server *a_follower(void)
{
	for (unsigned i = 0; i < 3; i++)
		if (!cfs_node_is_leader(servers[i].node))
			return &servers[i];
	return NULL;
}

/* one member was away for so long that the others have let go of what it needs */
static void three_install(void **state)
{
	struct server *late;
	uint32_t n = 0;

	(void)state;
	checkpoint_bytes = 200000;
	begin(9, 3);
	start_all();
	open_session();
	for (unsigned i = 0; i < 20; i++)
		assert_int_equal(make(n++), 0);
	late = a_follower();
	crash(late, CFS_SIM_KILL, false);
	while (n < 5000)		/* entries behind a checkpoint are kept, 4096 of them */
		assert_int_equal(make(n++), 0);
	for (unsigned i = 0; i < 3; i++)
		if (servers[i].node)
			cfs_node_checkpoint(servers[i].node);
	for (unsigned i = 0; i < 20; i++)
		assert_int_equal(make(n++), 0);
	cfs_sim_run(sim, cfs_sim_now(sim) + 2 * CFS_NSEC_PER_SEC);
	start(late);
	assert_int_equal(cfs_raft_log_snapshot(late->node->root->raft, &(const void *){ NULL },
					       &(uint32_t){ 0 }),
			 0);
	agree();
	assert_true(cfs_raft_log_snapshot(late->node->root->raft, &(const void *){ NULL },
					  &(uint32_t){ 0 }) > 4096);
	/* its own copy of that checkpoint is good: it starts from it */
	crash(late, CFS_SIM_POWER, true);
	start(late);
	assert_true(late->node->root->restore_ns > 0);
	open_session();			/* the first one was silent for too long */
	assert_int_equal(make(n++), 0);
	agree();
	end();
}

/*
 * one member comes back with an empty disk and its old name: the others go on, do not follow it
 * into oblivion, and give it everything again
 */
static void three_forgetful(void **state)
{
	struct server *late;
	uint32_t n = 0;

	(void)state;
	checkpoint_bytes = 200000;
	begin(10, 3);
	start_all();
	open_session();
	for (unsigned i = 0; i < 100; i++)
		assert_int_equal(make(n++), 0);
	late = a_follower();
	crash(late, CFS_SIM_POWER, true);
	format(late);
	start(late);
	open_session();			/* the first one was silent for too long */
	for (unsigned i = 0; i < 100; i++)
		assert_int_equal(make(n++), 0);
	cfs_sim_run(sim, cfs_sim_now(sim) + 20 * CFS_NSEC_PER_SEC);
	open_session();			/* the first one was silent for too long */
	for (uint32_t i = 0; i < n; i++)
		assert_int_equal(look(i), 0);
	agree();
	end();
}

/* a target that one member of several gets later gets as many groups as its size deserves */
static void three_later_target(void **state)
{
	struct server *s = &servers[1];
	const struct cfs_map *map;
	uint64_t want, all = 0;

	(void)state;
	checkpoint_bytes = 0;
	begin(12, 3);
	start_all();
	open_session();
	hang_up();
	crash(s, CFS_SIM_KILL, false);
	format_second(s, DISK_BYTES / 4);
	start(s);
	cfs_sim_run(sim, cfs_sim_now(sim) + 10 * CFS_NSEC_PER_SEC);
	for (unsigned i = 0; i < 4; i++)
		all += s->node->host.map->targets[i].weight;
	want = 192ull * s->node->host.map->targets[3].weight / all;
	assert_in_range(want, 4, 16);
	for (unsigned i = 0; i < 3; i++) {
		map = servers[i].node->host.map;
		assert_int_equal(map->n_targets, 4);
		assert_in_range(cfs_map_uses(map, 3), want - 2, want + 1);
		assert_string_equal(cfs_map_addr(map, 3), s->addr);
	}
	end();
}

/* ---- servers join and leave ------------------------------------------------------------------- */

static uint32_t ask(uint32_t action, unsigned i, uint32_t copies, char *why)
{
	struct cfs_member_req req = { .member = cfs_cpu_to_le64(i + 1), .action = cfs_cpu_to_le32(action), .value = cfs_cpu_to_le32(copies) };
	uint32_t status = CFS_E_NOTLEADER;

	strcpy(req.addr, servers[i].addr);
	for (unsigned k = 0; k < n_servers && status == CFS_E_NOTLEADER; k++)
		if (servers[k].node && servers[k].started)
			status = cfs_members_change(&servers[k].node->cluster, &req, why);
	return status;
}

/* as `claudefs member` does: until it is so, or refused */
static uint32_t want(uint32_t action, unsigned i, uint32_t copies, char *why)
{
	uint32_t status = EAGAIN;

	for (unsigned tries = 0; tries < 600 && (status == EAGAIN || status == CFS_E_NOTLEADER); tries++) {
		cfs_sim_run(sim, cfs_sim_now(sim) + 100 * MS);
		status = ask(action, i, copies, why);
	}
	return status;
}

static bool voters_are(void *arg)
{
	unsigned wanted = *(unsigned *)arg, seen = 0;

	for (unsigned i = 0; i < n_servers; i++) {
		struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX];
		unsigned n, voters = 0;
		uint64_t index;

		if (!servers[i].node || !cfs_node_is_leader(servers[i].node))
			continue;
		n = cfs_raft_log_members(servers[i].node->root->raft, peers, &index);
		for (unsigned k = 0; k < n; k++)
			voters |= peers[k].role == CFS_RAFT_VOTER ? 1u << (peers[k].id - 1) : 0;
		seen = voters;
	}
	return seen == wanted;
}

static void await_voters(unsigned mask)
{
	assert_true(cfs_sim_run_until(sim, voters_are, &mask, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC));
}

/* on how many of these servers is file n's object? */
static unsigned copies_on(uint64_t session, uint32_t n, unsigned mask)
{
	struct cfs_oid oid = { .owner = cfs_cpu_to_le64(session), .seq = cfs_cpu_to_le64((uint64_t)n << CFS_OID_PG_SHIFT | (n + 1)) };
	unsigned found = 0;

	for (unsigned i = 0; i < n_servers; i++)
		found += mask >> i & 1 && servers[i].node && cfs_store_has(servers[i].node->root->journal_target.store, &oid);
	return found;
}

struct holders {
	uint64_t session;
	unsigned mask, copies;
};
#define FILES 30u

static bool all_copied(void *arg)
{
	const struct holders *h = arg;

	for (uint32_t n = 0; n < FILES; n++)
		if (copies_on(h->session, n, h->mask) < h->copies)
			return false;
	return true;
}

static bool left_map(void *arg)
{
	unsigned i = *(unsigned *)arg;

	for (unsigned k = 0; k < n_servers; k++)
		if (k != i && servers[k].node && cfs_node_is_leader(servers[k].node))
			return !cfs_map_target(servers[k].node->host.map, i);
	return false;
}

static bool first_follows(void *arg)
{
	(void)arg;
	return cfs_meta_applied(servers[0].node->root->meta) == cfs_meta_applied(servers[1].node->root->meta);
}

/*
 * One server becomes one of three, its files get second copies, and it is replaced by a fourth one and goes, though it leads: nothing is missing. What
 * makes no sense is refused with a reason.
 */
static void one_grows(void **state)
{
	struct holders h = { .mask = 7, .copies = 2 };
	unsigned first = 0;
	char why[CFS_MEMBER_WHY_MAX];

	(void)state;
	checkpoint_bytes = 0;
	begin(31, 5);
	founders = 1;
	start(&servers[0]);
	open_session();
	for (uint32_t n = 0; n < FILES; n++)
		store_file(n, n, 0);
	h.session = cl.session;
	hang_up();
	assert_int_equal(ask(CFS_MEMBER_ADD, 1, 0, why), EHOSTUNREACH);
	assert_int_equal(ask(CFS_MEMBER_REMOVE, 0, 0, why), EPERM);
	for (unsigned i = 1; i < 3; i++) {
		start(&servers[i]);
		assert_int_equal(want(CFS_MEMBER_ADD, i, 0, why), 0);
		assert_int_equal(want(CFS_MEMBER_ADD, i, 0, why), 0);	/* twice is once */
	}
	await_voters(7);
	assert_int_equal(want(CFS_MEMBER_COPIES, 0, 4, why), EINVAL);
	assert_int_equal(want(CFS_MEMBER_COPIES, 0, 2, why), 0);
	assert_true(cfs_sim_run_until(sim, all_copied, &h, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC));
	assert_int_equal(want(CFS_MEMBER_REMOVE, 0, 0, why), EPERM);	/* two would be left */
	start(&servers[3]);
	assert_int_equal(want(CFS_MEMBER_ADD, 3, 0, why), 0);
	cfs_sim_run(sim, cfs_sim_now(sim) + 10 * CFS_NSEC_PER_SEC);
	await_voters(7);			/* a fourth one would be of no use */
	assert_int_equal(want(CFS_MEMBER_REMOVE, 0, 0, why), 0);
	await_voters(14);
	assert_true(cfs_sim_run_until(sim, left_map, &first, cfs_sim_now(sim) + 120 * CFS_NSEC_PER_SEC));
	h.mask = 14;
	assert_true(all_copied(&h));
	assert_int_equal(want(CFS_MEMBER_REMOVE, 0, 0, why), 0);	/* it is gone */
	crash(&servers[0], CFS_SIM_POWER, true);
	open_session();
	for (uint32_t n = 0; n < FILES; n++)
		assert_int_equal(look(n), 0);
	/* it comes back as it was: nothing that it has is wrong, only old */
	start(&servers[0]);
	assert_int_equal(want(CFS_MEMBER_ADD, 0, 0, why), 0);
	assert_true(cfs_sim_run_until(sim, first_follows, NULL, cfs_sim_now(sim) + 100 * CFS_NSEC_PER_SEC));
	await_voters(14);
	/* somebody who has a member's number by mistake is not taken for it */
	format_disk(&servers[4], 1, DISK_BYTES, &servers[4].disk);
	begin_start(&servers[4]);
	cfs_sim_run(sim, cfs_sim_now(sim) + 10 * CFS_NSEC_PER_SEC);
	assert_false(servers[4].started);
	for (unsigned i = 1; i < 4; i++)
		assert_string_equal(cfs_map_node(servers[i].node->host.map, 1)->addr, servers[1].addr);
	end();
}

static bool has_both(void *arg)
{
	return copies_on(cl.session, *(uint32_t *)arg, 7) == 2;
}

static bool first_group_is_clean(void *arg)
{
	(void)arg;
	return cfs_map_replicas(servers[0].node->host.map) == 2 && !servers[0].node->host.map->pools[0].dirty[0] && !servers[0].node->host.map->pools[0].dirty[191];
}

/*
 * A client of an earlier release writes an object by the map that it knew, when the group has just been found clean: one copy is not where it belongs,
 * here nowhere. It is made at the second look, and not only the next day.
 */
static void committed_late(void **state)
{
	char why[CFS_MEMBER_WHY_MAX];
	uint32_t n = 0;

	(void)state;
	checkpoint_bytes = 0;
	begin(33, 3);
	start_all();
	assert_int_equal(want(CFS_MEMBER_COPIES, 0, 2, why), 0);
	assert_true(cfs_sim_run_until(sim, first_group_is_clean, NULL, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC));
	open_session();
	while (target_of(n, 0) != cl.at && target_of(n, 1) != cl.at)
		n++;
	store_file(n, n, cl.at);
	assert_int_equal(copies_on(cl.session, n, 7), 1);
	assert_true(cfs_sim_run_until(sim, has_both, &n, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC));
	end();
}

static uint64_t checkpoints_of(const struct server *s)
{
	struct cfs_raft_stat st;

	cfs_raft_log_stat(s->node->root->raft, &st);
	return st.checkpoints;
}

static bool all_have_checkpoints(void *arg)
{
	uint64_t want = *(uint64_t *)arg;

	for (unsigned i = 0; i < n_servers; i++)
		if (checkpoints_of(&servers[i]) < want)
			return false;
	return true;
}

/*
 * A part of a server's checkpoint rots: others have objects of that name, too, but with their own bytes. It takes another checkpoint.
 */
static void rotten_checkpoint(void **state)
{
	char why[CFS_MEMBER_WHY_MAX];
	struct cfs_store *store;
	struct cfs_oid oid;
	uint64_t cursor = 0, before = 1;
	uint32_t len;

	(void)state;
	checkpoint_bytes = 0;
	begin(36, 3);
	start_all();
	assert_int_equal(want(CFS_MEMBER_COPIES, 0, 2, why), 0);
	open_session();
	for (uint32_t n = 0; n < 50; n++)
		assert_int_equal(make(n), 0);
	for (unsigned i = 0; i < n_servers; i++)
		cfs_node_checkpoint(servers[i].node);
	assert_true(cfs_sim_run_until(sim, all_have_checkpoints, &before, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC));
	store = servers[0].node->root->journal_target.store;
	do
		assert_int_equal(cfs_store_list(store, &cursor, &oid, &len, 1), 1);
	while (cfs_le64_to_cpu(oid.owner) != CFS_OID_OWNER_META);
	before = checkpoints_of(&servers[0]);
	store->damaged(store->arg, store, &oid);
	cfs_sim_run(sim, cfs_sim_now(sim) + 20 * CFS_NSEC_PER_SEC);
	assert_int_equal(cfs_service_count(servers[0].node->host.service, CFS_COUNT_MENDED), 0);
	assert_true(checkpoints_of(&servers[0]) > before);
	end();
}

/* a mount that does nothing, but is there */
static void idle_until(bool (*cond)(void *arg), void *arg, unsigned seconds)
{
	for (uint64_t end = cfs_sim_now(sim) + seconds * CFS_NSEC_PER_SEC; !cond(arg) && cfs_sim_now(sim) < end;) {
		cfs_sim_run(sim, cfs_sim_now(sim) + 100 * MS);
		assert_int_equal(look(0), 0);
	}
	assert_true(cond(arg));
}

static bool is_done(void *arg)
{
	char why[CFS_MEMBER_WHY_MAX];

	return ask(CFS_MEMBER_REMOVE, *(unsigned *)arg, 0, why) == 0;
}

/*
 * A client has written an object to both servers of its group, and both are removed, one after the other or together, before it commits
 * it. They take their disks with them, and the object is there nevertheless
 */
static void both_leave(bool together)
{
	unsigned gone[2], left = 31;
	char why[CFS_MEMBER_WHY_MAX];
	struct cfs_entry_rep entry;
	const uint32_t n = 0;

	checkpoint_bytes = 0;
	begin(34 + together, 5);
	start_all();
	assert_int_equal(want(CFS_MEMBER_COPIES, 0, 2, why), 0);
	cfs_sim_run(sim, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC);
	open_session();
	assert_int_equal(make(n), 0);
	memcpy(&entry, cl.body, sizeof(entry));
	for (unsigned i = 0; i < 2; i++) {
		gone[i] = target_of(n, i);
		hang_up();
		cl.at = gone[i];
		assert_true(dial());
		write_object(n, n, gone[i]);
	}
	hang_up();
	assert_int_equal(copies_on(cl.session, n, left), 2);
	for (unsigned i = 0; i < 2; i++) {
		idle_until(is_done, &gone[i], 10);
		if (!together)
			idle_until(left_map, &gone[i], 120);
	}
	for (unsigned i = 0; i < 2; i++) {
		idle_until(left_map, &gone[i], 120);
		left &= ~(1u << gone[i]);
	}
	for (unsigned i = 0; i < 2; i++)
		crash(&servers[gone[i]], CFS_SIM_POWER, true);
	commit_object(entry.attr.ino, n, n);
	assert_int_equal(copies_on(cl.session, n, left), 2);
	end();
}

static void written_and_not_committed(void **state)
{
	(void)state;
	both_leave(false);
	both_leave(true);
}

/* Two that are both away may have all copies of something, so they are removed only by force */
static void both_are_missed(void **state)
{
	unsigned gone[2] = { 3, 4 };
	char why[CFS_MEMBER_WHY_MAX];

	(void)state;
	checkpoint_bytes = 0;
	begin(44, 5);
	start_all();
	assert_int_equal(want(CFS_MEMBER_COPIES, 0, 2, why), 0);
	cfs_sim_run(sim, cfs_sim_now(sim) + 60 * CFS_NSEC_PER_SEC);
	for (unsigned i = 0; i < 2; i++)
		crash(&servers[gone[i]], CFS_SIM_POWER, true);
	cfs_sim_run(sim, cfs_sim_now(sim) + 10 * CFS_NSEC_PER_SEC);
	assert_int_equal(want(CFS_MEMBER_REMOVE, gone[0], 0, why), EPERM);
	assert_non_null(strstr(why, "last replica"));
	for (unsigned i = 0; i < 2; i++)
		assert_int_equal(want(CFS_MEMBER_REMOVE, gone[i], 1, why), 0);
	for (unsigned i = 0; i < 2; i++)
		assert_true(cfs_sim_run_until(sim, left_map, &gone[i], cfs_sim_now(sim) + 120 * CFS_NSEC_PER_SEC));
	end();
}

/*
 * A new server loses power when it has been added, but told nothing yet; then one of the old ones is lost for good. The new one does not wait for
 * that, but takes its part, so that it can be removed.
 */
static void three_new_one_is_cut(void **state)
{
	unsigned lost = 2;
	char why[CFS_MEMBER_WHY_MAX];

	(void)state;
	checkpoint_bytes = 0;
	begin(32, 4);
	founders = 3;
	for (unsigned i = 0; i < 3; i++)
		begin_start(&servers[i]);
	for (unsigned i = 0; i < 3; i++)
		await_start(&servers[i]);
	open_session();
	hang_up();
	assert_int_equal(want(CFS_MEMBER_COPIES, 0, 2, why), 0);
	start(&servers[3]);
	cfs_sim_run(sim, cfs_sim_now(sim) + 2 * CFS_NSEC_PER_SEC);	/* the others know that it waits */
	crash(&servers[3], CFS_SIM_POWER, true);
	assert_int_equal(want(CFS_MEMBER_ADD, 3, 0, why), 0);
	crash(&servers[lost], CFS_SIM_POWER, true);
	begin_start(&servers[3]);
	assert_int_equal(want(CFS_MEMBER_REMOVE, lost, 0, why), 0);
	await_voters(11);
	assert_true(cfs_sim_run_until(sim, left_map, &lost, cfs_sim_now(sim) + 120 * CFS_NSEC_PER_SEC));
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_node),	 cmocka_unit_test(stops),
		cmocka_unit_test(dead_objects),	 cmocka_unit_test(dead_on_gone_target),
		cmocka_unit_test(start_without_second), cmocka_unit_test(three_members),
		cmocka_unit_test(three_install), cmocka_unit_test(three_forgetful),
		cmocka_unit_test(three_later_target), cmocka_unit_test(one_grows),
		cmocka_unit_test(committed_late),
		cmocka_unit_test(written_and_not_committed), cmocka_unit_test(both_are_missed),
		cmocka_unit_test(three_new_one_is_cut), cmocka_unit_test(rotten_checkpoint),
	};

	cfs_log_set_level(CFS_LOG_ERR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
