// SPDX-License-Identifier: MIT
/* upcall.c - see upcall.h. */
#include "client/lib/upcall.h"

#include "client/lib/abi.h"
#include "client/lib/stored.h"

static __thread bool in_callback;

bool cfs_upcall_running(void)
{
	return in_callback;
}

/* The timeout was computed after the operation started, so this errs on the early side. */
static uint64_t deadline_ns(const struct cfs_lib_call *call, double timeout_s)
{
	return timeout_s > 0 ? call->op_start_ns + (uint64_t)(timeout_s * 1e9) : 0;
}

void cfs_upcall_store(const struct cfs_lib_call *call, uint64_t dir, const char *name,
		      const struct cfs_entry *entry)
{
	const struct claudefs_upcalls *upcalls = &call->fs->upcalls;
	struct claudefs_cacheable result = { .dir = dir, .name = name };
	struct claudefs_attr attr;

	if (!upcalls->store)
		return;
	CFS_ASSERT(call->op.guarded);
	if (name)
		result.entry_until_ns = deadline_ns(call, entry->entry_timeout);
	if (entry->attr.ino) {
		cfs_abi_export_attr(&entry->attr, &attr);
		result.attr = &attr;
		result.attr_until_ns = deadline_ns(call, entry->attr_timeout);
	}
	if (result.attr_until_ns &&
	    !cfs_stored_add(call->fs->stored, cfs_attr_governor(&entry->attr),
			    cfs_attr_ino(&entry->attr), result.attr_until_ns))
		result.attr_until_ns = 0;
	if (!result.entry_until_ns && !result.attr_until_ns)
		return;
	in_callback = true;
	upcalls->store(upcalls->arg, &result);
	in_callback = false;
}

static void invalidate_entry(const struct claudefs *fs, uint64_t dir, const char *name,
			     enum claudefs_cause cause)
{
	if (!fs->upcalls.invalidate_entry)
		return;
	in_callback = true;
	fs->upcalls.invalidate_entry(fs->upcalls.arg, dir, name, cause);
	in_callback = false;
}

static void invalidate_inode(const struct claudefs *fs, uint64_t ino, enum claudefs_cause cause)
{
	if (!fs->upcalls.invalidate_inode)
		return;
	in_callback = true;
	fs->upcalls.invalidate_inode(fs->upcalls.arg, ino, cause);
	in_callback = false;
}

void cfs_upcall_recall_entry(struct cfs_client *c, const struct cfs_dcache_item *item)
{
	char name[CFS_NAME_MAX + 1];

	CFS_ASSERT(item->len <= CFS_NAME_MAX);
	memcpy(name, item->name, item->len);
	name[item->len] = 0;
	invalidate_entry(cfs_lib_of_client(c), item->dir, name, CLAUDEFS_CAUSE_RECALL);
}

void cfs_upcall_recall_inode(struct cfs_client *c, uint64_t ino)
{
	invalidate_inode(cfs_lib_of_client(c), ino, CLAUDEFS_CAUSE_RECALL);
}

void cfs_upcall_changing_inode(struct cfs_lib_call *call, uint64_t ino)
{
	struct cfs_lib_changed *changed = &call->changed;

	if (!ino)
		return;
	for (unsigned i = 0; i < changed->n_inodes; i++)
		if (changed->inodes[i] == ino)
			return;
	CFS_ASSERT(changed->n_inodes < CFS_CALL_INODES_MAX);
	changed->inodes[changed->n_inodes++] = ino;
}

void cfs_upcall_changing_entry(struct cfs_lib_call *call, uint64_t dir, const char *name)
{
	struct cfs_lib_changed *changed = &call->changed;

	CFS_ASSERT(changed->n_entries < CFS_CALL_ENTRIES_MAX);
	changed->entries[changed->n_entries].dir = dir;
	changed->entries[changed->n_entries++].name = name;
	cfs_upcall_changing_inode(call, dir);
}

void cfs_upcall_own_changes(struct cfs_lib_call *call)
{
	struct cfs_lib_changed *changed = &call->changed;
	const struct claudefs *fs = call->fs;

	/* Another thread may be storing the old state. */
	if (changed->n_inodes && fs->upcalls.store)
		cfs_reply_barrier(fs->c);
	for (unsigned i = 0; i < changed->n_entries; i++)
		invalidate_entry(fs, changed->entries[i].dir, changed->entries[i].name,
				 CLAUDEFS_CAUSE_OWN_CHANGE);
	for (unsigned i = 0; i < changed->n_inodes; i++)
		invalidate_inode(fs, changed->inodes[i], CLAUDEFS_CAUSE_OWN_CHANGE);
	changed->n_entries = changed->n_inodes = 0;
}
