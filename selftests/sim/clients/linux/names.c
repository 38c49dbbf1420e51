// SPDX-License-Identifier: MIT
/* names.c - the system calls that take a path. */
#include <sys/stat.h>

#include "selftests/sim/clients/linux/linux_i.h"

static int stat_once(const char *name, bool revalidate, struct fuse_attr *ret_attr)
{
	struct lx_inode *inode;
	int err = lx_resolve(name, false, revalidate, &inode);

	if (err)
		return err;
	err = lx_refresh(inode, nullptr, LX_ATTR_ALL, false, ret_attr);
	lx_inode_put(inode);
	return err;
}

int lx_stat(const char *name, struct fuse_attr *ret_attr)
{
	LX_SYSCALL(SYS_newfstatat, AT_FDCWD, (uintptr_t)name);
	const int err = stat_once(name, false, ret_attr);

	return err == -ESTALE ? stat_once(name, true, ret_attr) : err;
}

int lx_access(const char *name, uint32_t *ret_mode)
{
	LX_SYSCALL(SYS_faccessat, AT_FDCWD, (uintptr_t)name);
	struct lx_inode *inode;
	int err = lx_resolve(name, false, false, &inode);

	if (err)
		return err;
	err = lx_check_permission(inode);
	*ret_mode = inode->attr.mode;
	lx_inode_put(inode);
	return err;
}

int lx_chmod(const char *name, uint32_t mode)
{
	LX_SYSCALL(SYS_fchmodat, AT_FDCWD, (uintptr_t)name, mode);
	struct lx_inode *inode;
	int err = lx_resolve(name, false, false, &inode);

	if (err)
		return err;
	err = lx_setattr(inode, &(struct fuse_setattr_in){ .valid = FATTR_MODE, .mode = mode });
	lx_inode_put(inode);
	return err;
}

/* ---- changes of the directory, which check its permissions again under its lock ---- */

/* fuse_create_open() */
static int create_locked(const char *name, struct lx_file **ret_file)
{
	const struct fuse_create_in in = { .flags = O_WRONLY | O_CREAT | O_EXCL,
					   .mode = S_IFREG | 0600 };
	struct fuse_entry_out entry;
	struct fuse_open_out opened;
	struct lx_request request = {
		.header = { .opcode = FUSE_CREATE, .nodeid = FUSE_ROOT_ID },
		.in = { lx_iovec(&in, sizeof(in)), lx_iovec(name, strlen(name) + 1) },
		.out = { lx_buffer(&entry, sizeof(entry)), lx_buffer(&opened, sizeof(opened)) },
		.n_in = 2,
		.n_out = 2,
	};
	const int result = lx_check_permission(lx_kernel()->root) ?: lx_send(&request);

	if (result < 0)
		return result;
	lx_dentry_set(name, &entry, 0);
	lx_note_directory_change();
	*ret_file = lx_file_new(lx_inode_find(entry.nodeid), O_WRONLY, &opened);
	return 0;
}

static int create(const char *name, struct lx_file **ret_file)
{
	LX_SYSCALL(SYS_openat, AT_FDCWD, (uintptr_t)name, O_WRONLY | O_CREAT | O_EXCL);
	int err = lx_walk();

	if (err)
		return err;
	lx_write_lock(&lx_kernel()->root->lock);
	err = create_locked(name, ret_file);
	lx_unlock(&lx_kernel()->root->lock);
	return err;
}

int lx_create(const char *name, uint64_t *ret_ino)
{
	struct lx_file *file = nullptr;
	const int err = create(name, &file);

	if (!file)
		return err;
	*ret_ino = file->inode->attr.ino;
	return lx_close(file);
}

static int unlink_locked(const char *name)
{
	struct lx_inode *root = lx_kernel()->root, *inode;
	int err = lx_resolve(name, true, false, &inode);

	if (err)
		return err;
	err = lx_check_permission(root);
	if (!err)
		err = lx_call(FUSE_UNLINK, root, lx_iovec(name, strlen(name) + 1),
			      (struct iovec){});
	if (!err) {
		struct lx_dentry *dentry = lx_dentry_find(name);

		lx_outdate_replies(inode);
		inode->invalid = LX_ATTR_ALL;
		lx_note_directory_change();
		if (dentry)
			lx_dentry_drop(dentry);
	}
	lx_inode_put(inode);
	return err;
}

int lx_unlink(const char *name)
{
	LX_SYSCALL(SYS_unlinkat, AT_FDCWD, (uintptr_t)name);
	int err = lx_walk();

	if (err)
		return err;
	lx_write_lock(&lx_kernel()->root->lock);
	err = unlink_locked(name);
	lx_unlock(&lx_kernel()->root->lock);
	return err;
}

void lx_reclaim(void)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each(pos, &lx_kernel()->inodes)
		lx_reclaim_pages(cfs_list_entry(pos, struct lx_inode, link));
	cfs_list_for_each_safe(pos, next, &lx_kernel()->dentries) {
		struct lx_dentry *dentry = cfs_list_entry(pos, struct lx_dentry, link);
		const bool is_used =
			dentry->is_in_lookup || (dentry->inode && dentry->inode->n_refs > 1);

		if (!is_used && one_in(2))
			lx_dentry_drop(dentry);
	}
}
