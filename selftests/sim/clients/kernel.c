// SPDX-License-Identifier: MIT
/* kernel.c - see kernel.h. */
#include "selftests/sim/clients/kernel.h"

#include "selftests/sim/clients/calls.h"

struct kernel_inode *kernel_inode(uint64_t ino)
{
	struct kernel_inode **link = &current->mount->inodes;

	while (*link && (*link)->ino != ino)
		link = &(*link)->next;
	if (!*link) {
		*link = zeroed(sizeof(**link));
		(*link)->ino = ino;
		pthread_rwlock_init(&(*link)->lock, NULL);
	}
	return *link;
}

struct dentry *kernel_dentry(uint64_t dir, const char *name)
{
	struct dentry **link = &kernel_inode(dir)->entries;

	while (*link && strcmp((*link)->name, name))
		link = &(*link)->next;
	if (!*link) {
		*link = zeroed(sizeof(**link));
		snprintf((*link)->name, NAME_BYTES, "%s", name);
	}
	return *link;
}

void kernel_drop_attr(struct kernel_inode *inode)
{
	inode->attr_until_ns = 0;
	inode->attr_changed_ns = now();
}

void kernel_keep_attr(const struct cfs_entry *entry, uint64_t asked_ns)
{
	struct kernel_inode *inode = kernel_inode(cfs_attr_ino(&entry->attr));

	if (inode->attr_changed_ns >= asked_ns)
		return;
	inode->attr_changed_ns = now();
	inode->attr = entry->attr;
	inode->size = cfs_le64_to_cpu(entry->attr.size);
	inode->attr_until_ns = now() + (uint64_t)(entry->attr_timeout * SECOND);
}

void kernel_keep_entry(struct dentry *dentry, const struct cfs_entry *entry, uint64_t asked_ns)
{
	dentry->ino = cfs_attr_ino(&entry->attr);
	dentry->until_ns = now() + (uint64_t)(entry->entry_timeout * SECOND);
	if (dentry->ino)
		kernel_keep_attr(entry, asked_ns);
}

/* ---- pages ---- */

struct page *kernel_page(struct kernel_inode *inode, uint64_t off)
{
	const uint64_t index = off / PAGE_BYTES;

	CFS_ASSERT(index < FILE_PAGES);
	if (!inode->pages[index])
		inode->pages[index] = zeroed(sizeof(struct page));
	return inode->pages[index];
}

void kernel_lock_page(struct page *page)
{
	current->awaits_page = true;
	while (page->locked)
		task_wait(page, NEVER);
	current->awaits_page = false;
	page->locked = true;
}

void kernel_unlock_page(struct page *page)
{
	page->locked = false;
	task_wake(page);
}

void kernel_drop_pages(struct kernel_inode *inode, uint64_t off, uint64_t end)
{
	inode->n_dropping++;
	for (uint64_t i = off / PAGE_BYTES; i < FILE_PAGES && i * PAGE_BYTES < end; i++) {
		struct page *page = inode->pages[i];

		if (!page)
			continue;
		kernel_lock_page(page);
		page->uptodate = false;
		kernel_unlock_page(page);
		task_preempt();
	}
	inode->n_dropping--;
}

void kernel_inval_pages(void *client, uint64_t ino, int64_t off, int64_t len)
{
	(void)client;
	trace("invalidates inode %" PRIu64 " at %" PRId64 "+%" PRId64, ino, off, len);
	kernel_drop_attr(kernel_inode(ino));
	if (off >= 0)
		kernel_drop_pages(kernel_inode(ino), off, len ? (uint64_t)(off + len) : UINT64_MAX);
}

bool kernel_is_blocked(uint32_t tid)
{
	const bool blocked = task_find(tid) && task_find(tid)->awaits_page;

	if (blocked)
		reach(SAW_BLOCKED_DROP);
	return blocked;
}

/* ---- the front end ---- */

static void inval_attr(struct cfs_client *c, uint64_t ino)
{
	kernel_inval_pages(c, ino, -1, 0);
}

static void inval_entry(struct cfs_client *c, uint64_t dir, const struct cfs_dcache_item *item,
			enum cfs_entry_action action)
{
	char name[NAME_BYTES];

	(void)c, (void)dir, (void)action;
	snprintf(name, sizeof(name), "%.*s", (int)item->len, item->name);
	trace("invalidates entry %" PRIu64 "/%s", item->dir, name);
	kernel_dentry(item->dir, name)->until_ns = 0;
	kernel_dentry(item->dir, name)->n_expiries++;
}

/* A directory's lease is not returned before this deadline. */
static uint64_t *attrs_until(const struct cfs_client *c, uint64_t dir)
{
	return &c->gate->home_until[cfs_bpf_hash(dir) % CFS_BPF_BUSY];
}

static void given_attr(struct cfs_client *c, const struct cfs_attr *attr, uint64_t until_ns)
{
	const uint64_t hash = cfs_bpf_hash(cfs_attr_ino(attr));

	cfs_lease_raise(attrs_until(c, cfs_attr_governor(attr)), until_ns);
	/* The cache remembers evicted attributes until then. */
	cfs_lease_raise(&c->gate->attr_until[hash % CFS_BPF_ATTR_UNTIL], until_ns);
}

static bool has_attrs(struct cfs_client *c, uint64_t dir)
{
	return cfs_lease_kernel_keeps(*attrs_until(c, dir), task_clock());
}

static void lock_wanted(struct cfs_client *, uint64_t)
{
}

static void lock_done(struct cfs_request *request, int err)
{
	struct process *process = (struct process *)request;

	CFS_ASSERT(process->lock_result == CFS_LOCK_PENDING);
	process->lock_result = err;
	task_wake(process);
}

/* Entries expire at once, only open files keep an inode, and every caller is the owner. */
#pragma GCC diagnostic ignored "-Wunused-parameter"

static bool never(struct cfs_client *c, uint64_t ino)
{
	return false;
}

static void ignore_client(struct cfs_client *c)
{
}

static void ignore_dir(struct cfs_client *c, uint64_t dir)
{
}

static void await_unknown_entries(const struct cfs_client *c)
{
}

static void dir_moving(struct cfs_client *c, const struct cfs_dcache_item *from,
		       const struct cfs_dcache_item *to)
{
}

static bool hold_local(struct cfs_client *c, uint64_t ino, const char *name)
{
	return false;
}

static bool hold_remote(struct cfs_client *c, uint64_t ino, bool open)
{
	return false;
}

static void renaming(struct cfs_client *c, const char *old_name, const char *new_name)
{
}

static int pin(struct cfs_op *op, const struct cfs_attr *attr)
{
	return 0;
}

static void adopt(struct cfs_client *c, struct cfs_inode *inode)
{
}

static void first_open(struct cfs_client *c, struct cfs_inode *inode, const struct cfs_attr *attr)
{
}

static void closing(struct cfs_fh *fh)
{
}

static void size_known(struct cfs_client *c, struct cfs_fh *fh, uint64_t size)
{
}

static bool unprivileged(const struct cfs_op *op)
{
	return ((const struct process *)op->req)->unprivileged;
}

static bool has_identity(const struct cfs_op *op, uint32_t id)
{
	return true;
}

const struct cfs_front_ops kernel_front = {
	.cache = {
		.given_attr = given_attr,
		.has_attrs = has_attrs,
		.inval_attr = inval_attr,
		.inval_mode = inval_attr,
		.inval_entry = inval_entry,
		.entries_queued = never,
		.flush_entries = ignore_dir,
		.flush_all_entries = ignore_client,
		.block_entries = ignore_dir,
		.await_unknown_entries = await_unknown_entries,
		.dir_moving = dir_moving,
	},
	.refs = {
		.hold_local = hold_local,
		.hold_remote = hold_remote,
		.renaming = renaming,
		.in_use = never,
		.pin = pin,
		.adopt = adopt,
		.expire = ignore_client,
	},
	.inode_size = sizeof(struct cfs_inode),
	.fh_size = sizeof(struct cfs_fh),
	.first_open = first_open,
	.closing = closing,
	.size_known = size_known,
	.unprivileged = unprivileged,
	.in_group = has_identity,
	.acts_as_owner = has_identity,
	.lock_wanted = lock_wanted,
	.lock_done = lock_done,
};
