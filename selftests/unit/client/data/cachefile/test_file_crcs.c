// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_file_crcs.c - checksums through a mapping are right, and a short file is an error. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "base/crc32c.h"
#include "base/hash.h"
#include "client/data/cachefile/file_crcs.h"

#include <errno.h>
#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

enum { OFFSET = 5000, LEN = 3 * CFS_CRC_BLOCK + 17 };

static unsigned char content[OFFSET + LEN];

static struct cfs_file_range make_file(void)
{
	const int fd = memfd_create("content", MFD_CLOEXEC);

	for (size_t i = 0; i < sizeof(content); i++)
		content[i] = (unsigned char)cfs_hash_u64(i);
	assert_int_equal(write(fd, content, sizeof(content)), sizeof(content));
	return (struct cfs_file_range){ .fd = fd, .len = LEN, .off = OFFSET };
}

static void test_unaligned_range(void **state)
{
	const struct cfs_file_range range = make_file();
	cfs_le32 crcs[4];

	(void)state;
	assert_int_equal(cfs_file_crcs(&range, crcs), 0);
	for (size_t i = 0; i < 4; i++)
		assert_int_equal(cfs_le32_to_cpu(crcs[i]),
				 cfs_crc32c(0, content + OFFSET + i * CFS_CRC_BLOCK,
					    i < 3 ? CFS_CRC_BLOCK : 17));
	close(range.fd);
}

static void test_truncated_file_with_signals_blocked(void **state)
{
	const struct cfs_file_range range = make_file();
	sigset_t all, before, after;
	cfs_le32 crcs[4];

	(void)state;
	assert_int_equal(ftruncate(range.fd, CFS_CRC_BLOCK), 0);
	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, &before);
	assert_int_equal(cfs_file_crcs(&range, crcs), -EIO);
	assert_int_equal(cfs_file_crcs(&range, crcs), -EIO);
	pthread_sigmask(SIG_SETMASK, &before, &after);
	assert_true(sigismember(&after, SIGBUS));
	close(range.fd);
}

/* One test: cmocka replaces the SIGBUS handler before each. */
static void test_checksums(void **state)
{
	test_unaligned_range(state);
	test_truncated_file_with_signals_blocked(state);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_checksums) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
