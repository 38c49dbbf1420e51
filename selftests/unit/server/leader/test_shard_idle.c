// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: a client's reports (wire_idle.h) decide how long the leader waits for it, and no more. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/leader/admit/admit.h"

#include <claudefs/wire_idle.h>

static void say_hello(struct client *c, uint32_t flags)
{
	client_connect(c, CFS_ROLE_CALLBACK);
	cfs_shard_conn_hello(c->w->shard, sess_find(c->w->shard, c->id)->cb->conn, flags);
}

static void report(struct client *c, bool busy)
{
	const struct cfs_idle_req req = { .busy = cfs_cpu_to_le32(busy) };

	client_send_cb(c, CFS_OP_HEARTBEAT, &req, sizeof(req));
}

static uint64_t left_ms(const struct client *c)
{
	return (sess_find(c->w->shard, c->id)->deadline_ns - c->w->shard->now_ns) /
	       CFS_NSEC_PER_MSEC;
}

static uint64_t full_ms(const struct client *c)
{
	return c->w->shard->lease_ns / CFS_NSEC_PER_MSEC;
}

static void reports_set_the_deadline(void **state)
{
	struct client *c = ((struct shard_test *)*state)->a;

	say_hello(c, CFS_HELLO_SHORT_LEASE);
	report(c, true);
	client_send_cb(c, CFS_OP_HEARTBEAT, NULL, 0);
	assert_int_equal(left_ms(c), full_ms(c));
	report(c, false);
	client_send_cb(c, CFS_OP_HEARTBEAT, NULL, 0);
	assert_int_equal(left_ms(c), CFS_SHORT_LEASE_MS);
}

static void a_broken_connection_shortens_nothing(void **state)
{
	struct client *c = ((struct shard_test *)*state)->a;

	say_hello(c, CFS_HELLO_SHORT_LEASE);
	report(c, true);
	client_disconnect(c, CFS_ROLE_CALLBACK);
	assert_int_equal(left_ms(c), full_ms(c));
}

static void a_full_lease_stays(void **state)
{
	struct client *c = ((struct shard_test *)*state)->a;

	say_hello(c, 0);
	client_send_cb(c, CFS_OP_HEARTBEAT, NULL, 0);
	report(c, false);
	assert_int_equal(left_ms(c), full_ms(c));
}

static void reports_do_not_delay_an_eviction(void **state)
{
	struct client *c = ((struct shard_test *)*state)->a;

	say_hello(c, CFS_HELLO_SHORT_LEASE);
	report(c, false);
	cfs_shard_evict(c->w->shard, c->id);
	report(c, true);
	assert_int_equal(left_ms(c), CFS_SHORT_LEASE_MS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, shard_test_setup, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(reports_set_the_deadline),
		TEST(a_broken_connection_shortens_nothing),
		TEST(a_full_lease_stays),
		TEST(reports_do_not_delay_an_eviction),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
