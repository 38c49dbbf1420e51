// SPDX-License-Identifier: MIT
/* atime_state.c - see atime_state.h. */
#include "client/mount/atime_state.h"

#include "client/fs/atime/atime.h"
#include "client/mount/mount.h"
#include "client/mount/state.h"

#include <jansson.h>
#include <stdio.h>

/* Why accesses are not recorded, or NULL. */
static const char *obstacle(struct cfs_client *c)
{
	if (cfs_client_reports_atimes(c))
		return NULL;
	if (c->mount->shows_snapshot)
		return "the mount shows a snapshot";
	return "it was mounted with noatime";
}

void cfs_mount_atime_warn(struct cfs_client *c, const struct cfs_mount_opts *o)
{
	const char *why = obstacle(c);

	if (why && o->atime >= CFS_MOUNT_RELATIME)
		fprintf(stderr, "claudefs: warning: accesses are not recorded: %s\n", why);
	else if (o->atime == CFS_MOUNT_STRICTATIME)
		fputs("claudefs: warning: strictatime: access times move only once a day\n",
		      stderr);
}

/* The latest start among the shards in use, or 0 while one of them has not told its own. */
static uint64_t recorded_since_s(struct cfs_client *c)
{
	uint64_t latest_s = 0;

	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m)) {
		const uint64_t since_s = cfs_mds_atimes_since_s(m);

		if (!since_s && cfs_mds_state(m) != CFS_SESS_UNUSED)
			return 0;
		latest_s = cfs_max(latest_s, since_s);
	}
	return latest_s;
}

/* The earliest time among the leaders, so that no shard's files look older than they are. */
static int64_t earliest_wall_s(struct cfs_client *c)
{
	int64_t earliest_s = cfs_mds_wall_s(&c->mds[0]);

	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m))
		if (cfs_mds_atimes_since_s(m))
			earliest_s = cfs_min(earliest_s, cfs_mds_wall_s(m));
	return earliest_s;
}

json_t *cfs_mount_atime_json(struct cfs_client *c)
{
	const struct cfs_atime_counts counts = cfs_atime_count(c);
	const json_int_t since_s = (json_int_t)recorded_since_s(c);
	const json_int_t now_s = since_s ? earliest_wall_s(c) : 0;

	return json_pack("{s:s*, s:I, s:I, s:I, s:I, s:I}", "why", obstacle(c), "since", since_s,
			 "now", now_s, "queued", (json_int_t)counts.queued, "dropped",
			 (json_int_t)counts.dropped, "reported", (json_int_t)counts.reported);
}
