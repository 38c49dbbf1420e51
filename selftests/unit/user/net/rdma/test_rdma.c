// SPDX-License-Identifier: MIT
/* lane: gate */
/* The parts of RDMA that need no device: the choice, the pauses and the frame decoder. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/base.h"
#include "base/log.h"
#include "net/header.h"
#include "net/rdma/rdma_link.h"
#include "net/rdma/rdma_policy.h"
#include "net/rdma/rdma_wire.h"

static void tls_needs_an_explicit_choice(void **state)
{
	struct cfs_link_opts link = { 0 };

	assert_false(cfs_rdma_forbidden(NULL) || cfs_rdma_forbidden(&link));
	link.transport = CFS_TRANSPORT_TCP;
	assert_int_equal(cfs_rdma_forbidden(&link), CFS_NO_RDMA_TRANSPORT);
	link = (struct cfs_link_opts){ .creds = (struct cfs_creds *)state };
	assert_int_equal(cfs_rdma_forbidden(&link), CFS_NO_RDMA_TLS);
	link.transport = CFS_TRANSPORT_RDMA;
	assert_false(cfs_rdma_forbidden(&link));
}

static void pauses_double_and_are_forgotten(void **state)
{
	static const uint32_t seconds[] = { 1, 2, 4, 8, 16, 30, 30 };
	struct cfs_addr host, other;
	uint64_t now = 1;

	(void)state;
	assert_int_equal(cfs_addr_parse("192.0.2.1:1", true, &host, 1), 1);
	assert_int_equal(cfs_addr_parse("192.0.2.2:1", true, &other, 1), 1);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(seconds); i++) {
		cfs_rdma_note_failure(&host, now);
		cfs_rdma_note_failure(&host, now + 1);
		now += seconds[i] * CFS_NSEC_PER_SEC;
		assert_int_equal(cfs_rdma_paused_until(&host), now);
	}
	assert_int_equal(cfs_rdma_paused_until(&other), 0);
	now += (CFS_RDMA_PAUSE_FORGET_S + 1) * CFS_NSEC_PER_SEC;
	cfs_rdma_note_failure(&host, now);
	assert_int_equal(cfs_rdma_paused_until(&host), now + CFS_NSEC_PER_SEC);
}

static void expect_line(FILE *log, const char *part)
{
	char line[256];

	assert_non_null(fgets(line, sizeof(line), log));
	assert_non_null(strstr(line, part));
}

static void a_reason_is_logged_when_it_changes(void **state)
{
	static const enum cfs_no_rdma outcomes[] = { CFS_NO_RDMA_NONE,	 CFS_NO_RDMA_MEMORY,
						     CFS_NO_RDMA_MEMORY, CFS_NO_RDMA_LOST,
						     CFS_NO_RDMA_NONE,	 CFS_NO_RDMA_NONE };
	char path[] = "rdma-XXXXXX";
	FILE *log = fdopen(mkstemp(path), "r");
	struct cfs_addr host;

	(void)state;
	assert_non_null(log);
	assert_int_equal(cfs_log_init("test", path, CFS_LOG_INFO), 0);
	unlink(path);
	assert_int_equal(cfs_addr_parse("192.0.2.3:1", true, &host, 1), 1);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(outcomes); i++) {
		cfs_rdma_note_outcome(&host, CFS_RDMA_ACCEPTOR, CFS_NO_RDMA_DEVICE);
		cfs_rdma_note_outcome(&host, CFS_RDMA_CONNECTOR, outcomes[i]);
		assert_int_equal(cfs_rdma_last_outcome(&host, CFS_RDMA_CONNECTOR), outcomes[i]);
	}
	expect_line(log, "from 192.0.2.3 use TCP: no RDMA device");
	expect_line(log, "to 192.0.2.3 use TCP: memory cannot be registered");
	expect_line(log, "to 192.0.2.3 use TCP: an RDMA connection broke");
	expect_line(log, "to 192.0.2.3 use RDMA now");
	assert_int_equal(fgetc(log), EOF);
	fclose(log);
}

static void an_unusable_offer_has_a_reason(void **state)
{
	struct cfs_msg_hdr hdr = { .status = cfs_cpu_to_le32(ENODEV) };
	const struct cfs_addr host = { 0 };

	(void)state;
	assert_int_equal(cfs_rdma_link_take_offer(&host, &hdr, "", NULL), CFS_NO_RDMA_PEER_DEVICE);
	hdr.status = cfs_cpu_to_le32(ENOMEM);
	assert_int_equal(cfs_rdma_link_take_offer(&host, &hdr, "", NULL), CFS_NO_RDMA_MEMORY);
	hdr.status = 0;
	assert_int_equal(cfs_rdma_link_take_offer(&host, &hdr, "", NULL), CFS_NO_RDMA_SETUP);
}

/* Of a message with a payload of 9000 bytes. */
static int decode_first(enum cfs_rdma_side sender, enum cfs_rdma_mode mode, uint32_t source_len,
			uint32_t sink_len)
{
	struct {
		struct cfs_rdma_frame_hdr hdr;
		struct cfs_rdma_first first;
	} in = { .hdr = { .type = CFS_RDMA_FIRST, .mode = (uint8_t)mode },
		 .first = { .source.len = cfs_cpu_to_le32(source_len),
			    .sink.len = cfs_cpu_to_le32(sink_len) } };
	struct cfs_rdma_frame frame;

	cfs_hdr_init(&in.first.hdr, CFS_OP_OBJ_WRITE);
	cfs_hdr_seal(&in.first.hdr, "", 0, 9000);
	return cfs_rdma_frame_decode((const uint8_t *)&in, sizeof(in), sender, &frame);
}

static void only_a_connector_names_memory(void **state)
{
	(void)state;
	assert_int_equal(decode_first(CFS_RDMA_CONNECTOR, CFS_RDMA_PULL, 9000, 9000), 0);
	assert_int_equal(decode_first(CFS_RDMA_CONNECTOR, CFS_RDMA_PULL, 8999, 0), -EPROTO);
	assert_int_equal(decode_first(CFS_RDMA_CONNECTOR, CFS_RDMA_ASK, 0, 0), -EPROTO);
	assert_int_equal(decode_first(CFS_RDMA_CONNECTOR, CFS_RDMA_PLACED, 0, 0), -EPROTO);
	assert_int_equal(decode_first(CFS_RDMA_ACCEPTOR, CFS_RDMA_ASK, 0, 0), 0);
	assert_int_equal(decode_first(CFS_RDMA_ACCEPTOR, CFS_RDMA_ASK, 0, 9000), -EPROTO);
	assert_int_equal(decode_first(CFS_RDMA_ACCEPTOR, CFS_RDMA_PULL, 9000, 0), -EPROTO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(tls_needs_an_explicit_choice),
		cmocka_unit_test(pauses_double_and_are_forgotten),
		cmocka_unit_test(a_reason_is_logged_when_it_changes),
		cmocka_unit_test(an_unusable_offer_has_a_reason),
		cmocka_unit_test(only_a_connector_names_memory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
