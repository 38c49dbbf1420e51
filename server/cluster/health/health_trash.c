// SPDX-License-Identifier: MIT
/* health_trash.c - the report's warnings about trash that has expired before its time. */
#include "server/cluster/health/health_i.h"
#include "server/meta/elapsed.h"
#include "server/meta/volume/trash.h"

#include <inttypes.h>
#include <jansson.h>

void cfs_health_add_trash(const struct health_scans *h, json_t *report)
{
	static const char *const causes[CFS_TRASH_CAUSES] = {
		[CFS_TRASH_SPACE] = "space was short",
		[CFS_TRASH_QUOTA] = "a user's trash had reached twice the quota",
	};
	const struct cfs_trash_state state = cfs_meta_trash_state(h->replica->meta);
	const uint64_t now_ns = cfs_meta_elapsed_ns(h->replica->meta);
	uint64_t entries = 0;

	for (enum cfs_trash_cause cause = 0; cause < CFS_TRASH_CAUSES; cause++) {
		const struct cfs_trash_early *early = &state.early[cause];

		if (!early->entries || now_ns > early->elapsed_ns + CFS_TRASH_NOTICE_NS)
			continue;
		entries += early->entries;
		json_array_append_new(
			json_object_get(report, "warnings"),
			json_sprintf(
				"%" PRIu64 " trash entries (%" PRIu64
				" MiB) have expired early because %s; the last was of user %" PRIu64,
				early->entries, (uint64_t)(early->bytes / CFS_MIB), causes[cause],
				early->uid));
	}
	json_object_set_new(json_object_get(report, "volumes"), "trash_expired_early",
			    json_integer((json_int_t)entries));
}
