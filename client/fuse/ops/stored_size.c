// SPDX-License-Identifier: MIT
/* stored_size.c - see stored_size.h. */
#include "client/fuse/ops/stored_size.h"

#include "base/hash.h"
#include "client/fuse/adapter.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/pages/sizes.h"

static struct cfs_stored_size_slot *slot_of(struct cfs_client *c, uint64_t ino)
{
	return &c->kernel->stored_sizes.slots[cfs_hash_u64(ino) % CFS_STORED_SIZE_SLOTS];
}

static uint64_t bit_of(uint64_t ino)
{
	return UINT64_C(1) << (cfs_hash_u64(ino) / CFS_STORED_SIZE_SLOTS % 64);
}

static void record(struct cfs_client *c, uint64_t ino)
{
	struct cfs_stored_size_slot *slot = slot_of(c, ino);
	uint64_t old = __atomic_load_n(&slot->ino, __ATOMIC_SEQ_CST);

	do {
		if (old && old != ino)
			__atomic_or_fetch(&slot->displaced, bit_of(old), __ATOMIC_SEQ_CST);
	} while (!__atomic_compare_exchange_n(&slot->ino, &old, ino, true, __ATOMIC_SEQ_CST,
					      __ATOMIC_SEQ_CST));
}

/*
 * If the file is open, gives @attr the size and mtime that the kernel has. Other values would make
 * the caller drop pages, and so wait for their READs under the directory's lock.
 */
static bool keep_if_open(struct cfs_inode *inode, struct cfs_attr *attr)
{
	const struct cfs_kcopy *copy = cfs_kcopy_of(inode);
	const uint64_t stored = cfs_le64_to_cpu(attr->size);

	CFS_LOCKED(&inode->lock);
	if (cfs_fuse_inode(inode)->io.mode == CFS_IO_CLOSED)
		return false;
	attr->size = cfs_cpu_to_le64(cfs_max(stored, cfs_kcopy_least_size(inode)));
	if (copy->has_mtime)
		attr->mtime = copy->mtime;
	return true;
}

void cfs_stored_size_offer(struct cfs_client *c, struct cfs_entry *entry)
{
	const uint64_t ino = cfs_attr_ino(&entry->attr);
	struct cfs_inode *inode;

	if (!ino || entry->attr_timeout > 0 || !S_ISREG(cfs_le32_to_cpu(entry->attr.mode)))
		return;
	record(c, ino); /* first, so that a concurrent open either finds the record or is found */
	inode = cfs_inode_find(c, ino);
	/* The kernel may know a larger size. It must take a new mode or owner, though. */
	if (inode && keep_if_open(inode, &entry->attr) &&
	    !cfs_told_access_is_new(inode, &entry->attr, false))
		cfs_notify_void_replies(c, ino);
	cfs_inode_put(c, inode);
}

void cfs_stored_size_correct(struct cfs_client *c, const struct cfs_open *open)
{
	uint64_t ino = open->fh->i->ino;
	struct cfs_stored_size_slot *slot = slot_of(c, ino);
	struct cfs_attr attr = open->attr;

	if (__atomic_load_n(&slot->ino, __ATOMIC_SEQ_CST) != ino &&
	    !(__atomic_load_n(&slot->displaced, __ATOMIC_SEQ_CST) & bit_of(ino)))
		return;
	cfs_op_overlay(c, &attr);
	if (attr.size)
		cfs_notify_void_replies(c, ino);
	cfs_sizes_announce(c, open->fh->i, cfs_le64_to_cpu(attr.size));
	__atomic_compare_exchange_n(&slot->ino, &ino, 0, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
}
