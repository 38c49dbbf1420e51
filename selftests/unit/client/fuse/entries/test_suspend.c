// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves that after a suspend the kernel is taken to keep what it was told, though its time is over by the clock that went on, and is made
 * to forget it. What the client itself keeps stays; an answer that was on its way is not kept.
 */
#include "client/mount/assemble.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/entries/replies.h"
#include "client/fuse/entries/suspend.h"

#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>
#include <cmocka.h>

static const char *const servers[] = { "127.0.0.1:1" }; /* nobody asks it */
static struct cfs_client *c;

static int set_up(void **state)
{
	(void)state;
	return cfs_client_create(&(struct cfs_client_opts){ .servers = servers, .n_servers = 1, .cache_entries = 1000 }, &c);
}

static int tear_down(void **state)
{
	(void)state;
	cfs_client_destroy(c);
	return 0;
}

static void test_forgets(void **state)
{
	struct cfs_attr a = { .ino = cfs_cpu_to_le64(5), .parent = cfs_cpu_to_le64(1) }, got;
	uint64_t over = cfs_boot_ns(), since = cfs_breaks_gen(&c->breaks), ino;
	struct cfs_suspend *s = NULL;

	(void)state;
	c->lease_ms = 1000000;
	assert_true(cfs_dcache_put_name(c->dcache, 1, "slept", 5, 5, since, over));
	assert_true(cfs_dcache_put_attr(c->dcache, &a, since));
	cfs_kernel_has_attr(c, &a, over);
	cfs_replies_check(c);
	usleep(1100000); /* the suspend */
	assert_false(cfs_lease_kernel_keeps(over, cfs_boot_ns()));

	assert_int_equal(cfs_suspend_create(c, &s), 0);
	cfs_suspend_destroy(s);
	assert_true(cfs_dcache_kernel_keeps(c->dcache, cfs_kernel_attrs_until(c, 1)));
	assert_true(cfs_dcache_attr(c->dcache, 5, &got));
	assert_int_equal(cfs_dcache_name(c->dcache, 1, "slept", 5, 0, &ino), CFS_DC_PRESENT);
	assert_true(cfs_dcache_kernel_keeps(c->dcache, cfs_dcache_recall_name(c->dcache, 1, "slept", 5).kernel_until));
	assert_false(cfs_dcache_put_name(c->dcache, 1, "late", 4, 6, since, 0));
	assert_true(cfs_dcache_put_name(c->dcache, 1, "late", 4, 6, cfs_breaks_gen(&c->breaks), 0));
}

/* the thread ends when it is told to, though no machine was suspended */
static void test_ends(void **state)
{
	struct cfs_suspend *s = NULL;

	(void)state;
	assert_int_equal(cfs_suspend_create(c, &s), 0);
	cfs_suspend_destroy(s);
	cfs_suspend_destroy(NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_forgets, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_ends, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
