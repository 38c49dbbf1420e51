// SPDX-License-Identifier: MIT
/* image.c - copies of simulated disks and of state directories; see operator.h. */
#include "operator.h"

#include "server/cluster/nodes/mark_file.h"
#include "server/store/codec.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const state_files[STATE_FILES] = { "shard0/data.mdb", "shard0/seal",
						      "shard0/live", CFS_MARK_FILE };
static _Alignas(4096) const uint8_t zeros[IMAGE_CHUNK_BYTES];

void image_free(struct disk_image *image)
{
	for (uint64_t i = 0; i < image->n_chunks; i++)
		free(image->chunks[i]);
	free(image->chunks);
	*image = (struct disk_image){ 0 };
}

void image_take(struct disk_image *image, const struct server *s, unsigned disk)
{
	const uint8_t *bytes = cfs_sim_disk_bytes(s->disks[disk]);

	image_free(image);
	image->n_chunks = s->disk_bytes[disk] / IMAGE_CHUNK_BYTES;
	image->chunks = calloc(image->n_chunks, sizeof(*image->chunks));
	CFS_ASSERT(image->chunks);
	for (uint64_t i = 0; i < image->n_chunks; i++, bytes += IMAGE_CHUNK_BYTES) {
		if (!memcmp(bytes, zeros, IMAGE_CHUNK_BYTES))
			continue;
		image->chunks[i] = aligned_alloc(4096, IMAGE_CHUNK_BYTES);
		CFS_ASSERT(image->chunks[i]);
		memcpy(image->chunks[i], bytes, IMAGE_CHUNK_BYTES);
	}
}

/* @image NULL: zeros */
static void write_chunks(struct server *s, struct cfs_sim_disk *disk,
			 const struct disk_image *image, uint64_t first, uint64_t end)
{
	struct cfs_dev *dev;

	if (!cfs_sim_node_alive(s->machine))
		cfs_sim_node_restart(s->machine);
	CFS_ASSERT(!cfs_sim_disk_open(disk, &dev));
	for (uint64_t i = first; i < end; i++) {
		const uint8_t *chunk = image && image->chunks[i] ? image->chunks[i] : zeros;
		const uint64_t offset = i * IMAGE_CHUNK_BYTES;

		if (chunk != zeros ||
		    memcmp(cfs_sim_disk_bytes(disk) + offset, zeros, IMAGE_CHUNK_BYTES) != 0)
			CFS_ASSERT(!dev->ops->write_sync(dev, offset, chunk, IMAGE_CHUNK_BYTES));
	}
	cfs_dev_close(dev);
}

void image_write(const struct disk_image *image, struct server *s, struct cfs_sim_disk *disk)
{
	write_chunks(s, disk, image, 0, image->n_chunks);
}

void disk_zero(struct server *s, struct cfs_sim_disk *disk, uint64_t offset, uint64_t len)
{
	write_chunks(s, disk, NULL, offset / IMAGE_CHUNK_BYTES, (offset + len) / IMAGE_CHUNK_BYTES);
}

void state_free(struct state_image *image)
{
	for (unsigned i = 0; i < STATE_FILES; i++)
		free(image->files[i].bytes);
	*image = (struct state_image){ 0 };
}

void state_take(struct state_image *image, const struct server *s)
{
	state_free(image);
	for (unsigned i = 0; i < STATE_FILES && is_metadata(s); i++) {
		char path[PATH_MAX];
		struct stat st;
		int fd;

		snprintf(path, sizeof(path), "%s/%s", s->dir, state_files[i]);
		fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0)
			continue;
		CFS_ASSERT(!fstat(fd, &st));
		image->files[i].len = (size_t)st.st_size;
		image->files[i].bytes = malloc(image->files[i].len + 1);
		CFS_ASSERT(image->files[i].bytes &&
			   read(fd, image->files[i].bytes, image->files[i].len) == st.st_size);
		close(fd);
	}
}

void state_write(const struct state_image *image, const struct server *s)
{
	char path[PATH_MAX];

	if (!is_metadata(s))
		return;
	server_empty_state(s);
	snprintf(path, sizeof(path), "%s/shard0", s->dir);
	CFS_ASSERT(!mkdir(path, 0700));
	for (unsigned i = 0; i < STATE_FILES; i++) {
		int fd;

		if (!image->files[i].bytes)
			continue;
		snprintf(path, sizeof(path), "%s/%s", s->dir, state_files[i]);
		fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		CFS_ASSERT(fd >= 0 && write(fd, image->files[i].bytes, image->files[i].len) ==
					      (ssize_t)image->files[i].len);
		close(fd);
	}
}

void backup_take(struct backup *backup, const struct server *s)
{
	for (unsigned disk = 0; disk < s->n_disks; disk++)
		image_take(&backup->disks[disk], s, disk);
	state_take(&backup->state, s);
}

void backup_free(struct backup *backup)
{
	for (unsigned disk = 0; disk < DISKS_MAX; disk++)
		image_free(&backup->disks[disk]);
	state_free(&backup->state);
}
