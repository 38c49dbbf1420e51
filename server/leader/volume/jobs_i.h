/* SPDX-License-Identifier: MIT */
/* jobs_i.h - what the lanes of the leader's background work share. jobs.c runs them. */
#ifndef CFS_SERVER_LEADER_VOLUME_JOBS_I_H
#define CFS_SERVER_LEADER_VOLUME_JOBS_I_H

#include "base/limit.h"
#include "server/leader/volume/junction.h"
#include "server/meta/junction/message.h"
#include "server/meta/cover/cover.h"

CFS_LIMIT(JOBS_LOOKS_MAX, 64u, 1); /* jobs, schedules or volumes that one round examines */
#define JOBS_CUTS_MAX 16u /* snapshots that a lane takes or deletes at a time */

struct lane {
	unsigned busy; /* records in progress */
	unsigned slack; /* a round may start while no more than these are */
	bool fresh; /* a tick has passed or a record has succeeded since its last pass began */
	bool resting; /* until the next tick */
	bool stirred; /* it had work or a kick since its cursor was at the start */
	uint64_t turn; /* in which it last started a record */
	uint64_t cursor, subcursor;
	uint64_t last; /* of this pass over deleted snapshots, so that new ones cannot prolong it */
};

/* The record waits on the run list, so these may be called in the middle of a listing. */
void jobs_submit(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len);
void jobs_step(struct cfs_shard *s, enum cfs_step_kind kind, uint64_t id, uint64_t value);
/* @arg is the shard. */
cfs_removable_fn jobs_unlink;

/* Starts a round of a lane. True if the lane has more to examine. */
typedef bool lane_fn(struct cfs_shard *s, struct lane *lane);

/* ---- rollback.c ---- */

lane_fn rollback_run;
bool rollback_has_work(struct cfs_meta *meta);

/* ---- schedule.c ---- */

lane_fn schedule_run;

/* ---- cover.c ---- */

struct cover_work {
	struct cfs_cover_id id; /* whose volumes the lane's cursor passes over */
	bool dropping;
	bool found; /* that pass has had work */
	struct cover_peer {
		uint64_t epoch, sent_ns; /* of the last request */
		bool dropping;
	} peers[CFS_SHARDS_MAX];
};

lane_fn cover_run;
/* For the cover lane, at any time. False if it has no room. */
bool jobs_enter_covers(struct cfs_shard *s);
struct cover_work *jobs_cover_work(struct cfs_shard *s);

/* ---- trash.c ---- */

lane_fn trash_run;

#endif
