// SPDX-License-Identifier: MIT
/* lane: gate */
/* A page is right or fails, wherever the primary's state has a wrong bit. */
#include "selftests/unit/server/meta/mirror/mirror_test.h"

#include "selftests/lib/c/lane.h"
#include "server/meta/file.h"
#include "server/meta/meta_i.h"
#include "server/meta/scrub.h"

#include <fcntl.h>
#include <sys/mman.h>

/* One check divides 4 MiB. LARGE_LINKS make a state of 6 MiB, and LONG_NAMES one of 8 MiB. */
enum { FILES = 600, LARGE_LINKS = 3000, TARGET_BYTES = 1900, LONG_NAMES = 12000 };

static unsigned n_wakes;

static void wake(UNUSED void *arg)
{
	n_wakes++;
}

static void add_files(struct site *x, uint64_t dir, unsigned first, unsigned count)
{
	char name[24];

	for (unsigned i = first; i < first + count; i++) {
		snprintf(name, sizeof(name), "file-%u-", i);
		state_file(&x->s, dir, name);
	}
}

static void add_bulk(struct site *x, uint64_t dir, unsigned first)
{
	static char target[TARGET_BYTES];
	char name[24];
	uint64_t ino;

	memset(target, 'x', sizeof(target) - 1);
	for (unsigned i = first; i < first + LARGE_LINKS; i++) {
		const struct mk link = {
			.dir = dir, .name = name, .mode = S_IFLNK, .target = target
		};

		snprintf(name, sizeof(name), "link-%u", i);
		assert_int_equal(state_mknode(&x->s, &link, &ino), 0);
	}
}

static struct iovec map_state(const struct site *x)
{
	struct iovec file;
	char path[sizeof(x->s.dir) + 16];
	int fd;

	assert_int_equal(cfs_meta_settle(x->s.m), 0);
	file.iov_len = cfs_meta_size(x->s.m).file_bytes;
	snprintf(path, sizeof(path), "%s/data.mdb", x->s.dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	file.iov_base = mmap(NULL, file.iov_len, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	assert_ptr_not_equal(file.iov_base, MAP_FAILED);
	close(fd);
	return file;
}

/* Inverts a bit at @distance from each copy of the bytes. A second call undoes that. */
static void toggle_at(const struct site *x, const void *bytes, size_t len, int distance,
		      uint8_t bit)
{
	const struct iovec file = map_state(x);
	char *at = file.iov_base, *const end = at + file.iov_len;

	for (; (at = memmem(at, (size_t)(end - at), bytes, len)); at++)
		((uint8_t *)at)[distance] ^= bit;
	munmap(file.iov_base, file.iov_len);
}

static void toggle_near(const struct site *x, const char *name, int distance, uint8_t bit)
{
	toggle_at(x, name, strlen(name), distance, bit);
}

struct listing {
	uint32_t status;
	uint64_t hash; /* of all records, wherever the pages end */
	unsigned repeats, pages;
	struct cfs_diff_cursor last; /* where the last page starts, as words */
};

static struct listing list_from(struct site *x, const struct cfs_mirror *m,
				struct cfs_diff_cursor cursor)
{
	static struct page page;
	struct {
		struct cfs_volume_req req;
		struct cfs_diff_cursor cursor;
	} body = { .req = { .ino = cfs_cpu_to_le64(x->root),
			    .args.mirror_diff.base_serial = cfs_cpu_to_le64(m->base.serial),
			    .args.mirror_diff.next_serial = cfs_cpu_to_le64(m->next.serial),
			    .action = cfs_cpu_to_le32(CFS_QUERY_MIRROR_DIFF),
			    .flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN),
			    .name_len = cfs_cpu_to_le32(sizeof(body.cursor)) },
		   .cursor = cursor };
	struct listing listing = { .status = 0 };
	struct cfs_diff_page span;

	while (cfs_le64_to_cpu(body.cursor.phase) != CFS_DIFF_END) {
		listing.status = cfs_meta_read(x->s.m, CFS_OP_QUERY, 0, &body, sizeof(body),
					       page.bytes, &page.len);
		listing.repeats += listing.status == CFS_E_GRACE;
		if (listing.status == CFS_E_GRACE)
			continue;
		if (listing.status)
			break;
		memcpy(&span, page.bytes, sizeof(span));
		for (size_t at = sizeof(span); at < page.len; at += sizeof(uint64_t))
			listing.hash = cfs_hash_u64(listing.hash ^ cfs_get_le64(page.bytes + at));
		listing.pages++;
		listing.last = span.from;
		body.cursor = span.to;
	}
	return listing;
}

static struct listing list_round(struct site *x, const struct cfs_mirror *m)
{
	return list_from(x, m, (struct cfs_diff_cursor){ .phase = 0 });
}

static uint32_t list_members(struct site *x)
{
	return CALL(&x->s, CFS_QUERY_MIRROR_MEMBERS, .ino = ROOT,
		    .args.mirror_members.tree = x->root);
}

static struct cfs_mirror take_point(struct site *x)
{
	cfs_meta_set_scrubber(x->s.m, wake, NULL);
	n_wakes = 0;
	MUST(x, CFS_MIRROR_SNAPSHOT);
	return site_end(x);
}

static void discard(struct site *x)
{
	cfs_meta_close(x->s.m);
	state_rmdir(x->s.dir);
	free(x);
}

/* The bits are in the entries' values and in the last bytes of their keys. */
static void a_wrong_bit_never_changes_a_round(UNUSED void **state)
{
	struct site *x = site_new(0);
	struct cfs_mirror m;
	struct listing right;
	char name[24];

	add_files(x, x->root, 0, FILES);
	m = take_point(x);
	right = list_round(x, &m);
	assert_int_equal(right.status, 0);
	for (unsigned i = 0; i < by_lane(60, 400); i++) {
		const uint64_t random = cfs_hash_u64(i);
		const int distance = -1 - (int)(random / 8 % (CFS_DENT_REC_LEN + 8));
		const uint8_t bit = (uint8_t)(1u << random % 8);

		snprintf(name, sizeof(name), "file-%u-", (unsigned)(random >> 32) % FILES);
		toggle_near(x, name, distance, bit);
		assert_int_equal(list_round(x, &m).status, EIO);
		assert_int_equal(n_wakes, i + 1);
		toggle_near(x, name, distance, bit);
		assert_int_equal(list_round(x, &m).hash, right.hash);
	}
	site_free(x);
}

/* From level 6 on, the record's checksum prevents the copy. */
static void a_saved_copy_of_a_damaged_record_is_not_sent(UNUSED void **state)
{
	struct site *x;
	struct cfs_mirror m;

	state_log_version = CFS_LOG_VERSION_LEVEL_5;
	x = site_new(0);
	add_files(x, x->root, 0, FILES);
	m = take_point(x);
	assert_int_equal(list_round(x, &m).status, 0);
	toggle_near(x, "file-77-", -2, 1); /* the entry's file type */
	assert_int_equal(state_remove(&x->s, x->root, "file-77-", false), 0);
	assert_int_equal(list_round(x, &m).status, EIO);
	discard(x);
	state_log_version = CFS_LOG_VERSION;
}

static void a_large_state_is_divided_in_steps_beside_writes(UNUSED void **state)
{
	struct site *a = site_new(0), *b = site_new(1);
	struct cfs_mirror m;
	unsigned pages = 0;

	assert_int_equal(cfs_meta_group(a->s.m, true), 0);
	add_bulk(a, ROOT, 0);
	add_files(a, a->root, 0, FILES);
	cfs_meta_set_scrubber(a->s.m, wake, NULL);
	n_wakes = 0;
	assert_int_equal(round_begin(a, b), 0);
	m = site_end(a);
	assert_int_equal(list_members(a), CFS_E_GRACE);
	add_files(a, ROOT, 0, FILES);
	for (; round_step(a, b); pages++)
		add_files(a, ROOT, FILES + 500 * pages, 500);
	assert_int_equal(list_round(a, &m).repeats, 0);
	round_finish(a, b);
	assert_int_equal(site_digest(b), site_digest(a));
	assert_int_equal(n_wakes, 0);
	site_free(a);
	site_free(b);
}

/* The pieces before the damage add up, so only the end of the division can tell. */
static void no_page_comes_from_an_unfinished_division(UNUSED void **state)
{
	struct site *x = site_new(0);
	struct cfs_mirror m;
	struct listing listing;

	assert_int_equal(cfs_meta_group(x->s.m, true), 0);
	add_files(x, x->root, 30000, 1);
	add_bulk(x, ROOT, 0);
	m = take_point(x);
	toggle_near(x, "file-30000-", 0, 1);
	listing = list_round(x, &m);
	assert_int_equal(listing.status, EIO);
	assert_int_equal(listing.hash, 0);
	assert_int_not_equal(listing.repeats, 0);
	discard(x);
}

static uint32_t poll_members(struct site *x)
{
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(ROOT),
		.args.mirror_members.tree = cfs_cpu_to_le64(x->root),
		.action = cfs_cpu_to_le32(CFS_QUERY_MIRROR_MEMBERS),
		.flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN | CFS_VOLUME_POLLS),
	};

	return state_read(&x->s, CFS_OP_QUERY, &req, sizeof(req));
}

static void an_agent_that_polls_learns_why_it_waits(UNUSED void **state)
{
	struct site *x = site_new(0);

	assert_int_equal(cfs_meta_group(x->s.m, true), 0);
	add_bulk(x, ROOT, 0);
	assert_int_equal(poll_members(x), EINPROGRESS);
	assert_int_equal(poll_members(x), 0);
	discard(x);
}

/* The second batch of links makes some ranges too large for one request. */
static void passes_keep_a_mirrored_state_divided(UNUSED void **state)
{
	struct site *x = site_new(0);

	assert_int_equal(cfs_meta_group(x->s.m, true), 0);
	for (unsigned batch = 0; batch < 2; batch++) {
		struct cfs_mirror m;
		struct listing listing;

		add_bulk(x, x->root, batch * LARGE_LINKS);
		m = take_point(x);
		assert_int_equal(cfs_meta_verify(x->s.m), 0);
		listing = list_round(x, &m);
		assert_int_equal(listing.status, 0);
		assert_int_equal(listing.repeats, 0);
		MUST(x, CFS_MIRROR_ADVANCE, .args.mirror.point.serial = m.next.serial);
	}
	site_free(x);
}

static void a_wrong_sum_condemns_no_sound_state(UNUSED void **state)
{
	struct site *x = site_new(0);

	assert_int_equal(cfs_meta_verify(x->s.m), 0);
	cfs_ranges_add(&x->s.m->db.ranges, &(MDB_val){ 1, "" }, 1);
	assert_int_equal(cfs_meta_verify(x->s.m), 0);
	assert_int_equal(list_members(x), 0);
	site_free(x);
}

static void a_shard_without_a_mirror_is_not_divided(UNUSED void **state)
{
	struct site *x = site_new(0);

	site_undo(x, CFS_MIRROR_REMOVE);
	assert_int_equal(cfs_meta_verify(x->s.m), 0);
	assert_int_equal(list_members(x), 0);
	assert_int_equal(x->s.m->db.ranges.n, 0);
	discard(x);
}

/* The command asks for these quotas while the volume is read-only. */
static void the_copy_of_a_move_waits_for_no_check(UNUSED void **state)
{
	struct site *x = site_new(0);

	site_undo(x, CFS_MIRROR_REMOVE);
	MUST(x, CFS_MIRROR_ADD, .args.mirror.add.id = 7, .args.mirror.add.self = 11,
	     .args.mirror.add.side = 1, .args.mirror.add.move = CFS_MIRROR_MOVE_COPY, .name = "{}");
	assert_int_equal(CALL(&x->s, CFS_QUERY_LIMITS, .ino = x->root), 0);
	assert_int_equal(x->s.m->db.ranges.n, 0);
	discard(x);
}

static void add_long_names(struct site *x, unsigned first, unsigned count)
{
	char name[CFS_NAME_MAX];

	for (unsigned i = first; i < first + count; i++) {
		snprintf(name, sizeof(name), "%0250u", i);
		state_file(&x->s, x->root, name);
	}
}

/* The agent lists a page again after a failed read, by when it has listed the later ones. */
static void the_last_page_is_listed_alike_again(UNUSED void **state)
{
	struct site *x = site_new(0);
	struct cfs_mirror m;

	assert_int_equal(cfs_meta_group(x->s.m, true), 0);
	add_long_names(x, 0, LONG_NAMES);
	m = take_point(x);
	MUST(x, CFS_MIRROR_ADVANCE, .args.mirror.point.serial = m.next.serial);
	add_long_names(x, LONG_NAMES, FILES);
	add_files(x, ROOT, 0, 4 * FILES);
	m = take_point(x);
	assert_int_equal(list_from(x, &m, list_round(x, &m).last).pages, 1);
	site_free(x);
}

static void a_wrong_id_of_a_member_is_not_listed(UNUSED void **state)
{
	const cfs_le64 id = cfs_cpu_to_le64(0x1122334455667788);
	struct site *x = site_new(0);
	uint64_t root = 0;

	site_undo(x, CFS_MIRROR_REMOVE);
	MUST(x, CFS_MIRROR_ADD, .args.mirror.add.id = 7, .args.mirror.add.self = 10,
	     .args.mirror.add.move = CFS_MIRROR_TOP, .name = "{}");
	assert_int_equal(CALL(&x->s, CFS_CONTROL_NEW_VOLUME, .ino = x->root, .name = "member"), 0);
	assert_int_equal(state_lookup(&x->s, x->root, "member", &root), 0);
	assert_int_equal(CALL(&x->s, CFS_CONTROL_MIRROR, .ino = root,
			      .args.mirror.verb = CFS_MIRROR_JOIN,
			      .args.mirror.join = { .tree = x->root, .id = cfs_le64_to_cpu(id) }),
			 0);
	cfs_meta_set_scrubber(x->s.m, wake, NULL);
	assert_int_equal(list_members(x), 0);
	toggle_at(x, &id, sizeof(id), 0, 1);
	assert_int_equal(list_members(x), EIO);
	discard(x);
}

static void a_move_gets_no_wrong_quota(UNUSED void **state)
{
	const cfs_le64 limit = cfs_cpu_to_le64(0x1234567000);
	struct site *x = site_new(0);

	site_undo(x, CFS_MIRROR_REMOVE);
	assert_int_equal(CALL(&x->s, CFS_CONTROL_LIMIT_DIR, .ino = x->root,
			      .args.limit.bytes = cfs_le64_to_cpu(limit)),
			 0);
	MUST(x, CFS_MIRROR_ADD, .args.mirror.add.id = 7, .args.mirror.add.self = 10,
	     .args.mirror.add.move = CFS_MIRROR_LOSSLESS, .name = "{}");
	cfs_meta_set_scrubber(x->s.m, wake, NULL);
	assert_int_equal(CALL(&x->s, CFS_QUERY_LIMITS, .ino = x->root), 0);
	toggle_at(x, &limit, sizeof(limit), 4, 16);
	assert_int_equal(CALL(&x->s, CFS_QUERY_LIMITS, .ino = x->root), EIO);
	discard(x);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_wrong_bit_never_changes_a_round),
		cmocka_unit_test(a_saved_copy_of_a_damaged_record_is_not_sent),
		cmocka_unit_test(a_large_state_is_divided_in_steps_beside_writes),
		cmocka_unit_test(no_page_comes_from_an_unfinished_division),
		cmocka_unit_test(an_agent_that_polls_learns_why_it_waits),
		cmocka_unit_test(passes_keep_a_mirrored_state_divided),
		cmocka_unit_test(a_wrong_sum_condemns_no_sound_state),
		cmocka_unit_test(a_shard_without_a_mirror_is_not_divided),
		cmocka_unit_test(the_copy_of_a_move_waits_for_no_check),
		cmocka_unit_test(the_last_page_is_listed_alike_again),
		cmocka_unit_test(a_wrong_id_of_a_member_is_not_listed),
		cmocka_unit_test(a_move_gets_no_wrong_quota),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
