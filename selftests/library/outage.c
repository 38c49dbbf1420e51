// SPDX-License-Identifier: MIT
/*
 * outage.c - `outage SERVER SERVER_PID CACHE_DIR`: stops the server. Calls end by timeout or
 * cancellation, and a disconnect reports the data that it cannot store.
 */
#include "check.h"

#include <signal.h>

static int make_directory(struct blocked *self)
{
	return claudefs_mkdir(self->fs, &self->caller, ROOT, "never", 0755, NULL);
}

static void stop_process(pid_t pid)
{
	char path[32], state = 0;

	REQUIRE(kill(pid, SIGSTOP), 0);
	snprintf(path, sizeof(path), "/proc/%d/stat", (int)pid);
	for (; state != 'T'; usleep(1000)) {
		FILE *stat = fopen(path, "r");

		REQUIRE(stat != NULL, true);
		REQUIRE(fscanf(stat, "%*d %*s %c", &state), 1);
		fclose(stat);
	}
}

static int disconnect(struct blocked *self)
{
	return claudefs_disconnect(self->fs, NULL, 0);
}

int main(int argc, char **argv)
{
	struct blocked hard = { .call = make_directory, .caller = root };
	struct blocked soft = { .call = disconnect };
	struct claudefs_config config = base_config;
	struct claudefs_file *unsynced;
	struct claudefs *writer;
	char error[512] = "";

	REQUIRE(argc, 4);
	config.servers = argv[1];
	config.disconnect_ms = 200;
	hard.fs = connect_with(&config);
	config.timeout_ms = 300;
	config.writeback_ms = 3600000;
	soft.fs = connect_with(&config);
	unsynced = create_file(soft.fs, "unsynced", NULL);
	EXPECT(claudefs_write(unsynced, &root, "x", 1, 0), 1);
	config.timeout_ms = 0;
	config.cache_dir = argv[3];
	writer = connect_with(&config);
	EXPECT(claudefs_write(create_file(writer, "precious", NULL), &root, "not stored", 10, 0),
	       10);
	stop_process((pid_t)strtol(argv[2], NULL, 10));

	REQUIRE(claudefs_cancel_create(&hard.caller.cancel), 0);
	start_blocked(&hard);
	claudefs_cancel_request(hard.caller.cancel);
	EXPECT(claudefs_mkdir(soft.fs, &root, ROOT, "never", 0755, NULL), -ETIMEDOUT);
	EXPECT(claudefs_fsync(unsynced, &root), -ETIMEDOUT);
	end_test("a call fails after the timeout");
	EXPECT(join_blocked(&hard), -EINTR);
	claudefs_cancel_destroy(hard.caller.cancel);
	end_test("without a timeout it waits until it is cancelled");

	hard.call = disconnect;
	REQUIRE(pthread_create(&hard.thread, NULL, run_blocked, &hard), 0);
	REQUIRE(pthread_create(&soft.thread, NULL, run_blocked, &soft), 0);
	EXPECT(claudefs_disconnect(writer, error, sizeof(error)), -EIO);
	printf("# %s\n", error);
	EXPECT(strstr(error, "precious") && strstr(error, argv[3]), true);
	EXPECT(join_blocked(&soft), -EIO);
	end_test("a disconnect names the file that was not stored");
	EXPECT(join_blocked(&hard), 0);
	end_test("and succeeds if nothing is dirty");
	return end_program();
}
