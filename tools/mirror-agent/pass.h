/* SPDX-License-Identifier: MIT */
/*
 * pass.h - what the agents of a tree do in place of a round.
 *
 * Side 0 has both sites surveyed, arranges the members, visits those that need it, and then has the
 * top's own round carried out if that has changed. A large round spans several passes. A *cycle* lasts
 * until every volume has been brought up to its start, and is what a sync waits for.
 */
#ifndef CFS_MIRROR_PASS_H
#define CFS_MIRROR_PASS_H

#include "tools/mirror-agent/agent.h"
#include "tools/mirror-agent/arrange.h"

/* Lasts as long as the top's connection. Starts as zeros, except for the agent. */
struct cfs_tree {
	struct cfs_surveys surveys;
	bool restarts; /* after `sync --restart`, the next pass deletes all previous points */
	/* On side 0: */
	struct cfs_lanes *lanes; /* from the first pass on */
	struct cfs_cycle {
		bool is_open, frozen, marked;
		bool flushed; /* what was written before it began shows in the surveys */
		bool top_began, top_current;
		uint64_t start_ms;
		uint64_t syncs[2]; /* asked before it began, by side */
		struct cfs_pair *pairs; /* of its previous pass */
		size_t n_pairs;
	} cycle;
	uint64_t full_ms; /* when the last pass began that visited all changed members */
	uint64_t flush_ms; /* the same for the last one that began a flush */
	uint64_t idle_ms; /* members without changes have all that was written before; 0: unknown */
	unsigned sync_cycles; /* complete ones after which a sync has gone on waiting */
	bool is_flushing; /* as of the last survey */
	bool has_retried; /* the previous pass has had problems too */
};

/* On both sides, for the top's CFS_STEP_SEND or CFS_STEP_RECEIVE. Fails as in end.h. */
int cfs_pass_run(struct cfs_end *top, struct cfs_tree *tree, struct cfs_agent_step round);
void cfs_tree_release(struct cfs_tree *tree);

#endif
