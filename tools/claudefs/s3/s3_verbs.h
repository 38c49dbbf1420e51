/* SPDX-License-Identifier: MIT */
/* s3_verbs.h - what the parts of `claudefs s3` share. Functions return exit codes. */
#ifndef CFS_TOOLS_S3_VERBS_H
#define CFS_TOOLS_S3_VERBS_H

#include "client/mount/mount.h"

#include <claudefs/wire_s3.h>
#include <jansson.h>
#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#define S3_STALL_SECONDS 120u /* without progress, after which a command gives up */
#define S3_UPLOAD_SECONDS 900u /* the same while the leader has uploads under way */
#define S3_POLL_US 100000u

struct s3_cluster {
	char server[512];
	char others[CFS_MOUNT_SERVERS_MAX][256]; /* of the mount, in case that one fails */
	unsigned n_others;
	char mount[PATH_MAX]; /* empty if it was named by a server */
	dev_t device;
};

/* s3_cluster.c: finds a server that answers, by a path in a mount. */
int s3_find_mount(const char *name, struct s3_cluster *ret);
/* The same, but a name without a slash that is no file is HOST[:PORT]. */
int s3_find_cluster(const char *name, struct s3_cluster *ret);
/* Makes what was written to the mount durable, if there is a mount. */
int s3_sync(const struct s3_cluster *cluster);
int s3_call(const struct s3_cluster *cluster, const struct cfs_s3_req *req, size_t len,
	    json_t **ret_reply);
/* For `index` of a command's first request. */
cfs_le64 s3_command_id(size_t paths);

/* Draws a bar on a terminal while `pending` falls. */
struct s3_progress {
	uint64_t start_ns, moved_ns, active_ns, total, pending;
};
/* False once nothing has changed for too long. */
bool s3_progress(struct s3_progress *p, uint64_t pending_bytes, bool uploading);
void s3_progress_end(const struct s3_progress *p);

static inline uint64_t s3_number(const json_t *object, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(object, key));
}

/* s3_files.c: CFS_S3_WHERE and the actions after it, on files and trees up to a NULL. */
int s3_files(enum cfs_s3_action action, char *const *paths, bool json);
/* Of the part of a tree on its own shard; 0 without a tier. False if the leader does not tell this caller. */
bool s3_evicted_bytes(const char *path, uint64_t *ret_bytes);

/* s3_restore.c: @argv starts with "restore". */
int s3_restore(int argc, char **argv);

#endif
