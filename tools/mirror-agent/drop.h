/* SPDX-License-Identifier: MIT */
/* drop.h - deletes what a site no longer needs of a tree: removed members, and previous points. */
#ifndef CFS_MIRROR_DROP_H
#define CFS_MIRROR_DROP_H

#include "tools/mirror-agent/task.h"

/*
 * Empties and removes a member that the other site has removed. A primary first keeps any divergent
 * changes in a snapshot, and with @keeps_all any member keeps all its files there.
 * -EAGAIN: it needs more time. -ENOTEMPTY: it stays for now.
 */
int cfs_drop_member(const struct cfs_end *top, const struct cfs_surveyed *row, bool keeps_all);
/* Undoes an unfinished round or discard. -EAGAIN: it needs more time. */
int cfs_drop_work(const struct cfs_site *member);

/* Sends CFS_MIRROR_AGE to each end of this site that has previous points. Fails as in end.h. */
int cfs_drop_previous(struct cfs_end *top, struct cfs_surveys *surveys, bool all);

#endif
