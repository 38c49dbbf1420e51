/* SPDX-License-Identifier: MIT */
/*
 * objects.h - the object table: every object of a shard's files, ordered by placement group.
 *
 * An entry exists from the COMMIT or RELOCATE that brings the object in, staged or not, until
 * CFS_LOG_DEAD_DONE. Recovery reads one group without scanning extents, and garbage collection
 * classifies a stored object with one lookup.
 */
#ifndef CFS_SERVER_META_OBJECTS_H
#define CFS_SERVER_META_OBJECTS_H

#include "server/meta/meta.h"
#include "server/meta/tier/tier.h"

struct cfs_object {
	struct cfs_oid oid;
	uint32_t len;
};

enum cfs_object_state {
	CFS_OBJECT_LIVE, /* an extent refers to it, and it belongs on flash */
	CFS_OBJECT_EVICTED, /* it is in S3, and any copy on flash is left over */
	CFS_OBJECT_DEAD, /* the leader sees to its copies: it deletes or promotes it */
	CFS_OBJECT_PENDING, /* not in the table, but it must be kept */
	CFS_OBJECT_GARBAGE, /* no file has it, and none ever will */
};

/*
 * False until a state from before version 7 has been indexed. A state without objects is ready at
 * once, so a new replica that replays an old log is ready, then not ready, then ready for good.
 */
bool cfs_meta_objects_ready(struct cfs_meta *m);

/**
 * cfs_meta_objects_after() - list the next CFS_OBJECT_LIVE objects of placement group @pg.
 * @cursor: zeros for the start; advanced past the entries that were examined
 * @max: the most entries to examine, and the size of @ret
 * @ret_end: the group has no further entry. A count of 0 alone does not mean that.
 * Return: the count, or -errno. The list is incomplete until cfs_meta_objects_ready().
 */
int cfs_meta_objects_after(struct cfs_meta *m, uint32_t pg, struct cfs_oid *cursor,
			   struct cfs_object *ret, unsigned max, bool *ret_end);

struct cfs_object_info {
	enum cfs_object_state state;
	bool referenced; /* an extent refers to this very id, so `entry` is valid */
	bool is_doubtful; /* it is DEAD, but one wrong bit could have made it so */
	struct cfs_tier_object entry;
};

/*
 * The one answer to "is this object live?", for recovery, purging and the S3 tier. Return: 0 or -errno.
 *
 * An erasure-coded fragment has the state of its object. Never GARBAGE for a checkpoint object, for
 * an owner of another shard, after a read error, or before the table is ready.
 */
int cfs_meta_object(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_object_info *ret);
/* Its `state` alone. */
enum cfs_object_state cfs_meta_object_state(struct cfs_meta *m, const struct cfs_oid *oid);

/* O(1) */
uint64_t cfs_meta_objects_live(struct cfs_meta *m);

#endif
