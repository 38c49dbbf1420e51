// SPDX-License-Identifier: MIT
/*
 * rdma_link HOST - tests both RDMA drivers against an echo server in this process. HOST is a local
 * IPv4 address with an RDMA device. A request's `seq` is the length of the payload it asks for.
 * The process must lack CAP_IPC_LOCK, and have an unlimited RLIMIT_MEMLOCK.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "net/net.h"
#include "net/rdma/rdma_direct.h"
#include "net/rdma/rdma_mem.h"
#include "net/rdma/rdma_memlock.h"
#include "net/rdma/rdma_policy.h"
#include "net/rdma/rdma_verbs.h"
#include "ring/loop.h"
#include "rpc/codec.h"
#include "rpc/conn.h"

#define OP_ECHO CFS_OP_OBJ_READ
#define OP_SILENT CFS_OP_OBJ_WRITE /* is not answered */
#define OP_LAST CFS_OP_OBJ_DELETE /* is answered, then the server closes */
#define TRAFFIC_CLASS 106
#define PATIENCE_NS (120 * CFS_NSEC_PER_SEC)

static const uint32_t body_sizes[] = { 0, 1, 920, 921, 5000, CFS_BODY_MAX };
static const uint32_t payload_sizes[] = { 0, CFS_RDMA_INLINE_MAX, CFS_RDMA_INLINE_MAX + 1, 300001,
					  1, CFS_PAYLOAD_MAX };
static char addr[CFS_ADDR_MAX];
static struct cfs_loop *server_loop;
static pthread_barrier_t listening;
static uint8_t pattern[CFS_PAYLOAD_MAX], body_in[CFS_BODY_MAX], payload_in[CFS_PAYLOAD_MAX];

static bool is_pattern(const void *bytes, uint32_t len)
{
	return !len || !memcmp(bytes, pattern, len);
}

static void keep(void *arg)
{
	(void)arg;
}

static void serve(struct cfs_conn *conn, struct cfs_msg *msg)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	const struct cfs_hello_rep welcome = { .version = cfs_cpu_to_le32(CFS_WIRE_VERSION) };
	const bool intact = is_pattern(msg->payload, cfs_le32_to_cpu(msg->hdr.payload_len));
	struct cfs_send send = { .body = msg->body,
				 .body_len = cfs_le32_to_cpu(msg->hdr.body_len),
				 .payload = pattern,
				 .payload_len = (uint32_t)cfs_le64_to_cpu(msg->hdr.seq),
				 .payload_done = keep };

	if (opcode == CFS_OP_HELLO)
		send = (struct cfs_send){ .body = &welcome, .body_len = sizeof(welcome) };
	cfs_hdr_init_reply(&send.hdr, &msg->hdr, intact ? 0 : EBADMSG);
	if ((opcode != OP_SILENT && cfs_conn_send(conn, &send)) || opcode == OP_LAST)
		cfs_conn_close(conn);
}

static void closed(struct cfs_conn *conn, int err)
{
	(void)conn, (void)err;
}

static void *run_server(void *arg)
{
	static const struct cfs_conn_handler handler = { .on_msg = serve, .on_close = closed };
	static const struct cfs_link_opts link = { .rdma_traffic_class = TRAFFIC_CLASS };
	struct cfs_net *net;

	CFS_ASSERT(!cfs_loop_create(64, &server_loop) && !cfs_net_create(server_loop, &link, &net));
	CFS_ASSERT(!net->ops->listen(net, addr, &handler, NULL));
	pthread_barrier_wait(&listening);
	cfs_loop_run(server_loop);
	net->ops->close(net);
	pthread_barrier_wait(&listening);
	cfs_loop_destroy(server_loop);
	return arg;
}

/* ---- the calling thread's driver ---- */

static uint64_t deadline(void)
{
	return cfs_boot_ns() + PATIENCE_NS;
}

static struct cfs_msg_hdr request(uint16_t opcode, uint64_t tag, uint32_t reply_len)
{
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, opcode);
	hdr.tag = cfs_cpu_to_le64(tag);
	hdr.seq = cfs_cpu_to_le64(reply_len);
	return hdr;
}

static void ask(struct cfs_rpc_conn *conn, struct cfs_msg_hdr hdr, uint32_t body_len,
		uint32_t payload_len)
{
	const struct iovec body[] = { { pattern, body_len / 3 },
				      { NULL, 0 },
				      { pattern + body_len / 3, body_len - body_len / 3 } };

	assert_int_equal(cfs_rpc_send(conn, &hdr, body, 3, pattern, payload_len, deadline()), 0);
}

static void expect(struct cfs_rpc_conn *conn, uint64_t tag, uint32_t body_len, uint32_t payload_len)
{
	struct cfs_rpc_reply r = { .body = body_in,
				   .body_max = sizeof(body_in),
				   .payload = payload_in,
				   .payload_max = sizeof(payload_in) };

	assert_int_equal(cfs_rpc_recv(conn, &r, -1, deadline()), 0);
	assert_int_equal(r.hdr.status, 0);
	assert_int_equal(cfs_le64_to_cpu(r.hdr.tag), tag);
	assert_int_equal(r.body_len, body_len);
	assert_int_equal(r.payload_len, payload_len);
	assert_true(is_pattern(body_in, body_len) && is_pattern(payload_in, payload_len));
	memset(payload_in, 0, payload_len);
}

/* Keeps a request in flight throughout, so that the switch must preserve the order. */
static int connect_rdma(void **state)
{
	const uint64_t until_ns = deadline();
	struct cfs_rpc_conn *conn;
	struct cfs_hello_rep rep;
	uint64_t tag = 0;

	assert_int_equal(cfs_rpc_connect(addr, NULL, 0, &conn), 0);
	assert_int_equal(cfs_rpc_hello(conn, CFS_ROLE_WORKER, 1, NULL, &rep, -1, until_ns), 0);
	ask(conn, request(OP_ECHO, tag, 0), 8, 0);
	while (cfs_rpc_describe(conn).kind != CFS_LINK_RDMA) {
		assert_true(cfs_boot_ns() < until_ns);
		ask(conn, request(OP_ECHO, tag + 1, 0), 8, 0);
		expect(conn, tag++, 8, 0);
	}
	expect(conn, tag, 8, 0);
	*state = conn;
	return 0;
}

static int disconnect(void **state)
{
	cfs_rpc_close(*state);
	return 0;
}

static void every_size_arrives(void **state)
{
	for (unsigned i = 0; i < 2 * CFS_ARRAY_SIZE(payload_sizes); i++) {
		const uint32_t body_len = body_sizes[i / 2], len = payload_sizes[i / 2];

		if (i % 2)
			cfs_rpc_lend(*state, payload_in, len);
		ask(*state, request(OP_ECHO, i, len), body_len, len);
		expect(*state, i, body_len, len);
	}
}

static void more_requests_than_credits(void **state)
{
	for (unsigned i = 0; i < 4 * CFS_RDMA_CREDITS; i++)
		ask(*state, request(OP_ECHO, i, i % 16 ? 0 : 9000), 2000, 0);
	for (unsigned i = 0; i < 4 * CFS_RDMA_CREDITS; i++)
		expect(*state, i, 2000, i % 16 ? 0 : 9000);
}

static void drop(struct cfs_rpc_reply *r)
{
	r->drop = true;
}

static void a_reply_is_dropped(void **state)
{
	struct cfs_rpc_reply r = { .pick = drop };

	ask(*state, request(OP_ECHO, 1, 100000), 5000, 0);
	ask(*state, request(OP_ECHO, 2, 100000), 8, 0);
	assert_int_equal(cfs_rpc_recv(*state, &r, -1, deadline()), 0);
	expect(*state, 2, 8, 100000);
}

static void a_short_loan_is_not_overrun(void **state)
{
	static uint8_t lent[20000];

	cfs_rpc_lend(*state, lent, 10000);
	ask(*state, request(OP_ECHO, 1, sizeof(lent)), 0, 0);
	expect(*state, 1, 0, sizeof(lent));
	assert_int_equal(lent[10000], 0);
}

static void a_file_is_sent(void **state)
{
	struct cfs_msg_hdr hdr = request(OP_ECHO, 1, 0);
	FILE *file = tmpfile();
	struct cfs_file_range range = { .fd = fileno(file), .off = 100 };

	assert_int_equal(pwrite(range.fd, pattern, 50000, 100), 50000);
	for (range.len = 50; range.len <= 50000; range.len *= 1000) {
		assert_int_equal(cfs_rpc_send_file(*state, &hdr, NULL, 0, &range, deadline()), 0);
		expect(*state, 1, 0, 0);
	}
	range.len = 50001;
	assert_int_equal(cfs_rpc_send_file(*state, &hdr, NULL, 0, &range, deadline()), -ENODATA);
	fclose(file);
}

static long pinned_kib(void)
{
	FILE *status = fopen("/proc/self/status", "r");
	char line[256];
	long kib = -1;

	while (fgets(line, sizeof(line), status))
		if (!strncmp(line, "VmPin:", 6))
			kib = strtol(line + 6, NULL, 10);
	fclose(status);
	return kib;
}

/* Registered memory is pinned. Half the loan leaves a margin for the server's queues. */
static void a_reply_or_close_ends_a_loan(void **state)
{
	const long half_kib = sizeof(payload_in) / 2048;
	struct cfs_rpc_reply r = { 0 };
	long lent_kib;

	cfs_rpc_lend(*state, payload_in, sizeof(payload_in));
	ask(*state, request(OP_ECHO, 1, 0), 0, 0);
	lent_kib = pinned_kib();
	expect(*state, 1, 0, 0);
	assert_true(pinned_kib() < lent_kib - half_kib);

	cfs_rpc_lend(*state, payload_in, sizeof(payload_in));
	ask(*state, request(OP_SILENT, 2, 0), 0, 0);
	assert_int_equal(cfs_rpc_recv(*state, &r, -1, 0), -ETIMEDOUT);
	assert_false(cfs_rpc_broken(*state));
	lent_kib = pinned_kib();
	cfs_rpc_close(*state);
	*state = NULL;
	assert_true(pinned_kib() < lent_kib - half_kib);
}

static void the_last_reply_precedes_the_close(void **state)
{
	struct cfs_rpc_reply r = { 0 };

	ask(*state, request(OP_LAST, 1, 0), 5000, 0);
	expect(*state, 1, 5000, 0);
	assert_int_not_equal(cfs_rpc_recv(*state, &r, -1, deadline()), 0);
	assert_true(cfs_rpc_broken(*state));
}

/* ---- the token ---- */

static bool admits(const struct cfs_addr *host, const struct cfs_rdma_offer *offer)
{
	struct cfs_rdma_link *link;
	int rc = cfs_rdma_link_connect(host, offer, &link);

	assert_int_equal(rc, 0);
	while (!rc && !cfs_rdma_link_established(link)) {
		poll(&(struct pollfd){ .fd = cfs_rdma_link_manager_fd(link), .events = POLLIN }, 1,
		     -1);
		rc = cfs_rdma_link_manage(link);
	}
	cfs_rdma_link_destroy(link);
	return !rc;
}

/* Returns the status of the reply. */
static uint32_t ask_for_offer(struct cfs_rpc_conn **ret_conn, struct cfs_rdma_offer *ret_offer)
{
	struct cfs_msg_hdr hdr = request(CFS_OP_RDMA_OFFER, 1, 0);
	struct cfs_rpc_reply r = { .body = ret_offer, .body_max = sizeof(*ret_offer) };
	struct cfs_rpc_conn *conn;
	struct cfs_hello_rep rep;

	assert_int_equal(cfs_rpc_connect(addr, NULL, 0, &conn), 0);
	assert_int_equal(cfs_rpc_hello(conn, CFS_ROLE_ADMIN, 0, NULL, &rep, -1, deadline()), 0);
	assert_int_equal(cfs_rpc_call(conn, &hdr, NULL, 0, NULL, 0, &r, -1, deadline()), 0);
	assert_int_equal(r.body_len, r.hdr.status ? 0 : sizeof(*ret_offer));
	*ret_conn = conn;
	return cfs_le32_to_cpu(r.hdr.status);
}

static void a_token_is_valid_once(void **state)
{
	struct cfs_rdma_offer offer, wrong;
	struct cfs_rpc_conn *conn;
	struct cfs_addr host;

	assert_int_equal(cfs_addr_parse(addr, true, &host, 1), 1);
	assert_int_equal(ask_for_offer(&conn, &offer), 0);
	*state = conn;
	wrong = offer;
	wrong.token.bytes[15] ^= 1;
	assert_false(admits(&host, &wrong));
	assert_true(admits(&host, &offer));
	assert_false(admits(&host, &offer));
}

/* ---- device resources ---- */

#define VECTORS 4

static struct cfs_verbs real_verbs;
static atomic_uint vectors_used;
static atomic_bool receive_buffers_fail;
static atomic_uint sink_registrations, sink_access, traffic_class_set;

/* Soft-RoCE has one vector for each CPU, so this simulates more. */
static struct ibv_cq *create_cq(struct ibv_context *device, int entries, void *context,
				struct ibv_comp_channel *channel, int vector)
{
	device->num_comp_vectors = VECTORS;
	vectors_used |= 1u << vector;
	return real_verbs.ibv_create_cq(device, entries, context, channel, 0);
}

/* Both ends share this process's limit, so only a simulated failure can single out the server. */
static struct ibv_mr *register_memory(struct ibv_pd *pd, void *bytes, size_t len, uint64_t iova,
				      unsigned access)
{
	assert_true(access & IBV_ACCESS_RELAXED_ORDERING);
	if (bytes >= (void *)payload_in && bytes < (void *)(payload_in + sizeof(payload_in))) {
		sink_registrations++;
		sink_access = access;
	}
	if (!receive_buffers_fail ||
	    access != (IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_RELAXED_ORDERING))
		return real_verbs.ibv_reg_mr_iova2(pd, bytes, len, iova, access);
	errno = ENOMEM;
	return NULL;
}

static int set_option(struct rdma_cm_id *id, int level, int name, void *value, size_t len)
{
	if (name == RDMA_OPTION_ID_TOS)
		traffic_class_set = *(const uint8_t *)value;
	return real_verbs.rdma_set_option(id, level, name, value, len);
}

static void the_client_follows_the_traffic_class(void **state)
{
	(void)state;
	assert_int_equal(traffic_class_set, TRAFFIC_CLASS);
}

/* It takes more rounds than a window has keys. A new buffer at the same address is not the old one. */
static void a_buffer_is_registered_once(void **state)
{
	cfs_rdma_mem_add(payload_in, sizeof(payload_in));
	sink_registrations = 0;
	for (uint32_t i = 0; i < 300; i++) {
		const uint32_t len = CFS_RDMA_INLINE_MAX + 1 + i;

		cfs_rpc_lend(*state, payload_in, len);
		ask(*state, request(OP_ECHO, i, len), 0, 0);
		expect(*state, i, 0, len);
	}
	assert_int_equal(sink_registrations, 1);
	assert_false(sink_access & (IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_WRITE));
	assert_int_equal(cfs_rpc_describe(*state).kind, CFS_LINK_RDMA);

	cfs_rdma_mem_del(payload_in);
	cfs_rdma_mem_add(payload_in, sizeof(payload_in));
	cfs_rpc_lend(*state, payload_in, 20000);
	ask(*state, request(OP_ECHO, 1, 20000), 0, 0);
	expect(*state, 1, 0, 20000);
	assert_int_equal(sink_registrations, 2);
	cfs_rdma_mem_del(payload_in);
}

static void links_use_every_vector(void **state)
{
	vectors_used = 0;
	for (unsigned ends = 0; ends < VECTORS; ends += 2) {
		disconnect(state);
		connect_rdma(state);
	}
	assert_int_equal(vectors_used, (1u << VECTORS) - 1);
}

static void limit_locked_memory(rlim_t bytes)
{
	assert_int_equal(setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){ bytes, RLIM_INFINITY }), 0);
}

static uint32_t offer_status(void)
{
	struct cfs_rdma_offer offer;
	struct cfs_rpc_conn *conn;
	const uint32_t status = ask_for_offer(&conn, &offer);

	cfs_rpc_close(conn);
	return status;
}

/* Must run first, while the server has no registered buffer. */
static void an_exhausted_limit_stops_offers_until_raised(void **state)
{
	struct cfs_rpc_reply r = { 0 };

	limit_locked_memory(CFS_RDMA_POOL_BYTES);
	assert_int_equal(offer_status(), 0);
	receive_buffers_fail = true;
	cfs_rpc_lend(*state, NULL, 0);
	ask(*state, request(OP_ECHO, 1, 0), 0, CFS_PAYLOAD_MAX);
	assert_int_not_equal(cfs_rpc_recv(*state, &r, -1, deadline()), 0);
	receive_buffers_fail = false;
	assert_int_equal(offer_status(), ENOMEM);
	limit_locked_memory(2 * CFS_RDMA_POOL_BYTES);
	assert_int_equal(offer_status(), 0);
}

/* ---- the reactor as a connector ---- */

static unsigned replies;

static void replied(struct cfs_conn *conn, struct cfs_msg *msg)
{
	(void)conn;
	assert_int_equal(msg->hdr.status, 0);
	assert_int_equal(cfs_le32_to_cpu(msg->hdr.payload_len), cfs_le64_to_cpu(msg->hdr.seq));
	assert_true(is_pattern(msg->payload, cfs_le32_to_cpu(msg->hdr.payload_len)));
	replies++;
}

static void reactors_exchange_every_size(void **state)
{
	static const struct cfs_conn_handler handler = { .on_msg = replied, .on_close = closed };
	const struct cfs_send hello = { .hdr = request(CFS_OP_HELLO, 0, 0) };
	const uint64_t until_ns = deadline();
	struct cfs_loop *loop;
	struct cfs_conn *conn;
	struct cfs_net *net;

	(void)state;
	assert_int_equal(cfs_loop_create(64, &loop), 0);
	assert_int_equal(cfs_net_create(loop, NULL, &net), 0);
	assert_int_equal(net->ops->connect(net, addr, &handler, NULL, &conn), 0);
	assert_int_equal(cfs_conn_send(conn, &hello), 0);
	while (net->ops->describe(conn).kind != CFS_LINK_RDMA)
		assert_true(!cfs_loop_turn(loop, CFS_NSEC_PER_SEC) && cfs_boot_ns() < until_ns);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(payload_sizes); i++) {
		const struct cfs_send send = { .hdr = request(OP_ECHO, i, payload_sizes[i]),
					       .body = pattern,
					       .body_len = body_sizes[i],
					       .payload = pattern,
					       .payload_len = payload_sizes[i],
					       .payload_done = keep };

		assert_int_equal(cfs_conn_send(conn, &send), 0);
	}
	while (replies < 1 + CFS_ARRAY_SIZE(payload_sizes))
		assert_true(!cfs_loop_turn(loop, CFS_NSEC_PER_SEC) && cfs_boot_ns() < until_ns);
	net->ops->close(net);
	cfs_loop_destroy(loop);
}

#define OVER_RDMA(test) cmocka_unit_test_setup_teardown(test, connect_rdma, disconnect)

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		OVER_RDMA(an_exhausted_limit_stops_offers_until_raised),
		OVER_RDMA(links_use_every_vector),
		OVER_RDMA(the_client_follows_the_traffic_class),
		OVER_RDMA(every_size_arrives),
		OVER_RDMA(a_buffer_is_registered_once),
		OVER_RDMA(more_requests_than_credits),
		OVER_RDMA(a_reply_is_dropped),
		OVER_RDMA(a_short_loan_is_not_overrun),
		OVER_RDMA(a_reply_or_close_ends_a_loan),
		cmocka_unit_test_teardown(a_token_is_valid_once, disconnect),
		cmocka_unit_test(reactors_exchange_every_size),
		OVER_RDMA(a_file_is_sent),
		OVER_RDMA(the_last_reply_precedes_the_close),
	};
	pthread_t server;
	int failed;

	if (argc != 2 || cfs_rdma_missing()) {
		fputs("usage: rdma_link HOST, on a machine with RDMA\n", stderr);
		return 2;
	}
	real_verbs = cfs_verbs;
	cfs_verbs.ibv_create_cq = create_cq;
	cfs_verbs.ibv_reg_mr_iova2 = register_memory;
	cfs_verbs.rdma_set_option = set_option;
	snprintf(addr, sizeof(addr), "%s:%u", argv[1], CFS_DEFAULT_PORT - 1);
	for (size_t i = 0; i < sizeof(pattern); i++)
		pattern[i] = (uint8_t)(1 + i % 251);
	pthread_barrier_init(&listening, NULL, 2);
	CFS_ASSERT(!pthread_create(&server, NULL, run_server, NULL));
	pthread_barrier_wait(&listening);
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	cfs_loop_stop(server_loop);
	pthread_barrier_wait(&listening);
	pthread_join(server, NULL);
	return failed;
}
