/* SPDX-License-Identifier: MIT */
/*
 * readers.h - which server reads a part of a file, or of a blob, from the bucket. No I/O.
 *
 * It is rendezvous hashing over the nodes that are up. The map does not say which of them have a
 * bucket: one that has none, or is of an earlier release, refuses, and is left out for a minute.
 * All nodes so arrive at the same server for a key.
 */
#ifndef CFS_SERVER_S3_READ_READERS_H
#define CFS_SERVER_S3_READ_READERS_H

#include "placement/map.h"

enum cfs_reader_role {
	CFS_READER_METADATA, /* only metadata servers */
	CFS_READER_OF_FILE, /* those, and the others that have not refused */
	CFS_READER_OF_BLOB, /* all that have not refused */
};

/* Starts zeroed. The arrays are by index in the map. */
struct cfs_readers {
	uint64_t epoch;
	bool up[CFS_MAP_NODES_MAX];
	struct {
		uint32_t id;
		uint64_t until_ns;
	} refusals[CFS_MAP_NODES_MAX];
};

/* NULL if there is none, or no map. */
const struct cfs_map_node *cfs_readers_choose(struct cfs_readers *readers,
					      const struct cfs_map *map, enum cfs_reader_role role,
					      uint64_t key, uint64_t now_ns);
void cfs_readers_refused(struct cfs_readers *readers, const struct cfs_map *map, uint32_t node_id,
			 uint64_t now_ns);

#endif
