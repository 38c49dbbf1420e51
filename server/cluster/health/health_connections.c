// SPDX-License-Identifier: MIT
/* health_connections.c - see health_connections.h. */
#include "server/cluster/health/health_connections.h"

#include "net/budget.h"

void cfs_connection_notes(struct cfs_notes *notes)
{
	const struct cfs_conn_budget budget = cfs_conn_budget();
	const char *remedy = budget.memory_bound ? "give it more memory" : "raise its LimitNOFILE";

	if (budget.refusing)
		cfs_notes_add(notes, CFS_NOTE_DEGRADED,
			      "it refuses clients at %u connections, and has %u: %s",
			      budget.mount_limit, budget.open, remedy);
	else if (budget.open > budget.limit / 2)
		cfs_notes_add(notes, CFS_NOTE_WARNING,
			      "it has %u connections, and will refuse mounts at %u: %s",
			      budget.open, budget.mount_limit, remedy);
}
