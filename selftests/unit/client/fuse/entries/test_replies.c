// SPDX-License-Identifier: MIT
/* lane: gate */
/* A reply with a timeout stays on record until it is applied, and holds the kernel's clock back. */
#include "client/fuse/entries/replies.h"
#include "client/mount/assemble.h"

#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

enum { DIR = 2, INO = 7, TIMEOUT_S = 9 };
enum { GONE_TID = 1 << 23 }; /* above the highest number that a thread can have */

static struct cfs_client *c;

static int set_up(void **unused)
{
	static const char *const servers[] = { "127.0.0.1:1" }; /* nobody asks it */
	const struct cfs_client_opts opts = { .servers = servers,
					      .n_servers = 1,
					      .cache_entries = 1000 };

	(void)unused;
	if (cfs_client_create(&opts, &c))
		return -1;
	c->sees_callers = true;
	c->lease_ms = 10000;
	return 0;
}

static int tear_down(void **unused)
{
	(void)unused;
	cfs_client_destroy(c);
	return 0;
}

/* Returns the ticket. The reply keeps its timeouts only if it has one. */
static uint64_t give_entry(enum fuse_opcode opcode, uint32_t tid)
{
	const struct fuse_in_header request = { .opcode = opcode, .nodeid = DIR, .pid = tid };
	struct fuse_entry_out entry = { .nodeid = INO,
					.entry_valid = TIMEOUT_S,
					.attr_valid = TIMEOUT_S };
	const uint64_t ticket =
		cfs_reply_record(c, &request, &(struct iovec){ &entry, sizeof(entry) });

	assert_int_equal(entry.entry_valid, ticket ? TIMEOUT_S : 0);
	assert_int_equal(entry.attr_valid, ticket ? TIMEOUT_S : 0);
	return ticket;
}

static bool is_on_record(uint64_t dir, uint64_t ino)
{
	return cfs_replies_find(c, &(struct cfs_reply_search){ .dir = dir, .ino = ino });
}

static void a_reply_is_awaited_until_its_thread_is_past_it(void **unused)
{
	const uint64_t ticket = give_entry(FUSE_CREATE, GONE_TID);
	struct cfs_reply_search search = { .ino = INO };

	(void)unused;
	assert_true(is_on_record(DIR, INO));
	assert_false(is_on_record(0, INO + 1) || is_on_record(DIR, 0));
	assert_true(cfs_replies_find(c, &search) && search.forced);
	assert_true(cfs_reply_pause(c, &search));
	cfs_reply_sent(c, ticket);
	assert_false(cfs_reply_pause(c, &search));
	assert_false(is_on_record(DIR, INO));
}

static void a_reply_without_a_record_gets_no_timeout(void **unused)
{
	const uint64_t ticket = give_entry(FUSE_LOOKUP, GONE_TID);

	(void)unused;
	assert_false(give_entry(FUSE_LOOKUP, 0));
	assert_false(give_entry(FUSE_LOOKUP, GONE_TID + CFS_BPF_REPLIES));
	cfs_reply_sent(c, ticket);
	assert_true(give_entry(FUSE_LOOKUP, GONE_TID + CFS_BPF_REPLIES));
	c->sees_callers = false;
	assert_false(give_entry(FUSE_LOOKUP, GONE_TID + 1));
}

static void a_late_reply_keeps_its_timeout_running(void **unused)
{
	const uint64_t until_ns = cfs_boot_ns();
	const uint64_t ticket = give_entry(FUSE_LOOKUP, GONE_TID);

	(void)unused;
	cfs_replies_check(c);
	usleep(1100000);
	assert_false(cfs_lease_kernel_keeps(until_ns, cfs_boot_ns()));
	assert_true(cfs_dcache_kernel_keeps(c->dcache, until_ns));
	cfs_reply_sent(c, ticket);
	c->lease_ms = 0; /* so that it ends with the next check */
	assert_true(cfs_replies_check(c));
	assert_true(cfs_dcache_kernel_keeps(c->dcache, until_ns));
	while (cfs_replies_check(c))
		;
	assert_false(cfs_dcache_kernel_keeps(c->dcache, until_ns));
}

#define STORY(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STORY(a_reply_is_awaited_until_its_thread_is_past_it),
		STORY(a_reply_without_a_record_gets_no_timeout),
		STORY(a_late_reply_keeps_its_timeout_running),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
