/* SPDX-License-Identifier: MIT */
/*
 * wire_trash.h - what a restore needs to rebuild a removed tree. See wire_volume.h for the messages.
 *
 * A removal is a series of UNLINK and CFS_CONTROL_REMOVE requests by one thread that creates, renames
 * and locks nothing in between. The client numbers its removals, and sends the number as
 * cfs_unlink_req.removal or cfs_remove_args.removal. 0 means that it does not know the thread.
 * A *transient* file is one that the deleting thread has just created, such as a journal.
 *
 * CFS_QUERY_TRASH_TREE lists as CFS_QUERY_TRASH does, but also entries of other users.
 *
 * CFS_QUERY_TRASH_LOSS has one row. It describes the newest entry of the directory `dir` that has
 * left the trash without being restored, or is zeros.
 *
 * A CFS_ROW_JUNCTION is restored in three steps. CFS_CONTROL_NEW_VOLUME makes a volume on the old
 * root's shard; with `trash_entry` and `source`, that needs no administrator.
 * CFS_CONTROL_TRASH_INHERIT gives that volume the attributes and the trash of `old_root`. The
 * reply's `has_losses` is 1 if entries of that root are lost. EBUSY: the old root is still being
 * removed. EXDEV: it was in another directory; from format level 5 on, `any_directory` allows
 * that. Then the caller drops the entry.
 *
 * CFS_CONTROL_TRASH_DROP with `restored` drops an entry that has been restored in another way.
 *
 * From format level 6 on, the entries that the volume of a CFS_ROW_JUNCTION has left on its shard
 * can be used in place. The mount sends the four REMOVED actions to `removed_root`, and
 * CFS_CONTROL_UNDELETE takes an entry from there to any directory of that shard. ENOENT: none are
 * left. EBUSY: the volume is still being removed. The root's own entry has no name, and can only be
 * dropped alone (ENOTEMPTY). The root is restored by a CFS_CONTROL_NEW_VOLUME with `for_clone`, and
 * a CFS_CONTROL_TRASH_INHERIT with `only_attributes`. CFS_CONTROL_REMOVED_TRASH changes the retention
 * time, and needs CFS_VOLUME_ADMIN.
 *
 * A *pointer* is a junction's entry that only leads to those entries, because the directory itself
 * is not in the trash. A drop with `keeps_volumes` turns the named `entry` into a pointer, and
 * otherwise skips the entries of junctions and of the root. With `follows_volumes`, a list has the
 * pointers, and the names of other users' junctions in the directories that the caller may read.
 */
#ifndef CLAUDEFS_WIRE_TRASH_H
#define CLAUDEFS_WIRE_TRASH_H

#include <claudefs/wire_volume.h>

#define CFS_FEAT_TRANSIENTS (1ull << 37)
#define CFS_UNLINK_TRANSIENT 2u /* in cfs_unlink_req.hint_open; it counts from format level 6 on */

#define CFS_ROW_REPLACED (1u << 16) /* by a rename, so it is no part of a removal */
#define CFS_ROW_DIR_GONE (1u << 17) /* its directory was removed afterwards */
#define CFS_ROW_WITHHELD (1u << 18) /* the caller cannot restore it; only a junction has a name */
#define CFS_ROW_JUNCTION (1u << 19) /* an automatic volume, whose root is on another shard */
#define CFS_ROW_MOVING (1u << 20) /* LOSS: entries of a removed volume are still arriving */
#define CFS_ROW_AWAITED (1u << 21) /* it was removed with its directory, which has been restored */
#define CFS_ROW_POINTER (1u << 22) /* a junction that only leads to its volume's entries */
#define CFS_ROW_TRANSIENT (1u << 24)

static inline bool cfs_unlink_is_open(const struct cfs_unlink_req *req)
{
	return req->hint_open & ~CFS_UNLINK_TRANSIENT;
}

static inline bool cfs_names_removed_volume(uint32_t action)
{
	return action == CFS_QUERY_REMOVED_TRASH || action == CFS_QUERY_REMOVED_LOSS ||
	       action == CFS_CONTROL_REMOVED_TRASH_DROP || action == CFS_CONTROL_REMOVED_TRASH;
}

/* The removed volume that a CONTROL uses besides its directory, or 0. Any byte order will do. */
static inline uint64_t cfs_removed_source(uint32_t action, const union cfs_volume_args *args)
{
	if (action == CFS_CONTROL_TRASH_INHERIT && args->trash_inherit.only_attributes)
		return args->trash_inherit.old_root;
	return action == CFS_CONTROL_UNDELETE ? args->undelete.removed_root : 0;
}

#endif
