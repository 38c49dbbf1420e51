/* SPDX-License-Identifier: MIT */
/*
 * rollback.h - the keys and log records of rollback jobs, since format level 3.
 * docs/internals/volumes.md has the design. Values are little-endian 64-bit words, and then a tail.
 *
 * type           key                  value
 * ROLLBACK       job                  cfs_rollback; the caller's groups as le32
 * ROLLBACK_ITEM  job, kind (8), a, b  see enum cfs_rollback_item
 * ACCESS         inode                never live. An OLD record of it says that the inode's owner, mode
 *                                     or an xattr outside `user.` has changed after that snapshot
 */
#ifndef CFS_SERVER_META_ROLLBACK_ROLLBACK_H
#define CFS_SERVER_META_ROLLBACK_ROLLBACK_H

#include "server/meta/meta.h"

#include <claudefs/wire_rollback.h>

/* Performs one action, with keys and recalls. ESTALE: the state calls for another one by now. */
#define CFS_LOG_ROLLBACK 0x1029u
struct cfs_rollback_record { /* followed by the action's names */
	cfs_le64 from, to; /* as in a RENAME or LINK; equal for other actions */
	cfs_le64 job, index;
};
_Static_assert(sizeof(struct cfs_rollback_record) == 32, "cfs_rollback_record");

#define CFS_ROLLBACK_ACTIONS_MAX 128u /* of one round */

enum cfs_rollback_phase : uint32_t {
	CFS_ROLLBACK_MARK,
	CFS_ROLLBACK_WALK,
	CFS_ROLLBACK_FINISH,
	CFS_ROLLBACK_CLEAN,
	CFS_ROLLBACK_DONE,
	CFS_ROLLBACK_EXPIRING, /* its next step deletes it */
};

struct cfs_rollback {
	uint64_t phase; /* enum cfs_rollback_phase */
	uint64_t status;
	uint64_t volume, top, source; /* the live directory, and that of the snapshot */
	uint64_t named; /* it restores one entry of them */
	uint64_t epoch, backup;
	uint64_t uid, gid, privileged;
	uint64_t pass, progress, again; /* the latter two: of this pass */
	uint64_t dirs; /* in the queue */
	/* MARK: an inode, and a directory of its names. Later: a place in the queue, and in that. */
	uint64_t cursor, at;
	uint64_t in_names, scans; /* the marks are done; all names are examined */
	uint64_t bytes, inodes, misses, examined;
};
_Static_assert(sizeof(struct cfs_rollback) == 184, "cfs_rollback");

/* "Saved" inodes are the snapshot's. */
enum cfs_rollback_item {
	CFS_ROLLBACK_MISS, /* index: cfs_rollback_miss, the name. The only kind that outlasts CLEAN */
	CFS_ROLLBACK_NAME, /* 0: the name of a named job */
	CFS_ROLLBACK_MARKED, /* saved directory, child: nothing. It has changed, or something below */
	CFS_ROLLBACK_QUEUED, /* index: cfs_rollback_dir, its name */
	CFS_ROLLBACK_VISITED, /* live directory: the last pass that has queued it */
	CFS_ROLLBACK_ACTION, /* index: cfs_rollback_action, its names */
	CFS_ROLLBACK_PLACED, /* saved inode: the live inode that stands for it */
	CFS_ROLLBACK_CLAIMED, /* live inode: cfs_rollback_claim */
	CFS_ROLLBACK_STRAY, /* live file: a directory; a name there that the snapshot does not give it */
	CFS_ROLLBACK_ITEMS,
};

struct cfs_rollback_miss {
	uint64_t dir, status;
};

struct cfs_rollback_pair {
	uint64_t saved; /* 0: the snapshot lacks the directory */
	uint64_t live;
};

struct cfs_rollback_dir {
	struct cfs_rollback_pair self, parent;
	uint64_t depth;
};

struct cfs_rollback_claim {
	uint64_t created; /* by the job */
	uint64_t written; /* the job has restored data up to `offset`, which left the data `version` */
	uint64_t version, offset;
};

enum cfs_rollback_target {
	CFS_ROLLBACK_ENTRY, /* a name */
	CFS_ROLLBACK_FILE, /* a changed file, whatever its name in the directory is */
	CFS_ROLLBACK_SELF, /* the directory's own attributes, after its entries */
	CFS_ROLLBACK_EMPTIED, /* the name of a directory whose entries have been removed */
};

struct cfs_rollback_place {
	struct cfs_rollback_pair dir;
	uint64_t depth;
	uint64_t target; /* enum cfs_rollback_target */
	uint64_t file;
};

enum cfs_rollback_verb : uint32_t {
	CFS_ROLLBACK_KEEP,
	CFS_ROLLBACK_ENTER, /* only queues a directory */
	CFS_ROLLBACK_REMOVE,
	CFS_ROLLBACK_CREATE,
	CFS_ROLLBACK_MOVE,
	CFS_ROLLBACK_LINK,
	CFS_ROLLBACK_UPDATE,
};

struct cfs_rollback_change {
	uint64_t verb; /* enum cfs_rollback_verb */
	uint64_t saved, live; /* the inode to restore, and the one that stands for it */
	uint64_t occupant; /* has the name, and loses it */
	uint64_t from; /* the directory that a MOVE takes it from */
	/* The names: of the place, in `from`, and the occupant's new one unless it is removed. */
	uint64_t name_len, from_len, aside_len;
};

struct cfs_rollback_action {
	struct cfs_rollback_place place;
	struct cfs_rollback_change change;
	uint64_t tries;
};
_Static_assert(sizeof(struct cfs_rollback_action) == 112, "cfs_rollback_action");

/* The first job at or after *id. */
bool cfs_meta_next_rollback(struct cfs_meta *m, uint64_t *id, struct cfs_rollback *ret);

typedef void cfs_rollback_record_fn(void *arg, const void *body, uint32_t len);
/* Reports the body of a CFS_LOG_ROLLBACK for each action that the job's last step has left. */
void cfs_meta_rollback_actions(struct cfs_meta *m, uint64_t job, cfs_rollback_record_fn *fn,
			       void *arg);

#endif
