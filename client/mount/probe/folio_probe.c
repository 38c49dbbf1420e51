// SPDX-License-Identifier: MIT
/*
 * folio_probe.c - see folio_probe.h. The trial reads a file so that read-ahead builds its folios,
 * stores single bytes through a mapping, and sees how much the kernel writes back for each.
 */
#include "client/mount/probe/folio_probe.h"

#include "base/base.h"
#include "base/log.h"
#include "client/mount/probe/trial_fs.h"
#include "uapi/fuse_open.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILE_PAGES = 128, STORE_EVERY = 16, FILE_NODE = 2, VALID_S = 3600 };

static bool read_and_store(int context, int root)
{
	const size_t page = (size_t)getpagesize(), size = FILE_PAGES * page;
	const int fd = openat(root, "file", O_RDWR);
	char byte, *map;

	(void)context;
	if (fd < 0)
		return false;
	/* With pages of 64 KiB, only the doubled window is long enough for a large folio. */
	posix_fadvise(fd, 0, 0, POSIX_FADV_SEQUENTIAL);
	for (size_t off = 0; off < size; off += page)
		if (pread(fd, &byte, 1, (off_t)off) < 0)
			return false;
	map = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (map == MAP_FAILED)
		return false;
	for (size_t off = 0; off < size; off += STORE_EVERY * page)
		map[off] = 1;
	return !msync(map, size, MS_SYNC);
}

static int answer(struct cfs_trial *trial, const struct fuse_in_header *request, void *reply)
{
	const struct fuse_attr attr = { .ino = FILE_NODE,
					.size = FILE_PAGES * (uint64_t)getpagesize(),
					.mode = S_IFREG | 0600,
					.nlink = 1 };
	const struct fuse_read_in *read_in = (const void *)(request + 1);
	const struct fuse_write_in *write_in = (const void *)(request + 1);

	switch (request->opcode) {
	case FUSE_LOOKUP:
		*(struct fuse_entry_out *)reply = (struct fuse_entry_out){ .nodeid = FILE_NODE,
									   .entry_valid = VALID_S,
									   .attr_valid = VALID_S,
									   .attr = attr };
		return sizeof(struct fuse_entry_out);
	case FUSE_GETATTR:
	case FUSE_SETATTR:
		*(struct fuse_attr_out *)reply =
			(struct fuse_attr_out){ .attr_valid = VALID_S, .attr = attr };
		return sizeof(struct fuse_attr_out);
	case FUSE_OPEN:
		return CFS_FUSE_OPEN_OUT_BYTES;
	case FUSE_READ:
		return read_in->size <= CFS_TRIAL_IO_MAX ? (int)read_in->size : -EIO;
	case FUSE_WRITE:
		trial->seen |= write_in->size > (uint32_t)getpagesize();
		((struct fuse_write_out *)reply)->size = write_in->size;
		return sizeof(struct fuse_write_out);
	default:
		return -ENOSYS;
	}
}

bool cfs_folios_may_be_large(void)
{
	const int rc = cfs_trial_run(&(struct cfs_trial){
		.type = "fuse", .source = "claudefs", .use = read_and_store, .answer = answer });

	if (rc < 0)
		cfs_debug("large folios are assumed, because their trial failed: %s",
			  strerror(-rc));
	else if (rc)
		cfs_info("the kernel uses large folios");
	return rc != 0;
}
