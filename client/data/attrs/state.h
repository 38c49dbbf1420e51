/* SPDX-License-Identifier: MIT */
/* state.h - an inode's attributes and extents. Only this folder names the state. */
#ifndef CFS_CLIENT_DATA_ATTRS_STATE_H
#define CFS_CLIENT_DATA_ATTRS_STATE_H

#include "client/data/extents/extcache.h"
#include "placement/map.h"

/* What the server has stored, as far as it is known. Other parts may read it. */
struct cfs_stored_file {
	struct cfs_extcache map;
	uint64_t size; /* committed for sure, with zeros beyond it; at most the local size */
	uint64_t doubtful_size; /* what a COMMIT of unknown outcome may have made it */
	uint64_t alloc, gen, change;
	uint32_t flags; /* CFS_IF_* */
	uint32_t seq; /* counts its changes, which void the replies that are on their way */
	enum cfs_pool_id pool; /* the layout of new data */
	bool is_inline; /* the data is inside the inode, and there are no extents */
	bool needs_extent; /* the next write-back must move that data to an extent */
};

enum cfs_attrs_source {
	CFS_ATTRS_STORED,
	CFS_ATTRS_OWN, /* the times are newer than those of other clients */
	CFS_ATTRS_DIRTY, /* and the size or times are yet to be committed */
};

/* A write ends the set-id bits and capabilities. */
enum cfs_privileges { CFS_PRIVS_KEPT, CFS_PRIVS_KILL_PENDING, CFS_PRIVS_KILLED };

struct cfs_data_attrs {
	struct cfs_stored_file stored;
	uint64_t size;
	struct cfs_time mtime, ctime;
	struct cfs_time sent_ctime, doubtful_ctime; /* of the last COMMIT, and the last given up */
	uint64_t pool_change, size_change; /* the counters of the newest replies that gave these */
	enum cfs_attrs_source source : 8;
	enum cfs_privileges privileges : 8;
	bool gone; /* the inode no longer exists */
	bool truncating; /* a SETATTR of the size is on its way */
	int n_resizing; /* size changes in progress, of any kind */
};

#endif
