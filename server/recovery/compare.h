/* SPDX-License-Identifier: MIT */
/*
 * compare.h - compares a group's targets that are up with each other, by their digests.
 *
 * Only the few objects in which they differ are looked up and probed. Those that are dead, garbage
 * or evicted do not matter, and neither do writes that were in flight. A comparison deletes nothing.
 */
#ifndef CFS_SERVER_RECOVERY_COMPARE_H
#define CFS_SERVER_RECOVERY_COMPARE_H

#include "server/recovery/recovery_i.h"

enum cfs_comparison_result {
	CFS_TARGETS_AGREE, /* each object that is or may be committed is on all of them, or on none */
	CFS_TARGETS_AGREE_ON_LIVE, /* one lacks an uncommitted object */
	CFS_TARGETS_MAY_DIFFER,
};

struct cfs_comparison;
typedef void cfs_comparison_done(void *arg, enum cfs_comparison_result result);

/* NULL if out of memory. */
struct cfs_comparison *cfs_comparison_new(struct cfs_recovery *r, cfs_comparison_done *done,
					  void *arg);
/* Accepts NULL. */
void cfs_comparison_free(struct cfs_comparison *c);
/*
 * Of a group without previous holders. With @repair, the targets pull what they lack. done() is
 * called later, also if the group changes meanwhile.
 */
void cfs_comparison_start(struct cfs_comparison *c, uint32_t pg, bool repair);

#endif
