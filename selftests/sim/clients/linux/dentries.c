// SPDX-License-Identifier: MIT
/* dentries.c - the entries of the root directory, and the path walk. No dentry is freed. */
#include "selftests/sim/clients/linux/linux_i.h"

struct lx_dentry *lx_dentry_find(const char *name)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &lx_kernel()->dentries) {
		struct lx_dentry *dentry = cfs_list_entry(pos, struct lx_dentry, link);

		if (!strcmp(dentry->name, name))
			return dentry;
	}
	return nullptr;
}

void lx_dentry_drop(struct lx_dentry *dentry)
{
	if (!dentry->is_hashed)
		return;
	dentry->is_hashed = false;
	cfs_list_del(&dentry->link);
	if (dentry->inode)
		lx_inode_put(dentry->inode);
}

static struct lx_dentry *begin_lookup(const char *name)
{
	struct lx_dentry *dentry = zeroed(sizeof(*dentry));

	dentry->is_hashed = dentry->is_in_lookup = true;
	snprintf(dentry->name, sizeof(dentry->name), "%s", name);
	cfs_list_add_tail(&lx_kernel()->dentries, &dentry->link);
	return dentry;
}

static void end_lookup(struct lx_dentry *dentry, const struct fuse_entry_out *entry,
		       uint64_t version)
{
	dentry->inode = entry->nodeid ? lx_inode_of_entry(entry, version) : nullptr;
	dentry->until_ns = lx_deadline(entry->entry_valid, entry->entry_valid_nsec);
	dentry->is_in_lookup = false;
	task_wake(dentry);
}

/* d_alloc_parallel() waits for another thread's lookup of the name. */
static struct lx_dentry *find_settled(const char *name)
{
	struct lx_dentry *dentry;

	LX_FRAME("d_alloc_parallel");
	while ((dentry = lx_dentry_find(name)) && dentry->is_in_lookup)
		lx_block(dentry);
	return dentry;
}

static void renew(struct lx_dentry *dentry, const struct fuse_entry_out *entry, uint64_t version)
{
	lx_inode_put(lx_inode_of_entry(entry, version));
	dentry->until_ns = lx_deadline(entry->entry_valid, entry->entry_valid_nsec);
}

void lx_dentry_set(const char *name, const struct fuse_entry_out *entry, uint64_t version)
{
	struct lx_dentry *dentry = find_settled(name);

	if (dentry && dentry->inode && dentry->inode->node == entry->nodeid) {
		renew(dentry, entry, version);
		return;
	}
	if (dentry)
		lx_dentry_drop(dentry);
	end_lookup(begin_lookup(name), entry, version);
}

/* fuse_dir_changed() */
void lx_note_directory_change(void)
{
	lx_kernel()->root->invalid = LX_ATTR_ALL;
	lx_discard_listing();
}

void lx_discard_listing(void)
{
	lx_kernel()->has_listing = false;
	lx_kernel()->listing_version++;
}

/* ---- the path walk ---- */

/* An absent name gives an entry without a node. */
static int look_up(const char *name, struct fuse_entry_out *ret_entry)
{
	const int err = lx_call(FUSE_LOOKUP, lx_kernel()->root, lx_iovec(name, strlen(name) + 1),
				lx_buffer(ret_entry, sizeof(*ret_entry)));

	if (err)
		*ret_entry = (struct fuse_entry_out){};
	return err == -ENOENT ? 0 : err;
}

/* fuse_dentry_revalidate() needs no lock, so its reply undoes an expiry that comes first. */
static bool is_valid(struct lx_dentry *dentry, bool revalidate)
{
	const uint64_t version = lx_kernel()->attr_version;
	const struct fuse_forget_in forget = { .nlookup = 1 };
	struct fuse_entry_out entry;

	if (!revalidate && task_clock() < dentry->until_ns)
		return true;
	if (!dentry->inode || look_up(dentry->name, &entry) || !entry.nodeid)
		return false;
	if (entry.nodeid != dentry->inode->node) {
		lx_post(FUSE_FORGET, entry.nodeid, lx_iovec(&forget, sizeof(forget)));
		return false;
	}
	renew(dentry, &entry, version);
	return true;
}

/* Gives a reference, or nullptr for a negative entry. False if the dentry had to be dropped. */
static bool use(struct lx_dentry *dentry, bool revalidate, struct lx_inode **ret_inode)
{
	struct lx_inode *inode = dentry->inode;

	if (inode)
		inode->n_refs++;
	if (is_valid(dentry, revalidate)) {
		*ret_inode = inode;
		return true;
	}
	lx_dentry_drop(dentry);
	if (inode)
		lx_inode_put(inode);
	return false;
}

/* __lookup_slow(), under the directory's lock. */
static int resolve_slowly(const char *name, bool revalidate, struct lx_inode **ret_inode)
{
	struct fuse_entry_out entry;
	struct lx_dentry *dentry;
	uint64_t version;
	int err;

	while ((dentry = find_settled(name)))
		if (use(dentry, revalidate, ret_inode))
			return 0;
	dentry = begin_lookup(name);
	version = lx_kernel()->attr_version;
	err = look_up(name, &entry);
	end_lookup(dentry, &entry, version);
	if (dentry->inode)
		dentry->inode->n_refs++;
	*ret_inode = dentry->inode;
	return err;
}

int lx_walk(void)
{
	LX_FRAME("link_path_walk");

	return lx_check_permission(lx_kernel()->root);
}

int lx_resolve(const char *name, bool locked, bool revalidate, struct lx_inode **ret_inode)
{
	struct lx_inode *root = lx_kernel()->root, *inode = nullptr;
	int err = locked ? resolve_slowly(name, revalidate, &inode) : lx_walk();
	struct lx_dentry *dentry = lx_dentry_find(name);

	if (!err && !locked &&
	    (!dentry || dentry->is_in_lookup || !use(dentry, revalidate, &inode))) {
		lx_read_lock(&root->lock);
		err = resolve_slowly(name, revalidate, &inode);
		lx_unlock(&root->lock);
	}
	if (!inode)
		return err ?: -ENOENT;
	*ret_inode = inode;
	return 0;
}
