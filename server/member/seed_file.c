// SPDX-License-Identifier: MIT
/* seed_file.c - see seed_file.h. */
#include "server/member/seed_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEMPORARY "seed.tmp"

static const char *name_of(const char *dir, uint32_t shard, char name[PATH_MAX])
{
	snprintf(name, PATH_MAX, "%s/seed-%" PRIu32, dir, shard);
	return name;
}

int cfs_seed_file_write(int dir_fd, const struct cfs_shard_seed *seed)
{
	/* The server may run as another user. */
	const mode_t mode = 0644;
	const int fd = openat(dir_fd, TEMPORARY,
			      O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, mode);
	uint8_t encoded[sizeof(*seed)];
	char name[PATH_MAX];
	int rc = 0;

	if (fd < 0)
		return -errno;
	errno = ENOSPC; /* of a short write */
	if (write(fd, encoded, cfs_words_put(encoded, seed, sizeof(*seed))) != sizeof(encoded) ||
	    fchmod(fd, mode) || fsync(fd) ||
	    renameat(dir_fd, TEMPORARY, dir_fd,
		     name_of(".", cfs_member_shard(seed->member), name)) ||
	    fsync(dir_fd))
		rc = -errno;
	close(fd);
	return rc;
}

struct cfs_shard_seed cfs_seed_file_read(const char *dir, uint32_t shard)
{
	struct cfs_shard_seed seed = { 0 };
	uint8_t encoded[sizeof(seed)];
	char name[PATH_MAX];
	const int fd = open(name_of(dir, shard, name), O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return seed;
	if (read(fd, encoded, sizeof(encoded)) == sizeof(encoded))
		cfs_words_put(&seed, encoded, sizeof(seed));
	close(fd);
	return seed;
}

void cfs_seed_file_remove(const char *dir, uint32_t shard)
{
	char name[PATH_MAX];

	(void)unlink(name_of(dir, shard, name));
}
