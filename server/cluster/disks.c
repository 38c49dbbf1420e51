// SPDX-License-Identifier: MIT
/* disks.c - see disks.h. */
#include "server/cluster/disks.h"

#include "server/cluster/node_i.h"

void cfs_disks_notes(struct cfs_node *n, struct cfs_notes *notes)
{
	const char *path;

	if (cfs_service_absent(n->service, &path))
		cfs_notes_add(notes, CFS_NOTE_DEGRADED, "configured target %s is not in use", path);
}
