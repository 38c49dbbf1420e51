/* SPDX-License-Identifier: MIT */
/* recall.h - gives data leases up: recalled, idle or lost. Functions need the inode's lock. */
#ifndef CFS_CLIENT_DATA_RECALL_RECALL_H
#define CFS_CLIENT_DATA_RECALL_RECALL_H

#include "client/data/passthrough/passthrough.h"

#define CFS_RECALL_BATCH 256u /* files */

/* The calling thread owns the recall between these two. The first one may drop the lock. */
void cfs_recall_begin(struct cfs_data *d);
void cfs_recall_end(struct cfs_data *d);
/* Lowers the lease, if it is above @to. Drops the lock. */
void cfs_recall_lower(struct cfs_data *d, enum cfs_lease_mode to);
/* A whole recall to no lease. False: the lease stays, because a mapping has dirty pages. */
bool cfs_recall_try_end(struct cfs_data *d);
/* Ends it when no other client waits for the file, so that the pages and content may stay. */
void cfs_recall_retire(struct cfs_data *d);
/* A truncation to @size is about to discard the dirty data beyond it, and to ask the server. */
void cfs_recall_note_cut(struct cfs_data *d, uint64_t size);
/* Whether a snapshot that is taken now has neither that data nor the truncation. */
bool cfs_recall_overtook_cut(const struct cfs_data *d);
/* cfs_pages_sweep_shared(), which also copies the large folios that it has to leave behind. */
enum cfs_sweep cfs_recall_sweep_shared(struct cfs_data *d, bool may_decline);
/* Ends the offer, and has the program's descriptors counted in @n_open. May drop the lock. */
void cfs_recall_withdraw(struct cfs_data *d);
/*
 * With more than p.inodes inodes, returns the leases of those closed for longest: the excess and
 * an eighth. The caller holds no lock.
 */
void cfs_recall_excess(struct cfs_data_ctx *g, uint32_t mds);

#endif
