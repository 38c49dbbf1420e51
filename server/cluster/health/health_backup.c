// SPDX-License-Identifier: MIT
/* health_backup.c - the age of the latest metadata backup, and a warning if it has aged out. */
#include "server/cluster/health/health_i.h"
#include "server/meta/elapsed.h"
#include "server/recovery/retainer.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

/* Without a good backup, that is the shard's own age. A first attempt sets `since_ns` alone. */
static uint64_t age_seconds(const struct cfs_replica *replica, const struct cfs_retention *state)
{
	const uint64_t saved_ns = state->floor && !state->aged ? state->since_ns : 0;

	return cfs_moment_age(saved_ns, cfs_shard_elapsed_ns(replica->shard)) / CFS_NSEC_PER_SEC;
}

void cfs_health_add_backup(const struct cfs_replica *replica, json_t *report)
{
	const struct cfs_retention state = cfs_meta_retention(replica->meta);
	char shard[32] = "", cause[32] = "for lack of space";

	json_object_set_new(report, "backup_age_seconds",
			    json_integer((json_int_t)age_seconds(replica, &state)));
	if (state.aged == CFS_AGED_NOT)
		return;
	if (replica->id)
		snprintf(shard, sizeof(shard), "shard %" PRIu32 ": ", replica->id);
	if (state.aged == CFS_AGED_BY_TIME)
		snprintf(cause, sizeof(cause), "after %u days", CFS_RETENTION_DAYS);
	json_array_append_new(
		json_object_get(report, "warnings"),
		json_sprintf("%sthe latest metadata backup has aged out %s, and may not "
			     "restore all unchanged files: run claudefs meta backup",
			     shard, cause));
}
