/* SPDX-License-Identifier: MIT */
/* check.h - TAP output and fixtures for the programs that test libclaudefs. */
#ifndef CFS_TEST_LIBRARY_CHECK_H
#define CFS_TEST_LIBRARY_CHECK_H

#include <claudefs/claudefs.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ROOT CLAUDEFS_ROOT_INO
#define ARRAY_SIZE(array) (sizeof(array) / sizeof((array)[0]))

/* A failed EXPECT fails the current test. A failed REQUIRE ends the program. Thread-safe. */
#define EXPECT(got, wanted) expect((int64_t)(got), (int64_t)(wanted), #got, __FILE__, __LINE__)
#define REQUIRE(got, wanted) (EXPECT(got, wanted) ? (void)0 : bail_out())
bool expect(int64_t got, int64_t wanted, const char *what, const char *file, int line);
__attribute__((noreturn)) void bail_out(void);
void end_test(const char *name);
int end_program(void);

extern const struct claudefs_caller root;
extern struct claudefs_config base_config;

struct claudefs *connect_with(const struct claudefs_config *config);
/* A new file in the root directory, open for reading and writing. */
struct claudefs_file *create_file(struct claudefs *fs, const char *name, uint64_t *ret_ino);
/* A call in another thread, which is known to sleep when start_blocked() returns. */
struct blocked {
	int (*call)(struct blocked *self);
	struct claudefs *fs;
	struct claudefs_file *file;
	struct claudefs_caller caller;
	pthread_t thread;
	pid_t tid;
	int result;
};
void start_blocked(struct blocked *blocked);
/* Its thread function, for a call that need not block. */
void *run_blocked(void *arg);
int join_blocked(struct blocked *blocked);

/* Tests of the API program, whose working directory is the root of a mount. */
void test_names(struct claudefs *fs);
void test_data(struct claudefs *fs);
void test_queue(struct claudefs *fs);
void test_read_files(struct claudefs *fs);
void test_locks(struct claudefs *fs);
void test_volumes(struct claudefs *fs);
void test_connect_options(struct claudefs *fs);
void test_upcalls(void);

#endif
