// SPDX-License-Identifier: MIT
/* own_calls.c - the system calls that the client makes on its own mount (caller/own_call.h). */
#include <stdarg.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/mount_table.h"
#include "client/fuse/caller/own_call.h"
#include "selftests/sim/clients/linux/linux_i.h"

constexpr uint64_t LATE_NS =
	CFS_OWN_CALL_TIMEOUT_MS * MS * 9 / 10; /* its thread took time to start */

struct lx_handle {
	uint32_t bytes, type, node_high, node_low, generation;
};

static int result_of(int err)
{
	errno = -err;
	return err ? -1 : 0;
}

/* For /proc/TID/fd/N. */
static struct lx_file *file_at_path(const char *path)
{
	return lx_file_at(strtol(strrchr(path, '/') + 1, nullptr, 10));
}

/* ---- reaching a file ---- */

WRAP(int, cfs_mount_table_read, const char *path, struct cfs_mount_table **ret_table)
{
	struct cfs_mount_table *table;

	if (!lx_is_current())
		return __real_cfs_mount_table_read(path, ret_table);
	table = zeroed(sizeof(*table) + sizeof(table->mounts[0]));
	table->n = 1;
	table->mounts[0] = (struct cfs_mount_info){
		.id = 1, .device = makedev(0, LX_DEVICE_MINOR), .root = "/", .target = "/mnt"
	};
	*ret_table = table;
	return 0;
}

/* The thread then has the mount's root as its working directory, and no real descriptor. */
WRAP(int, close_range, unsigned first, unsigned last, int flags)
{
	return lx_is_current() ? 0 : __real_close_range(first, last, flags);
}

WRAP(int, unshare, int flags)
{
	return lx_is_current() ? 0 : __real_unshare(flags);
}

WRAP(int, chdir, const char *path)
{
	return lx_is_current() ? 0 : __real_chdir(path);
}

static long open_path(uint64_t node)
{
	struct lx_inode *inode = lx_inode_find(node);

	if (!inode)
		return result_of(-ESTALE);
	reach(SAW_OWN_CALL);
	return lx_file_new(inode, O_PATH, &(struct fuse_open_out){})->fd;
}

WRAP(long, syscall, long number, ...)
{
	long args[6];
	va_list list;

	va_start(list, number);
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(args); i++)
		args[i] = va_arg(list, long);
	va_end(list);
	if (lx_is_current() && number == SYS_open_by_handle_at) {
		const struct lx_handle *handle = (const void *)args[1];

		return open_path((uint64_t)handle->node_high << 32 | handle->node_low);
	}
	if (lx_is_current() && number == SYS_openat) {
		const struct lx_file *file = file_at_path((const char *)args[1]);

		return file ? open_path(file->inode->node) : result_of(-ENOENT);
	}
	if (lx_is_current() && number == SYS_close) {
		lx_file_uninstall(lx_file_at((int)args[0]));
		return 0;
	}
	return __real_syscall(number, args[0], args[1], args[2], args[3], args[4], args[5]);
}

/* ---- calls on it ---- */

static int stat_inode(struct lx_inode *inode, int flags, struct statx *ret_stat)
{
	LX_SYSCALL(SYS_statx);
	struct fuse_attr attr = inode->attr;
	int err = 0;

	if (!(flags & AT_STATX_DONT_SYNC))
		err = lx_refresh(inode, nullptr, LX_ATTR_ALL, flags & AT_STATX_FORCE_SYNC, &attr);
	*ret_stat = (struct statx){ .stx_ino = attr.ino,
				    .stx_size = attr.size,
				    .stx_mode = (uint16_t)attr.mode,
				    .stx_uid = attr.uid,
				    .stx_gid = attr.gid,
				    .stx_dev_minor = LX_DEVICE_MINOR };
	return err;
}

WRAP(int, statx, int fd, const char *path, int flags, unsigned mask, struct statx *ret_stat)
{
	const bool is_in_proc = !strncmp(path, "/proc/", strlen("/proc/"));
	const bool is_root = fd == AT_FDCWD && !*path;
	const struct lx_file *file;

	if (!lx_is_current() || (fd < LX_FIRST_FD && !is_in_proc && !is_root))
		return __real_statx(fd, path, flags, mask, ret_stat);
	lx_step(LX_AT_OTHER);
	if (is_root)
		return result_of(stat_inode(lx_kernel()->root, flags, ret_stat));
	file = is_in_proc ? file_at_path(path) : lx_file_at(fd);
	return result_of(file ? stat_inode(file->inode, flags, ret_stat) : -ENOENT);
}

bool lx_setattr_was_late(uint64_t since_ns)
{
	struct lx_kernel *kernel = lx_kernel();

	if (kernel->n_setattrs && now() - kernel->setattrs_since_ns >= LATE_NS)
		kernel->setattr_late_ns = now();
	return kernel->setattr_late_ns >= since_ns;
}

static int set_atime(struct lx_inode *inode)
{
	const struct fuse_setattr_in in = { .valid = FATTR_ATIME | FATTR_ATIME_NOW };
	struct lx_kernel *kernel = lx_kernel();
	int err;

	if (!kernel->n_setattrs)
		kernel->setattrs_since_ns = now();
	kernel->n_setattrs++;
	err = lx_setattr(inode, &in);
	lx_setattr_was_late(now());
	kernel->n_setattrs--;
	return err;
}

/* The client only sets the access time to now. */
WRAP(int, utimensat, int fd, const char *path, const struct timespec *times, int flags)
{
	if (!lx_is_current() || fd < LX_FIRST_FD)
		return __real_utimensat(fd, path, times, flags);
	LX_SYSCALL(SYS_utimensat, fd);
	CFS_ASSERT(times[0].tv_nsec == UTIME_NOW && times[1].tv_nsec == UTIME_OMIT);
	return result_of(set_atime(lx_file_at(fd)->inode));
}

/* vfs_remove_acl() takes the inode's lock, and finds that a file has no default ACL. */
WRAP(int, removexattr, const char *path, const char *name)
{
	struct lx_inode *inode;

	if (!lx_is_current())
		return __real_removexattr(path, name);
	LX_SYSCALL(SYS_removexattr);
	CFS_ASSERT(!strcmp(name, "system.posix_acl_default"));
	inode = file_at_path(path)->inode;
	lx_write_lock(&inode->lock);
	lx_unlock(&inode->lock);
	return 0;
}
