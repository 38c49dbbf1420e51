/* SPDX-License-Identifier: MIT */
/*
 * junction.h - directory entries that lead to the root of a volume on another shard.
 *
 * Front ends and the cache never see the junction's own inode. The entry maps to the root's number
 * under the directory's lease, and the root's attributes are cached under a lease from its own shard.
 */
#ifndef CFS_CLIENT_FS_JUNCTION_H
#define CFS_CLIENT_FS_JUNCTION_H

#include "client/fs/op.h"

static inline bool cfs_is_junction(const struct cfs_attr *attr)
{
	return cfs_le32_to_cpu(attr->flags) & CFS_IF_JUNCTION;
}

static inline bool cfs_same_shard(uint64_t ino, uint64_t other)
{
	return cfs_shard_of(ino) == cfs_shard_of(other);
}

/* The inode that an entry with these attributes leads to. */
static inline uint64_t cfs_entry_target(const struct cfs_attr *attr)
{
	return cfs_is_junction(attr) ? cfs_le64_to_cpu(attr->size) : cfs_attr_ino(attr);
}

/*
 * If the entry is a cached junction, looks it up without a request to the directory's shard. Returns
 * true with the result of cfs_fs_lookup() in @ret_err.
 */
bool cfs_junction_lookup_cached(struct cfs_op *op, uint64_t dir, const char *name,
				struct cfs_entry *e, int *ret_err);
/* Completes a lookup whose reply, to a request made at @since, is a junction. As cfs_fs_lookup(). */
int cfs_junction_lookup(struct cfs_op *op, uint64_t dir, const char *name,
			const struct cfs_entry_rep *rep, uint64_t since, struct cfs_entry *e);
/* After a mkdir has made a junction: puts the root's attributes into its reply. 0 or an errno. */
int cfs_junction_created(struct cfs_op *op, struct cfs_mk *mk);
/* Inside a guard, after this client has removed the junction to @root. */
void cfs_junction_removed(struct cfs_client *c, uint64_t root);

#endif
