/* SPDX-License-Identifier: MIT */
/*
 * seal.c - the checksum of a state at rest. LMDB has none of its own, and small files' bytes are served from it: what rots between a
 * stop and the next start must be found before it is read. The file `seal` holds one line, made from data.mdb when it was closed; the next open makes it
 * again and compares. It is there only while nothing has the state open, and a state without one (of an older server, or a restored checkpoint, whose
 * objects have checksums) is taken as it is.
 */
#include "server/meta/db/env.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/manager.h"

#define READ_BYTES	(1u << 20)
#define PROGRESS_BYTES	(256u << 20)
#define SEAL_MAX	64u

static int make_line(const char *path, char line[SEAL_MAX])
{
	char file[4096], *buf = malloc(READ_BYTES);
	uint64_t bytes = 0;
	uint32_t crc = 0;
	int fd, rc = 0;
	ssize_t n;

	if (!buf)
		return -ENOMEM;
	snprintf(file, sizeof(file), "%s/data.mdb", path);
	fd = open(file, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		rc = -errno;
		goto out;
	}
	(void)posix_fadvise(fd, 0, 0, POSIX_FADV_SEQUENTIAL);
	while ((n = read(fd, buf, READ_BYTES)) > 0) {
		crc = cfs_crc32c(crc, buf, (size_t)n);
		bytes += (uint64_t)n;
		if (bytes % PROGRESS_BYTES < (uint64_t)n)
			cfs_manager_extend_timeout();
	}
	if (n < 0)
		rc = -errno;
	close(fd);
	snprintf(line, SEAL_MAX, "data.mdb %llu bytes crc32c %08x\n", (unsigned long long)bytes, crc);
out:
	free(buf);
	return rc;
}

int cfs_db_seal(const char *path)
{
	char file[4096], line[SEAL_MAX];
	int fd, rc = make_line(path, line);
	size_t len;

	if (rc)
		return rc;
	len = strlen(line);
	snprintf(file, sizeof(file), "%s/seal", path);
	fd = open(file, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return -errno;
	if (write(fd, line, len) != (ssize_t)len || fsync(fd))
		rc = -EIO;
	close(fd);
	if (rc)
		unlink(file);
	return rc;
}

int cfs_db_seal_check(const char *path)
{
	char file[4096], line[SEAL_MAX], old[SEAL_MAX] = "";
	int fd, rc;
	ssize_t n;

	snprintf(file, sizeof(file), "%s/live", path);
	if (!access(file, F_OK)) /* a server was killed, perhaps before it could break the seal */
		return 0;
	snprintf(file, sizeof(file), "%s/seal", path);
	fd = open(file, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? 0 : -errno;
	n = read(fd, old, sizeof(old) - 1);
	close(fd);
	if (n < 0)
		return -EIO;
	rc = make_line(path, line);
	if (rc)
		return rc == -ENOENT ? -EUCLEAN : rc;
	return strcmp(line, old) ? -EUCLEAN : 0;
}

int cfs_db_seal_break(const char *path)
{
	char file[4096];

	snprintf(file, sizeof(file), "%s/seal", path);
	return unlink(file) && errno != ENOENT ? -errno : 0;
}
