// SPDX-License-Identifier: MIT
/*
 * sessionbench LIBRARY SERVER CACHE_DIR COUNT - holds COUNT sessions of libclaudefs, with the
 * connections of real clients. Prints "ready" when all are open, and ends on SIGTERM.
 */
#include <claudefs/claudefs.h>

#include <dlfcn.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define SESSIONS_MAX 16 /* the library's limit for one process */
#define CACHE_BYTES (16U << 20)
#define TIMEOUT_MS 60000

int main(int argc, char **argv)
{
	const long count = argc == 5 ? strtol(argv[4], NULL, 10) : 0;
	typeof(claudefs_disconnect) *close_session;
	typeof(claudefs_connect) *open_session;
	struct claudefs *fs[SESSIONS_MAX];
	char error[512], dir[PATH_MAX];
	int opened = 0, sig;
	sigset_t term;
	void *lib;

	if (count < 1 || count > SESSIONS_MAX) {
		fprintf(stderr, "usage: sessionbench LIBRARY SERVER CACHE_DIR COUNT (1 to %d)\n",
			SESSIONS_MAX);
		return 2;
	}
	lib = dlopen(argv[1], RTLD_NOW);
	open_session = lib ? dlsym(lib, "claudefs_connect") : NULL;
	close_session = lib ? dlsym(lib, "claudefs_disconnect") : NULL;
	if (!open_session || !close_session) {
		fprintf(stderr, "sessionbench: cannot load libclaudefs from %s\n", argv[1]);
		return 1;
	}
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, NULL);
	for (; opened < count; opened++) {
		const struct claudefs_config config = { .struct_size = sizeof(config),
							.timeout_ms = TIMEOUT_MS,
							.servers = argv[2],
							.cache_dir = dir,
							.cache_bytes = CACHE_BYTES };

		snprintf(dir, sizeof(dir), "%s/%d", argv[3], opened);
		mkdir(dir, 0700);
		if (open_session(&config, error, sizeof(error), &fs[opened])) {
			fprintf(stderr, "sessionbench: %s\n", error);
			break;
		}
	}
	if (opened == count) {
		puts("ready");
		fflush(stdout);
		sigwait(&term, &sig);
	}
	for (int i = 0; i < opened; i++)
		close_session(fs[i], NULL, 0);
	return opened != count;
}
