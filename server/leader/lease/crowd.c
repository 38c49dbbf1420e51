// SPDX-License-Identifier: MIT
/* crowd.c - see crowd.h. */
#include "server/leader/lease/crowd.h"

#include "base/limit.h"

CFS_LIMIT(CROWD_MIN, 4u, 1); /* holders; fewer are recalled by each change */
CFS_LIMIT(LEADERS_TRIED, 8u, 1); /* of the requests that have taken the directory's key last */

/* What the request changes of the directory in @fb. */
static unsigned parts_of(const struct shard_op *op, const struct cfs_fp_break *fb,
			 const struct cfs_lease_obj *dir)
{
	return break_changed_parts(op, fb, dir, CFS_BRK_NAME | CFS_BRK_DIRATTR);
}

/* NULL unless @fb changes a name in a directory whose changing parts many sessions cache. */
static struct cfs_lease_obj *crowded_dir(struct cfs_shard *s, const struct shard_op *op,
					 const struct cfs_fp_break *fb)
{
	struct cfs_lease_obj *dir =
		fb->flags & CFS_BRK_NAME ? cfs_lease_obj(&s->leases, fb->dir) : NULL;

	return dir && cfs_lease_most_cached(dir, parts_of(op, fb, dir)) >= CROWD_MIN ? dir : NULL;
}

void crowd_choose(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp)
{
	uint32_t most = 0;

	for (const struct cfs_fp_break *fb = fp->breaks; fb < fp->breaks + fp->n_breaks; fb++) {
		const struct cfs_lease_obj *dir = crowded_dir(s, op, fb);
		const unsigned parts = dir ? parts_of(op, fb, dir) : 0;

		if (!dir || cfs_lease_most_cached(dir, parts) <= most)
			continue;
		most = cfs_lease_most_cached(dir, parts);
		op->crowd.dir = dir->ino;
		op->crowd.parts = parts;
	}
}

void crowd_share(struct shard_brk *b)
{
	b->op->crowd.n_recalls += !b->shared;
	b->shared = true;
}

void crowd_unshare(struct cfs_shard *s, struct shard_brk *b)
{
	struct crowd_state *crowd = b->shared ? &b->op->crowd : NULL;

	b->shared = false;
	if (!crowd || --crowd->n_recalls)
		return;
	while (!cfs_list_empty(&crowd->followers))
		request_wake(s, cfs_list_first(&crowd->followers, struct shard_op, wait_link));
}

/* A request whose shared recalls a change of @parts would all repeat, or NULL. */
static struct shard_op *find_leader(struct cfs_shard *s, uint64_t dir, unsigned parts)
{
	struct shard_op *holders[LEADERS_TRIED_FULL];
	const unsigned n = keys_last_holders(s, dir, holders, LEADERS_TRIED);

	for (unsigned i = 0; i < n; i++) {
		const struct crowd_state *crowd = &holders[i]->crowd;

		if (crowd->n_recalls && crowd->dir == dir && !(crowd->parts & ~parts))
			return holders[i];
	}
	return NULL;
}

enum verdict crowd_follow(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp)
{
	if (!s->brks.n)
		return VERDICT_NEXT;
	op->takes_dir = break_takes_dir(fp);
	for (const struct cfs_fp_break *fb = fp->breaks; fb < fp->breaks + fp->n_breaks; fb++) {
		struct cfs_lease_obj *dir = crowded_dir(s, op, fb);
		const unsigned parts = dir ? parts_of(op, fb, dir) : 0;
		struct shard_op *leader = dir ? find_leader(s, dir->ino, parts) : NULL;

		if (!leader)
			continue;
		cfs_lease_begin_storm(&s->leases, dir, parts, s->now_ns);
		op->crowd.dir = dir->ino;
		op->crowd.parts = parts;
		return request_park(s, op, WAIT_CROWD, &leader->crowd.followers);
	}
	return VERDICT_NEXT;
}

const struct shard_op *crowd_leader(struct cfs_shard *s, const struct shard_op *op)
{
	return find_leader(s, op->crowd.dir, op->crowd.parts);
}
