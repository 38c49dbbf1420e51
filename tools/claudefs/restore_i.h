/* SPDX-License-Identifier: MIT */
/*
 * restore_i.h - the parts of `claudefs s3 restore`. Functions return exit codes, after a message.
 *
 *   s3_restore.c      the arguments and the order of the steps
 *   restore_point.c   lists, chooses and downloads recovery points
 *   restore_state.c   turns the image into a state, and finds what the bucket has lost
 *   restore_shards.c  repeats those two for each added shard
 *   restore_owner.c   finds out whether the old cluster is still running
 *   restore_server.c  the state directory and the targets
 */
#ifndef CFS_TOOLS_RESTORE_I_H
#define CFS_TOOLS_RESTORE_I_H

#include "cmd.h"
#include "new_target.h"
#include "s3_bucket.h"
#include "tools/claudefs/s3/s3_verbs.h"
#include "server/config/config.h"
#include "server/member/shard_table.h"
#include "server/s3/manifest.h"

#include <inttypes.h>

#define RESTORE_VERB "s3 restore"
#define restore_fail(...) cmd_fail(CMD_FAIL, RESTORE_VERB, __VA_ARGS__)
#define RESTORE_ID "%016" PRIx64

/* One for each shard. Only that of shard 0 has the arguments, the table and the server. */
struct restore {
	const struct restore *root;
	struct restore *next; /* by shard */
	uint32_t shard;
	char label[12]; /* precedes the ids of its points */
	struct cfs_scoped_bucket scope;
	struct cfs_shard_table table;

	struct cfs_config config;
	uint64_t point_ids[CFS_SHARDS_MAX], size; /* 0: not given */
	bool list, force, json, take_over, no_owner_check;

	struct s3_bucket bucket;
	struct s3_listing points, parts, blobs;
	struct cfs_manifest *manifest;
	uint64_t older_id; /* of the point before it; 0: none */

	uint8_t cluster[16]; /* the new one */
	int state_fd; /* locked; -1: not open */
	char work_dir[PATH_MAX]; /* has the state until it is complete; empty: not made */
	struct cfs_meta *meta;
	uint64_t lost_files, lost_bytes;
	struct cmd_target targets[CFS_NODE_TARGETS_MAX];
	unsigned n_targets;
};

/* restore_point.c */
/* Sets `points` and `parts`, which the others need. */
int restore_find_points(struct restore *r);
void restore_free_listings(struct restore *r);
int restore_list_shard(struct restore *r, json_t *list);
int restore_list_points(struct restore *r);
/* Sets `manifest` and `older_id`. */
int restore_choose_point(struct restore *r);
/* Into the work directory. */
int restore_download(struct restore *r);
const char *restore_point_time(const struct cfs_manifest *m, char text[32]);
json_t *restore_point_json(const struct restore *r, const struct cfs_manifest *m);

/* restore_state.c: opens `meta`. Fails if data is lost, unless `force` is set. */
int restore_make_state(struct restore *r);
/* Fails if the bucket has lost a blob since then. */
int restore_recheck_blobs(struct restore *r);

/* restore_shards.c */
int restore_list_shards(struct restore *r, json_t *list);
/* Sets `table` and `next`. */
int restore_make_shards(struct restore *r);
/* Stores them on the formatted targets, and their new table in `meta`. */
int restore_write_shards(struct restore *r);
void restore_free_shards(struct restore *r);

/* restore_owner.c: fails if the prefix's owner is running. Takes 25 s if it is not. */
int restore_check_owner(struct restore *r);

/* restore_server.c */
/* Checks and locks the state directory and the targets, and chooses `cluster`. */
int restore_prepare_server(struct restore *r);
int restore_make_work_dir(struct restore *r);
/* Closes `meta`, and removes the work directory. */
void restore_drop_work(struct restore *r);
/* Stores `meta` as the journal of @member, and sets that member's target. */
int restore_seed(const struct restore *r, struct cfs_shard_member *member);
/* Formats the targets, and stores all shards. */
int restore_write_targets(struct restore *r);
/* With @rc 0, makes `meta` the server's state. Otherwise undoes what it can. Returns the result. */
int restore_finish_server(struct restore *r, int rc);

#endif
