/* SPDX-License-Identifier: MIT */
/*
 * drive_probe.h - asks drives questions on a thread of its own. An admin command can block for a
 * minute, so nothing ever waits for that thread. The owner polls.
 */
#ifndef CFS_SERVER_NODE_DRIVE_PROBE_H
#define CFS_SERVER_NODE_DRIVE_PROBE_H

#include "server/target/service.h"

enum cfs_probe_kind { CFS_PROBE_LABEL, CFS_PROBE_SMART };

struct cfs_probed_drive {
	char *path;
	/* CFS_PROBE_LABEL */
	bool present;
	int peek_error;
	struct cfs_store_peek peek;
	/* CFS_PROBE_SMART */
	struct cfs_nvme_health smart;
};

struct cfs_drive_probe;

/* Copies the paths. NULL if there is no memory or thread for it. */
struct cfs_drive_probe *cfs_drive_probe_start(enum cfs_probe_kind kind, const char *const *paths,
					      unsigned count);
/* NULL while it runs. */
const struct cfs_probed_drive *cfs_drive_probe_results(const struct cfs_drive_probe *probe,
						       unsigned *ret_count);
/* Also while it runs. Accepts NULL. */
void cfs_drive_probe_put(struct cfs_drive_probe *probe);

#endif
