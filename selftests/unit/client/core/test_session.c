// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves that a client of which no thread asks anything finds the leader again by itself: when it comes to a server that led once, says so, and
 * refuses to hear what the client holds; and when the leader is one that it was never told of, and that only those know who do not lead.
 */
#include "client/mount/assemble.h"
#include "net/net.h"
#include "placement/map.h"
#include "ring/loop.h"
#include "rpc/codec.h"

#include <claudefs/wire_writer.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#define LEASE_MS 400u
#define PATIENCE_MS 60000u

static struct node {
	uint64_t epoch; /* atomic */
	bool leads; /* atomic */
	bool tells; /* atomic: its map has the second server */
	unsigned reclaims; /* atomic: that it was sent */
	bool doubts; /* It leaves the first SESSION_OPEN in doubt, and renews no lease. */
	bool defers; /* atomic: It leaves a COMMIT, and questions about its slot, undecided. */
	uint64_t opened_ns; /* atomic: when that request arrived */
} nodes[2];
static struct cfs_loop *loop;
static char addr[2][32];
static pthread_barrier_t listening;
static pthread_t thread;

static void map(const struct node *n, void *body, uint32_t *ret_len)
{
	bool tells = __atomic_load_n(&n->tells, __ATOMIC_SEQ_CST);
	struct cfs_map_node node = { .metadata = true };
	const struct cfs_map m = {
		.epoch = tells ? 2 : 1,
		.n_nodes = 1,
		.n_targets = 1,
		.shards = 1,
		.nodes = &node,
		.targets = &(struct cfs_target){ .up = true },
		.pools = { { .n_pgs = 1,
			     .width = 1,
			     .rows = (uint16_t[]){ 0 },
			     .dirty = (bool[]){ false } } },
	};

	snprintf(node.addr, sizeof(node.addr), "%s", addr[tells]);
	*ret_len = cfs_map_encode(&m, body);
}

static uint32_t answer(struct node *n, uint16_t opcode, void *body, uint32_t *ret_len)
{
	uint64_t epoch = __atomic_load_n(&n->epoch, __ATOMIC_SEQ_CST);

#define REPLY(type, ...) \
	(*ret_len = sizeof(type), memcpy(body, &(type){ __VA_ARGS__ }, sizeof(type)))
	if (opcode == CFS_OP_HELLO) {
		REPLY(struct cfs_hello_rep, .version = cfs_cpu_to_le32(CFS_WIRE_VERSION),
		      .lease_ms = cfs_cpu_to_le32(LEASE_MS),
		      .features = cfs_cpu_to_le64(CFS_FEAT_WRITERS),
		      .leader_epoch = cfs_cpu_to_le64(epoch));
		return 0;
	}
	if (opcode == CFS_OP_RECLAIM)
		__atomic_add_fetch(&n->reclaims, 1, __ATOMIC_SEQ_CST);
	if (opcode == CFS_OP_MAP) { /* who does not lead knows it, too */
		map(n, body, ret_len);
		return 0;
	}
	if (!__atomic_load_n(&n->leads, __ATOMIC_SEQ_CST))
		return CFS_E_NOTLEADER;
	if (n->doubts && opcode == CFS_OP_SESSION_OPEN && !n->opened_ns) {
		__atomic_store_n(&n->opened_ns, cfs_boot_ns(), __ATOMIC_SEQ_CST);
		return CFS_E_NOTLEADER;
	}
	if (n->doubts && opcode == CFS_OP_HEARTBEAT)
		return CFS_E_GRACE;
	if (__atomic_load_n(&n->defers, __ATOMIC_SEQ_CST) &&
	    (opcode == CFS_OP_COMMIT || opcode == CFS_OP_RELEASE))
		return CFS_E_GRACE;
	switch (opcode) {
	case CFS_OP_SESSION_OPEN:
		REPLY(struct cfs_session_open_rep, .session = cfs_cpu_to_le64(1),
		      .slots = cfs_cpu_to_le32(8));
		break;
	case CFS_OP_HEARTBEAT:
		REPLY(struct cfs_heartbeat_rep, .leader_epoch = cfs_cpu_to_le64(epoch));
		break;
	case CFS_OP_RECLAIM:
		REPLY(struct cfs_lease_list, .n = 0);
		break;
	}
	return 0;
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	uint64_t body[64];
	struct cfs_send s = { .body = body };

	cfs_hdr_init_reply(&s.hdr, &msg->hdr,
			   answer(conn->user, cfs_le16_to_cpu(msg->hdr.opcode), body, &s.body_len));
	if (cfs_conn_send(conn, &s))
		cfs_conn_close(conn);
}

static void on_close(struct cfs_conn *conn, int err)
{
	(void)conn, (void)err;
}

static const struct cfs_conn_handler handler = { .on_msg = on_msg, .on_close = on_close };

static void *serve(void *arg)
{
	struct cfs_net *net[2];

	(void)arg;
	assert_int_equal(cfs_loop_create(64, &loop), 0);
	for (unsigned i = 0; i < 2; i++) {
		assert_int_equal(cfs_net_tcp_create(loop, NULL, &net[i]), 0);
		assert_int_equal(net[i]->ops->listen(net[i], "127.0.0.1:0", &handler, &nodes[i]),
				 0);
		snprintf(addr[i], sizeof(addr[i]), "127.0.0.1:%u", cfs_net_tcp_port(net[i]));
	}
	pthread_barrier_wait(&listening);
	cfs_loop_run(loop);
	for (unsigned i = 0; i < 2; i++)
		net[i]->ops->close(net[i]);
	return NULL;
}

static void wait_for(struct cfs_client *c, uint64_t epoch)
{
	for (unsigned ms = 0; ms < PATIENCE_MS; ms += 10) {
		if (__atomic_load_n(&c->mds[0].leader_epoch, __ATOMIC_SEQ_CST) == epoch &&
		    cfs_client_live(c, CFS_INO_ROOT))
			return;
		poll(NULL, 0, 10);
	}
	fail_msg("the client has not found the leader of epoch %u", (unsigned)epoch);
}

static struct cfs_client *begin(unsigned n_servers)
{
	const char *const servers[] = { addr[0], addr[1] };
	struct cfs_client *c;
	char err[256] = "";

	pthread_barrier_init(&listening, NULL, 2);
	assert_int_equal(pthread_create(&thread, NULL, serve, NULL), 0);
	pthread_barrier_wait(&listening);
	assert_int_equal(cfs_client_create(&(struct cfs_client_opts){ .servers = servers,
								      .n_servers = n_servers,
								      .cache_entries = 1000 },
					   &c),
			 0);
	if (cfs_client_start(c, err, sizeof(err)))
		fail_msg("%s", err);
	return c;
}

static void end(struct cfs_client *c)
{
	cfs_client_destroy(c);
	cfs_loop_stop(loop);
	pthread_join(thread, NULL);
	pthread_barrier_destroy(&listening);
	cfs_loop_destroy(loop);
}

static void test_led_once(void **state)
{
	struct cfs_client *c;

	(void)state;
	nodes[0] = (struct node){ .epoch = 5, .leads = true };
	nodes[1] = (struct node){ .epoch = 4 };
	c = begin(2);
	wait_for(c, 5);
	assert_int_equal(nodes[0].reclaims, 0);

	/* nobody leads for a while: it comes to the other one, which led before; then the first one does again */
	__atomic_store_n(&nodes[0].leads, false, __ATOMIC_SEQ_CST);
	for (unsigned ms = 0;
	     ms < PATIENCE_MS && !__atomic_load_n(&nodes[1].reclaims, __ATOMIC_SEQ_CST); ms += 10)
		poll(NULL, 0, 10);
	assert_int_not_equal(__atomic_load_n(&nodes[1].reclaims, __ATOMIC_SEQ_CST), 0);
	__atomic_store_n(&nodes[0].epoch, 6, __ATOMIC_SEQ_CST);
	__atomic_store_n(&nodes[0].leads, true, __ATOMIC_SEQ_CST);
	wait_for(c, 6);
	assert_int_equal(cfs_client_session(c, CFS_INO_ROOT), 1);
	end(c);
}

static void test_never_heard_of(void **state)
{
	struct cfs_client *c;

	(void)state;
	nodes[0] = (struct node){ .epoch = 5, .leads = true };
	nodes[1] = (struct node){ .epoch = 6, .leads = true };
	c = begin(1);
	wait_for(c, 5);
	__atomic_store_n(&nodes[0].tells, true, __ATOMIC_SEQ_CST);
	__atomic_store_n(&nodes[0].epoch, 0, __ATOMIC_SEQ_CST);
	__atomic_store_n(&nodes[0].leads, false, __ATOMIC_SEQ_CST);
	wait_for(c, 6);
	end(c);

	/* and from the beginning */
	c = begin(1);
	wait_for(c, 6);
	end(c);
}

/* The leader may have applied the first request, and then starts no new lease for the second. */
static void test_repeated_open(void **state)
{
	struct cfs_client *c;
	uint64_t granted_ns, used_ns;

	(void)state;
	nodes[0] = (struct node){ .epoch = 5, .leads = true, .doubts = true };
	c = begin(1);
	granted_ns = __atomic_load_n(&nodes[0].opened_ns, __ATOMIC_SEQ_CST) +
		     LEASE_MS * CFS_NSEC_PER_MSEC;
	used_ns = __atomic_load_n(&c->mds[0].deadline_ns, __ATOMIC_SEQ_CST);
	end(c);
	assert_in_range(used_ns, 1, granted_ns);
}

static int mutate(struct cfs_client *c, uint16_t opcode, uint32_t timeout_ms)
{
	cfs_le64 words[32] = { cfs_cpu_to_le64(CFS_INO_ROOT) };
	const struct iovec body = { words, sizeof(words) };
	struct cfs_call call = { .opcode = opcode,
				 .mutating = true,
				 .only_session = opcode == CFS_OP_COMMIT,
				 .body = &body,
				 .n_body = 1,
				 .timeout_ms = timeout_ms };

	return cfs_call(c, &call);
}

static void test_truncation_follows_writeback(void **state)
{
	struct cfs_client *c;
	int early, late;

	(void)state;
	nodes[0] = (struct node){ .epoch = 5, .leads = true, .defers = true };
	c = begin(1);
	while (!__atomic_load_n(&c->mds[0].parked,
				__ATOMIC_SEQ_CST)) /* until one is sent in time */
		assert_int_equal(mutate(c, CFS_OP_COMMIT, 100), -ETIMEDOUT);
	early = mutate(c, CFS_OP_SETATTR, 100);
	__atomic_store_n(&nodes[0].defers, false, __ATOMIC_SEQ_CST);
	late = mutate(c, CFS_OP_SETATTR, PATIENCE_MS);
	end(c);
	assert_int_equal(early, -ETIMEDOUT);
	assert_int_equal(late, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_led_once),
					    cmocka_unit_test(test_never_heard_of),
					    cmocka_unit_test(test_repeated_open),
					    cmocka_unit_test(test_truncation_follows_writeback) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
