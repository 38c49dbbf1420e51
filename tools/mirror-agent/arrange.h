/* SPDX-License-Identifier: MIT */
/*
 * arrange.h - on side 0, pairs the members of a tree's two sites. Each new volume of the primary top
 * gets a replica, and each replica follows its primary's name and removal.
 */
#ifndef CFS_MIRROR_ARRANGE_H
#define CFS_MIRROR_ARRANGE_H

#include "tools/mirror-agent/task.h"

/* The volumes that a pass could not bring up to date. */
struct cfs_problems {
	unsigned n;
	char first[CFS_MIRROR_ERROR_MAX * 3 / 4];
};

void cfs_problems_add(struct cfs_problems *problems, const char *name, const char *format, ...)
	CFS_PRINTF(3, 4);

/* For messages: a volume's path below the top, or its end. */
struct cfs_member_path {
	char text[CFS_NAME_MAX + 1];
};

struct cfs_pair {
	uint64_t id;
	struct cfs_tree_item ends[2]; /* by side */
	struct cfs_member_path path;
	bool touched; /* its replica has other times now, since a volume in it has come or gone */
	/* For lane.h: */
	bool visits; /* in this pass */
	uint64_t orders[2]; /* by side: CFS_ORDER_PROMOTE, CFS_ORDER_RESYNC or 0 */
	bool due; /* it takes a new point, after any unfinished round */
	bool began; /* a round has begun in this cycle */
	bool straggles; /* its visit, perhaps of an earlier pass, goes on */
	bool settled; /* the visit has left nothing to do */
	bool vanished; /* a user has removed it since the survey */
	unsigned primary; /* the side, once it is settled */
	/* For pass.h: */
	bool current; /* the replica has all that was written before this cycle */
};

struct cfs_arrangement {
	struct cfs_pair *pairs; /* in the order of their ids; the caller frees them */
	size_t n;
	struct cfs_problems problems;
	bool has_unreachable; /* volumes */
	bool touched; /* the replica's top has other times now */
	bool unfinished; /* a replica is still being deleted, or nested volumes need another pass */
	bool postponed; /* a change waits for the resync of a volume or its directory */
	bool lingers; /* a removed member may only wait until its previous points are deleted */
};

/* @source is the side of the primary top. Fails as in end.h. */
int cfs_arrange(struct cfs_end *top, struct cfs_surveys *surveys, unsigned source,
		struct cfs_arrangement *ret);
/* For qsort() and bsearch(). */
int cfs_pair_compare(const void *a, const void *b);

#endif
