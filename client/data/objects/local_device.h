/* SPDX-License-Identifier: MIT */
/*
 * local_device.h - a target's device, opened read-only by a client on the same machine: a file or block
 * device with O_DIRECT, or an NVMe namespace that takes read commands through /dev/ngXnY. Any thread.
 *
 * Buffers, offsets and lengths are multiples of CFS_DISK_BLOCK.
 */
#ifndef CFS_CLIENT_DATA_OBJECTS_LOCAL_DEVICE_H
#define CFS_CLIENT_DATA_OBJECTS_LOCAL_DEVICE_H

#include <claudefs/wire_local.h>

#include <stdbool.h>

struct io_uring_sqe;

struct cfs_local_device {
	unsigned refs; /* atomic */
	int fd;
	uint64_t st_dev, st_ino;
	uint32_t nsid; /* 0: not NVMe passthrough */
	uint32_t block_bytes, command_bytes;
	uint32_t target;
	unsigned pending; /* atomic: reads */
	uint64_t progress_ns; /* atomic: when one last ended, or the first of them began */
};

/* Opens @path only if it is the device that @rep describes. 0 with one reference, or -errno. */
int cfs_local_device_open(const struct cfs_obj_locate_rep *rep, const char *path,
			  struct cfs_local_device **ret);
bool cfs_local_device_is(const struct cfs_local_device *device,
			 const struct cfs_obj_locate_rep *rep);
/* Accepts NULL. */
void cfs_local_device_put(struct cfs_local_device *device);

/*
 * These enclose each read. One that the kernel has cannot be taken back, because it fills the caller's
 * buffer. While none has ended for a second, later ones go to the servers, which can fail over.
 */
void cfs_local_device_begin(struct cfs_local_device *device);
void cfs_local_device_end(struct cfs_local_device *device);
bool cfs_local_device_is_stalled(const struct cfs_local_device *device);

bool cfs_local_device_read(const struct cfs_local_device *device, void *buf, uint32_t len,
			   uint64_t offset);

/* The same through io_uring, in at least one part. NVMe needs a ring with wide entries. */
unsigned cfs_local_device_parts(const struct cfs_local_device *device, uint32_t len);
void cfs_local_device_prepare(const struct cfs_local_device *device, struct io_uring_sqe *sqe,
			      void *buf, uint32_t len, uint64_t offset, unsigned part);
/* @result: of one part's completion */
bool cfs_local_device_succeeded(const struct cfs_local_device *device, uint32_t len, int result);

#endif
