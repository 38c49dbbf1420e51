// SPDX-License-Identifier: MIT
/* api.c - `api SERVER MOUNT [TLS_DIR]`: connections and threads, and the tests of api_*.c. */
#include "check.h"

#include <dirent.h>
#include <signal.h>

enum { THREADS = 4, ROUNDS = 3, RECORDS = 25, RECORD_SIZE = 100 };

static void expect_refusal(struct claudefs_config config, int rc, const char *text)
{
	struct claudefs *fs = NULL;
	char error[256] = "";

	EXPECT(claudefs_connect(&config, error, sizeof(error), &fs), rc);
	if (!EXPECT(!fs && strstr(error, text) && !strchr(error, '\n'), true))
		printf("# %s\n", error);
}

static void test_bad_configs(void)
{
	struct claudefs_config config = base_config;
	struct claudefs *fs;
	char dir[CLAUDEFS_PATH_MAX];

	config.struct_size = 0;
	expect_refusal(config, -EINVAL, "struct_size");
	config = base_config;
	config.servers = "127.0.0.1,,";
	expect_refusal(config, -EINVAL, "server 2");
	config = base_config;
	config.cache_bytes = 1;
	expect_refusal(config, -EINVAL, "cache_bytes");
	config = base_config;
	config.transport = CLAUDEFS_TRANSPORT_RDMA + 1;
	expect_refusal(config, -EINVAL, "transport");
	config.transport = CLAUDEFS_TRANSPORT_TCP;
	config.net_flags = CLAUDEFS_NET_NO_LOCAL_READS << 1;
	expect_refusal(config, -EINVAL, "net_flags");
	config.struct_size = offsetof(struct claudefs_config, transport); /* an older program */
	EXPECT(claudefs_disconnect(connect_with(&config), NULL, 0), 0);
	config.struct_size = sizeof(config);
	config.net_flags = CLAUDEFS_NET_NO_KTLS | CLAUDEFS_NET_NO_ZEROCOPY | CLAUDEFS_NET_MPTCP;
	EXPECT(claudefs_disconnect(connect_with(&config), NULL, 0), 0);
	config = base_config;
	config.tls_dir = "/nonexistent";
	expect_refusal(config, -ENOENT, "/nonexistent");
	config = base_config;
	config.cache_dir = "/nonexistent/cache";
	expect_refusal(config, -ENOENT, "/nonexistent/cache");
	snprintf(dir, sizeof(dir), "%s/shared", getenv("TMPDIR"));
	config.cache_dir = dir;
	fs = connect_with(&config);
	expect_refusal(config, -EBUSY, "another client uses it");
	EXPECT(claudefs_set_log(CLAUDEFS_LOG_INFO, dir), -EBUSY);
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	end_test("a bad configuration is refused with one line");
}

static void test_struct_sizes(struct claudefs *fs)
{
	struct {
		struct claudefs_caller known;
		uint64_t future;
	} newer = { .known.struct_size = sizeof(newer) };
	struct claudefs_caller caller = root;

	EXPECT(claudefs_getattr(fs, &newer.known, ROOT, NULL), 0);
	newer.future = 1;
	EXPECT(claudefs_getattr(fs, &newer.known, ROOT, NULL), -E2BIG);
	EXPECT(claudefs_getattr(fs, NULL, ROOT, NULL), -EINVAL);
	caller.n_groups = 1;
	EXPECT(claudefs_getattr(fs, &caller, ROOT, NULL), -EINVAL);
	end_test("a newer structure is accepted unless it uses unknown members");
}

struct appender {
	struct claudefs *fs;
	pthread_t thread;
	char letter;
};

static void *append_records(void *arg)
{
	const struct appender *self = arg;
	char record[RECORD_SIZE];

	memset(record, self->letter, sizeof(record));
	for (int i = 0; i < RECORDS; i++) {
		struct claudefs_file *file;

		REQUIRE(claudefs_create(self->fs, &root, ROOT, "log", O_WRONLY | O_APPEND, 0644,
					&file, NULL),
			0);
		EXPECT(claudefs_write(file, &root, record, sizeof(record), 0), sizeof(record));
		EXPECT(claudefs_close(file), 0);
	}
	return NULL;
}

static void test_threads(struct claudefs *fs)
{
	struct claudefs *other = connect_with(&base_config);
	struct appender appenders[THREADS];
	unsigned counts[THREADS] = { 0 };
	char record[RECORD_SIZE];
	int fd;

	for (int round = 0; round < ROUNDS; round++) {
		for (int i = 0; i < THREADS; i++) {
			appenders[i] =
				(struct appender){ .fs = i % 2 ? fs : other, .letter = (char)i };
			REQUIRE(pthread_create(&appenders[i].thread, NULL, append_records,
					       &appenders[i]),
				0);
		}
		for (int i = 0; i < THREADS; i++)
			pthread_join(appenders[i].thread, NULL);
	}
	EXPECT(claudefs_disconnect(other, NULL, 0), 0);
	fd = open("log", O_RDONLY);
	while (read(fd, record, sizeof(record)) == sizeof(record)) {
		EXPECT(memcmp(record, record + 1, sizeof(record) - 1), 0);
		counts[(unsigned char)record[0] % THREADS]++;
	}
	close(fd);
	for (int i = 0; i < THREADS; i++)
		EXPECT(counts[i], ROUNDS * RECORDS);
	end_test(
		"short-lived threads on two connections create and append without losing a record");
}

static pthread_barrier_t barrier;

static void *outlive_connection(void *arg)
{
	struct claudefs **fs = arg;

	*fs = connect_with(&base_config);
	EXPECT(claudefs_write(create_file(*fs, "left-open", NULL), &root, "dirty", 5, 0), 5);
	pthread_barrier_wait(&barrier);
	pthread_barrier_wait(&barrier);
	return NULL;
}

static int count_entries(const char *path)
{
	DIR *dir = opendir(path);
	int n = 0;

	REQUIRE(dir != NULL, true);
	while (readdir(dir))
		n++;
	closedir(dir);
	return n;
}

static void test_disconnect(void)
{
	const int n_fds = count_entries("/proc/self/fd");
	struct claudefs *fs = NULL;
	struct stat st;
	pthread_t thread;
	sigset_t usr1;

	pthread_barrier_init(&barrier, NULL, 2);
	REQUIRE(pthread_create(&thread, NULL, outlive_connection, &fs), 0);
	pthread_barrier_wait(&barrier);
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	EXPECT(count_entries("/proc/self/fd"), n_fds);
	pthread_barrier_wait(&barrier);
	pthread_join(thread, NULL);
	EXPECT(stat("left-open", &st) ? -1 : st.st_size, 5);
	end_test(
		"disconnect stores open files and frees all descriptors, while a user thread lives on");

	fs = connect_with(&base_config);
	sigemptyset(&usr1);
	sigaddset(&usr1, SIGUSR1);
	pthread_sigmask(SIG_BLOCK, &usr1, NULL);
	kill(getpid(), SIGUSR1); /* fatal if any thread accepts it */
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	EXPECT(sigwaitinfo(&usr1, NULL), SIGUSR1);
	end_test("the library's threads take no signals");
}

int main(int argc, char **argv)
{
	struct claudefs *fs;

	REQUIRE(argc == 3 || argc == 4, true);
	REQUIRE(chdir(argv[2]), 0);
	base_config.servers = argv[1];
	base_config.tls_dir = argv[3];
	test_bad_configs();
	fs = connect_with(&base_config);
	test_struct_sizes(fs);
	test_names(fs);
	test_data(fs);
	test_queue(fs);
	test_read_files(fs);
	test_locks(fs);
	test_volumes(fs);
	test_connect_options(fs);
	test_threads(fs);
	EXPECT(claudefs_disconnect(fs, NULL, 0), 0);
	test_upcalls();
	test_disconnect();
	return end_program();
}
