/* SPDX-License-Identifier: MIT */
/*
 * screen.h - SHARD_SCREEN: a shard's leader checks its own objects of a group.
 * Like SHARD_OBJECTS it lists a batch, but it probes the group's targets itself, and only counts
 * the objects that are good on all of them. That spreads the scans over the shards.
 */
#ifndef CFS_SERVER_RECOVERY_SCREEN_H
#define CFS_SERVER_RECOVERY_SCREEN_H

#include "server/recovery/owners.h"

#define CFS_SCREEN_PAUSE_MAX_MS 10000u

struct cfs_screen_req {
	struct cfs_objects_req list;
	cfs_le64 epoch; /* for the probes */
	cfs_le32 slots; /* a bit for each to probe. 0: all objects count as good, and none is read */
	cfs_le32 targets[CFS_EC_WIDTH_MAX]; /* by slot */
};
_Static_assert(sizeof(struct cfs_screen_req) == 80, "cfs_screen_req");

struct cfs_screen_rep {
	cfs_le32 good;
	cfs_le32 pause_ms; /* before the next request, for the budget of the shard's server */
	struct cfs_objects_rep rest; /* the others, and those that are staged or were not probed */
};

/* A request without `slots`. Return: 0 or -errno. */
int cfs_screen_tally(struct cfs_meta *meta, uint32_t pg, struct cfs_screen_rep *ret);
/* The shard's side. */
void cfs_screen_serve(const struct cfs_host *host, struct cfs_meta *meta, struct cfs_caller *caller,
		      const struct cfs_msg *msg);
/* The body of a successful, well-formed reply; else NULL. Accepts NULL. */
const struct cfs_screen_rep *cfs_screen_reply(const struct cfs_msg *reply);

#endif
