// SPDX-License-Identifier: MIT
/* listings.c - READDIRPLUS of the root directory, and the copy that the kernel keeps of it. */
#include "selftests/sim/clients/linux/linux_i.h"

/* fuse_direntplus_link() applies the entries one by one. Returns the last cookie. */
static uint64_t take_entries(const uint8_t *bytes, size_t size, uint64_t version,
			     struct lx_listing *listing)
{
	uint64_t cookie = 0;

	LX_FRAME("fuse_readdir_uncached");
	for (size_t at = 0; at < size;) {
		const struct fuse_direntplus *item = (const void *)(bytes + at);
		struct lx_listed *listed;

		at += FUSE_DIRENTPLUS_SIZE(item);
		cookie = item->dirent.off;
		if (item->dirent.name[0] == '.')
			continue;
		CFS_ASSERT(listing->n < LX_LISTED_MAX);
		listed = &listing->entries[listing->n++];
		listed->ino = item->dirent.ino;
		snprintf(listed->name, sizeof(listed->name), "%.*s", (int)item->dirent.namelen,
			 item->dirent.name);
		if (item->entry_out.nodeid)
			lx_dentry_set(listed->name, &item->entry_out, version);
		lx_step(LX_AT_REPLY);
	}
	return cookie;
}

static int read_uncached(const struct lx_file *dir, struct lx_listing *listing)
{
	alignas(uint64_t) uint8_t bytes[LX_PAGE_BYTES];
	struct fuse_read_in in = { .fh = dir->handle, .size = sizeof(bytes) };
	int size;

	do {
		const uint64_t version = lx_kernel()->attr_version;
		struct lx_request request = {
			.header = { .opcode = FUSE_READDIRPLUS, .nodeid = FUSE_ROOT_ID },
			.in = { lx_iovec(&in, sizeof(in)) },
			.out = { lx_buffer(bytes, sizeof(bytes)) },
			.n_in = 1,
			.n_out = 1,
		};

		lx_read_lock(&dir->inode->lock);
		size = lx_send(&request);
		if (size > 0)
			in.offset = take_entries(bytes, (size_t)size, version, listing);
		lx_unlock(&dir->inode->lock);
	} while (size > 0);
	return size;
}

static int read_directory(const struct lx_file *dir, struct lx_listing *ret_listing)
{
	struct lx_kernel *kernel = lx_kernel();
	const bool uses_copy = dir->open_flags & FOPEN_CACHE_DIR;
	const uint64_t version = kernel->listing_version;
	int err;

	if (uses_copy && kernel->has_listing) {
		reach(SAW_KEPT_LISTING);
		*ret_listing = kernel->listing;
		return 0;
	}
	ret_listing->n = 0;
	err = read_uncached(dir, ret_listing);
	if (!err && uses_copy && kernel->listing_version == version) {
		kernel->listing = *ret_listing;
		kernel->has_listing = true;
	}
	return err;
}

int lx_list(struct lx_listing *ret_listing)
{
	const struct fuse_open_in in = { .flags = O_RDONLY | O_DIRECTORY };
	struct lx_inode *root = lx_kernel()->root;
	struct fuse_open_out out;
	struct lx_file *dir;
	int err;

	LX_SYSCALL(SYS_getdents64);
	err = lx_walk();
	if (!err)
		err = lx_call(FUSE_OPENDIR, root, lx_iovec(&in, sizeof(in)),
			      lx_buffer(&out, sizeof(out)));
	if (err)
		return err;
	if (!(out.open_flags & FOPEN_KEEP_CACHE))
		lx_discard_listing();
	dir = lx_file_new(lx_inode_find(root->node), (int)in.flags, &out);
	err = read_directory(dir, ret_listing);
	lx_file_uninstall(dir);
	return err;
}
