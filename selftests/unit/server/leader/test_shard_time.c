// SPDX-License-Identifier: MIT
/* lane: gate */
/* Elapsed time, timestamps and the dead list, while the leader's wall clock steps. */
#include "selftests/lib/c/federation.h"
#include "server/meta/elapsed.h"
#include "server/meta/history.h"

#define DAY_S 86400
#define GRACE_MS 60000 /* of the dead list */

static uint64_t elapsed_s(const struct world *w)
{
	return cfs_shard_elapsed_ns(w->shard) / CFS_NSEC_PER_SEC;
}

static void run_ms(struct world *w, struct client *c, unsigned ms)
{
	for (unsigned done = 0; done < ms; done += 1000) {
		fake_clock_advance_ms(&w->clock, 1000);
		world_settle(w);
		if (c)
			client_heartbeat(c);
	}
}

/* How far the time of a new file is from the right one. */
static int64_t timestamp_error_s(struct client *c, const char *name)
{
	struct cfs_entry_rep rep;

	client_create(c, CFS_INO_ROOT, name, S_IFREG | 0644, 0, &rep);
	return (int64_t)(cfs_le64_to_cpu(rep.attr.mtime.sec) -
			 (FAKE_REAL_NS + c->w->clock.now_ns) / CFS_NSEC_PER_SEC);
}

static void kill_object(struct client *c, const char *name)
{
	const uint64_t ino = client_create(c, CFS_INO_ROOT, name, S_IFREG | 0644, 0, NULL);
	const struct {
		struct cfs_commit_req req;
		struct cfs_commit_item item;
		struct cfs_extent extent;
	} commit = {
		.req.n = cfs_cpu_to_le32(1),
		.item = { .ino = cfs_cpu_to_le64(ino), .n_extents = cfs_cpu_to_le32(1) },
		.extent = { .len = cfs_cpu_to_le32(4096),
			    .obj_len = cfs_cpu_to_le32(4096),
			    .oid = { cfs_cpu_to_le64(c->id), cfs_cpu_to_le64(ino) } },
	};
	char body[1024];

	assert_int_equal(client_call(c, CFS_OP_COMMIT, 0, &commit, sizeof(commit), NULL, 0), 0);
	assert_int_equal(client_call(c, CFS_OP_UNLINK, 0, body,
				     body_unlink(body, CFS_INO_ROOT, name, false, 0, false), NULL,
				     0),
			 0);
	assert_int_equal(cfs_meta_dying(c->w->meta), 1);
}

static void timestamps_follow_the_clock_back(void **state)
{
	struct world *w = world_new();
	struct client *c;
	uint64_t stamp_ns;

	(void)state;
	c = client_new(w, "a");
	w->clock.wrong_s = 30 * DAY_S;
	assert_int_equal(timestamp_error_s(c, "ahead"), 30 * DAY_S);
	stamp_ns = cfs_meta_time_ns(w->meta);
	for (int days = 0; days >= -2; days--) {
		w->clock.wrong_s = days * DAY_S;
		assert_int_equal(timestamp_error_s(c, &"abc"[-days]), days * DAY_S);
		assert_true(cfs_meta_time_ns(w->meta) > stamp_ns);
		stamp_ns = cfs_meta_time_ns(w->meta);
	}
	world_free(w);
}

static void dead_objects_get_their_grace_period(void **state)
{
	(void)state;
	for (int days = -30; days <= 30; days += 60) {
		struct world *w = world_new();
		struct client *c;

		c = client_new(w, "a");
		run_ms(w, c, GRACE_MS);
		kill_object(c, "dead");
		w->clock.wrong_s = days * DAY_S;
		run_ms(w, c, GRACE_MS - 2000);
		assert_int_equal(w->n_dead, 0);
		run_ms(w, c, 5000);
		assert_int_equal(w->n_dead, 1);
		world_free(w);
	}
}

static void elapsed_time_survives_idle_leaders(void **state)
{
	struct world *w = world_new();
	uint64_t applied;

	(void)state;
	world_new_leader(w);
	applied = cfs_meta_applied(w->meta);
	for (int i = 1; i <= 4; i++) {
		w->clock.wrong_s = i % 2 ? 365 * DAY_S : -DAY_S;
		run_ms(w, NULL, 1000000);
		assert_int_equal(elapsed_s(w), i * 1000);
		/* This is where a restarted server continues. */
		assert_in_range(cfs_meta_elapsed_ns(w->meta) / CFS_NSEC_PER_SEC, i * 1000 - 61,
				i * 1000);
		world_new_leader(w);
	}
	assert_in_range(cfs_meta_applied(w->meta) - applied, 60, 75);
	world_free(w);
}

static void a_follower_counts_from_the_last_entry(void **state)
{
	struct world *w = world_new();
	struct cfs_log_hdr entry = { .magic = cfs_cpu_to_le32(CFS_LOG_MAGIC),
				     .version = cfs_cpu_to_le16(CFS_LOG_VERSION) };

	(void)state;
	cfs_shard_lost_leadership(w->shard);
	for (uint64_t s = 100; s <= 200; s += 100) { /* its clock is faster than the leader's */
		run_ms(w, NULL, 150000);
		entry.elapsed_ns = cfs_cpu_to_le64(s * CFS_NSEC_PER_SEC);
		assert_int_equal(cfs_shard_apply(w->shard, ++w->log.index, &entry, sizeof(entry)),
				 0);
	}
	run_ms(w, NULL, 30000);
	world_new_leader(w);
	assert_int_equal(cfs_meta_elapsed_ns(w->meta), 230 * CFS_NSEC_PER_SEC);
	world_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(timestamps_follow_the_clock_back),
		cmocka_unit_test(dead_objects_get_their_grace_period),
		cmocka_unit_test(elapsed_time_survives_idle_leaders),
		cmocka_unit_test(a_follower_counts_from_the_last_entry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
