// SPDX-License-Identifier: MIT
/* lane: gate */
/* An export that runs beside changes gives the same state, at a cost that follows the changes. */
#include "../state_test.h"

#include "server/meta/db/key_queue.h"
#include "server/meta/file.h"
#include "server/meta/scrub.h"

#include <fcntl.h>
#include <sys/mman.h>

#define FILES 3000u

struct copy {
	char dir[64];
	struct cfs_import *import;
	size_t bytes;
};

static void apply(struct copy *copy, struct cfs_records *records)
{
	assert_int_equal(cfs_import_apply(copy->import, records->bytes, records->len), 0);
	copy->bytes += records->len;
	free(records->bytes);
	*records = (struct cfs_records){ 0 };
}

static void toggle(struct state *s, unsigned number)
{
	char name[16];

	snprintf(name, sizeof(name), "f%u", number);
	if (state_remove(s, CFS_INO_ROOT, name, false) == ENOENT)
		state_file(s, CFS_INO_ROOT, name);
}

static void catch_up(struct state *s, struct cfs_export *export, struct copy *copy)
{
	struct cfs_records records = { 0 };

	assert_int_equal(cfs_meta_export_changes(s->m, export, &records, SIZE_MAX), 0);
	assert_int_equal(cfs_export_status(export).pending_bytes, 0);
	apply(copy, &records);
}

static void a_scan_beside_changes_gives_the_state(void **unused)
{
	struct copy copy = { .dir = "/dev/shm/claudefs-export.XXXXXX" };
	struct cfs_records records = { 0 };
	uint64_t wanted, got, file_bytes;
	struct cfs_export *export;
	struct cfs_meta *imported;
	struct state s = { 0 };

	(void)unused;
	state_start(&s);
	assert_int_equal(cfs_meta_group(s.m, true), 0);
	assert_non_null(mkdtemp(copy.dir));
	assert_int_equal(cfs_import_open(copy.dir, &copy.import), 0);
	for (unsigned i = 0; i < FILES; i++)
		toggle(&s, i);
	assert_int_equal(cfs_meta_verify(s.m),
			 0); /* so that the export is compared with a digest */
	assert_int_equal(cfs_meta_export_open(s.m, &export), 0);
	for (unsigned i = 0; cfs_export_status(export).scanning; i++) {
		assert_int_equal(cfs_export_scan(export, &records, 1000), 0);
		toggle(&s, i * 7919 % FILES);
		if (i % 5 == 0)
			assert_int_equal(cfs_meta_export_changes(s.m, export, &records, 1500), 0);
		apply(&copy, &records);
	}
	catch_up(&s, export, &copy);
	assert_true(copy.bytes > (size_t)FILES * 100);

	file_bytes = cfs_meta_size(s.m).file_bytes;
	for (unsigned i = 0; i < 1000; i++) {
		assert_int_equal(state_rename(&s, CFS_INO_ROOT, i % 2 ? "moved" : "f2999",
					      CFS_INO_ROOT, i % 2 ? "f2999" : "moved", 0),
				 0);
		assert_int_equal(cfs_meta_settle(s.m), 0);
	}
	assert_true(cfs_meta_size(s.m).file_bytes < 2 * file_bytes);
	copy.bytes = 0;
	catch_up(&s, export, &copy);
	assert_in_range(copy.bytes, 1, 4096);

	cfs_export_close(export);
	cfs_import_close(copy.import);
	imported = state_open_at(copy.dir, 0);
	assert_int_equal(cfs_meta_digest(s.m, &wanted), 0);
	assert_int_equal(cfs_meta_digest(imported, &got), 0);
	assert_int_equal(got, wanted);
	cfs_meta_close(imported);
	state_rmdir(copy.dir);
	state_stop(&s);
}

static void flip_each(const struct state *s, const char *text)
{
	const size_t bytes = cfs_meta_size(s->m).file_bytes;
	char path[sizeof(s->dir) + 16], *file;
	int fd;

	snprintf(path, sizeof(path), "%s/data.mdb", s->dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	file = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	assert_ptr_not_equal(file, MAP_FAILED);
	for (char *at = file; (at = memmem(at, (size_t)(file + bytes - at), text, strlen(text)));)
		*at++ ^= 1;
	munmap(file, bytes);
	close(fd);
}

/* No later pass could find this, because the bit is right again by then. */
static void a_passing_misread_spoils_the_export(void **unused)
{
	(void)unused;
	for (int in_scan = 0; in_scan <= 1; in_scan++) {
		struct cfs_records records = { 0 };
		struct cfs_export *export;
		struct state s = { 0 };

		state_start(&s);
		assert_int_equal(cfs_meta_verify(s.m), 0);
		if (in_scan)
			state_file(&s, CFS_INO_ROOT, "bit-rot");
		assert_int_equal(cfs_meta_export_open(s.m, &export), 0);
		flip_each(&s, "bit-rot");
		assert_int_equal(cfs_export_scan(export, &records, SIZE_MAX), 0);
		flip_each(&s, "cit-rot");
		if (!in_scan) {
			state_file(&s, CFS_INO_ROOT, "bit-rot");
			assert_int_equal(cfs_meta_settle(s.m), 0);
			flip_each(&s, "bit-rot");
		}
		assert_int_equal(cfs_meta_export_changes(s.m, export, &records, SIZE_MAX),
				 -EUCLEAN);
		flip_each(&s, "cit-rot");
		assert_int_equal(cfs_meta_verify(s.m), 0);
		free(records.bytes);
		cfs_export_close(export);
		state_stop(&s);
	}
}

static void records_are_checked(void **unused)
{
	static const uint8_t put[] = { 1, 0, 2, 0, 0, 0, 'k', 'v', 'w' };
	static const uint8_t deletion[] = { 1, 0, 0xff, 0xff, 0xff, 0xff, 'k' };
	static const uint8_t no_key[] = { 0, 0, 1, 0, 0, 0, 'v' };
	char dir[] = "/dev/shm/claudefs-export.XXXXXX";
	struct cfs_import *import;

	(void)unused;
	assert_non_null(mkdtemp(dir));
	assert_int_equal(cfs_import_open(dir, &import), 0);
	for (size_t len = 1; len < sizeof(put); len++)
		assert_int_equal(cfs_import_apply(import, put, len), -EBADMSG);
	assert_int_equal(cfs_import_apply(import, no_key, sizeof(no_key)), -EBADMSG);
	assert_int_equal(cfs_import_apply(import, deletion, sizeof(deletion)), 0);
	assert_int_equal(cfs_import_apply(import, put, sizeof(put)), 0);
	cfs_import_close(import);
	state_rmdir(dir);
}

static void the_queue_is_ordered_and_bounded(void **unused)
{
	struct cfs_key_queue q = { 0 };
	struct cfs_key key;
	uint64_t n = 0;

	(void)unused;
	for (uint64_t i = 0; i < 20000; i++) {
		cfs_key_u64(&key, CFS_KEY_INODE, i % 5000);
		cfs_key_queue_add(&q, &key);
	}
	for (; n < 5100 && cfs_key_queue_take(&q, &key); n++) {
		assert_int_equal(cfs_key_get_u64(key.b, 1), n % 5000);
		if (n < 10)
			cfs_key_queue_add(&q, &key);
	}
	assert_int_equal(n, 5010);
	for (n = 0; !q.overflowed; n++) {
		assert_true(q.capacity <= CFS_KEY_QUEUE_BYTES_MAX);
		cfs_key_u64(&key, CFS_KEY_INODE, n);
		cfs_key_queue_add(&q, &key);
	}
	assert_true(n > 1000000);
	assert_null(q.bytes);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_scan_beside_changes_gives_the_state),
					    cmocka_unit_test(a_passing_misread_spoils_the_export),
					    cmocka_unit_test(records_are_checked),
					    cmocka_unit_test(the_queue_is_ordered_and_bounded) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
