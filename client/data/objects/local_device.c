// SPDX-License-Identifier: MIT
/* local_device.c - see local_device.h. */
#include "client/data/objects/local_device.h"

#include "base/base.h"
#include "base/boottime.h"
#include "dev/nvme_sqe.h"

#include <claudefs/disk.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

bool cfs_local_device_is(const struct cfs_local_device *device,
			 const struct cfs_obj_locate_rep *rep)
{
	return cfs_le64_to_cpu(rep->st_dev) == device->st_dev &&
	       cfs_le64_to_cpu(rep->st_ino) == device->st_ino &&
	       cfs_le32_to_cpu(rep->nsid) == device->nsid;
}

/* Merely opening another kind of character device may have effects. */
static bool is_nvme_node(const struct stat *st)
{
	struct stat class, wanted;
	char path[64];

	snprintf(path, sizeof(path), "/sys/dev/char/%u:%u/subsystem", major(st->st_rdev),
		 minor(st->st_rdev));
	return S_ISCHR(st->st_mode) && !stat(path, &class) &&
	       !stat("/sys/class/nvme-generic", &wanted) && class.st_ino == wanted.st_ino;
}

static bool is_described_by(const struct stat *st, const struct cfs_local_device *d)
{
	if (d->nsid)
		return st->st_rdev == d->st_dev && is_nvme_node(st) && d->block_bytes >= 512 &&
		       CFS_DISK_BLOCK % d->block_bytes == 0 && d->command_bytes;
	if (S_ISBLK(st->st_mode))
		return st->st_rdev == d->st_dev && !d->st_ino;
	return S_ISREG(st->st_mode) && st->st_dev == d->st_dev && st->st_ino == d->st_ino;
}

/* Nothing is really opened before it is known to be the server's device. */
static int open_checked(const char *path, const struct cfs_local_device *device)
{
	const int handle = open(path, O_PATH | O_CLOEXEC);
	char name[32];
	struct stat st;
	int fd = -ENODEV;

	if (handle < 0)
		return -errno;
	if (!fstat(handle, &st) && is_described_by(&st, device)) {
		snprintf(name, sizeof(name), "/proc/self/fd/%d", handle);
		fd = open(name, O_RDONLY | O_CLOEXEC | (device->nsid ? 0 : O_DIRECT | O_NOATIME));
		fd = fd < 0 ? -errno : fd;
	}
	close(handle);
	return fd;
}

int cfs_local_device_open(const struct cfs_obj_locate_rep *rep, const char *path,
			  struct cfs_local_device **ret)
{
	struct cfs_local_device device = {
		.refs = 1,
		.st_dev = cfs_le64_to_cpu(rep->st_dev),
		.st_ino = cfs_le64_to_cpu(rep->st_ino),
		.nsid = cfs_le32_to_cpu(rep->nsid),
		.block_bytes = cfs_le32_to_cpu(rep->block_bytes),
		.command_bytes = (uint32_t)cfs_align_down(
			cfs_min(cfs_le32_to_cpu(rep->command_bytes), CFS_NVME_PART_MAX),
			CFS_DISK_BLOCK),
	};

	device.fd = open_checked(path, &device);
	if (device.fd < 0)
		return device.fd;
	*ret = malloc(sizeof(device));
	if (!*ret) {
		close(device.fd);
		return -ENOMEM;
	}
	**ret = device;
	return 0;
}

void cfs_local_device_put(struct cfs_local_device *device)
{
	if (!device || __atomic_sub_fetch(&device->refs, 1, __ATOMIC_ACQ_REL))
		return;
	close(device->fd);
	free(device);
}

/* ---- reading ---- */

void cfs_local_device_begin(struct cfs_local_device *device)
{
	if (!__atomic_load_n(&device->pending, __ATOMIC_RELAXED))
		__atomic_store_n(&device->progress_ns, cfs_boot_ns(), __ATOMIC_RELAXED);
	__atomic_add_fetch(&device->pending, 1, __ATOMIC_RELEASE);
}

void cfs_local_device_end(struct cfs_local_device *device)
{
	__atomic_store_n(&device->progress_ns, cfs_boot_ns(), __ATOMIC_RELAXED);
	__atomic_sub_fetch(&device->pending, 1, __ATOMIC_RELAXED);
}

bool cfs_local_device_is_stalled(const struct cfs_local_device *device)
{
	return __atomic_load_n(&device->pending, __ATOMIC_ACQUIRE) &&
	       cfs_boot_ns() >
		       __atomic_load_n(&device->progress_ns, __ATOMIC_RELAXED) + CFS_NSEC_PER_SEC;
}

unsigned cfs_local_device_parts(const struct cfs_local_device *device, uint32_t len)
{
	return device->nsid && len ? (len - 1) / device->command_bytes + 1 : 1;
}

static struct cfs_nvme_cmd command(const struct cfs_local_device *device, void *buf, uint32_t len,
				   uint64_t offset, unsigned part)
{
	const uint32_t skip = part * device->command_bytes;
	const uint32_t bytes = cfs_min(len - skip, device->command_bytes);
	struct cfs_nvme_cmd cmd;

	cfs_nvme_cmd_init(&cmd, &(const struct cfs_dev_req){ .op = CFS_DEV_READ },
			  device->block_bytes, offset + skip, bytes);
	cmd.data = (uint8_t *)buf + skip;
	cmd.len = bytes;
	return cmd;
}

bool cfs_local_device_read(const struct cfs_local_device *device, void *buf, uint32_t len,
			   uint64_t offset)
{
	if (!device->nsid)
		return pread(device->fd, buf, len, (off_t)offset) == len;
	for (unsigned part = 0; len && part < cfs_local_device_parts(device, len); part++) {
		const struct cfs_nvme_cmd cmd = command(device, buf, len, offset, part);

		if (cfs_nvme_ioctl(device->fd, device->nsid, &cmd))
			return false;
	}
	return true;
}

void cfs_local_device_prepare(const struct cfs_local_device *device, struct io_uring_sqe *sqe,
			      void *buf, uint32_t len, uint64_t offset, unsigned part)
{
	if (!len) { /* all of it lies in the header block */
		io_uring_prep_nop(sqe);
	} else if (!device->nsid) {
		io_uring_prep_read(sqe, device->fd, buf, len, offset);
	} else {
		const struct cfs_nvme_cmd cmd = command(device, buf, len, offset, part);

		io_uring_prep_rw(IORING_OP_URING_CMD, sqe, device->fd, NULL, 0, 0);
		cfs_nvme_sqe_fill(sqe, &cmd, device->nsid, -1);
	}
}

bool cfs_local_device_succeeded(const struct cfs_local_device *device, uint32_t len, int result)
{
	return result == (device->nsid ? 0 : (int)len);
}
