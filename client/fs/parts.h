/* SPDX-License-Identifier: MIT */
/* parts.h - creates, starts and ends the modules of a client, from the session up to fs.h. */
#ifndef CFS_CLIENT_PARTS_H
#define CFS_CLIENT_PARTS_H

#include "client/core/client.h"
#include "client/fs/front.h"

/* Each module owns its state. This structure only lets the modules find it. */
struct cfs_fs {
	const struct cfs_front_ops *front;
	struct cfs_upward_ops upward;
	struct cfs_inodes *inodes;
	struct cfs_open_files *files;
	struct cfs_orphans *orphans;
	struct cfs_locks *locks;
	struct cfs_locallocks *locallocks;
	struct cfs_owed_locks *owed;
	struct cfs_statfs_cache *statfs;
	struct cfs_intents *intents; /* NULL in a client that is durable in every volume */
	struct cfs_prefetch *prefetch;
	struct cfs_busy_dirs *busy_dirs;
	struct cfs_memo *memo;
	struct cfs_atime_queues *atimes;
	int64_t atime_sweep_s; /* atime.c: when it last swept */
	struct cfs_fhtab *fhtab; /* the open files that the front end has */
	bool has_syncfs; /* the front end passes on syncfs(2) and waits for the unmount */
	bool leaves_locks; /* atomic: it sends no more unlocks (claudefs_leave_locks()) */
	bool waits_hold_threads; /* each wait for a lock keeps a thread of the front end */
	void (*deadline_changed)(struct cfs_client *c);
	uint32_t breaks_pending[CFS_SHARDS_MAX]; /* atomic; breaks.c */
	pthread_mutex_t recalls_lock;
	struct cfs_list recalls[CFS_SHARDS_MAX]; /* breaks.c: unanswered ones of data, oldest first */
};

static inline const struct cfs_front_ops *cfs_front(const struct cfs_client *c)
{
	return c->fs->front;
}

struct cfs_fs_params {
	const struct cfs_front_ops *front;
	struct cfs_bpf_gate *gate; /* borrowed until cfs_fs_destroy() */
	/* As in struct cfs_upward_ops, for layers above this one. Either may be NULL. */
	void (*session_changed)(struct cfs_mds *m);
	void (*deadline_changed)(struct cfs_client *c);
};

/* Returns 0 or -errno. The data path is started separately (data.h). */
int cfs_fs_assemble(const struct cfs_client_opts *opts, const struct cfs_fs_params *params,
		    struct cfs_client **ret_c);
/* Opens the session and starts the threads. On failure @err holds one line. */
int cfs_fs_start(struct cfs_client *c, char *err, size_t err_size);
/* Closes the session and joins the threads. The data path must have stopped. */
void cfs_fs_stop(struct cfs_client *c);
void cfs_fs_destroy(struct cfs_client *c);

#endif
