/* SPDX-License-Identifier: MIT */
/*
 * lane.h - the connections over which a pass visits the members of a tree, one after another.
 *
 * A visit claims both ends, and takes the steps of roles.h until there is none, or until a round has
 * used up its turn. A visit that fails closes only its lane, which side 0 then opens again.
 */
#ifndef CFS_MIRROR_LANE_H
#define CFS_MIRROR_LANE_H

#include "tools/mirror-agent/agent.h"
#include "tools/mirror-agent/arrange.h"

#define CFS_LANES_MAX 4u

/* On side 0: visits the pairs that ask for it, and adds to the problems. Fails as in end.h. */
int cfs_lanes_run(struct cfs_end *top, const struct cfs_agent *agent,
		  struct cfs_arrangement *arrangement, uint64_t *ret_link_bytes);
/* On side 1, after the hello of the top that @end is: serves visits until the tunnel stops. */
void cfs_lane_serve(struct cfs_end *end);

#endif
