// SPDX-License-Identifier: MIT
/* lane: long */
/*
 * The link options, between a reactor that echoes and a directly driven client: kTLS at either end
 * where the kernel has it, key updates, GnuTLS's own record layer as the peer, migration, MPTCP and
 * its fallback, zero-copy sends, and floods of unauthenticated connections.
 */
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/log.h"
#include "net/direct.h"
#include "net/header.h"
#include "net/probe.h"
#include "net/tcp_i.h"
#include "selftests/lib/c/pki.h"
#include "tls/tls_i.h"

#define PAYLOAD_BYTES (1u << 20)
#define STRANGERS 16u

/* The body of each reply: the connection as the server sees it. */
struct view {
	struct cfs_link_info info;
	bool has_identity;
};

struct server {
	struct cfs_link_opts link;
	pthread_t thread;
	pthread_barrier_t ready;
	struct cfs_loop *loop;
	uint16_t port;
};

static struct pki *pki;
static uint8_t sent[PAYLOAD_BYTES], received[PAYLOAD_BYTES];
static const struct cfs_direct_wait forever = { CFS_DIRECT_NO_DEADLINE, -1, false };

static void free_msg(void *msg)
{
	cfs_msg_free(msg);
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	const struct view view = { conn->net->ops->describe(conn), conn->who != NULL };
	struct cfs_send s = { .body = &view,
			      .body_len = sizeof(view),
			      .payload = msg->payload,
			      .payload_len = cfs_le32_to_cpu(msg->hdr.payload_len),
			      .payload_done = free_msg };

	cfs_hdr_init_reply(&s.hdr, &msg->hdr, 0);
	if (s.payload_len)
		s.payload_arg = cfs_msg_take(msg);
	assert_int_equal(cfs_conn_send(conn, &s), 0);
}

static void on_close(struct cfs_conn *conn, int err)
{
	(void)conn, (void)err;
}

static void *serve(void *arg)
{
	static const struct cfs_conn_handler handler = { .on_msg = on_msg, .on_close = on_close };
	struct server *s = arg;
	struct cfs_net *net;

	assert_int_equal(cfs_loop_create(64, &s->loop), 0);
	assert_int_equal(cfs_net_tcp_create(s->loop, &s->link, &net), 0);
	cfs_container_of(net, struct tcp_net, net)->strangers.max = STRANGERS;
	cfs_container_of(net, struct tcp_net, net)->strangers.seed = 1; /* hosts 1 and 2 differ */
	assert_int_equal(net->ops->listen(net, "127.0.0.1:0", &handler, NULL), 0);
	s->port = cfs_net_tcp_port(net);
	pthread_barrier_wait(&s->ready);
	cfs_loop_run(s->loop);
	net->ops->close(net);
	return NULL;
}

static void start(struct server *s, struct cfs_link_opts link)
{
	s->link = link;
	pthread_barrier_init(&s->ready, NULL, 2);
	assert_int_equal(pthread_create(&s->thread, NULL, serve, s), 0);
	pthread_barrier_wait(&s->ready);
}

static void stop(struct server *s)
{
	cfs_loop_stop(s->loop);
	pthread_join(s->thread, NULL);
	cfs_loop_destroy(s->loop);
	pthread_barrier_destroy(&s->ready);
}

static void dial(struct cfs_direct *d, const struct server *s, struct cfs_link_opts link)
{
	char addr[32];

	snprintf(addr, sizeof(addr), "127.0.0.1:%u", s->port);
	assert_int_equal(cfs_direct_connect(d, addr, &link, 10000), 0);
}

static int request(struct cfs_direct *d, uint32_t len)
{
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, CFS_OP_LOOKUP);
	return cfs_direct_send(d, &hdr, NULL, 0, sent, len, CFS_DIRECT_NO_DEADLINE);
}

static struct view reply(struct cfs_direct *d, uint32_t len)
{
	struct cfs_msg_hdr hdr;
	struct view view;

	memset(received, 0, len);
	assert_int_equal(cfs_direct_recv_header(d, &forever, &hdr), 0);
	assert_int_equal(cfs_direct_recv_rest(d, &forever, (struct iovec){ &view, sizeof(view) },
					      (struct iovec){ received, len }),
			 0);
	assert_int_equal(memcmp(received, sent, len), 0);
	return view;
}

static struct view echo(struct cfs_direct *d, uint32_t len)
{
	assert_int_equal(request(d, len), 0);
	return reply(d, len);
}

static void expect_refusal(struct cfs_direct *d, int err)
{
	struct cfs_msg_hdr hdr;

	assert_int_equal(cfs_direct_recv_header(d, &forever, &hdr), -err);
	cfs_direct_close(d);
}

static void expect_offload(struct cfs_link_info info, bool wanted)
{
	wanted &= cfs_net_probe(CFS_NET_KTLS).available;
	assert_non_null(info.cipher);
	assert_int_equal(info.ktls_send, wanted);
	assert_int_equal(info.ktls_receive, wanted);
	assert_false(info.zero_copy);
}

static void test_mixed_ends_change_keys(void **state)
{
	static const uint32_t sizes[] = { 0, PAYLOAD_BYTES, 1, 16384, 70001, 0 };

	(void)state;
	for (unsigned off = 0; off < 4; off++) {
		struct cfs_direct d;
		struct server s;

		start(&s, (struct cfs_link_opts){
				  .creds = pki->server, .no_ktls = off & 1, .key_records = 3 });
		dial(&d, &s,
		     (struct cfs_link_opts){
			     .creds = pki->client, .no_ktls = off & 2, .key_records = 2 });
		echo(&d, 0);
		for (size_t i = 0; i < CFS_ARRAY_SIZE(sizes); i++)
			assert_int_equal(request(&d, sizes[i]), 0);
		for (size_t i = 0; i < CFS_ARRAY_SIZE(sizes); i++)
			reply(&d, sizes[i]);
		for (size_t i = 0; i < CFS_ARRAY_SIZE(sizes); i++)
			echo(&d, sizes[i]);
		expect_offload(echo(&d, 0).info, !(off & 1));
		expect_offload(cfs_direct_describe(&d), !(off & 2));
		cfs_direct_close(&d);
		stop(&s);
	}
}

static int connect_from(const struct server *s, uint8_t host)
{
	struct sockaddr_in in = { .sin_family = AF_INET,
				  .sin_addr.s_addr = htobe32(INADDR_LOOPBACK - 1 + host) };
	const int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&in, sizeof(in)), 0);
	in.sin_addr.s_addr = htobe32(INADDR_LOOPBACK);
	in.sin_port = htobe16(s->port);
	assert_int_equal(connect(fd, (struct sockaddr *)&in, sizeof(in)), 0);
	return fd;
}

/* Returns whether the server changed its key meanwhile. */
static bool echo_by_gnutls(gnutls_session_t session)
{
	uint8_t answer[sizeof(struct cfs_msg_hdr) + sizeof(struct view)], before[8], after[8];
	struct cfs_msg_hdr hdr;
	ssize_t n;

	cfs_hdr_init(&hdr, CFS_OP_LOOKUP);
	cfs_hdr_seal(&hdr, NULL, 0, 0);
	gnutls_record_get_state(session, 1, NULL, NULL, NULL, before);
	assert_int_equal(gnutls_record_send2(session, &hdr, sizeof(hdr), 100, 0), sizeof(hdr));
	do
		n = gnutls_record_recv(session, answer, sizeof(answer));
	while (n == GNUTLS_E_AGAIN);
	assert_int_equal(n, sizeof(answer));
	gnutls_record_get_state(session, 1, NULL, NULL, NULL, after);
	return memcmp(after, before, sizeof(after)) <= 0;
}

/* An independent record layer, with padding, agrees on every cipher and on the next keys. */
static void test_gnutls_as_peer(void **state)
{
	static const char *const priorities[] = { "NORMAL:-CIPHER-ALL:+AES-128-GCM",
						  "NORMAL:-CIPHER-ALL:+AES-256-GCM",
						  "NORMAL:-CIPHER-ALL:+CHACHA20-POLY1305" };
	struct tls_keys *keys = cfs_keys_get(pki->client);
	struct server s;

	(void)state;
	start(&s, (struct cfs_link_opts){ .creds = pki->server, .key_records = 4 });
	for (size_t i = 0; i < CFS_ARRAY_SIZE(priorities); i++) {
		const int fd = connect_from(&s, 1);
		gnutls_session_t session;

		assert_int_equal(gnutls_init(&session, GNUTLS_CLIENT | GNUTLS_FORCE_CLIENT_CERT),
				 0);
		assert_int_equal(gnutls_priority_set_direct(session, priorities[i], NULL), 0);
		assert_int_equal(gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, keys->own),
				 0);
		gnutls_transport_set_int(session, fd);
		assert_int_equal(gnutls_handshake(session), 0);
		for (unsigned record = 0; record < 10; record++)
			assert_int_equal(echo_by_gnutls(session), record == 4 || record == 8);
		assert_int_equal(gnutls_session_key_update(session, GNUTLS_KU_PEER), 0);
		assert_true(echo_by_gnutls(session));
		gnutls_deinit(session);
		close(fd);
	}
	stop(&s);
	cfs_keys_put(keys);
}

static void test_revoked(void **state)
{
	struct cfs_link_opts link = { 0 };
	struct cfs_direct d;
	struct server s;

	(void)state;
	pki_issue(pki, CFS_CERT_CLIENT, "leaver", CFS_DAY_S);
	link.creds = pki_open(pki, "leaver");
	start(&s, (struct cfs_link_opts){ .creds = pki->server });
	dial(&d, &s, link);
	echo(&d, 1);
	echo(&d, 1);
	pki_revoke(pki, "leaver");
	expect_refusal(&d, CFS_TLS_E_OWN_REVOKED);
	dial(&d, &s, link);
	assert_int_equal(request(&d, 0), 0);
	expect_refusal(&d, CFS_TLS_E_OWN_REVOKED);
	stop(&s);
	cfs_creds_close(link.creds);
}

static void test_migration(void **state)
{
	(void)state;
	for (enum cfs_tls_migration mode = 0; mode <= CFS_TLS_MIGRATION_CONNECT; mode++) {
		const struct cfs_link_opts link = { .creds = pki->server, .migration = mode };
		struct cfs_direct d;
		struct server s;

		start(&s, link);
		dial(&d, &s, link);
		assert_int_equal(echo(&d, 70000).has_identity, mode != CFS_TLS_MIGRATION_ACCEPT);
		cfs_direct_close(&d);
		dial(&d, &s, (struct cfs_link_opts){ .creds = pki->client });
		assert_true(echo(&d, 70000).has_identity);
		cfs_direct_close(&d);
		dial(&d, &s, (struct cfs_link_opts){ 0 });
		assert_int_equal(request(&d, 0), 0);
		if (mode == CFS_TLS_MIGRATION_OFF) {
			expect_refusal(&d, CFS_TLS_E_REQUIRED);
		} else {
			assert_false(reply(&d, 0).has_identity);
			cfs_direct_close(&d);
		}
		stop(&s);
	}
}

static void test_mptcp(void **state)
{
	(void)state;
	for (unsigned on = 1; on < 4; on++) {
		const bool multipath = on == 3 && cfs_net_probe(CFS_NET_MPTCP).available;
		const enum cfs_link_kind kind = multipath ? CFS_LINK_MPTCP : CFS_LINK_TCP;
		struct cfs_direct d;
		struct server s;

		start(&s, (struct cfs_link_opts){ .creds = pki->server, .mptcp = on & 1 });
		dial(&d, &s, (struct cfs_link_opts){ .creds = pki->client, .mptcp = on & 2 });
		assert_int_equal(echo(&d, PAYLOAD_BYTES).info.kind, kind);
		assert_int_equal(cfs_direct_describe(&d).kind, kind);
		if (multipath)
			expect_offload(cfs_direct_describe(&d), false);
		cfs_direct_close(&d);
		stop(&s);
	}
}

/* Loopback has to be forced into it, and then reports a copy. */
static void test_client_zero_copy(void **state)
{
	struct cfs_direct d;
	struct server s;

	(void)state;
	start(&s, (struct cfs_link_opts){ 0 });
	dial(&d, &s, (struct cfs_link_opts){ 0 });
	assert_int_equal(setsockopt(d.fd, SOL_SOCKET, SO_ZEROCOPY, &(int){ 1 }, sizeof(int)), 0);
	for (unsigned i = 0; i < 8; i++) {
		d.zerocopy.on = true;
		assert_int_equal(request(&d, PAYLOAD_BYTES), 0);
		assert_int_equal(d.zerocopy.outstanding, 0);
		assert_false(cfs_direct_describe(&d).zero_copy);
		reply(&d, PAYLOAD_BYTES);
	}
	cfs_direct_close(&d);
	stop(&s);
}

static bool is_closed(int fd, int timeout_ms)
{
	return poll(&(struct pollfd){ fd, POLLRDHUP, 0 }, 1, timeout_ms) == 1;
}

static void flood(struct cfs_creds *server, struct cfs_creds *client)
{
	struct cfs_direct before, during;
	int fds[8 * STRANGERS], patient;
	struct server s;

	start(&s, (struct cfs_link_opts){ .creds = server });
	dial(&before, &s, (struct cfs_link_opts){ .creds = client });
	echo(&before, 1);
	patient = connect_from(&s, 1);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(fds); i++)
		fds[i] = connect_from(&s, 2);
	dial(&during, &s, (struct cfs_link_opts){ .creds = client });
	echo(&during, 1);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(fds) - STRANGERS; i++)
		assert_true(is_closed(fds[i], 5000));
	assert_false(is_closed(fds[CFS_ARRAY_SIZE(fds) - 1], 0));
	assert_false(is_closed(patient, 0));
	if (!server) /* the rest runs out of time */
		assert_true(is_closed(fds[CFS_ARRAY_SIZE(fds) - 1], 60000) &&
			    is_closed(patient, 60000));
	echo(&before, 1);
	echo(&during, 1);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(fds); i++)
		close(fds[i]);
	close(patient);
	cfs_direct_close(&before);
	cfs_direct_close(&during);
	stop(&s);
}

static void test_flood(void **state)
{
	(void)state;
	flood(pki->server, pki->client);
	flood(NULL, NULL);
}

/* Headers that announce payloads which never come cannot take all buffers. */
static void test_flood_of_headers(void **state)
{
	struct pollfd fds[TCP_STRANGER_BYTES / CFS_PAYLOAD_MAX + 1];
	struct cfs_msg_hdr hdr;
	struct server s;

	(void)state;
	start(&s, (struct cfs_link_opts){ 0 });
	cfs_hdr_init(&hdr, CFS_OP_OBJ_WRITE);
	cfs_hdr_seal(&hdr, NULL, 0, CFS_PAYLOAD_MAX);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(fds); i++) {
		fds[i] = (struct pollfd){ connect_from(&s, 1), POLLRDHUP, 0 };
		assert_int_equal(write(fds[i].fd, &hdr, sizeof(hdr)), sizeof(hdr));
	}
	assert_int_equal(poll(fds, CFS_ARRAY_SIZE(fds), -1), 1);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(fds); i++)
		close(fds[i].fd);
	stop(&s);
}

static void test_busy_poll_follows_load(void **state)
{
	struct cfs_busy_poll b;
	struct cfs_loop *loop;

	(void)state;
	if (!cfs_net_probe(CFS_NET_NAPI).available)
		skip();
	assert_int_equal(cfs_loop_create(8, &loop), 0);
	cfs_busy_poll_init(&b, loop, 50);
	for (unsigned i = 0; i < CFS_BUSY_POLL_ON_EVENTS; i++)
		cfs_busy_poll_event(&b);
	while (b.events)
		assert_int_equal(cfs_loop_turn(loop, UINT64_MAX), 0);
	assert_true(b.on);
	while (b.on)
		assert_int_equal(cfs_loop_turn(loop, UINT64_MAX), 0);
	assert_int_equal(b.us, 50);
	assert_false(cfs_timer_armed(&b.window));
	cfs_busy_poll_fini(&b);
	cfs_loop_destroy(loop);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_mixed_ends_change_keys),
		cmocka_unit_test(test_gnutls_as_peer),
		cmocka_unit_test(test_revoked),
		cmocka_unit_test(test_migration),
		cmocka_unit_test(test_mptcp),
		cmocka_unit_test(test_client_zero_copy),
		cmocka_unit_test(test_flood),
		cmocka_unit_test(test_flood_of_headers),
		cmocka_unit_test(test_busy_poll_follows_load),
	};
	int failed;

	cfs_log_set_level(CFS_LOG_ERR);
	for (size_t i = 0; i < sizeof(sent); i++)
		sent[i] = (uint8_t)(i * 7 + i / 251);
	pki = pki_create();
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	pki_destroy(pki);
	return failed;
}
