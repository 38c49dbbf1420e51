/* SPDX-License-Identifier: MIT */
/*
 * task.h - what side 0 has either site do with the volumes of a tree, during a pass.
 *
 * A task names a volume by its row in that site's own survey, so a peer reaches nothing outside the tree.
 */
#ifndef CFS_MIRROR_TASK_H
#define CFS_MIRROR_TASK_H

#include "tools/mirror-agent/survey.h"

enum cfs_task_kind {
	/* The result is the number of rows, which follow, or 0 if their hash is still `id`. */
	CFS_TASK_SURVEY, /* `flags`: enum cfs_flush */
	/* `flags` of these two: CFS_JOIN_REPLICA and CFS_JOIN_NESTING. */
	CFS_TASK_JOIN, /* makes `row` the member `id`. The result is its orders */
	CFS_TASK_CREATE, /* makes the replica `id` in `row`, named by the text. The result is its root */
	CFS_TASK_RENAME, /* gives `row` the text as its name */
	CFS_TASK_DROP, /* deletes the member `row`. `flags`: 1 is `keeps_all` of drop.h */
	CFS_TASK_FORGET, /* deletes the record of the removal of `row` */
	CFS_TASK_BLAME, /* makes the text the error of `row` */
	CFS_TASK_LOOK_UP, /* the text in the root of `row` */
	/* pass.c carries these out. They have no result. */
	CFS_TASK_ROUND,
	CFS_TASK_CONCLUDE,
	CFS_TASK_SETTINGS, /* `flags`: 1 if the pass has seen all members */
};

/* On the wire, the head is words, and the text ends without its NUL. */
struct cfs_tree_task {
	struct cfs_task_head {
		uint64_t kind; /* enum cfs_task_kind */
		uint64_t row, id, flags;
		/* Of CFS_TASK_CONCLUDE: */
		uint64_t pass_ms, cycle_ms, syncs_done, link_bytes;
	} head;
	char text[CFS_MIRROR_ERROR_MAX];
};

struct cfs_task_result {
	uint64_t error; /* an errno */
	uint64_t value;
};

/* Both sites' surveys, as one agent knows them. Starts as zeros, except for the agent. */
struct cfs_surveys {
	struct cfs_flusher flusher;
	struct cfs_tree_survey of[2]; /* by side */
	uint64_t peer_hash; /* of the rows that side 0 has from side 1; 0 once it has changed them */
};

int cfs_task_send(struct cfs_end *top, const struct cfs_tree_task *task);
int cfs_task_receive(struct cfs_end *top, struct cfs_tree_task *ret_task);

/*
 * On side 0: has @side carry the task out. Returns 0, the task's -errno, or -ECANCELED once the tunnel
 * has stopped. @ret_value may be NULL.
 */
int cfs_task_request(struct cfs_end *top, struct cfs_surveys *surveys, unsigned side,
		     const struct cfs_tree_task *task, uint64_t *ret_value);
/* On side 1: carries it out, and answers. Fails as in end.h. */
int cfs_task_serve(struct cfs_end *top, struct cfs_surveys *surveys,
		   const struct cfs_tree_task *task);

#endif
