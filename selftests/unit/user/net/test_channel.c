/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Two channels joined in memory, in plaintext and with TLS. However the stream is cut, messages
 * arrive whole in pool buffers and in the receiver's own, a discarded message leaves the next one
 * intact, and a corrupt body is an error. A plaintext end names a TLS peer as the cause.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "net/channel.h"
#include "net/header.h"
#include "selftests/lib/c/pki.h"

#define WIRE_BYTES (1u << 20)
#define DISCARDED 3u /* the tag of the message that a placing receiver skips */

static const struct {
	uint32_t body, payload;
} shapes[] = { { 0, 0 },    { 1000, 9000 }, { 0, 1 }, { 700, 20000 },
	       { 5000, 0 }, { 24, 140000 }, { 0, 0 } };

static uint8_t content[WIRE_BYTES], wire[WIRE_BYTES];

struct pair {
	struct cfs_channel sender, receiver;
	struct cfs_pool *pool; /* of the receiver; NULL: it places */
	uint8_t *body, *payload;
	uint32_t received, in_place_bytes;
};

static void shake(struct cfs_channel *from, struct cfs_channel *to)
{
	ssize_t n = cfs_channel_encode(from, NULL, &(size_t){ 0 }, 0, wire, sizeof(wire));

	assert_true(n > 0);
	assert_int_equal(cfs_channel_feed(to, wire, &(uint32_t){ 0 }, (uint32_t)n), CFS_FRAME_MORE);
}

static void pair_init(struct pair *p, const struct pki *pki, bool pooled)
{
	*p = (struct pair){ 0 };
	if (pooled)
		assert_int_equal(cfs_pool_create(CFS_PAYLOAD_MAX, &p->pool), 0);
	assert_int_equal(cfs_channel_init(&p->sender, pki ? pki->client : NULL,
					  CFS_CHANNEL_CONNECTING, NULL),
			 0);
	assert_int_equal(cfs_channel_init(&p->receiver, pki ? pki->server : NULL,
					  CFS_CHANNEL_ACCEPTING, p->pool),
			 0);
	if (pki) {
		shake(&p->sender, &p->receiver);
		shake(&p->receiver, &p->sender);
		shake(&p->sender, &p->receiver);
		assert_int_equal(cfs_channel_peer(&p->receiver)->role, CFS_CERT_CLIENT);
	}
	assert_true(cfs_channel_ready(&p->sender) && cfs_channel_ready(&p->receiver));
}

static void pair_fini(struct pair *p)
{
	cfs_channel_fini(&p->sender);
	cfs_channel_fini(&p->receiver);
	cfs_pool_destroy(p->pool);
	free(p->body);
	free(p->payload);
}

/* Appends message @tag to wire[0, len), and returns the new length. */
static size_t send_msg(struct pair *p, uint32_t tag, size_t len)
{
	struct cfs_msg_hdr hdr;
	const struct iovec parts[] = { { &hdr, sizeof(hdr) },
				       { content + tag, shapes[tag].body + shapes[tag].payload } };

	cfs_hdr_init(&hdr, CFS_OP_LOOKUP);
	hdr.tag = cfs_cpu_to_le64(tag);
	cfs_hdr_seal(&hdr, content + tag, shapes[tag].body, shapes[tag].payload);
	if (!cfs_channel_is_staged(&p->sender)) {
		memcpy(mempcpy(wire + len, &hdr, sizeof(hdr)), parts[1].iov_base, parts[1].iov_len);
		return len + sizeof(hdr) + parts[1].iov_len;
	}
	for (size_t at = 0, end = sizeof(hdr) + parts[1].iov_len; at < end;) {
		size_t staging = cfs_channel_staging(&p->sender, end - at);
		ssize_t n = cfs_channel_encode(&p->sender, parts, &at, end, wire + len, staging);

		assert_true(n > 0 && !cfs_channel_pending(&p->sender));
		len += (size_t)n;
	}
	return len;
}

/* The buffers have the exact sizes, so that ASan sees an overrun. */
static void on_header(struct pair *p)
{
	assert_null(p->pool);
	if (p->received == DISCARDED) {
		cfs_channel_discard(&p->receiver);
		return;
	}
	free(p->body);
	free(p->payload);
	p->body = shapes[p->received].body ? malloc(shapes[p->received].body) : NULL;
	p->payload = shapes[p->received].payload ? malloc(shapes[p->received].payload) : NULL;
	cfs_channel_place(&p->receiver, p->body, p->payload);
}

static void on_message(struct pair *p)
{
	const struct cfs_msg *msg = cfs_channel_msg(&p->receiver);
	uint32_t tag = p->received++;

	assert_int_equal(cfs_le64_to_cpu(msg->hdr.tag), tag);
	if (p->pool || tag != DISCARDED) {
		assert_memory_equal(p->pool ? msg->body : p->body, content + tag, shapes[tag].body);
		assert_memory_equal(p->pool ? msg->payload : p->payload,
				    content + tag + shapes[tag].body, shapes[tag].payload);
	}
	cfs_channel_next(&p->receiver);
}

/* One receive of @len bytes: in place as far as the channel allows. Returns 0 or its error. */
static int receive(struct pair *p, const uint8_t *bytes, size_t len)
{
	void *place = NULL;
	uint32_t at = (uint32_t)cfs_min(cfs_channel_direct(&p->receiver, &place), len);
	uint8_t *buf = malloc(len); /* a body must not point into it after this call */
	int event = CFS_FRAME_MORE;

	memcpy(buf, bytes, len);
	if (at) {
		memcpy(place, bytes, at);
		p->in_place_bytes += at;
		event = cfs_channel_direct_done(&p->receiver, at);
	}
	while (event >= 0) {
		if (event == CFS_FRAME_HEADER)
			on_header(p);
		else if (event == CFS_FRAME_MESSAGE)
			on_message(p);
		event = cfs_channel_feed(&p->receiver, buf, &at, (uint32_t)len);
		if (event == CFS_FRAME_MORE) {
			assert_int_equal(at, len);
			break;
		}
	}
	free(buf);
	return event;
}

static void any_cut(const struct pki *pki, bool pooled)
{
	static const size_t cuts[] = { 7, 64, 128, 4099, WIRE_BYTES };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(cuts); i++) {
		struct pair p;
		size_t len = 0;

		pair_init(&p, pki, pooled);
		for (uint32_t tag = 0; tag < CFS_ARRAY_SIZE(shapes); tag++)
			len = send_msg(&p, tag, len);
		for (size_t at = 0; at < len; at += cuts[i])
			assert_int_equal(receive(&p, wire + at, cfs_min(cuts[i], len - at)), 0);
		assert_int_equal(p.received, CFS_ARRAY_SIZE(shapes));
		assert_false(cfs_channel_partial(&p.receiver));
		assert_int_equal(p.in_place_bytes > len / 2, !pki && cuts[i] < len);
		pair_fini(&p);
	}
}

static void test_plaintext(void **state)
{
	(void)state;
	any_cut(NULL, true);
	any_cut(NULL, false);
}

static void test_tls(void **state)
{
	struct pki *pki = pki_create();
	struct cfs_channel tls;
	struct pair p;

	(void)state;
	any_cut(pki, true);
	any_cut(pki, false);

	pair_init(&p, NULL, false);
	assert_int_equal(cfs_channel_init(&tls, pki->client, CFS_CHANNEL_CONNECTING, NULL), 0);
	assert_true(cfs_channel_encode(&tls, NULL, &(size_t){ 0 }, 0, wire, sizeof(wire)) > 2);
	assert_int_equal(receive(&p, wire, 1), 0);
	assert_int_equal(receive(&p, wire + 1, 1), -CFS_TLS_E_REQUIRED);
	assert_null(cfs_channel_why(&p.receiver));
	cfs_channel_fini(&tls);
	pair_fini(&p);
	pki_destroy(pki);
}

static void test_corrupt_body_in_place(void **state)
{
	const size_t hdr = sizeof(struct cfs_msg_hdr);
	struct pair p;

	(void)state;
	pair_init(&p, NULL, false);
	p.received = 1;
	send_msg(&p, 1, 0);
	wire[hdr + 500] ^= 1;
	assert_int_equal(receive(&p, wire, hdr), 0);
	assert_int_equal(receive(&p, wire + hdr, shapes[1].body), -EBADMSG);
	assert_int_equal(p.in_place_bytes, shapes[1].body);
	assert_string_equal(cfs_channel_why(&p.receiver), "body checksum");
	pair_fini(&p);
}

/* A long body that arrives whole, after its header and before its payload, is allocated once. */
static void test_body_alone(void **state)
{
	const size_t hdr = sizeof(struct cfs_msg_hdr);
	struct pair p;

	(void)state;
	pair_init(&p, NULL, true);
	p.received = 1;
	send_msg(&p, 1, 0);
	assert_int_equal(receive(&p, wire, hdr), 0);
	assert_int_equal(receive(&p, wire + hdr, shapes[1].body), 0);
	assert_int_equal(receive(&p, wire + hdr + shapes[1].body, shapes[1].payload), 0);
	assert_int_equal(p.received, 2);
	pair_fini(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_plaintext),
		cmocka_unit_test(test_tls),
		cmocka_unit_test(test_corrupt_body_in_place),
		cmocka_unit_test(test_body_alone),
	};

	for (size_t i = 0; i < sizeof(content); i++)
		content[i] = (uint8_t)(i * 7 + i / 251);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
