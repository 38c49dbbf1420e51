// SPDX-License-Identifier: MIT
/* lane: gate */
/* Which trash expires when: by elapsed time, when space is short, and at a quota's bound. */
#include "selftests/lib/c/federation.h"
#include "server/leader/budget.h"
#include "server/leader/trash.h"
#include "server/meta/volume/trash_i.h"

#define DAY_S 86400
enum { ROOT = CFS_INO_ROOT, ANN = 1001, BOB = 1002 };

static struct world *w;
static struct client *c;
static bool writer_waits;
static _Alignas(8) char body[8192];

static void run_ms(unsigned ms)
{
	for (unsigned done = 0; done < ms; done += 250) {
		fake_clock_advance_ms(&w->clock, 250);
		for (int turn = 0; turn < 8; turn++) {
			world_settle(w);
			fake_clock_advance_ms(&w->clock, 0);
		}
		client_heartbeat(c);
		if (writer_waits)
			cfs_shard_space_is_awaited(w->shard);
	}
}

static void control(enum cfs_volume_action action, uint64_t dir, struct cfs_volume_req req)
{
	req.ino = cfs_cpu_to_le64(dir);
	req.action = cfs_cpu_to_le32(action);
	req.flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN | CFS_VOLUME_PRIVILEGED);
	const uint64_t tag = client_send(c, CFS_OP_CONTROL, 0, &req, sizeof(req));

	for (int turn = 0; turn < 8; turn++) {
		world_answer_all(w, 0);
		fake_clock_advance_ms(&w->clock, 1);
		world_settle(w);
	}
	assert_int_equal(client_reply(c, tag, NULL), 0);
}

static void begin(uint64_t keep_s)
{
	w = world_new();
	writer_waits = true;
	c = client_new(w, "a");
	cfs_shard_conn_hello(w->shard, &c->worker->conn, CFS_HELLO_VOLUMES);
	run_ms(1000);
	control(CFS_CONTROL_TRASH, ROOT,
		(struct cfs_volume_req){ .args.trash.keep_s = cfs_cpu_to_le64(keep_s) });
}

static void print_finding(void *arg, const char *finding)
{
	print_error("%s%s\n", (const char *)arg, finding);
}

static int end(void **state)
{
	const int findings = cfs_meta_check(w->meta, false, print_finding, "fsck: ");

	(void)state;
	world_free(w);
	return findings;
}

static uint64_t create(uint64_t dir, uint32_t uid, uint32_t flags)
{
	const size_t len = body_mknode(body, dir, "f", S_IFREG | 0644, flags);
	struct cfs_make_rep rep;

	((struct cfs_mknode_req *)body)->cred.uid = cfs_cpu_to_le32(uid);
	assert_int_equal(client_call(c, CFS_OP_MKNODE, 0, body, len, &rep, sizeof(rep)), 0);
	return cfs_le64_to_cpu(rep.entry.attr.ino);
}

static void store(uint64_t ino, uint32_t mib)
{
	struct {
		struct cfs_commit_req req;
		struct cfs_commit_item item;
		struct cfs_extent extent;
	} commit = { .req.n = cfs_cpu_to_le32(1),
		     .item = { .ino = cfs_cpu_to_le64(ino), .n_extents = cfs_cpu_to_le32(1) } };

	for (uint64_t i = 0; i < mib; i++) {
		commit.extent = (struct cfs_extent){
			.file_off = cfs_cpu_to_le64(i * CFS_MIB),
			.len = cfs_cpu_to_le32(CFS_MIB),
			.obj_len = cfs_cpu_to_le32(CFS_MIB),
			.oid = { cfs_cpu_to_le64(c->id), cfs_cpu_to_le64(ino << 8 | i) },
		};
		assert_int_equal(client_call(c, CFS_OP_COMMIT, 0, &commit, sizeof(commit), NULL, 0),
				 0);
	}
}

static void unlink_file(uint64_t dir, uint64_t open_ino)
{
	const size_t len = body_unlink(body, dir, "f", false, open_ino, open_ino);

	assert_int_equal(client_call(c, CFS_OP_UNLINK, 0, body, len, NULL, 0), 0);
}

static void discard(uint64_t dir, uint32_t uid, uint32_t mib, unsigned count)
{
	while (count--) {
		store(create(dir, uid, 0), mib);
		unlink_file(dir, 0);
		fake_clock_advance_ms(&w->clock, 1);
	}
}

static struct cfs_trash_usage usage_of(uint64_t uid)
{
	struct cfs_trash_usage usage;
	uint64_t found = uid;

	return cfs_meta_next_trash_owner(w->meta, &found, &usage) && found == uid ?
		       usage :
		       (struct cfs_trash_usage){ 0 };
}

static uint64_t entries(void)
{
	return cfs_meta_volumes(w->meta)->trash_entries;
}

/* Space is short for one step, since expiry then waits for the targets to delete its objects. */
static void squeeze(void)
{
	uint64_t keys[CFS_ARRAY_SIZE(w->dead)];

	w->space_free = w->space_total / 20;
	run_ms(2000);
	w->space_free = w->space_total;
	run_ms(2000);
	for (unsigned i = 0; i < w->n_dead; i++)
		keys[i] = w->dead[i].key;
	cfs_shard_dead_done(w->shard, keys, w->n_dead);
	w->n_dead = 0;
	world_settle(w);
	assert_int_equal(cfs_meta_dying(w->meta), 0);
}

static void clock_steps_do_not_change_retention(void **state)
{
	(void)state;
	begin(20);
	for (int days = -30; days <= 30; days += 60) {
		discard(ROOT, ANN, 0, 1);
		w->clock.wrong_s = days * DAY_S;
		run_ms(19000);
		assert_int_equal(entries(), 1);
		run_ms(2000);
		assert_int_equal(entries(), 0);
	}
}

static void churn_spares_other_users(void **state)
{
	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 8);
	discard(ROOT, BOB, 1, 64);
	for (int i = 0; i < 3; i++) {
		squeeze();
		assert_int_equal(usage_of(BOB).entries, 48);
		discard(ROOT, BOB, 1, 16);
	}
	assert_int_equal(usage_of(ANN).entries, 8);
	assert_int_equal(cfs_meta_trash_state(w->meta).early[CFS_TRASH_SPACE].entries, 48);
}

/* Two MiB less than a tenth is free, beside the part that is kept for deletions. */
static void run_short(uint64_t withheld_bytes, unsigned ms)
{
	w->space_total = 640 * CFS_MIB;
	w->space_free = 72 * CFS_MIB;
	w->space_withheld = withheld_bytes;
	run_ms(ms);
	w->space_free = w->space_total;
	run_ms(3000);
}

static void an_outage_expires_trash_late_and_sparingly(void **state)
{
	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 20);
	run_short(CFS_ALL_WITHHELD, 2 * WORLD_DOWN_OUT_MS);
	run_short(50 * CFS_MIB, WORLD_DOWN_OUT_MS - 1000);
	run_short(50 * CFS_MIB, WORLD_DOWN_OUT_MS - 1000);
	assert_int_equal(entries(), 20);
	run_short(50 * CFS_MIB, WORLD_DOWN_OUT_MS + 4000);
	assert_in_range(entries(), 18, 19);
}

/* The new leader knows of no shortage until the targets have reported. */
static void elect(void)
{
	w->space_free = w->space_total;
	world_new_leader(w);
	c = client_new(w, "next");
	run_ms(1000);
}

static void elections_do_not_delay_expiry(void **state)
{
	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 20);
	run_short(50 * CFS_MIB, WORLD_DOWN_OUT_MS - 1000); /* this one ends, and does not count */
	elect();
	w->space_free = 72 * CFS_MIB;
	run_ms(WORLD_DOWN_OUT_MS * 2 / 3);
	assert_int_equal(entries(), 20);
	elect();
	run_short(50 * CFS_MIB, WORLD_DOWN_OUT_MS * 2 / 3);
	assert_true(entries() < 20);
}

static void an_election_shortens_no_wait(void **state)
{
	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 20);
	w->space_total = 640 * CFS_MIB;
	w->space_free = 72 * CFS_MIB;
	w->space_withheld = 50 * CFS_MIB;
	run_ms(1000);
	elect();
	w->space_free = 72 * CFS_MIB;
	w->space_withheld = 0; /* the new leader does not know the earlier capacity */
	run_ms(WORLD_DOWN_OUT_MS - 3000);
	assert_int_equal(entries(), 20);
	run_ms(4000);
	assert_in_range(entries(), 16, 19);
}

static void only_a_request_that_waits_expires_trash(void **state)
{
	struct cfs_fallocate_req req = { .len = cfs_cpu_to_le64(100 * CFS_MIB) };

	(void)state;
	begin(DAY_S);
	writer_waits = false;
	run_ms(6000);
	discard(ROOT, ANN, 1, 20);
	req.ino = cfs_cpu_to_le64(create(ROOT, BOB, 0));
	w->space_total = 640 * CFS_MIB;
	w->space_free = 20 * CFS_MIB;
	run_ms(2 * WORLD_DOWN_OUT_MS);
	assert_int_equal(client_call(c, CFS_OP_FALLOCATE, 0, &req, sizeof(req), NULL, 0), ENOSPC);
	run_ms(2000);
	assert_int_equal(entries(), 20);
	req.len = cfs_cpu_to_le64(20 * CFS_MIB);
	assert_int_equal(client_call(c, CFS_OP_FALLOCATE, 0, &req, sizeof(req), NULL, 0),
			 CFS_E_GRACE);
	run_ms(2000);
	assert_true(entries() < 20);
}

static void an_outage_does_not_delay_expiry_in_a_full_cluster(void **state)
{
	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 20);
	w->space_withheld = CFS_MIB;
	squeeze();
	assert_int_equal(entries(), 4);
}

/* The withheld space may be underestimated, so that stored data only seems to fill the cluster. */
static void a_small_shortage_in_an_outage_takes_no_whole_step(void **state)
{
	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 20);
	run_short(CFS_MIB, 2000);
	assert_in_range(entries(), 18, 19);
}

static void the_oldest_of_many_volumes_goes_first(void **state)
{
	enum { VOLUMES = 70 };
	uint64_t roots[VOLUMES];

	(void)state;
	begin(DAY_S);
	control(CFS_CONTROL_AUTO_VOLUMES, ROOT,
		(struct cfs_volume_req){ .args.auto_volumes.enable = cfs_cpu_to_le64(1) });
	for (unsigned i = 0; i < VOLUMES; i++) {
		char name[16];

		snprintf(name, sizeof(name), "%u", i);
		roots[i] = client_create(c, ROOT, name, S_IFDIR | 0777, 0, NULL);
	}
	for (unsigned i = 0; i < VOLUMES; i++) /* the oldest is in the middle of both orders */
		discard(roots[(i + 66) % VOLUMES], ANN + (i + 66) % VOLUMES, 1, 1);
	squeeze();
	assert_int_equal(entries(), VOLUMES - 1);
	assert_int_equal(usage_of(ANN + 66).entries, 0);
}

static void other_shards_go_first_with_older_or_larger_trash(void **state)
{
	const uint64_t day_ns = DAY_S * CFS_NSEC_PER_SEC;

	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 4);
	run_ms(60000);
	discard(ROOT, ANN, 1, 1);
	cfs_shard_set_trash_offer(w->shard, 1, (struct cfs_trash_offer){ ANN, CFS_MIB, day_ns });
	squeeze();
	cfs_shard_set_trash_offer(w->shard, 1, (struct cfs_trash_offer){ BOB, 99 * CFS_MIB, 1 });
	squeeze();
	assert_int_equal(entries(), 5);
	assert_int_equal(cfs_shard_trash_offer(w->shard).age_ns, 0);
	cfs_shard_set_trash_offer(
		w->shard, 1, (struct cfs_trash_offer){ ANN, 99 * CFS_MIB, 30 * CFS_NSEC_PER_SEC });
	squeeze();
	assert_int_equal(entries(), 1);
}

static void a_quota_bounds_data_and_empty_files(void **state)
{
	(void)state;
	begin(DAY_S);
	const uint64_t team = client_create(c, ROOT, "team", S_IFDIR | 0777, 0, NULL);

	control(CFS_CONTROL_LIMIT_DIR, team,
		(struct cfs_volume_req){ .args.limit.bytes = cfs_cpu_to_le64(4 * CFS_MIB),
					 .args.limit.inodes = cfs_cpu_to_le64(10) });
	discard(ROOT, BOB, 1, 30); /* no quota applies */
	discard(team, ANN, 1, 1);
	discard(team, BOB, 1, 20);
	run_ms(500);
	assert_int_equal(usage_of(BOB).entries, 30 + 7);
	discard(team, BOB, 0, 100);
	run_ms(500);
	assert_int_equal(usage_of(BOB).entries, 30 + 20);
	assert_int_equal(usage_of(ANN).entries, 1);
	assert_int_equal(cfs_meta_trash_state(w->meta).early[CFS_TRASH_QUOTA].entries, 100);
}

static uint64_t limited_dir(uint64_t parent, const char *name, uint64_t bytes)
{
	const uint64_t dir = client_create(c, parent, name, S_IFDIR | 0777, 0, NULL);

	control(CFS_CONTROL_LIMIT_DIR, dir,
		(struct cfs_volume_req){ .args.limit.bytes = cfs_cpu_to_le64(bytes) });
	return dir;
}

static void each_of_several_nested_quotas_bounds_its_tree(void **)
{
	static const char *const jobs[] = { "a", "b", "c", "d" };

	begin(DAY_S);
	const uint64_t home = limited_dir(ROOT, "home", 8 * CFS_MIB);

	for (size_t i = 0; i < CFS_ARRAY_SIZE(jobs); i++) {
		discard(limited_dir(home, jobs[i], 4 * CFS_MIB), ANN, 1, 10);
		run_ms(500);
		assert_int_equal(usage_of(ANN).entries, cfs_min(7 * (i + 1), (size_t)15));
	}
	assert_int_equal(cfs_meta_check(w->meta, false, print_finding, "check: "), 0);
}

static void data_written_after_the_deletion_is_charged(void **state)
{
	struct cfs_release_req release = { .n = cfs_cpu_to_le32(1) };
	cfs_le64 ino;

	(void)state;
	begin(DAY_S);
	ino = cfs_cpu_to_le64(create(ROOT, ANN, CFS_MK_LEASE));
	unlink_file(ROOT, cfs_le64_to_cpu(ino));
	store(cfs_le64_to_cpu(ino), 3);
	memcpy(mempcpy(body, &release, sizeof(release)), &ino, sizeof(ino));
	assert_int_equal(
		client_call(c, CFS_OP_RELEASE, 0, body, sizeof(release) + sizeof(ino), NULL, 0), 0);
	assert_int_equal(usage_of(ANN).data_bytes, 3 * CFS_MIB);
}

static void fsck_repairs_the_index(void **state)
{
	static const enum cfs_key_type types[] = { CFS_KEY_TRASH_INFO, CFS_KEY_TRASH_USAGE };

	(void)state;
	begin(DAY_S);
	discard(ROOT, ANN, 1, 2);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(types); i++) {
		struct cfs_tx t;
		uint64_t id = 0;
		MDB_val v;

		run_ms(500);
		assert_int_equal(cfs_ms_state_begin(w->meta, &t), 0);
		assert_int_equal(cfs_ms_next_pair(&t, types[i], ANN, &id, &v), 0);
		assert_int_equal(cfs_ms_del_pair(&t, types[i], ANN, id), 0);
		assert_int_equal(cfs_ms_state_commit(w->meta, &t), 0);
		assert_true(cfs_meta_check(w->meta, true, print_finding, "planted: ") > 0);
		run_ms(500);
		assert_int_equal(usage_of(ANN).data_bytes, 2 * CFS_MIB);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(clock_steps_do_not_change_retention, end),
		cmocka_unit_test_teardown(churn_spares_other_users, end),
		cmocka_unit_test_teardown(an_outage_expires_trash_late_and_sparingly, end),
		cmocka_unit_test_teardown(elections_do_not_delay_expiry, end),
		cmocka_unit_test_teardown(an_election_shortens_no_wait, end),
		cmocka_unit_test_teardown(only_a_request_that_waits_expires_trash, end),
		cmocka_unit_test_teardown(an_outage_does_not_delay_expiry_in_a_full_cluster, end),
		cmocka_unit_test_teardown(a_small_shortage_in_an_outage_takes_no_whole_step, end),
		cmocka_unit_test_teardown(the_oldest_of_many_volumes_goes_first, end),
		cmocka_unit_test_teardown(other_shards_go_first_with_older_or_larger_trash, end),
		cmocka_unit_test_teardown(a_quota_bounds_data_and_empty_files, end),
		cmocka_unit_test_teardown(each_of_several_nested_quotas_bounds_its_tree, end),
		cmocka_unit_test_teardown(data_written_after_the_deletion_is_charged, end),
		cmocka_unit_test_teardown(fsck_repairs_the_index, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
