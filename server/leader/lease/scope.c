// SPDX-License-Identifier: MIT
/* scope.c - which inodes the barriers in progress cover. volume/barrier.c runs them. */
#include "server/leader/lease/scope.h"

/* A snapshot leaves out nested volumes. */
bool barrier_includes(const struct shard_barrier *b, uint64_t ino)
{
	struct cfs_meta *m = b->shard->p.meta;

	if (b->kind == CFS_BARRIER_TREE)
		return cfs_meta_tree_of(m, cfs_meta_volume_of(m, ino)) == b->top;
	return cfs_meta_is_below(m, ino, b->top, true) &&
	       (b->kind != CFS_BARRIER_CUT || cfs_meta_volumes(m)->converting ||
		cfs_meta_volume_of(m, ino) == cfs_meta_volume_of(m, b->top));
}

bool barrier_covers(struct cfs_shard *s, uint64_t ino, bool policy_only)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->barriers) {
		const struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if (b->top && (b->kind == CFS_BARRIER_POLICY || !policy_only) &&
		    barrier_includes(b, ino))
			return true;
	}
	return false;
}

bool barrier_withholds(struct cfs_shard *s, uint64_t ino, enum cfs_lease_mode mode)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->barriers) {
		const struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if (b->kind != CFS_BARRIER_SWITCH && !(b->closed && mode == CFS_LEASE_EXCL))
			continue;
		if (b->kind == CFS_BARRIER_CUT ? barrier_includes(b, ino) :
						 cfs_meta_volume_of(s->p.meta, ino) == b->top)
			return true;
	}
	return false;
}
