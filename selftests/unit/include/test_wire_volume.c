// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * The arguments, results and rows of every volume action have the released bytes, which the wire,
 * the log and the ioctl share. The vectors were made with the structures of release 0.3, in which
 * all actions used the same fields. Add a line for a new action, and never change an existing one.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <claudefs/wire_mirror.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

static void check(const char *name, const void *bytes, size_t len)
{
	const char *top = getenv("T_TOP");
	char path[PATH_MAX], key[64], wanted[256], got[256];
	bool found = false;
	FILE *file;

	snprintf(path, sizeof(path), "%s/selftests/golden/wire-volume.txt", top ? top : ".");
	file = fopen(path, "re");
	assert_non_null(file);
	while (!found && fscanf(file, "%63s %255s", key, wanted) == 2)
		found = strcmp(key, name) == 0;
	fclose(file);
	for (size_t i = 0; i < len; i++)
		snprintf(got + 2 * i, 3, "%02x", ((const uint8_t *)bytes)[i]);
	if (!found || strcmp(got, wanted) != 0)
		fail_msg("%s differs from its golden vector: %s", name, got);
}

static void check_request(const char *name, enum cfs_volume_action action,
			  union cfs_volume_args args)
{
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(0xa1),
		.source = cfs_cpu_to_le64(0xa2),
		.args = cfs_volume_args_convert(args),
		.action = cfs_cpu_to_le32(action),
		.flags = cfs_cpu_to_le32(CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN),
		.uid = cfs_cpu_to_le32(0xa3),
		.gid = cfs_cpu_to_le32(0xa4),
	};

	check(name, &req, sizeof(req));
}

static void check_result(const char *name, union cfs_control_rep rep)
{
	cfs_words_convert(&rep, &rep, sizeof(rep));
	check(name, &rep, sizeof(rep));
}

static void check_row(const char *name, union cfs_row_info info)
{
	struct cfs_volume_row row = { .uid = cfs_cpu_to_le32(0xa1),
				      .clone_state = cfs_cpu_to_le32(CFS_CLONE_COPIED),
				      .name_len = cfs_cpu_to_le16(0xa2) };

	cfs_words_convert(&row.info, &info, sizeof(info));
	check(name, &row, sizeof(row));
}

#define REQUEST(action, ...) check_request(#action, action, (union cfs_volume_args){ __VA_ARGS__ })
#define VERB(what, ...)                          \
	check_request(#what, CFS_CONTROL_MIRROR, \
		      (union cfs_volume_args){ .mirror = { .verb = (what), __VA_ARGS__ } })
#define RESULT(member, ...) \
	check_result("result." #member, (union cfs_control_rep){ .member = { __VA_ARGS__ } })
#define ROW(member, ...) \
	check_row("row." #member, (union cfs_row_info){ .member = { __VA_ARGS__ } })

static void test_requests(void **state)
{
	(void)state;
	REQUEST(CFS_QUERY_TOTALS, 0);
	REQUEST(CFS_QUERY_VOLUMES, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_LIMITS, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_USERS, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_GROUPS, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_SNAPSHOTS, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_SCHEDULES, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_TRASH, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_CLONE, .clone = { .job = 1 });
	REQUEST(CFS_QUERY_JUNCTIONS, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_SUBVOLUMES, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_MIRRORS, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_MIRROR, 0);
	REQUEST(CFS_QUERY_MIRROR_DIFF, .mirror_diff = { .next_serial = 1, .base_serial = 2 });
	REQUEST(CFS_QUERY_MIRROR_PATH, .mirror_path = { .ino = 1, .cursor = 2 });
	REQUEST(CFS_QUERY_TRASH_TREE, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_TRASH_LOSS, .trash_loss = { .dir = 1 });
	REQUEST(CFS_QUERY_SETTINGS, .settings = { .cursor = 1, .only_top = 2 });
	REQUEST(CFS_QUERY_MIRROR_STATUS, .mirror_status = { .flags = 1 });
	REQUEST(CFS_QUERY_MIRROR_DAMAGE,
		.mirror_damage = { .from_ino = 1, .from_offset = 2, .flags = 3 });
	REQUEST(CFS_QUERY_MIRROR_RANGES, .mirror_ranges = { .base_serial = 1 });
	REQUEST(CFS_QUERY_MIRROR_INEXACT, .list = { .cursor = 1 });
	REQUEST(CFS_QUERY_MIRROR_MEMBERS, .mirror_members = { .tree = 1, .cursor = 2 });
	REQUEST(CFS_QUERY_MIRROR_SETTINGS,
		.mirror_settings = { .tree = 1, .offers = 2, .from = { 3, 4, 5, 6 } });
	REQUEST(CFS_QUERY_ROLLBACK, .rollback_job = { .id = 1, .miss = 2 });
	REQUEST(CFS_CONTROL_VOLUME, 0);
	REQUEST(CFS_CONTROL_LIMIT_DIR, .limit = { .owner = 1, .bytes = 2, .inodes = 3 });
	REQUEST(CFS_CONTROL_LIMIT_USER, .limit = { .owner = 1, .bytes = 2, .inodes = 3 });
	REQUEST(CFS_CONTROL_LIMIT_GROUP, .limit = { .owner = 1, .bytes = 2, .inodes = 3 });
	REQUEST(CFS_CONTROL_TRASH, .trash = { .keep_s = 1 });
	REQUEST(CFS_CONTROL_NEW_VOLUME, .new_volume = { .shard = 1, .trash_entry = 2, .umask = 3 });
	REQUEST(CFS_CONTROL_AUTO_VOLUMES, .auto_volumes = { .enable = 1 });
	REQUEST(CFS_CONTROL_AUTO_DEPTH, .auto_depth = { .depth = 1 });
	REQUEST(CFS_CONTROL_EXCHANGE, .exchange = { .first_root = 1, .second_root = 2 });
	REQUEST(CFS_CONTROL_SNAPSHOT_POLICY, .snapshot_policy = { .policy = 1 });
	REQUEST(CFS_CONTROL_LIMIT_DEFAULT, .limit = { .owner = 1, .bytes = 2, .inodes = 3 });
	REQUEST(CFS_CONTROL_NOWSYNC, .nowsync = { .enable = 1 });
	REQUEST(CFS_CONTROL_PACK, .pack = { .enable = 1 });
	REQUEST(CFS_CONTROL_SCHEDULE,
		.schedule = { .as_user = 1, .uid = 2, .interval_s = 3, .keep = 4 });
	REQUEST(CFS_CONTROL_REMOVE, .remove = { .removal = 1 });
	REQUEST(CFS_CONTROL_CLONE, 0);
	REQUEST(CFS_CONTROL_CLONE_FINISH, .clone = { .job = 1 });
	REQUEST(CFS_CONTROL_CLONE_CANCEL, .clone = { .job = 1 });
	REQUEST(CFS_CONTROL_UNDELETE, .undelete = { .entry = 1, .keep_entry = 2 });
	REQUEST(CFS_CONTROL_TRASH_DROP, .trash_drop = { .entry = 1, .cursor = 2, .restored = 3 });
	REQUEST(CFS_CONTROL_TRASH_INHERIT, .trash_inherit = { .old_root = 1, .any_directory = 2 });
	REQUEST(CFS_CONTROL_ROLLBACK, .rollback = { .backup = 1 });
	REQUEST(CFS_CONTROL_ROLLBACK_END, .rollback_job = { .id = 1, .miss = 2 });
}

static void test_mirror_verbs(void **state)
{
	(void)state;
	VERB(CFS_MIRROR_ADD, .add = { .move = 1, .id = 2, .self = 3, .interval_s = 4, .side = 5 });
	VERB(CFS_MIRROR_CONFIGURE, .configure = { .interval_s = 1 });
	VERB(CFS_MIRROR_ORDER, .order = { .set = 1, .clear = 2, .syncs = 3 });
	VERB(CFS_MIRROR_CLAIM, .claim = { .peer = 1, .preempt = 2 });
	VERB(CFS_MIRROR_REVERT, .undo = { .progress = 1 });
	VERB(CFS_MIRROR_FORCE, .undo = { .progress = 1 });
	VERB(CFS_MIRROR_REMOVE, .undo = { .progress = 1 });
	VERB(CFS_MIRROR_REPORT,
	     .report = { .round_bytes = 1, .link_bytes = 2, .syncs_done = 3, .peer_answered = 4 });
	VERB(CFS_MIRROR_FREEZE, .freeze = { .move = 1 });
	VERB(CFS_MIRROR_ADVANCE, .point = { .serial = 1, .term = 2 });
	VERB(CFS_MIRROR_TAKE_OVER, .point = { .serial = 1, .term = 2 });
	VERB(CFS_MIRROR_YIELD, .point = { .serial = 1, .term = 2 });
	VERB(CFS_MIRROR_BEGIN,
	     .begin = { .next_serial = 1, .bytes = 2, .inodes = 3, .term = 4, .base_serial = 5 });
	VERB(CFS_MIRROR_RECEIVE, .receive = { .data_bytes = 1 });
	VERB(CFS_MIRROR_COMMIT, .commit = { .marked = 1 });
	VERB(CFS_MIRROR_REANCHOR, .reanchor = { .dir = 1, .life = 2 });
	VERB(CFS_MIRROR_PASSED, .passed = { .pass_ns = 1, .cycle_ns = 2, .flags = 3 });
	VERB(CFS_MIRROR_JOIN, .join = { .tree = 1, .id = 2, .side = 3, .flags = 4 });
	VERB(CFS_MIRROR_FLUSH, .flush = { .tree = 1, .lossless = 2 });
	VERB(CFS_MIRROR_DISCARD, .discard = { .orphaned = 1 });
	VERB(CFS_MIRROR_AGE, .age = { .all = 1 });
	VERB(CFS_MIRROR_RESCUE, .rescue = { .dir = 1 });
	VERB(CFS_MIRROR_OFFER, .offer = { .mode = 1 });
	VERB(CFS_MIRROR_ADOPTED, .adopted = { .place = { 1, 2, 3, 4 }, .declined = 5 });
}

static void test_results(void **state)
{
	(void)state;
	RESULT(tree, .job = 1, .bytes = 2, .inodes = 3);
	RESULT(new_volume, .root = 1);
	RESULT(undelete, .bytes = 1, .inodes = 2);
	RESULT(trash_drop, .cursor = 1, .bytes = 2, .entries = 3);
	RESULT(trash_inherit, .has_losses = 1);
	RESULT(rollback, .job = 1);
	RESULT(mirror, .progress = 1, .error = 2, .ino = 3);
}

static void test_rows(void **state)
{
	(void)state;
	ROW(quota, .id = 1, .dir = 2, .bytes = 3, .inodes = 4, .limit_bytes = 5, .limit_inodes = 6);
	ROW(volume, .root = 1, .dir = 2, .bytes = 3, .inodes = 4, .limit_bytes = 5,
	    .limit_inodes = 6, .trash_s = 7, .snapshots = 8);
	ROW(junction, .root = 1, .dir = 2, .parent = 3);
	ROW(snapshot, .epoch = 1, .dir = 2, .held_bytes = 3, .inodes = 4, .interval_s = 5,
	    .taken_ns = 6);
	ROW(schedule, .id = 1, .dir = 2, .interval_s = 3, .keep = 4, .last_run_ns = 5);
	ROW(settings, .id = 1, .dir = 2, .default_bytes = 3, .default_inodes = 4, .policy = 5);
	ROW(trash_entry, .id = 1, .ino = 2, .bytes = 3, .dir = 4, .deleted_index = 5,
	    .created_index = 6, .removal = 7, .size = 8, .deleted_ns = 9);
	ROW(trash_loss, .deleted_index = 1, .removal = 2);
	ROW(clone, .job = 1, .copied_bytes = 2, .copied_inodes = 3, .total_inodes = 4);
	ROW(mirror, .id = 1, .root = 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_requests),
		cmocka_unit_test(test_mirror_verbs),
		cmocka_unit_test(test_results),
		cmocka_unit_test(test_rows),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
