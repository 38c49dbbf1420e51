/* SPDX-License-Identifier: MIT */
/* wire_atime.h - reports of file accesses, from format level 4 (docs/internals/time.md). */
#ifndef CLAUDEFS_WIRE_ATIME_H
#define CLAUDEFS_WIRE_ATIME_H

#include <claudefs/wire.h>
#include <stdbool.h>

#define CFS_FEAT_ATIMES (1ull << 26) /* the server would record this client's accesses */
#define CFS_HELLO_ATIMES (1u << 15) /* the client reports them, and accepts cfs_atime_clock */
#define CFS_OPEN_NOATIME 16u /* this OPEN is no access */

/*
 * The body is an array of cfs_atime_item, as the client knew the files. It takes no slot. An empty
 * reply means that some access times have been stored, and that the client should ask again. The
 * final reply is the same array as the server knows it, with zeros for each file that it ignores.
 */
#define CFS_OP_ATIMES 154

#define CFS_ATIME_ITEMS_MAX 2048u
#define CFS_ATIME_CHANGE_UNKNOWN UINT64_MAX
/* An older access time moves. The rest of a day is left for clients to notice and report that. */
#define CFS_ATIME_STALE_S INT64_C(82800)

struct cfs_atime_item {
	cfs_le64 ino, change;
	struct cfs_time atime;
};
_Static_assert(sizeof(struct cfs_atime_item) == 32, "cfs_atime_item");

/* Follows the grant in a heartbeat's reply, if the leader records the client's accesses. */
struct cfs_atime_clock {
	cfs_le64 now_s; /* the leader's wall time */
	cfs_le64 since_s; /* when the shard began to record */
};
_Static_assert(sizeof(struct cfs_atime_clock) == 16, "cfs_atime_clock");

static inline bool cfs_atime_is_stale(struct cfs_time atime, int64_t now_s)
{
	return (int64_t)cfs_le64_to_cpu(atime.sec) < now_s - CFS_ATIME_STALE_S;
}

#endif
