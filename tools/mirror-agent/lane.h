/* SPDX-License-Identifier: MIT */
/*
 * lane.h - the connections over which a pass visits the members of a tree, one after another.
 *
 * A visit claims both ends, and takes the steps of roles.h until there is none, or until a round has
 * used up its turn. A visit that fails closes only its lane, which side 0 then opens again.
 *
 * A visit that waits for a client or a shard becomes a *straggler*. It keeps its lane and outlasts the
 * pass, and a new lane serves the other members.
 */
#ifndef CFS_MIRROR_LANE_H
#define CFS_MIRROR_LANE_H

#include "tools/mirror-agent/agent.h"
#include "tools/mirror-agent/arrange.h"

#define CFS_LANES_ACTIVE 4u
#define CFS_LANES_MAX 36u /* with stragglers */

struct cfs_lanes;

/* On side 0, for as long as the top's connection. Only its thread calls these. NULL without memory. */
struct cfs_lanes *cfs_lanes_new(struct cfs_agent *agent);
/* Stragglers end by themselves, once the top's tunnel has stopped. */
void cfs_lanes_put(struct cfs_lanes *lanes);

/*
 * Before a survey: notes in @pairs, those of the cycle's previous pass, what the stragglers that have
 * ended did in the cycle that began at @cycle_ms.
 */
void cfs_lanes_collect(struct cfs_lanes *lanes, uint64_t cycle_ms, struct cfs_pair *pairs,
		       size_t n);
/* Visits the pairs that ask for it, and adds to the problems. Fails as in end.h. */
int cfs_lanes_run(struct cfs_lanes *lanes, struct cfs_end *top, uint64_t cycle_ms,
		  struct cfs_arrangement *arrangement, uint64_t *ret_link_bytes);

/* On side 1, after the hello of the top that @end is: serves visits until the tunnel stops. */
void cfs_lane_serve(struct cfs_end *end);

#endif
