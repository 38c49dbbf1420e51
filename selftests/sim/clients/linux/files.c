// SPDX-License-Identifier: MIT
/* files.c - open files: descriptors, open(2), close(2), fsync(2) and locks. */
#include <sys/stat.h>

#include "selftests/sim/clients/linux/linux_i.h"

/* ---- descriptors ---- */

struct lx_file *lx_file_new(struct lx_inode *inode, int flags, const struct fuse_open_out *opened)
{
	struct lx_file *file = zeroed(sizeof(*file)), **files = lx_kernel()->files;
	unsigned slot = 0;

	while (files[slot]) {
		slot++;
		CFS_ASSERT(slot < LX_FILES_MAX);
	}
	*file = (struct lx_file){ .inode = inode,
				  .owner = current,
				  .fd = LX_FIRST_FD + (int)slot,
				  .flags = flags,
				  .n_refs = 1,
				  .handle = opened->fh,
				  .open_flags = opened->open_flags };
	cfs_list_init(&file->mapper_link);
	files[slot] = file;
	return file;
}

struct lx_file *lx_file_at(long fd)
{
	const bool is_valid = fd >= LX_FIRST_FD && fd < LX_FIRST_FD + (long)LX_FILES_MAX;

	return is_valid ? lx_kernel()->files[fd - LX_FIRST_FD] : nullptr;
}

/* RELEASE follows the file's last background request, and nobody waits for it. */
void lx_file_put(struct lx_file *file)
{
	const struct fuse_release_in in = {
		.fh = file->handle,
		.flags = (uint32_t)file->flags,
		.release_flags = file->has_flock ? FUSE_RELEASE_FLOCK_UNLOCK : 0,
		.lock_owner = file->handle,
	};

	file->n_refs--;
	if (file->n_refs)
		return;
	if (!(file->flags & O_PATH))
		lx_post(file->flags & O_DIRECTORY ? FUSE_RELEASEDIR : FUSE_RELEASE,
			file->inode->node, lx_iovec(&in, sizeof(in)));
	lx_inode_put(file->inode);
	free(file);
}

void lx_file_uninstall(struct lx_file *file)
{
	lx_kernel()->files[file->fd - LX_FIRST_FD] = nullptr;
	cfs_list_del(&file->mapper_link);
	lx_file_put(file);
}

/* ---- opening and closing ---- */

/* fuse_open() with FUSE_ATOMIC_O_TRUNC holds no lock. */
static void apply_open(struct lx_inode *inode, int flags, uint32_t open_flags)
{
	if (flags & O_TRUNC) {
		inode->attr.size = 0;
		lx_note_write(inode, 0);
		lx_truncate_pages(inode, 0, UINT64_MAX);
	} else if (!(open_flags & FOPEN_KEEP_CACHE)) {
		lx_invalidate_pages(inode, 0, UINT64_MAX);
	}
}

int lx_open(const char *name, int flags, struct lx_file **ret_file)
{
	const struct fuse_open_in in = { .flags = (uint32_t)flags };
	struct fuse_open_out out;
	struct lx_inode *inode;
	int err;

	LX_SYSCALL(SYS_openat, AT_FDCWD, (uintptr_t)name, flags);
	err = lx_resolve(name, false, false, &inode);
	if (err)
		return err;
	err = lx_check_permission(inode);
	if (!err)
		err = lx_call(FUSE_OPEN, inode, lx_iovec(&in, sizeof(in)),
			      lx_buffer(&out, sizeof(out)));
	if (err) {
		lx_inode_put(inode);
		return err;
	}
	apply_open(inode, flags, out.open_flags);
	*ret_file = lx_file_new(inode, flags, &out);
	return 0;
}

/* Needs the inode's lock. */
static int finish_writebacks(struct lx_inode *inode)
{
	lx_sync_writebacks(inode);
	return inode->writeback_error;
}

/* munmap(2) and fuse_flush() */
int lx_close(struct lx_file *file)
{
	const struct fuse_flush_in in = { .fh = file->handle, .lock_owner = current->id };
	struct lx_inode *inode = file->inode;
	int err;

	LX_SYSCALL(SYS_close, file->fd);
	lx_write_and_wait(inode, 0, UINT64_MAX);
	lx_write_lock(&inode->lock);
	err = finish_writebacks(inode);
	lx_unlock(&inode->lock);
	if (!err && !(file->open_flags & FOPEN_NOFLUSH))
		err = lx_call(FUSE_FLUSH, inode, lx_iovec(&in, sizeof(in)), (struct iovec){});
	lx_file_uninstall(file);
	return err;
}

/* ---- other calls ---- */

bool lx_bypasses_cache(const struct lx_file *file)
{
	return file->open_flags & FOPEN_DIRECT_IO;
}

int lx_fstat(struct lx_file *file, struct fuse_attr *ret_attr)
{
	LX_SYSCALL(SYS_fstat, file->fd);

	return lx_refresh(file->inode, nullptr, LX_ATTR_ALL, false, ret_attr);
}

/* fuse_file_llseek() uses the inode's size, even if it has discarded the reply. */
int64_t lx_seek_end(struct lx_file *file)
{
	LX_SYSCALL(SYS_lseek, file->fd, 0, SEEK_END);
	int64_t result;

	lx_write_lock(&file->inode->lock);
	result = lx_refresh(file->inode, file, LX_ATTR_SIZE, false, nullptr);
	if (!result)
		result = (int64_t)file->inode->attr.size;
	lx_unlock(&file->inode->lock);
	return result;
}

int lx_fsync(struct lx_file *file)
{
	const struct fuse_fsync_in in = { .fh = file->handle };
	struct lx_inode *inode = file->inode;
	int err;

	LX_SYSCALL(SYS_fsync, file->fd);
	lx_write_lock(&inode->lock);
	lx_write_and_wait(inode, 0, UINT64_MAX);
	err = finish_writebacks(inode);
	if (!err)
		err = lx_call(FUSE_FSYNC, inode, lx_iovec(&in, sizeof(in)), (struct iovec){});
	lx_unlock(&inode->lock);
	return err;
}

int lx_lock(struct lx_file *file, bool by_flock, int type)
{
	const struct fuse_lk_in in = {
		.fh = file->handle,
		.owner = by_flock ? file->handle : current->id,
		.lk = { .end = INT64_MAX, .type = (uint32_t)type, .pid = current->id },
		.lk_flags = by_flock ? FUSE_LK_FLOCK : 0,
	};

	LX_SYSCALL(by_flock ? SYS_flock : SYS_fcntl, file->fd);
	file->has_flock |= by_flock;
	return lx_call(FUSE_SETLKW, file->inode, lx_iovec(&in, sizeof(in)), (struct iovec){});
}
