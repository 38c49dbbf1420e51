/* SPDX-License-Identifier: MIT */
/*
 * extents_i.h - what the server has stored of an inode. Valid while a lease is held; without one,
 * @map is empty.
 *
 * Locking: d->lock, without exception. Whoever fetches extents or objects with the lock dropped
 * compares @content_seq afterwards (cfs_data_seqs_match()), and caches nothing if it has changed.
 *
 * Writers: whoever learns that the server's state has changed. Unless it only adds to @map what a
 * reply has shown, it advances @content_seq.
 *   lease/data_lease.c      replies to OPEN and EXTENTS
 *   writeback/              COMMITs, written-through writes and a damaged cache file
 *   data_write.c            truncation, and changes that the server made for this client
 *   data_read.c             an object that no target has any more
 *   cachefile/              a lease begins or ends; data_content.c resets the content
 * Only cfs_data_server_has() writes @alloc.
 */
#ifndef CFS_CLIENT_DATA_EXTENTS_I_H
#define CFS_CLIENT_DATA_EXTENTS_I_H

#include "client/data/extents/extcache.h"

struct cfs_data_extents {
	struct cfs_extcache map;
	uint64_t srv_size; /* committed for sure, with zeros beyond it; at most meta.size */
	uint64_t alloc; /* bytes that the server holds, as far as known */
	uint32_t content_seq;
	bool inline_srv; /* the server has the data inside the inode, and no extents */
};

#endif
