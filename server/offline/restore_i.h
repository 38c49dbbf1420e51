/* SPDX-License-Identifier: MIT */
/*
 * restore_i.h - restores a server from its bucket. Results are as in offline.h.
 *
 *   restore.c         the order of the steps
 *   restore_point.c   lists, chooses and downloads recovery points
 *   restore_state.c   turns the image into a state, and finds what the bucket has lost
 *   restore_shards.c  repeats those two for each added shard
 *   restore_owner.c   finds out whether the old cluster is still running
 *   restore_server.c  the state directory and the targets
 */
#ifndef CFS_SERVER_OFFLINE_RESTORE_I_H
#define CFS_SERVER_OFFLINE_RESTORE_I_H

#include "server/offline/s3_bucket.h"
#include "server/member/shard_table.h"
#include "server/offline/console.h"
#include "server/s3/manifest.h"

#include <inttypes.h>
#include <stdio.h>

#define restore_fail(r, ...) cfs_console_fail((r)->params->console, __VA_ARGS__)
#define RESTORE_ID "%016" PRIx64

/* One for each shard. Only that of shard 0 has the table and the server. */
struct cfs_restore {
	const struct cfs_restore_params *params;
	const struct cfs_restore *root;
	struct cfs_restore *next; /* by shard */
	uint32_t shard;
	char label[12]; /* precedes the ids of its points */
	struct cfs_scoped_bucket scope;
	struct cfs_shard_table table;

	struct cfs_s3_bucket bucket;
	struct cfs_s3_listing points, parts, blobs;
	struct cfs_manifest *manifest;
	uint64_t older_id; /* of the point before it; 0: none */

	uint8_t cluster[16]; /* the new one */
	int state_fd; /* locked; -1: not open */
	char work_dir[PATH_MAX]; /* has the state until it is complete; empty: not made */
	struct cfs_meta *meta;
	uint64_t lost_files, lost_bytes;
	struct cfs_new_target targets[CFS_NODE_TARGETS_MAX];
	unsigned n_targets;
};

/* restore_point.c */
/* Sets `points` and `parts`, which the others need. */
int cfs_restore_find_points(struct cfs_restore *r);
void cfs_restore_free_listings(struct cfs_restore *r);
int cfs_restore_list_shard(struct cfs_restore *r, cfs_restore_point_fn *found, void *arg);
/* Sets `manifest` and `older_id`. */
int cfs_restore_choose_point(struct cfs_restore *r);
/* Into the work directory. */
int cfs_restore_download(struct cfs_restore *r);
struct cfs_restore_point cfs_restore_describe(const struct cfs_restore *r,
					      const struct cfs_manifest *m);

/* restore_state.c: opens `meta`. Fails if data is lost, unless `force` is set. */
int cfs_restore_make_state(struct cfs_restore *r);
/* Fails if the bucket has lost a blob since then. */
int cfs_restore_recheck_blobs(struct cfs_restore *r);

/* restore_shards.c */
int cfs_restore_list_shards(struct cfs_restore *r, cfs_restore_point_fn *found, void *arg);
/* Sets `table` and `next`. */
int cfs_restore_make_shards(struct cfs_restore *r);
/* Stores them on the formatted targets, and their new table in `meta`. */
int cfs_restore_write_shards(struct cfs_restore *r);
void cfs_restore_free_shards(struct cfs_restore *r);

/* restore_owner.c: fails if the prefix's owner is running. Takes 25 s if it is not. */
int cfs_restore_check_owner(struct cfs_restore *r);

/* restore_server.c */
/* Checks and locks the state directory and the targets, and chooses `cluster`. */
int cfs_restore_prepare_server(struct cfs_restore *r);
int cfs_restore_make_work_dir(struct cfs_restore *r);
/* Closes `meta`, and removes the work directory. */
void cfs_restore_drop_work(struct cfs_restore *r);
/* Stores `meta` as the journal of @member, and sets that member's target. */
int cfs_restore_seed(const struct cfs_restore *r, struct cfs_shard_member *member);
/* Formats the targets, and stores all shards. */
int cfs_restore_write_targets(struct cfs_restore *r);
/* With @rc 0, makes `meta` the server's state. Otherwise undoes what it can. Returns the result. */
int cfs_restore_finish_server(struct cfs_restore *r, int rc);

#endif
