/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves that the leader never promises the same space twice, to sessions, to concurrent
 * FALLOCATEs or across a failover, and that it refuses a write-back whose lease has lapsed.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#define TOTAL (6400 * CFS_MIB)
#define KEPT (TOTAL / 64)
#define POOL (120 * CFS_MIB)
#define GRANTABLE (POOL / 2) /* grants count at their worst-case cost */

static void set_pool(const struct shard_test *t, uint64_t bytes)
{
	t->w->space_total = TOTAL;
	t->w->space_free = KEPT + bytes;
	fake_clock_advance_ms(&t->w->clock, 1000); /* the leader samples once a second */
}

static struct cfs_grant_rep ask(struct client *c, uint64_t used, uint64_t need)
{
	const struct cfs_grant_req req = { .used = cfs_cpu_to_le64(used),
					   .need = cfs_cpu_to_le64(need) };
	struct cfs_grant_rep rep;
	struct fake_sent *m;

	client_send_cb(c, CFS_OP_HEARTBEAT, &req, sizeof(req));
	m = fake_conn_take(c->cb);
	assert_int_equal(m->body_len, sizeof(struct cfs_heartbeat_rep) + sizeof(rep));
	memcpy(&rep, (const char *)m->body + sizeof(struct cfs_heartbeat_rep), sizeof(rep));
	fake_sent_free(m);
	return rep;
}

static void expect(struct cfs_grant_rep rep, enum cfs_grant_verdict verdict, uint64_t more)
{
	assert_int_equal(cfs_le32_to_cpu(rep.verdict), verdict);
	assert_int_equal(cfs_le64_to_cpu(rep.more), more);
}

static void reclaim(struct client *c, uint64_t used)
{
	const struct {
		struct cfs_lease_list list;
		cfs_le64 used;
	} req = { { .flags = cfs_cpu_to_le32(CFS_RECLAIM_LAST | CFS_RECLAIM_GRANT) },
		  cfs_cpu_to_le64(used) };

	assert_int_equal(client_call(c, CFS_OP_RECLAIM, -1, &req, sizeof(req), NULL, 0), 0);
}

static uint64_t create(struct client *c, const char *name)
{
	return client_create(c, CFS_INO_ROOT, name, S_IFREG | 0644, 0, NULL);
}

/* One extent at the start of a file that the client believes to be unwritten. */
static uint32_t commit(struct client *c, int slot, uint64_t ino, uint32_t flags)
{
	const struct {
		struct cfs_commit_req req;
		struct cfs_commit_item item;
		struct cfs_extent extent;
		struct cfs_commit_writeback writeback;
	} body = {
		.req.n = cfs_cpu_to_le32(1),
		.item = { .ino = cfs_cpu_to_le64(ino),
			  .flags = cfs_cpu_to_le32(flags),
			  .n_extents = cfs_cpu_to_le32(1) },
		.extent = { .len = cfs_cpu_to_le32(4096),
			    .obj_len = cfs_cpu_to_le32(4096),
			    .oid = { cfs_cpu_to_le64(c->id), cfs_cpu_to_le64(c->tag) } },
	};
	size_t len = sizeof(body) - sizeof(body.writeback) + cfs_commit_trailer_len(flags);

	return client_call(c, CFS_OP_COMMIT, slot, &body, len, NULL, 0);
}

static uint64_t send_fallocate(struct client *c, int slot, uint64_t ino, uint64_t len)
{
	const struct cfs_fallocate_req req = { .ino = cfs_cpu_to_le64(ino),
					       .len = cfs_cpu_to_le64(len) };

	return client_send(c, CFS_OP_FALLOCATE, slot, &req, sizeof(req));
}

static void test_grants_add_up(void **state)
{
	struct shard_test *t = *state;

	set_pool(t, POOL);
	expect(ask(t->a, 0, 0), CFS_GRANT_OK, GRANTABLE / 4 / 3);
	expect(ask(t->a, 0, GRANTABLE), CFS_GRANT_OK, GRANTABLE);
	expect(ask(t->b, 0, CFS_MIB), CFS_GRANT_LATER, 0);
	expect(ask(t->a, GRANTABLE - CFS_MIB, 0), CFS_GRANT_OK, 0); /* no share while b waits */
	expect(ask(t->b, 0, CFS_MIB), CFS_GRANT_OK, CFS_MIB);
	expect(ask(t->c, 0, GRANTABLE + 1), CFS_GRANT_FULL, 0);
	assert_int_equal(client_call(t->a, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0), 0);
	assert_int_equal(shard_test_stat(t).granted_bytes, CFS_MIB);
}

static void test_wait_is_bounded(void **state)
{
	struct shard_test *t = *state;

	set_pool(t, POOL);
	expect(ask(t->a, 0, GRANTABLE), CFS_GRANT_OK, GRANTABLE);
	expect(ask(t->b, 0, 1), CFS_GRANT_LATER, 0);
	fake_clock_advance_ms(&t->w->clock, 10000);
	expect(ask(t->b, 0, 1), CFS_GRANT_FULL, 0);
}

static void test_failover(void **state)
{
	struct shard_test *t = *state;

	set_pool(t, POOL);
	expect(ask(t->a, 0, GRANTABLE), CFS_GRANT_OK, GRANTABLE);
	world_new_leader(t->w);
	reclaim(t->b, 0);
	reclaim(t->c, 0);
	expect(ask(t->b, 0, 1), CFS_GRANT_LATER, 0);
	reclaim(t->a, GRANTABLE - 1);
	expect(ask(t->b, 0, 1), CFS_GRANT_OK, 1);
}

static void test_commit_on_full_cluster(void **state)
{
	struct shard_test *t = *state;
	uint64_t plain = create(t->a, "plain"), reserved = create(t->a, "reserved");

	set_pool(t, POOL);
	assert_int_equal(client_reply(t->a, send_fallocate(t->a, 1, reserved, POOL), NULL), 0);
	set_pool(t, POOL - CFS_MIB); /* the objects have arrived */
	assert_int_equal(commit(t->a, 1, plain, 0), ENOSPC);
	assert_int_equal(commit(t->a, 1, plain, CFS_CI_COVERED), 0);
	assert_int_equal(commit(t->a, 1, reserved, 0), 0); /* as from a client without grants */
	assert_int_equal(commit(t->a, 1, reserved, 0), ENOSPC);
}

static void test_concurrent_fallocate(void **state)
{
	struct shard_test *t = *state;
	uint64_t first = create(t->a, "first"), second = create(t->a, "second"), tag;

	set_pool(t, POOL);
	t->w->manual = true;
	tag = send_fallocate(t->a, 1, first, POOL);
	assert_int_equal(client_reply(t->a, send_fallocate(t->a, 2, second, 1), NULL), CFS_E_GRACE);
	t->w->manual = false;
	world_settle(t->w);
	assert_int_equal(client_reply(t->a, tag, NULL), 0);
	assert_int_equal(client_reply(t->a, send_fallocate(t->a, 3, second, 1), NULL), ENOSPC);
}

static void test_lapsed_lease(void **state)
{
	struct shard_test *t = *state;
	uint64_t changed = create(t->a, "changed"), same = create(t->a, "same");

	world_new_leader(t->w);
	reclaim(t->b, 0);
	fake_clock_advance_ms(&t->w->clock, 2ull * WORLD_LEASE_MS); /* a misses the grace period */
	assert_int_equal(commit(t->b, 1, changed, 0), 0);
	assert_int_equal(commit(t->a, 1, changed, CFS_CI_WRITEBACK), EBUSY);
	assert_int_equal(commit(t->a, 1, same, CFS_CI_WRITEBACK), 0);
	/* The next leader refuses it too, although the session is in time for that one. */
	world_new_leader(t->w);
	reclaim(t->a, 0);
	reclaim(t->b, 0);
	reclaim(t->c, 0);
	assert_int_equal(commit(t->a, 1, changed, CFS_CI_WRITEBACK), EBUSY);
}

static uint64_t df_size(struct client *c)
{
	struct cfs_statfs_rep rep;

	assert_int_equal(client_call(c, CFS_OP_STATFS, -1, NULL, 0, &rep, sizeof(rep)), 0);
	return cfs_le64_to_cpu(rep.total_bytes);
}

/* A new cluster has a leader before it has a map. */
static void test_first_targets_count_at_once(void **state)
{
	struct shard_test *t = *state;

	t->w->space_total = t->w->space_free = 0;
	fake_clock_advance_ms(&t->w->clock, 1000);
	assert_int_equal(df_size(t->a), 0);
	t->w->space_total = t->w->space_free = TOTAL;
	assert_int_equal(df_size(t->a), TOTAL - KEPT);
}

#define T(fn) cmocka_unit_test_setup_teardown(fn, shard_test_setup, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_grants_add_up),
		T(test_wait_is_bounded),
		T(test_failover),
		T(test_commit_on_full_cluster),
		T(test_concurrent_fallocate),
		T(test_lapsed_lease),
		T(test_first_targets_count_at_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
