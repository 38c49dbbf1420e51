// SPDX-License-Identifier: MIT
/* mark_file.c - see mark_file.h. */
#include "server/cluster/nodes/mark_file.h"

#include "base/crc32c.h"
#include "server/cluster/nodes/lineage.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define MAGIC 0x4b524d43u /* "CMRK" */

struct mark_file {
	uint8_t cluster[16];
	struct cfs_mark_rec mark;
	cfs_le32 magic;
	cfs_le32 crc; /* of the bytes before */
};
_Static_assert(sizeof(struct mark_file) == 48, "mark_file");

static cfs_le32 checksum(const struct mark_file *file)
{
	return cfs_cpu_to_le32(cfs_crc32c(0, file, offsetof(struct mark_file, crc)));
}

struct cfs_mark cfs_mark_file_read(int dir_fd, const uint8_t cluster[16])
{
	const int fd = openat(dir_fd, CFS_MARK_FILE, O_RDONLY | O_CLOEXEC);
	struct mark_file file;
	const bool whole = fd >= 0 && read(fd, &file, sizeof(file)) == sizeof(file);

	if (fd >= 0)
		close(fd);
	if (!whole || cfs_le32_to_cpu(file.magic) != MAGIC || file.crc != checksum(&file) ||
	    memcmp(file.cluster, cluster, sizeof(file.cluster)) != 0)
		return (struct cfs_mark){ 0 };
	return cfs_mark_decode(&file.mark);
}

void cfs_mark_file_write(int dir_fd, const uint8_t cluster[16], const struct cfs_mark *mark)
{
	struct mark_file file = { .mark = cfs_mark_encode(mark), .magic = cfs_cpu_to_le32(MAGIC) };
	const int fd = openat(dir_fd, CFS_MARK_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0)
		return;
	memcpy(file.cluster, cluster, sizeof(file.cluster));
	file.crc = checksum(&file);
	(void)!write(fd, &file, sizeof(file));
	close(fd);
}
