// SPDX-License-Identifier: MIT
/* lane: gate */
/* A pass finds a wrong bit in the state's file, and nothing is confirmed before a pass has ended. */
#include "selftests/unit/server/meta/state_test.h"

#include "server/meta/db/keys.h"
#include "server/meta/db/proof.h"
#include "server/meta/file.h"
#include "server/meta/scrub.h"

#include <fcntl.h>
#include <sys/mman.h>

#define FILES 6000u

/* LMDB's page header and node. */
#define PAGE_FLAGS_AT 10u
#define PAGE_NODES_AT 16u
#define PAGE_IS_BRANCH 1u
#define NODE_KEY_AT 8u

static unsigned n_wakes;

static void wake(void *arg)
{
	(void)arg;
	n_wakes++;
}

static void toggle(struct state *s, unsigned number)
{
	char name[24];

	snprintf(name, sizeof(name), "file-%u-", number);
	if (state_remove(s, CFS_INO_ROOT, name, false) == ENOENT)
		state_file(s, CFS_INO_ROOT, name);
}

static int set_up(void **arg)
{
	struct state *s = calloc(1, sizeof(*s));

	state_start(s);
	assert_int_equal(cfs_meta_group(s->m, true), 0);
	for (unsigned i = 0; i < FILES; i++)
		toggle(s, i);
	assert_int_equal(cfs_meta_verify(s->m), 0);
	*arg = s;
	return 0;
}

/* Its records have no checksums, so a damaged one can be used. */
static int set_up_level_5(void **arg)
{
	state_log_version = CFS_LOG_VERSION_LEVEL_5;
	return set_up(arg);
}

static int tear_down(void **arg)
{
	struct state *s = *arg;

	state_log_version = CFS_LOG_VERSION;
	cfs_meta_close(s->m);
	state_rmdir(s->dir);
	free(s);
	return 0;
}

static struct iovec map_file(const struct state *s)
{
	struct iovec file = { .iov_len = cfs_meta_size(s->m).file_bytes };
	char path[sizeof(s->dir) + 16];
	int fd;

	snprintf(path, sizeof(path), "%s/data.mdb", s->dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	file.iov_base = mmap(NULL, file.iov_len, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	assert_ptr_not_equal(file.iov_base, MAP_FAILED);
	close(fd);
	return file;
}

/* Changes the byte that lies @distance behind each copy of @text. */
static void damage_near(const struct state *s, const char *text, int distance)
{
	const struct iovec file = map_file(s);
	char *at = file.iov_base, *const end = at + file.iov_len;
	unsigned n = 0;

	for (; (at = memmem(at, (size_t)(end - at), text, strlen(text))); at++, n++)
		at[distance] ^= 1;
	assert_int_not_equal(n, 0);
	munmap(file.iov_base, file.iov_len);
}

static void damage_branches(const struct state *s)
{
	const struct iovec file = map_file(s);

	for (size_t off = 0; off < file.iov_len; off += (size_t)getpagesize()) {
		uint8_t *page = (uint8_t *)file.iov_base + off;
		uint16_t flags, second_node;

		memcpy(&flags, page + PAGE_FLAGS_AT, sizeof(flags));
		memcpy(&second_node, page + PAGE_NODES_AT + 2, sizeof(second_node));
		if (flags == PAGE_IS_BRANCH &&
		    second_node + NODE_KEY_AT + 8 < (unsigned)getpagesize())
			page[second_node + NODE_KEY_AT + 8] ^= 1;
	}
	munmap(file.iov_base, file.iov_len);
}

static int verify_image(struct cfs_meta_image *image)
{
	int rc;

	do
		rc = cfs_meta_image_verify(image);
	while (rc == -EAGAIN);
	cfs_meta_image_close(image);
	return rc;
}

static void writes_beside_a_pass_are_no_damage(void **arg)
{
	struct state *s = *arg;
	unsigned steps = 0;

	for (; cfs_meta_scrub_step(s->m) == -EAGAIN; steps++)
		for (unsigned i = 0; i < 100; i++)
			toggle(s, (steps * 100 + i) * 7919 % (2 * FILES));
	assert_in_range(steps, 4, 20);
	assert_int_equal(cfs_meta_passes(s->m), 2);
	assert_false(cfs_meta_is_damaged(s->m));
}

static void a_wrong_value_is_found_and_the_state_is_rebuilt(void **arg)
{
	struct state *s = *arg;

	damage_near(s, "file-77-", 0);
	assert_int_equal(cfs_meta_verify(s->m), -EUCLEAN);
	cfs_meta_close(s->m);
	s->m = NULL;
	assert_non_null(cfs_meta_doubt(s->dir));
}

static void a_wrong_key_is_found(void **arg)
{
	struct state *s = *arg;

	damage_near(s, "file-77-", -(int)CFS_DENT_REC_LEN - 1);
	assert_int_equal(cfs_meta_verify(s->m), -EUCLEAN);
}

static void a_wrong_key_in_a_branch_is_found(void **arg)
{
	struct state *s = *arg;
	uint64_t before, after;

	assert_int_equal(cfs_meta_digest(s->m, &before), 0);
	damage_branches(s);
	assert_int_equal(cfs_meta_digest(s->m, &after), 0);
	assert_int_equal(before, after);
	assert_int_equal(cfs_meta_verify(s->m), -EUCLEAN);
}

static void damage_is_found_after_its_record_is_gone(void **arg)
{
	struct state *s = *arg;

	damage_near(s, "file-77-", -2); /* the entry's file type */
	assert_int_equal(state_remove(s, CFS_INO_ROOT, "file-77-", false), 0);
	assert_int_equal(cfs_meta_verify(s->m), -EUCLEAN);
}

static void the_digest_outlasts_a_restart(void **arg)
{
	struct state *s = *arg;

	damage_near(s, "file-77-", 0);
	cfs_meta_close(s->m);
	s->m = state_open_at(s->dir, 0);
	assert_int_equal(cfs_meta_verify(s->m), -EUCLEAN);
}

static void an_image_is_verified_as_it_was_pinned(void **arg)
{
	struct state *s = *arg;
	struct cfs_meta_image *sound, *damaged;

	assert_int_equal(cfs_meta_image_open(s->m, &sound), 0);
	assert_int_equal(cfs_meta_image_open(s->m, &damaged), 0);
	toggle(s, 77);
	assert_int_equal(cfs_meta_settle(s->m), 0);
	assert_int_equal(verify_image(sound), 0);
	damage_near(s, "file-77-", 0);
	assert_int_equal(verify_image(damaged), -EUCLEAN);
	assert_int_equal(cfs_meta_verify(s->m), 0);
}

static void a_verdict_needs_a_pass_that_begins_later(void **arg)
{
	struct state *s = *arg;

	cfs_meta_set_scrubber(s->m, wake, NULL);
	assert_int_equal(cfs_meta_scrub_step(s->m), -EAGAIN);
	assert_false(cfs_meta_confirms(s->m, CFS_VERDICT_UNNEEDED, 1, 2));
	assert_int_equal(n_wakes, 1);
	while (cfs_meta_passes(s->m) == 1)
		assert_int_equal(cfs_meta_scrub_step(s->m), -EAGAIN);
	assert_false(cfs_meta_confirms(s->m, CFS_VERDICT_UNNEEDED, 1, 2));
	while (cfs_meta_passes(s->m) == 2)
		cfs_meta_scrub_step(s->m);
	assert_true(cfs_meta_confirms(s->m, CFS_VERDICT_UNNEEDED, 1, 2));
	assert_false(cfs_meta_confirms(s->m, CFS_VERDICT_UNNEEDED, 1, 3));
	damage_near(s, "file-77-", 0);
	assert_int_equal(cfs_meta_verify(s->m), -EUCLEAN);
	assert_false(cfs_meta_confirms(s->m, CFS_VERDICT_UNNEEDED, 1, 3));
}

static void a_new_state_keeps_its_digest_across_a_restart(void **arg)
{
	struct state *s = *arg;

	cfs_meta_close(s->m);
	assert_int_equal(cfs_meta_discard(s->dir), 0);
	cfs_meta_close(state_open_at(s->dir, 64 << 20));
	s->m = state_open_at(s->dir, 64 << 20);
	s->session = state_session(s, "damaged-name");
	assert_int_equal(cfs_meta_settle(s->m), 0);
	damage_near(s, "damaged-name", 0);
	assert_int_equal(cfs_meta_verify(s->m), -EUCLEAN);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(writes_beside_a_pass_are_no_damage),
		TEST(a_wrong_value_is_found_and_the_state_is_rebuilt),
		TEST(a_wrong_key_is_found),
		TEST(a_wrong_key_in_a_branch_is_found),
		cmocka_unit_test_setup_teardown(damage_is_found_after_its_record_is_gone,
						set_up_level_5, tear_down),
		TEST(the_digest_outlasts_a_restart),
		TEST(a_new_state_keeps_its_digest_across_a_restart),
		TEST(an_image_is_verified_as_it_was_pinned),
		TEST(a_verdict_needs_a_pass_that_begins_later),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
