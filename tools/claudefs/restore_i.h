/* SPDX-License-Identifier: MIT */
/*
 * restore_i.h - the parts of `claudefs s3 restore`. Functions return exit codes, after a message.
 *
 *   s3_restore.c      the arguments and the order of the steps
 *   restore_point.c   lists, chooses and downloads recovery points
 *   restore_state.c   turns the image into a state, and finds what the bucket has lost
 *   restore_owner.c   finds out whether the old cluster is still running
 *   restore_server.c  the state directory and the targets
 */
#ifndef CFS_TOOLS_RESTORE_I_H
#define CFS_TOOLS_RESTORE_I_H

#include "cmd.h"
#include "new_target.h"
#include "s3_bucket.h"
#include "s3_verbs.h"
#include "server/config/config.h"
#include "server/s3/manifest.h"

#include <inttypes.h>

#define RESTORE_VERB "s3 restore"
#define restore_fail(...) cmd_fail(CMD_FAIL, RESTORE_VERB, __VA_ARGS__)
#define RESTORE_ID "%016" PRIx64

struct restore {
	struct cfs_config config;
	uint64_t point_id, size; /* 0: not given */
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

/* restore_point.c; both need `points` and `parts` */
int restore_list_points(struct restore *r);
/* Sets `manifest` and `older_id`. */
int restore_choose_point(struct restore *r);
/* Into the work directory. */
int restore_download(struct restore *r);
const char *restore_point_time(const struct cfs_manifest *m, char text[32]);
json_t *restore_point_json(const struct cfs_manifest *m);

/* restore_state.c: opens `meta`. Fails if data is lost, unless `force` is set. */
int restore_make_state(struct restore *r);
/* Fails if the bucket has lost a blob since then. */
int restore_recheck_blobs(struct restore *r);

/* restore_owner.c: fails if the prefix's owner is running. Takes 25 s if it is not. */
int restore_check_owner(struct restore *r);

/* restore_server.c */
/* Checks and locks the state directory and the targets, and chooses `cluster`. */
int restore_prepare_server(struct restore *r);
/* Formats the targets, and stores `meta` in the first one. */
int restore_write_targets(struct restore *r);
/* With @rc 0, makes `meta` the server's state. Otherwise undoes what it can. Returns the result. */
int restore_finish_server(struct restore *r, int rc);

#endif
