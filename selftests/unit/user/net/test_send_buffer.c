// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * SEND_ZC from registered buffers, and its fallbacks. Loopback has to be forced into zero-copy
 * sends. It copies when it transmits, so bytes that wait in the send queue are still the buffer's.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netinet/in.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/boottime.h"
#include "net/direct.h"
#include "net/header.h"
#include "net/probe.h"
#include "net/send_buffer.h"

#define BUFFER_BYTES (8u << 20)
#define PAYLOAD_BYTES (3u << 20)
#define NOBODY 65534

static struct cfs_direct d;
static int peer;
static uint8_t *buffer, expected[PAYLOAD_BYTES];

static void connect_pair(void)
{
	struct sockaddr_in addr = { .sin_family = AF_INET,
				    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	const int listener = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t len = sizeof(addr);
	char text[32];

	assert_int_equal(setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &(int){ 65536 }, sizeof(int)),
			 0);
	assert_int_equal(bind(listener, (struct sockaddr *)&addr, len), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&addr, &len), 0);
	snprintf(text, sizeof(text), "127.0.0.1:%u", ntohs(addr.sin_port));
	assert_int_equal(cfs_direct_connect(&d, text, NULL, 10000), 0);
	peer = accept(listener, NULL, NULL);
	close(listener);
	assert_int_equal(setsockopt(d.fd, SOL_SOCKET, SO_ZEROCOPY, &(int){ 1 }, sizeof(int)), 0);
}

static void close_pair(void)
{
	cfs_direct_close(&d);
	close(peer);
}

static int setup(void **state)
{
	(void)state;
	connect_pair();
	buffer = cfs_send_buffer_alloc(BUFFER_BYTES);
	return !buffer;
}

static int teardown(void **state)
{
	(void)state;
	close_pair();
	cfs_send_buffer_free(buffer);
	return 0;
}

static void need_registration(void)
{
	if (geteuid() || !cfs_net_probe(CFS_NET_SEND_ZC).available)
		skip();
}

static void fill(uint8_t *payload)
{
	static uint8_t round;

	round++;
	for (size_t i = 0; i < PAYLOAD_BYTES; i++)
		expected[i] = (uint8_t)(i * 7 + i / 251 + round);
	memcpy(payload, expected, PAYLOAD_BYTES);
}

static int send_payload(const uint8_t *payload, uint64_t deadline_ns)
{
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, CFS_OP_OBJ_WRITE);
	d.zerocopy.on = true;
	return cfs_direct_send(&d, &hdr, NULL, 0, payload, PAYLOAD_BYTES, deadline_ns);
}

static void expect_bytes(size_t skipped, size_t len)
{
	static uint8_t received[sizeof(struct cfs_msg_hdr) + PAYLOAD_BYTES];

	for (size_t at = 0; at < skipped + len;) {
		const ssize_t n = recv(peer, received + at, skipped + len - at, 0);

		assert_true(n > 0);
		at += (size_t)n;
	}
	assert_int_equal(memcmp(received + skipped, expected, len), 0);
}

struct sending {
	uint8_t *payload;
	int forbidden; /* a system call that fails in the sending thread; 0: none */
	int rc;
};

static bool forbid(int call)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)call, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};

	return !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) &&
	       !prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER,
		      &(struct sock_fprog){ CFS_ARRAY_SIZE(code), code });
}

static void *send_and_overwrite(void *arg)
{
	struct sending *s = arg;

	CFS_ASSERT(!s->forbidden || forbid(s->forbidden));
	s->rc = send_payload(s->payload, CFS_DIRECT_NO_DEADLINE);
	for (size_t i = PAYLOAD_BYTES; i--;) /* the end is transmitted last */
		s->payload[i] = 0;
	return NULL;
}

/* Sends from a new thread, and checks what arrives. Returns whether SEND_ZC was used. */
static bool transfer(size_t offset, int forbidden)
{
	struct sending s = { .payload = buffer + offset, .forbidden = forbidden };
	pthread_t thread;

	fill(s.payload);
	assert_int_equal(pthread_create(&thread, NULL, send_and_overwrite, &s), 0);
	expect_bytes(sizeof(struct cfs_msg_hdr), PAYLOAD_BYTES);
	pthread_join(thread, NULL);
	assert_int_equal(s.rc, 0);
	return d.zerocopy.registered;
}

static void payloads_arrive_although_the_buffer_is_reused(void **state)
{
	(void)state;
	need_registration();
	for (size_t offset = 0; offset + PAYLOAD_BYTES <= BUFFER_BYTES; offset += (1u << 20) + 1) {
		assert_true(transfer(offset, 0));
		assert_false(cfs_direct_describe(&d).zero_copy); /* the kernel reported a copy */
		assert_false(cfs_direct_describe(&d).registered_buffers);
	}
	d.zerocopy.on = true;
	assert_true(cfs_direct_describe(&d).registered_buffers);
}

static void an_unacknowledged_send_does_not_succeed(void **state)
{
	(void)state;
	need_registration();
	assert_int_equal(setsockopt(d.fd, SOL_SOCKET, SO_SNDBUFFORCE, &(int){ BUFFER_BYTES },
				    sizeof(int)),
			 0);
	fill(buffer);
	assert_int_equal(send_payload(buffer, cfs_boot_ns() + 200 * CFS_NSEC_PER_MSEC), -ETIMEDOUT);
	assert_int_equal(memcmp(buffer, expected, PAYLOAD_BYTES), 0);
	close_pair();
	connect_pair();
	assert_true(transfer(0, 0));
}

static void the_kernel_keeps_pages_that_it_has_not_released(void **state)
{
	struct cfs_send_buffer *b;
	ssize_t n;

	(void)state;
	need_registration();
	fill(buffer);
	b = cfs_send_buffer_prepare(buffer, PAYLOAD_BYTES);
	assert_non_null(b);
	n = cfs_send_buffer_send(b, d.fd, buffer, PAYLOAD_BYTES);
	assert_in_range(n, 1, PAYLOAD_BYTES);
	assert_true(cfs_send_buffer_reap(b) >= 0);
	cfs_send_buffer_finish(b);
	assert_int_equal(memcmp(buffer, expected, PAYLOAD_BYTES), 0);
	memset(buffer, 0, PAYLOAD_BYTES);
	expect_bytes(0, (size_t)n);
	assert_true(transfer(0, 0));
}

static void falls_back_without_a_system_call(void **state)
{
	static const int calls[] = { SYS_io_uring_setup, SYS_io_uring_register,
				     SYS_io_uring_enter };

	(void)state;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(calls); i++) {
		assert_false(transfer(0, calls[i]));
		assert_false(transfer(0, calls[i]));
		assert_false(d.zerocopy.on); /* MSG_ZEROCOPY reported a copy */
		cfs_send_buffer_free(buffer);
		buffer = cfs_send_buffer_alloc(BUFFER_BYTES);
	}
}

static void falls_back_under_a_low_memlock_limit(void **state)
{
	struct rlimit usual, low;
	bool registered;

	(void)state;
	need_registration();
	assert_int_equal(getrlimit(RLIMIT_MEMLOCK, &usual), 0);
	low = (struct rlimit){ cfs_min(usual.rlim_cur, (rlim_t)BUFFER_BYTES), usual.rlim_max };
	assert_int_equal(setrlimit(RLIMIT_MEMLOCK, &low), 0);
	assert_int_equal(seteuid(NOBODY), 0);
	registered = transfer(0, 0);
	assert_int_equal(seteuid(0), 0);
	assert_int_equal(prctl(PR_SET_DUMPABLE, 1), 0);
	assert_int_equal(setrlimit(RLIMIT_MEMLOCK, &usual), 0);
	assert_false(registered);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(payloads_arrive_although_the_buffer_is_reused),
		TEST(an_unacknowledged_send_does_not_succeed),
		TEST(the_kernel_keeps_pages_that_it_has_not_released),
		TEST(falls_back_without_a_system_call),
		TEST(falls_back_under_a_low_memlock_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
