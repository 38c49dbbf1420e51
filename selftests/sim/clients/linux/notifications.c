// SPDX-License-Identifier: MIT
/* notifications.c - what the kernel does for the client's notifications, in the sender's thread. */
#include "selftests/sim/clients/linux/linux_i.h"

constexpr int NOTIFY_PRUNE = 9;
constexpr size_t PRUNE_HEAD_BYTES = 16;

/* fuse_reverse_inval_inode() */
static int invalidate_inode(const struct fuse_notify_inval_inode_out *out)
{
	struct lx_inode *inode = lx_inode_find(out->ino);

	trace("invalidates inode %" PRIu64 " at %" PRId64 "+%" PRId64 "%s", (uint64_t)out->ino,
	      (int64_t)out->off, (int64_t)out->len, inode ? "" : ", which is absent");
	if (!inode)
		return -ENOENT;
	lx_outdate_replies(inode);
	inode->invalid = LX_ATTR_ALL;
	if (out->off >= 0 && inode == lx_kernel()->root)
		lx_discard_listing();
	else if (out->off >= 0)
		lx_invalidate_pages(inode, (uint64_t)out->off,
				    out->len > 0 ? (uint64_t)(out->off + out->len) : UINT64_MAX);
	lx_inode_put(inode);
	return 0;
}

/* fuse_reverse_inval_entry() */
static int invalidate_entry(const struct fuse_notify_inval_entry_out *out)
{
	const char *name = (const char *)(out + 1);
	struct lx_inode *root = lx_kernel()->root;
	struct lx_dentry *dentry;

	if (out->parent != root->node)
		return -ENOENT;
	lx_write_lock(&root->lock);
	dentry = lx_dentry_find(name);
	trace("invalidates the entry %s%s", name, dentry ? "" : ", which is absent");
	if (dentry) {
		reach(SAW_INVALIDATED_DENTRY);
		lx_note_directory_change();
		dentry->until_ns = 0;
		if (!(out->flags & FUSE_EXPIRE_ONLY))
			lx_dentry_drop(dentry);
	}
	lx_unlock(&root->lock);
	return dentry ? 0 : -ENOENT;
}

/* fuse_notify_store() raises the size before it locks the page, and then cannot read the byte. */
static int store(const struct fuse_notify_store_out *out)
{
	struct lx_inode *inode = lx_inode_find(out->nodeid);
	const uint64_t end = out->offset + out->size;

	if (!inode)
		return -ENOENT;
	trace("announces the size %" PRIu64 " of inode %" PRIu64, end, inode->node);
	if (end > inode->attr.size) {
		reach(SAW_ANNOUNCED_SIZE);
		lx_note_write(inode, end);
	}
	lx_step(LX_AT_OTHER);
	lx_folio_unlock(lx_folio_grab(inode, lx_page_of(out->offset)));
	lx_inode_put(inode);
	return -EFAULT;
}

static int prune(const uint64_t *node)
{
	struct cfs_list *pos, *next;

	if (!lx_version()->prunes)
		return -EINVAL;
	cfs_list_for_each_safe(pos, next, &lx_kernel()->dentries) {
		struct lx_dentry *dentry = cfs_list_entry(pos, struct lx_dentry, link);

		if (dentry->inode && dentry->inode->node == *node && dentry->inode->n_refs == 1)
			lx_dentry_drop(dentry);
	}
	return 0;
}

int lx_notify(int code, const uint8_t *body)
{
	LX_FRAME("fuse_dev_do_write");

	switch (code) {
	case FUSE_NOTIFY_INVAL_INODE:
		return invalidate_inode((const void *)body);
	case FUSE_NOTIFY_INVAL_ENTRY:
		return invalidate_entry((const void *)body);
	case FUSE_NOTIFY_STORE:
		return store((const void *)body);
	case NOTIFY_PRUNE:
		return prune((const void *)(body + PRUNE_HEAD_BYTES));
	default:
		fail("the model lacks the notification %d", code);
	}
}
