/* SPDX-License-Identifier: MIT */
/* roles.h - decides from the roles of both ends what an end does next. It has no side effects. */
#ifndef CFS_MIRROR_ROLES_H
#define CFS_MIRROR_ROLES_H

#include <claudefs/wire_mirror.h>

#define CFS_AGENT_FEATURES 0xfu /* those of release 0.5, which every peer must have */
#define CFS_AGENT_LEVEL_6 0x10u /* the agent knows that format level, and its cluster is at it */

static inline bool cfs_roles_at_level_6(const struct cfs_mirror *a, const struct cfs_mirror *b)
{
	return a->agent & b->agent & CFS_AGENT_LEVEL_6;
}

/* What the agents exchange, as words. */
struct cfs_end_state {
	struct cfs_mirror mirror; /* its `agent` has the sender's CFS_AGENT_FEATURES */
	uint64_t due; /* a primary's interval has passed */
	uint64_t caught_up; /* a primary's final round would be short */
	uint64_t config_hash;
	uint64_t held; /* side 0 is backing off for as long as cfs_roles_requests() has this value */
};

enum cfs_agent_step_kind {
	CFS_STEP_WAIT,
	CFS_STEP_CONFLICT,
	CFS_STEP_REVERT,
	CFS_STEP_RESTARTED, /* clear CFS_ORDER_RESTART */
	CFS_STEP_ADVANCE,
	CFS_STEP_SEND, /* always together with the peer's CFS_STEP_RECEIVE */
	CFS_STEP_RECEIVE,
	CFS_STEP_FREEZE,
	CFS_STEP_THAW,
	CFS_STEP_HAND_OVER,
	CFS_STEP_TAKE_OVER,
	CFS_STEP_YIELD,
};

struct cfs_agent_step {
	enum cfs_agent_step_kind kind;
	uint64_t serial; /* the point that it concerns; 0 for a new round */
	const char *conflict; /* static text */
	bool planned; /* of a FREEZE: for a promotion, which must lose nothing */
	bool renews; /* of a YIELD: it follows a move or a restore, and gives up nothing */
};

struct cfs_agent_step cfs_roles_decide(const struct cfs_end_state *own,
				       const struct cfs_end_state *peer);

/* A digest of what administrators have asked of one end. */
uint64_t cfs_roles_end_requests(const struct cfs_end_state *end);

/* The same for both ends, in either order. Never 0. */
static inline uint64_t cfs_roles_requests(const struct cfs_end_state *a,
					  const struct cfs_end_state *b)
{
	return (cfs_roles_end_requests(a) ^ cfs_roles_end_requests(b)) | 1;
}

#endif
