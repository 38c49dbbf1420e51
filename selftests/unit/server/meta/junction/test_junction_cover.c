// SPDX-License-Identifier: MIT
/* lane: gate */
/* parallel: yes */
/* Snapshots and schedules of a directory of automatic volumes reach those volumes on all shards. */
#include "selftests/lib/c/federation.h"
#include "server/meta/junction/transit.h"

#include "server/meta/cover/cover.h"

#include <stdlib.h>

#define expect(request, status) assert_int_equal(fed_wait(request), status)

enum { SHARDS = 3, HOMES = 4, HOUR_S = 3600, DAY_S = 24 * HOUR_S };

struct site {
	struct federation *f;
	uint64_t top, outside;
	uint64_t roots[HOMES + 2]; /* the homes, and two volumes nested in one */
};

static uint64_t snapdir(uint64_t dir)
{
	return cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR);
}

static uint64_t count_snapshots(struct federation *f, uint64_t dir)
{
	struct cfs_attr attr;

	assert_int_equal(cfs_meta_getattr(f->shards[cfs_shard_of(dir)].meta, snapdir(dir), &attr),
			 0);
	return cfs_le64_to_cpu(attr.size);
}

static struct site new_site(void)
{
	struct site s = { .f = fed_new(SHARDS) };

	s.top = fed_auto_dir(s.f, CFS_INO_ROOT, "home");
	s.outside = fed_volume(s.f, CFS_INO_ROOT, "homely", 1);
	for (unsigned i = 0; i < HOMES; i++)
		s.roots[i] = fed_volume(s.f, s.top, (char[]){ (char)('a' + i), 0 }, i % 2);
	s.roots[HOMES] = fed_volume(s.f, s.roots[1], "far", 2);
	s.roots[HOMES + 1] = fed_volume(s.f, s.roots[HOMES], "back", 0);
	return s;
}

static void expect_each(const struct site *s, uint64_t count)
{
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(s->roots); i++)
		assert_int_equal(count_snapshots(s->f, s->roots[i]), count);
	assert_int_equal(count_snapshots(s->f, s->outside), 0);
}

static bool is_busy(struct federation *f)
{
	for (unsigned i = 0; i < SHARDS; i++) {
		struct cfs_cover_state c = { .id.origin = 0 };

		if (!f->shards[i].removed && (cfs_meta_next_cover(f->shards[i].meta, &c) ||
					      cfs_meta_volumes(f->shards[i].meta)->deleting))
			return true;
	}
	return false;
}

static void settle(struct federation *f)
{
	for (const uint64_t end = f->ticks + 10 * FED_LEASE_MS / FED_TICK_MS; is_busy(f);
	     fed_step(f))
		assert_true(f->ticks < end);
}

static struct fed_session *take(const struct site *s, uint64_t dir, const char *name)
{
	return fed_make(fed_at(s->f, dir), snapdir(dir), name, S_IFDIR);
}

static struct fed_session *drop(const struct site *s, const char *name)
{
	return fed_remove(fed_at(s->f, s->top), snapdir(s->top), name, true);
}

static void end_site(const struct site *s)
{
	fed_verify(s->f);
	fed_free(s->f);
}

static void mkdir_returns_once_all_have_it(void **unused)
{
	const struct site s = new_site();
	struct fed_session *c = fed_at(s.f, s.roots[1]);
	uint64_t old;

	(void)unused;
	fed_mkdir(s.f, s.roots[1], "thesis");
	expect(take(&s, s.roots[2], "x"), 0);
	expect(take(&s, s.top, "x"), 0);
	expect(fed_remove(c, s.roots[1], "thesis", true), 0);
	old = fed_result(fed_lookup(c, snapdir(s.roots[1]), "x"));
	expect(fed_lookup(c, old, "thesis"), 0);
	c = fed_at(s.f, s.top);
	expect(fed_lookup(c, snapdir(s.roots[2]), "x~2"), 0);
	expect(fed_remove(c, snapdir(s.roots[2]), "x~2", true), EPERM);
	expect(fed_remove(c, snapdir(s.roots[2]), "x", true), 0);
	expect_each(&s, 1);

	old = fed_result(fed_lookup(c, snapdir(s.top), "x"));
	for (char name[2] = "a"; name[0] <= 'b'; name[0]++)
		expect(fed_inode_op(c, CFS_OP_READDIR, fed_result(fed_lookup(c, old, name))),
		       EXDEV);
	expect(drop(&s, "x"), 0);
	settle(s.f);
	expect_each(&s, 0);
	expect(fed_inode_op(c, CFS_OP_READDIR, old), ESTALE);
	end_site(&s);
}

static void survives_faults_and_old_messages(void **unused)
{
	const struct site s = new_site();
	struct federation *f = s.f;

	(void)unused;
	f->records = true;
	for (unsigned steps = 0; steps < 48; steps++) {
		struct fed_session *c = take(&s, s.top, "x");

		for (unsigned phase = 0; phase < 2; phase++) {
			for (unsigned i = 0; i < steps; i++)
				fed_step(f);
			fed_lose_messages(f);
			fed_crash(&f->shards[steps % SHARDS], steps & 4);
			expect(c, 0);
			if (phase)
				settle(f);
			fed_replay(f);
			fed_run_ms(f, 2 * FED_TICK_MS);
			expect_each(&s, !phase);
			if (!phase)
				drop(&s, "x");
		}
		if (steps % 2)
			fed_forget_history(f);
	}
	end_site(&s);
}

static void a_shard_that_is_down_catches_up(void **unused)
{
	const struct site s = new_site();
	struct fed_session *c = fed_session(&s.f->shards[0], FED_CURRENT, NULL);

	(void)unused;
	s.f->shards[2].cut_off = true;
	fed_make(c, snapdir(s.top), "x", S_IFDIR);
	fed_run_ms(s.f, FED_LEASE_MS);
	assert_true(c->busy);
	assert_int_equal(count_snapshots(s.f, s.roots[1]), 1);
	s.f->shards[2].cut_off = false;
	expect(c, 0);
	expect_each(&s, 1);
	end_site(&s);
}

static void schedule(const struct site *s, uint64_t seconds, uint64_t keep)
{
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(s->top),
		.args.schedule.interval_s = cfs_cpu_to_le64(seconds),
		.args.schedule.keep = cfs_cpu_to_le64(keep),
		.action = cfs_cpu_to_le32(CFS_CONTROL_SCHEDULE),
		.flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN | CFS_VOLUME_PRIVILEGED),
	};
	struct fed_session *c = fed_at(s->f, s->top);

	fed_start(c, CFS_OP_CONTROL, &req, sizeof(req));
	expect(c, 0);
}

/* Each snapshot of the directory changes its `.snap`, and so does each deletion. */
static uint64_t changes(const struct site *s)
{
	struct cfs_attr attr;

	assert_int_equal(cfs_meta_getattr(s->f->shards[0].meta, snapdir(s->top), &attr), 0);
	return cfs_le64_to_cpu(attr.change);
}

static void schedules_include_later_volumes(void **unused)
{
	const struct site s = new_site();
	uint64_t later;

	(void)unused;
	schedule(&s, 2, 3);
	fed_run_ms(s.f, 3000);
	later = fed_volume(s.f, s.top, "later", 2);
	fed_run_ms(s.f, 10000);
	schedule(&s, 2, 0);
	settle(s.f);
	assert_in_range(count_snapshots(s.f, s.top), 3, 4);
	expect_each(&s, count_snapshots(s.f, s.top));
	assert_int_equal(count_snapshots(s.f, later), count_snapshots(s.f, s.top));
	end_site(&s);
}

static void a_wrong_clock_neither_expires_nor_stops(void **unused)
{
	static const int64_t errors_s[] = { DAY_S, 0, -30 * DAY_S, 30 * DAY_S, HOUR_S, 0 };
	const struct site s = new_site();
	uint64_t before;

	(void)unused;
	schedule(&s, 4, 1);
	fed_run_ms(s.f, 9000);
	before = changes(&s);
	for (unsigned i = 0; i < 4 * CFS_ARRAY_SIZE(errors_s); i++) {
		s.f->shards[0].clock.wrong_s = errors_s[i % CFS_ARRAY_SIZE(errors_s)];
		fed_run_ms(s.f, 1000);
	}
	/* Six intervals, each with one snapshot and one deletion, give or take a tenth. */
	assert_in_range(changes(&s) - before, 10, 14);
	end_site(&s);
}

static void new_volumes_get_the_parents_settings(void **unused)
{
	const struct site s = new_site();
	struct fed_session *c = fed_at(s.f, s.top);

	(void)unused;
	expect(fed_control(c, CFS_CONTROL_LIMIT_DEFAULT, s.top, "", 1), 0);
	expect(fed_control(c, CFS_CONTROL_SNAPSHOT_POLICY, s.top, "", CFS_SNAP_POLICY_ADMIN), 0);
	for (unsigned shard = 0; shard < SHARDS; shard++) {
		struct cfs_totals_rep totals;
		struct cfs_volume_req req = { .action = cfs_cpu_to_le32(CFS_QUERY_TOTALS) };
		uint64_t root;

		s.f->next_place = shard;
		root = fed_mkdir(s.f, s.top, (char[]){ (char)('p' + shard), 0 });
		assert_int_equal(cfs_shard_of(root), shard);
		fed_mkdir(s.f, root, "first");
		expect(fed_make(fed_at(s.f, root), root, "second", S_IFDIR), EDQUOT);
		req.ino = cfs_cpu_to_le64(root);
		fed_start(fed_at(s.f, root), CFS_OP_QUERY, &req, sizeof(req));
		expect(fed_at(s.f, root), 0);
		memcpy(&totals, fed_at(s.f, root)->reply.bytes, sizeof(totals));
		assert_int_equal(cfs_le64_to_cpu(totals.flags) >> CFS_TOTALS_POLICY_SHIFT & 3,
				 CFS_SNAP_POLICY_ADMIN);
	}
	end_site(&s);
}

/* fed_verify() compares each anchor's path with its junction's. */
static void a_renamed_home_takes_its_volumes_along(void **unused)
{
	const struct site s = new_site();

	(void)unused;
	fed_run_ms(s.f, 2 * FED_LEASE_MS);
	expect(fed_rename(fed_at(s.f, s.top), s.top, "b", "renamed"), 0);
	assert_int_equal(fed_resolve(s.f, "/home/renamed/far/back"), s.roots[HOMES + 1]);
	assert_int_equal(fed_resolve(s.f, "/home/b"), 0);
	fed_run_ms(s.f, 2 * FED_LEASE_MS);
	end_site(&s);
}

/* Once the file is gone everywhere, its number no longer tells whose snapshot had it. */
static void an_open_file_keeps_no_other_volumes_snapshot(void **unused)
{
	const struct site s = new_site();
	struct fed_session *c = fed_at(s.f, s.top);
	const struct cfs_volumes_state *state = cfs_meta_volumes(s.f->shards[0].meta);
	const uint64_t mine = s.roots[0], other = s.roots[2];
	uint8_t body[FED_BODY_MAX];
	uint64_t file;
	uint32_t slot;

	(void)unused;
	expect(take(&s, mine, "first"), 0);
	slot = cfs_ino_slot(fed_result(take(&s, other, "x")));
	file = fed_result(fed_make(c, mine, "f", S_IFREG));
	assert_int_equal(cfs_ino_slot(fed_result(take(&s, mine, "x"))), slot);
	fed_start(c, CFS_OP_OPEN, body,
		  body_open(body, cfs_ino_in_slot(file, slot), CFS_LEASE_SHARED, 0));
	expect(c, 0);
	c->keeps_open = true;
	expect(fed_remove(c, mine, "f", false), 0);
	expect(fed_remove(c, snapdir(mine), "x", true), 0);
	expect(fed_remove(c, snapdir(other), "x", true), 0);
	fed_run_ms(s.f, FED_LEASE_MS);
	assert_int_equal(state->deleting, 0);
	expect(fed_inode_op(c, CFS_OP_GETATTR, cfs_ino_in_slot(file, slot)), ENOENT);
	end_site(&s);
}

static bool is_partial(const struct site *s, uint64_t dir)
{
	struct fed_session *c = fed_at(s->f, dir);
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(dir),
		.action = cfs_cpu_to_le32(CFS_QUERY_SNAPSHOTS),
		.flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN | CFS_VOLUME_PRIVILEGED),
	};
	struct cfs_volume_row row;

	fed_start(c, CFS_OP_QUERY, &req, sizeof(req));
	expect(c, 0);
	memcpy(&row, c->reply.bytes + sizeof(struct cfs_rows_rep), sizeof(row));
	assert_int_equal(cfs_le64_to_cpu(row.info.snapshot.dir), dir);
	return cfs_le32_to_cpu(row.flags) & CFS_ROW_PARTIAL;
}

/* The home on shard 1 is renamed while shard 2 cannot learn of it, before or after the request. */
static void a_rename_hides_no_volume_from_a_cover(void **unused)
{
	(void)unused;
	for (unsigned during = 0; during < 2; during++) {
		const struct site s = new_site();
		const uint64_t home = s.roots[1];
		struct fed_session *c = fed_session(&s.f->shards[1], FED_CURRENT, NULL);

		expect(fed_control(c, CFS_CONTROL_AUTO_VOLUMES, home, "", 1), 0);
		fed_run_ms(s.f, 2 * FED_LEASE_MS);
		fed_rename(fed_at(s.f, s.top), s.top, "b", "renamed");
		while (cfs_meta_transit(s.f->shards[1].meta, home).phase != CFS_TRANSIT_READY)
			assert_true(fed_step(s.f));
		s.f->shards[0].cut_off = s.f->shards[2].cut_off = true;
		if (during)
			fed_make(c, snapdir(home), "x", S_IFDIR);
		fed_run_ms(s.f, FED_TICK_MS);
		s.f->shards[0].cut_off = false;
		expect(fed_at(s.f, s.top), 0);
		fed_run_ms(s.f, FED_LEASE_MS);
		if (!during)
			fed_make(c, snapdir(home), "x", S_IFDIR);
		fed_run_ms(s.f, FED_LEASE_MS);
		s.f->shards[2].cut_off = false;
		expect(c, 0);
		for (unsigned i = HOMES; !during && i < HOMES + 2; i++)
			assert_int_equal(count_snapshots(s.f, s.roots[i]), 1);
		assert_int_equal(is_partial(&s, home), during);
		fed_run_ms(s.f, 2 * FED_LEASE_MS);
		end_site(&s);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(mkdir_returns_once_all_have_it),
		cmocka_unit_test(survives_faults_and_old_messages),
		cmocka_unit_test(a_shard_that_is_down_catches_up),
		cmocka_unit_test(schedules_include_later_volumes),
		cmocka_unit_test(a_wrong_clock_neither_expires_nor_stops),
		cmocka_unit_test(new_volumes_get_the_parents_settings),
		cmocka_unit_test(a_renamed_home_takes_its_volumes_along),
		cmocka_unit_test(an_open_file_keeps_no_other_volumes_snapshot),
		cmocka_unit_test(a_rename_hides_no_volume_from_a_cover),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
