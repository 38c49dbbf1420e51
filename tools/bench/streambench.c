// SPDX-License-Identifier: MIT
/* streambench.c - reads a file sequentially with claudefs_read(), and prints MiB/s. */
#include <claudefs/claudefs.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { MIB = 1 << 20, BLOCK_BYTES = 4 * MIB, PAGE_BYTES = 4096 };

static double now_s(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Returns the file's length, or -errno. */
static int64_t read_file(struct claudefs *fs, const char *path)
{
	static _Alignas(PAGE_BYTES) char block[BLOCK_BYTES];
	const struct claudefs_caller root = { .struct_size = sizeof(root) };
	struct claudefs_file *file = NULL;
	struct claudefs_attr attr;
	int64_t total = 0, n = claudefs_walk(fs, &root, CLAUDEFS_ROOT_INO, path, 0, &attr);

	if (!n)
		n = claudefs_open(fs, &root, attr.ino, O_RDONLY, &file);
	while (file && (n = claudefs_read(file, &root, block, sizeof(block), total)) > 0)
		total += n;
	claudefs_close(file);
	return n ? n : total;
}

int main(int argc, char **argv)
{
	struct claudefs_config config = { .struct_size = sizeof(config) };
	struct claudefs *fs;
	char error[512];
	double start_s;
	int64_t bytes;

	if (argc != 4 || (strcmp(argv[3], "cached") != 0 && strcmp(argv[3], "direct") != 0)) {
		fprintf(stderr, "usage: streambench SERVERS PATH cached|direct\n");
		return 2;
	}
	config.servers = argv[1];
	config.flags = strcmp(argv[3], "direct") == 0 ? CLAUDEFS_CONNECT_DIRECT_READS : 0;
	if (claudefs_connect(&config, error, sizeof(error), &fs)) {
		fprintf(stderr, "streambench: %s\n", error);
		return 1;
	}
	start_s = now_s();
	bytes = read_file(fs, argv[2]);
	if (bytes < 0)
		fprintf(stderr, "streambench: %s: %s\n", argv[2], strerror((int)-bytes));
	else
		printf("%.0f\n", (double)bytes / MIB / (now_s() - start_s));
	return claudefs_disconnect(fs, NULL, 0) || bytes < 0;
}
