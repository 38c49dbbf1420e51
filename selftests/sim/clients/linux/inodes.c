// SPDX-License-Identifier: MIT
/* inodes.c - the kernel's inodes, and how replies change their attributes and sizes. */
#include "selftests/sim/clients/linux/linux_i.h"

/* A timeout starts when the reply is applied, and counts whole ticks. */
uint64_t lx_deadline(uint64_t seconds, uint32_t nanoseconds)
{
	const uint64_t tick_ns = lx_kernel()->tick_ns, timeout_ns = seconds * SECOND + nanoseconds;

	if (!timeout_ns)
		return 0;
	return (task_clock() / tick_ns + (timeout_ns + tick_ns - 1) / tick_ns + 1) * tick_ns;
}

struct lx_inode *lx_inode_new(uint64_t node, const struct fuse_attr *attr)
{
	struct lx_inode *inode = zeroed(sizeof(*inode));

	*inode = (struct lx_inode){ .node = node, .n_refs = 1, .attr = *attr };
	cfs_list_init(&inode->mappers);
	cfs_list_init(&inode->writebacks);
	cfs_list_add_tail(&lx_kernel()->inodes, &inode->link);
	return inode;
}

struct lx_inode *lx_inode_find(uint64_t node)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &lx_kernel()->inodes) {
		struct lx_inode *inode = cfs_list_entry(pos, struct lx_inode, link);

		if (inode->node == node) {
			inode->n_refs++;
			return inode;
		}
	}
	return nullptr;
}

void lx_inode_put(struct lx_inode *inode)
{
	const struct fuse_forget_in in = { .nlookup = inode->n_lookups };

	inode->n_refs--;
	if (inode->n_refs)
		return;
	reach(SAW_FORGOTTEN_INODE);
	cfs_list_del(&inode->link);
	lx_post(FUSE_FORGET, inode->node, lx_iovec(&in, sizeof(in)));
}

/* ---- attributes ---- */

void lx_outdate_replies(struct lx_inode *inode)
{
	inode->attr_version = ++lx_kernel()->attr_version;
}

/* fuse_write_update_attr() */
void lx_note_write(struct lx_inode *inode, uint64_t end)
{
	lx_outdate_replies(inode);
	inode->attr.size = cfs_max((uint64_t)inode->attr.size, end);
	inode->invalid |= lx_version()->keeps_mode_after_write ? LX_ATTR_SIZE : LX_ATTR_ALL;
}

/* fuse_change_attributes_common(). Returns the previous size. */
static uint64_t set_attr(struct lx_inode *inode, const struct fuse_attr *attr, uint64_t until_ns)
{
	const uint64_t old_size = inode->attr.size;

	trace("applies the size %" PRIu64 " to inode %" PRIu64 ", which had %" PRIu64,
	      (uint64_t)attr->size, inode->node, old_size);
	lx_outdate_replies(inode);
	inode->attr = *attr;
	inode->attr_until_ns = until_ns;
	inode->invalid = 0;
	inode->lacks_privileges = false;
	return old_size;
}

/* No lock excludes a read or a write between these steps. */
static void adjust_pages(struct lx_inode *inode, uint64_t old_size, uint64_t size)
{
	if (size == old_size || inode == lx_kernel()->root)
		return;
	reach(SAW_RESIZING_REPLY);
	lx_step(LX_AT_RESIZE);
	lx_truncate_pages(inode, size, UINT64_MAX);
	lx_step(LX_AT_RESIZE);
	lx_invalidate_pages(inode, 0, UINT64_MAX);
}

/* fuse_change_attributes(). @version is that of the mount when the request was sent. */
static void apply(struct lx_inode *inode, const struct fuse_attr *attr, uint64_t until_ns,
		  uint64_t version)
{
	LX_FRAME("fuse_change_attributes");

	if ((version && inode->attr_version > version) || inode->size_is_unstable) {
		reach(SAW_DISCARDED_REPLY);
		trace("discards the size %" PRIu64 " of inode %" PRIu64, (uint64_t)attr->size,
		      inode->node);
		return;
	}
	adjust_pages(inode, set_attr(inode, attr, until_ns), attr->size);
}

/* fuse_iget() */
struct lx_inode *lx_inode_of_entry(const struct fuse_entry_out *entry, uint64_t version)
{
	struct lx_inode *inode =
		lx_inode_find(entry->nodeid) ?: lx_inode_new(entry->nodeid, &entry->attr);

	inode->n_lookups++;
	apply(inode, &entry->attr, lx_deadline(entry->attr_valid, entry->attr_valid_nsec), version);
	return inode;
}

/* fuse_update_get_attr() */
int lx_refresh(struct lx_inode *inode, const struct lx_file *file, enum lx_attrs attrs, bool force,
	       struct fuse_attr *ret_attr)
{
	const struct fuse_getattr_in in = { .getattr_flags = file ? FUSE_GETATTR_FH : 0,
					    .fh = file ? file->handle : 0 };
	const uint64_t version = lx_kernel()->attr_version;
	struct fuse_attr_out out = { .attr = inode->attr };

	if (force || inode->invalid & attrs || task_clock() >= inode->attr_until_ns) {
		const int err = lx_call(FUSE_GETATTR, inode, lx_iovec(&in, sizeof(in)),
					lx_buffer(&out, sizeof(out)));

		if (err)
			return err;
		apply(inode, &out.attr, lx_deadline(out.attr_valid, out.attr_valid_nsec), version);
	}
	if (ret_attr)
		*ret_attr = out.attr;
	return 0;
}

/* fuse_permission() then decides by the inode's mode, even if it has discarded the reply. */
int lx_check_permission(struct lx_inode *inode)
{
	LX_FRAME("fuse_permission");

	return lx_refresh(inode, nullptr, LX_ATTR_MODE, false, nullptr);
}

/* dentry_needs_remove_privs() */
int lx_check_privileges(struct lx_inode *inode)
{
	static const char name[] = "security.capability";
	const struct fuse_getxattr_in in = {};
	struct fuse_getxattr_out out;
	struct lx_request request = {
		.header = { .opcode = FUSE_GETXATTR, .nodeid = inode->node },
		.in = { lx_iovec(&in, sizeof(in)), lx_iovec(name, sizeof(name)) },
		.out = { lx_buffer(&out, sizeof(out)) },
		.n_in = 2,
		.n_out = 1,
	};
	const int result = inode->lacks_privileges ? -ENODATA : lx_send(&request);

	return result == -ENODATA ? 0 : result;
}

/* fuse_do_setattr() applies the reply whatever has happened meanwhile. */
int lx_setattr(struct lx_inode *inode, const struct fuse_setattr_in *in)
{
	const bool truncates = in->valid & FATTR_SIZE;
	struct fuse_attr_out out;
	uint64_t old_size = 0;
	int err;

	LX_FRAME("fuse_do_setattr");
	lx_write_lock(&inode->lock);
	if (truncates) {
		lx_hold_writebacks(inode);
		inode->size_is_unstable = true;
	}
	err = lx_call(FUSE_SETATTR, inode, lx_iovec(in, sizeof(*in)), lx_buffer(&out, sizeof(out)));
	if (!err)
		old_size = set_attr(inode, &out.attr,
				    lx_deadline(out.attr_valid, out.attr_valid_nsec));
	if (truncates)
		lx_release_writebacks(inode);
	if (!err && truncates && lx_version()->zeroes_gaps && out.attr.size > old_size)
		lx_truncate_pages(inode, old_size, out.attr.size);
	if (!err)
		adjust_pages(inode, old_size, out.attr.size);
	inode->size_is_unstable = false;
	lx_unlock(&inode->lock);
	return err;
}
