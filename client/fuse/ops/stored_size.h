/* SPDX-License-Identifier: MIT */
/*
 * stored_size.h - entries whose size may lack another mount's cached writes. Thread-safe.
 *
 * The kernel holds the directory's lock while it waits for an entry, so an entry never waits for a
 * file's writer. It has no attribute timeout, and the kernel sends GETATTR before it opens the
 * file. But the kernel discards that reply if another entry arrives meanwhile, and mappings and
 * splice(2) do not ask again. OPEN therefore announces the size. It first has the kernel discard the
 * entries that it has yet to apply, because announcing the size that it has already does not.
 */
#ifndef CFS_CLIENT_FUSE_OPS_STORED_SIZE_H
#define CFS_CLIENT_FUSE_OPS_STORED_SIZE_H

#include <stdint.h>

#define CFS_STORED_SIZE_SLOTS 16384u

struct cfs_client;
struct cfs_entry;
struct cfs_open;

/* The files that have had such an entry since their last open, by hash. Atomic; starts as zeros. */
struct cfs_stored_sizes {
	struct cfs_stored_size_slot {
		uint64_t ino;
		uint64_t displaced; /* a bit for each file that has lost the slot; never cleared */
	} slots[CFS_STORED_SIZE_SLOTS];
};

/* Inside a guard, before any entry of an existing name is converted for the kernel. */
void cfs_stored_size_offer(struct cfs_client *c, struct cfs_entry *entry);
/* Before the reply to an OPEN without O_TRUNC, once the file counts as open. */
void cfs_stored_size_correct(struct cfs_client *c, const struct cfs_open *open);

#endif
