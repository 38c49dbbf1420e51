/* SPDX-License-Identifier: MIT */
/*
 * watch.h - does the server still have its targets' devices? A drive may be pulled, and put back.
 *
 * A device that is gone, or was not there at the start, makes its target degraded: it is named once, its objects cannot be
 * read, clients write new ones to other targets. When one is back, who watches is told, and opens them all anew.
 */
#ifndef CFS_SERVER_WATCH_H
#define CFS_SERVER_WATCH_H

#include "base/clock.h"
#include "server/node/node.h"

struct cfs_watch {
	struct cfs_clock *clock;
	const struct cfs_node_target *targets;	/* borrowed */
	unsigned n_targets;
	void (*back)(void *arg);		/* one that was gone can be opened again; called once */
	void *arg;
	/* private */
	struct cfs_timer timer;
	bool gone[CFS_NODE_TARGETS_MAX];
};

/* the fields above "private" are set; looks once a second */
void cfs_watch_start(struct cfs_watch *w);
void cfs_watch_stop(struct cfs_watch *w);	/* also one that never started */
/* is there a device of this name? Blocking, short */
bool cfs_watch_present(const char *path);

#endif
