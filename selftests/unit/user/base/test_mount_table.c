// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves that the mount table reader decodes every field and odd name, in several threads at once,
 * and that it looks up no path but the table's.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/base.h"
#include "base/mount_table.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

enum { THREADS = 4, READS = 200, MOUNTS = 7 };

static const char sample[] =
	"21 1 8:1 / / rw,relatime shared:1 - ext4 /dev/root rw\n"
	"22 21 0:50 /a\\040b /mnt/x\\040y\\011z\\012\\134040 ro,nosuid,idmapped shared:2 master:3 - fuse.claudefs host:1\\040/v rw,user_id=7\n"
	"23 21 259:70000 /gone//deleted /mnt/old\\040(deleted) rw - fuseblk.claudefs /dev/loop0 ro,user_id=0\n"
	"not a mount\n"
	"24 21 0:51 / /mnt/old rw - fuse.claudefs2  rw,errors=remount-ro\n"
	"25 21 0:52 / /twice rw - fuse.claudefs lower rw\n"
	"26 25 0:53 / /twice rw - tmpfs upper rw\n"
	"27 21 0:54 /dev/root /dev/root rw - tmpfs \\040-\\040 rw\n";

struct file {
	int fd;
	char path[32];
};

static struct file file_with(const char *text)
{
	struct file file = { .fd = memfd_create("mountinfo", MFD_CLOEXEC) };

	assert_int_equal(write(file.fd, text, strlen(text)), strlen(text));
	snprintf(file.path, sizeof(file.path), "/proc/self/fd/%d", file.fd);
	return file;
}

static struct cfs_mount_table *table_of(const char *text)
{
	const struct file file = file_with(text);
	struct cfs_mount_table *table;

	assert_int_equal(cfs_mount_table_read(file.path, &table), 0);
	close(file.fd);
	return table;
}

static void test_fields(void **state)
{
	struct cfs_mount_table *table = table_of(sample);
	const struct cfs_mount_info *m = table->mounts;

	(void)state;
	assert_int_equal(table->n, MOUNTS);
	assert_string_equal(m[0].source, "/dev/root");
	assert_false(m[0].read_only || m[0].super_read_only || m[0].id_mapped);

	assert_int_equal(m[1].id, 22);
	assert_string_equal(m[1].root, "/a b");
	assert_string_equal(m[1].target, "/mnt/x y\tz\n\\040");
	assert_string_equal(m[1].source, "host:1 /v");
	assert_string_equal(m[1].options, "ro,nosuid,idmapped,user_id=7");
	assert_true(m[1].read_only && !m[1].super_read_only && m[1].id_mapped);
	assert_true(cfs_mount_is_claudefs(&m[1]));

	assert_int_equal(m[2].device, makedev(259, 70000));
	assert_string_equal(m[2].root, "/gone//deleted");
	assert_string_equal(m[2].target, "/mnt/old (deleted)");
	assert_string_equal(m[2].options, "ro,user_id=0");
	assert_true(!m[2].read_only && m[2].super_read_only);
	assert_true(cfs_mount_is_claudefs(&m[2]));

	assert_string_equal(m[3].source, "");
	assert_false(m[3].super_read_only || cfs_mount_is_claudefs(&m[3]));

	assert_string_equal(m[6].root, "/dev/root");
	assert_string_equal(m[6].target, "/dev/root");
	assert_string_equal(m[6].source, " - ");
	cfs_mount_table_free(table);
}

static void test_find(void **state)
{
	struct cfs_mount_table *table = table_of(sample);

	(void)state;
	assert_string_equal(cfs_mount_table_find(table, "/twice")->source, "upper");
	assert_int_equal(cfs_mount_table_find(table, "/")->id, 21);
	assert_int_equal(cfs_mount_table_find(table, "/mnt/old")->id, 24);
	assert_int_equal(cfs_mount_table_find(table, "/mnt/old (deleted)")->id, 23);
	assert_null(cfs_mount_table_find(table, "/mnt"));
	cfs_mount_table_free(table);
}

static void test_empty_and_unreadable(void **state)
{
	struct cfs_mount_table *table = table_of("");

	(void)state;
	assert_int_equal(table->n, 0);
	cfs_mount_table_free(table);
	table = NULL;
	assert_int_equal(cfs_mount_table_read("/proc/0/mountinfo", &table), -ENOENT);
	assert_int_equal(cfs_mount_table_read("/proc", &table), -EISDIR);
	assert_null(table);
	cfs_mount_table_free(table);
}

static void test_own_table(void **state)
{
	struct cfs_mount_table *table;

	(void)state;
	assert_int_equal(cfs_mount_table_read(CFS_MOUNTINFO, &table), 0);
	assert_string_equal(cfs_mount_table_find(table, "/proc")->type, "proc");
	cfs_mount_table_free(table);
}

static bool reads_sample(const char *path)
{
	struct cfs_mount_table *table;
	bool right;

	if (cfs_mount_table_read(path, &table))
		return false;
	right = table->n == MOUNTS && cfs_mount_table_find(table, "/mnt/x y\tz\n\\040") &&
		!cfs_mount_table_find(table, "/proc/self/../self");
	cfs_mount_table_free(table);
	return right;
}

/* Returns NULL after a wrong result. */
static void *read_repeatedly(void *path)
{
	for (unsigned i = 0; i < READS; i++)
		if (!reads_sample(path))
			return NULL;
	return path;
}

static void test_threads(void **state)
{
	struct file file = file_with(sample);
	pthread_t threads[THREADS];
	void *result;

	(void)state;
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, read_repeatedly, file.path), 0);
	for (unsigned i = 0; i < THREADS; i++) {
		assert_int_equal(pthread_join(threads[i], &result), 0);
		assert_non_null(result);
	}
	close(file.fd);
}

#define FORBID(call)                                       \
	BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (call), 0, 1), \
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS)

/* Forbids the calls of realpath(3), and opening any path but the string @allowed. */
static bool forbid_lookups(const char *allowed)
{
	struct sock_filter filter[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
#ifdef SYS_readlink
		FORBID(SYS_readlink),
		FORBID(SYS_access),
#endif
		FORBID(SYS_readlinkat),
		FORBID(SYS_faccessat),
		FORBID(SYS_statx),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_openat, 0, 3),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[1])),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)(uintptr_t)allowed, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	const struct sock_fprog program = { CFS_ARRAY_SIZE(filter), filter };

	return !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) &&
	       !prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program);
}

static void test_no_lookups(void **state)
{
	const struct file file = file_with(sample);
	const pid_t child = fork();
	int status;

	(void)state;
	if (!child)
		_exit(!forbid_lookups(file.path) || !reads_sample(file.path));
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
	close(file.fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_fields),
		cmocka_unit_test(test_find),
		cmocka_unit_test(test_empty_and_unreadable),
		cmocka_unit_test(test_own_table),
		cmocka_unit_test(test_threads),
		cmocka_unit_test(test_no_lookups),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
