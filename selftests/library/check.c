// SPDX-License-Identifier: MIT
/* check.c - see check.h. */
#include "check.h"

#include <inttypes.h>

enum { ASLEEP_SAMPLES = 20, SAMPLE_US = 2000 };

const struct claudefs_caller root = { .struct_size = sizeof(root) };
struct claudefs_config base_config = { .struct_size = sizeof(base_config) };

static unsigned n_tests, n_failed_tests;
static bool failed;

bool expect(int64_t got, int64_t wanted, const char *what, const char *file, int line)
{
	if (got == wanted)
		return true;
	printf("# %s:%d: %s is %" PRId64 ", not %" PRId64 "\n", basename(file), line, what, got,
	       wanted);
	__atomic_store_n(&failed, true, __ATOMIC_RELAXED);
	return false;
}

void bail_out(void)
{
	end_test("a precondition holds");
	_exit(1);
}

void end_test(const char *name)
{
	printf("%sok %u - %s\n", failed ? "not " : "", ++n_tests, name);
	fflush(stdout);
	n_failed_tests += failed;
	failed = false;
}

int end_program(void)
{
	printf("1..%u\n", n_tests);
	return failed || n_failed_tests;
}

struct claudefs *connect_with(const struct claudefs_config *config)
{
	struct claudefs *fs = NULL;
	char error[256];
	const int rc = claudefs_connect(config, error, sizeof(error), &fs);

	if (rc)
		printf("# %s\n", error);
	REQUIRE(rc, 0);
	return fs;
}

struct claudefs_file *create_file(struct claudefs *fs, const char *name, uint64_t *ret_ino)
{
	struct claudefs_file *file;
	struct claudefs_attr attr;

	REQUIRE(claudefs_create(fs, &root, ROOT, name, O_RDWR | O_EXCL, 0644, &file, &attr), 0);
	if (ret_ino)
		*ret_ino = attr.ino;
	return file;
}

void *run_blocked(void *arg)
{
	struct blocked *blocked = arg;

	__atomic_store_n(&blocked->tid, gettid(), __ATOMIC_RELEASE);
	blocked->result = blocked->call(blocked);
	return NULL;
}

static bool is_asleep(pid_t tid)
{
	char path[64], state = 0;
	FILE *stat;

	snprintf(path, sizeof(path), "/proc/self/task/%d/stat", (int)tid);
	stat = fopen(path, "r");
	REQUIRE(stat != NULL, true); /* the call must not have returned */
	REQUIRE(fscanf(stat, "%*d %*s %c", &state), 1);
	fclose(stat);
	return state == 'S';
}

void start_blocked(struct blocked *blocked)
{
	blocked->tid = 0;
	REQUIRE(pthread_create(&blocked->thread, NULL, run_blocked, blocked), 0);
	for (unsigned n = 0; n < ASLEEP_SAMPLES; usleep(SAMPLE_US)) {
		const pid_t tid = __atomic_load_n(&blocked->tid, __ATOMIC_ACQUIRE);

		n = tid && is_asleep(tid) ? n + 1 : 0;
	}
}

int join_blocked(struct blocked *blocked)
{
	REQUIRE(pthread_join(blocked->thread, NULL), 0);
	return blocked->result;
}
