// SPDX-License-Identifier: MIT
/*
 * claudefs_cat.c - prints a file of a ClaudeFS file system, or lists a directory, without a mount.
 *
 *	cc claudefs_cat.c $(pkg-config --cflags --libs claudefs) -o claudefs_cat
 *	./claudefs_cat SERVER[,SERVER...] PATH [TLS_DIR]
 */
#include <claudefs/claudefs.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BATCH = 64 };

static int print_file(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino)
{
	static char buf[1 << 20];
	struct claudefs_file *file;
	int64_t offset = 0, n;
	int rc = claudefs_open(fs, caller, ino, O_RDONLY, &file);

	if (rc)
		return rc;
	while ((n = claudefs_read(file, caller, buf, sizeof(buf), offset)) > 0) {
		if (fwrite(buf, 1, (size_t)n, stdout) != (size_t)n) {
			n = -errno;
			break;
		}
		offset += n;
	}
	rc = claudefs_close(file);
	return n ? (int)n : rc;
}

static int print_directory(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t ino)
{
	struct claudefs_dirent entries[BATCH];
	struct claudefs_dir *dir;
	uint64_t cookie = 0;
	int n, rc = claudefs_opendir(fs, caller, ino, &dir);

	if (rc)
		return rc;
	while ((n = claudefs_readdir(dir, caller, cookie, CLAUDEFS_READDIR_ATTRS, entries, BATCH)) >
	       0) {
		for (int i = 0; i < n; i++)
			printf("%12" PRIu64 " %s\n", entries[i].attr.size, entries[i].name);
		cookie = entries[n - 1].cookie;
	}
	rc = claudefs_closedir(dir);
	return n ? n : rc;
}

static int print_path(struct claudefs *fs, const char *path)
{
	static gid_t groups[CLAUDEFS_GROUPS_MAX];
	struct claudefs_identity who = { 0 };
	int rc = claudefs_get_identity(&who);
	const int n_groups = who.in_user_namespace ? 0 : getgroups(CLAUDEFS_GROUPS_MAX, groups);
	const struct claudefs_caller caller = {
		.struct_size = sizeof(caller),
		.uid = who.uid,
		.gid = who.gid,
		.n_groups = n_groups > 0 ? (uint32_t)n_groups : 0,
		.groups = groups,
	};
	struct claudefs_attr attr;

	if (!rc)
		rc = claudefs_walk(fs, &caller, CLAUDEFS_ROOT_INO, path, 0, &attr);
	if (rc)
		return rc;
	rc = S_ISDIR(attr.mode) ? print_directory(fs, &caller, attr.ino) :
				  print_file(fs, &caller, attr.ino);
	return !rc && fflush(stdout) ? -errno : rc;
}

int main(int argc, char **argv)
{
	struct claudefs_config config = { .struct_size = sizeof(config), .timeout_ms = 30000 };
	struct claudefs *fs;
	char error[512];
	int rc;

	if (argc != 3 && argc != 4) {
		fprintf(stderr, "usage: %s SERVER[,SERVER...] PATH [TLS_DIR]\n", argv[0]);
		return 2;
	}
	config.servers = argv[1];
	config.tls_dir = argv[3];
	if (claudefs_connect(&config, error, sizeof(error), &fs)) {
		fprintf(stderr, "%s\n", error);
		return 1;
	}
	rc = print_path(fs, argv[2]);
	if (rc)
		fprintf(stderr, "%s: %s\n", argv[2], strerror(-rc));
	if (claudefs_disconnect(fs, error, sizeof(error))) {
		fprintf(stderr, "%s\n", error);
		return 1;
	}
	return rc ? 1 : 0;
}
