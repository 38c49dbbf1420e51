// SPDX-License-Identifier: MIT
/* lane: gate */
/* A page is right or fails, wherever the primary's state has a wrong bit. */
#include "selftests/unit/server/meta/mirror/mirror_test.h"

#include "server/meta/file.h"
#include "server/meta/meta_i.h"
#include "server/meta/scrub.h"

#include <fcntl.h>
#include <sys/mman.h>

enum { FILES = 600, LARGE_FILES = 30000, BITS = 400 };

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

/* Inverts a bit at @distance from each copy of the name. A second call undoes that. */
static void toggle_near(const struct site *x, const char *name, int distance, uint8_t bit)
{
	const struct iovec file = map_state(x);
	char *at = file.iov_base, *const end = at + file.iov_len;

	for (; (at = memmem(at, (size_t)(end - at), name, strlen(name))); at++)
		((uint8_t *)at)[distance] ^= bit;
	munmap(file.iov_base, file.iov_len);
}

struct listing {
	uint32_t status;
	uint64_t hash; /* of all records, wherever the pages end */
	unsigned idle_pages;
};

static struct listing list_round(struct site *x, const struct cfs_mirror *m)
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
			    .name_len = cfs_cpu_to_le32(sizeof(body.cursor)) } };
	struct listing listing = { .status = 0 };
	struct cfs_diff_page span;

	while (cfs_le64_to_cpu(body.cursor.phase) != CFS_DIFF_END) {
		listing.status = cfs_meta_read(x->s.m, CFS_OP_QUERY, 0, &body, sizeof(body),
					       page.bytes, &page.len);
		if (listing.status)
			break;
		memcpy(&span, page.bytes, sizeof(span));
		for (size_t at = sizeof(span); at < page.len; at += sizeof(uint64_t))
			listing.hash = cfs_hash_u64(listing.hash ^ cfs_get_le64(page.bytes + at));
		listing.idle_pages += !memcmp(&span.from, &span.to, sizeof(span.to));
		body.cursor = span.to;
	}
	return listing;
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
	for (unsigned i = 0; i < BITS; i++) {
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

static void a_saved_copy_of_a_damaged_record_is_not_sent(UNUSED void **state)
{
	struct site *x = site_new(0);
	struct cfs_mirror m;

	add_files(x, x->root, 0, FILES);
	m = take_point(x);
	assert_int_equal(list_round(x, &m).status, 0);
	toggle_near(x, "file-77-", -2, 1); /* the entry's file type */
	assert_int_equal(state_remove(&x->s, x->root, "file-77-", false), 0);
	assert_int_equal(list_round(x, &m).status, EIO);
	discard(x);
}

static void a_large_state_is_divided_in_steps_beside_writes(UNUSED void **state)
{
	struct site *a = site_new(0), *b = site_new(1);
	struct cfs_mirror m;
	unsigned pages = 0;

	assert_int_equal(cfs_meta_group(a->s.m, true), 0);
	add_files(a, ROOT, 0, LARGE_FILES);
	add_files(a, a->root, 0, FILES);
	cfs_meta_set_scrubber(a->s.m, wake, NULL);
	n_wakes = 0;
	assert_int_equal(round_begin(a, b), 0);
	m = site_end(a);
	assert_int_equal(round_page(a, b)->len, sizeof(struct cfs_diff_page));
	assert_true(a->s.m->db.ranges.is_dividing);
	for (; round_step(a, b); pages++)
		add_files(a, ROOT, LARGE_FILES + 500 * pages, 500);
	assert_int_equal(list_round(a, &m).idle_pages, 0);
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
	add_files(x, x->root, LARGE_FILES, 1);
	add_files(x, ROOT, 0, LARGE_FILES);
	m = take_point(x);
	toggle_near(x, "file-30000-", 0, 1);
	listing = list_round(x, &m);
	assert_int_equal(listing.status, EIO);
	assert_int_equal(listing.hash, 0);
	assert_int_not_equal(listing.idle_pages, 0);
	discard(x);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_wrong_bit_never_changes_a_round),
		cmocka_unit_test(a_saved_copy_of_a_damaged_record_is_not_sent),
		cmocka_unit_test(a_large_state_is_divided_in_steps_beside_writes),
		cmocka_unit_test(no_page_comes_from_an_unfinished_division),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
