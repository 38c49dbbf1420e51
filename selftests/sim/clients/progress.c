// SPDX-License-Identifier: MIT
/* progress.c - see progress.h. Both limits are far below the wait for a silent writer. */
#include "selftests/sim/clients/progress.h"

#include "selftests/sim/clients/faults.h"

#define LOOKUP_MAX_NS (5 * SECOND) /* it waits for no other mount */
#define CREATE_MAX_NS (45 * SECOND) /* it may wait for the clean leases of several, in turn */

/* Barriers wait for writers, and a create needs free space. */
static bool may_hold_up_creates(void)
{
	return uses(USE_SNAPSHOTS) || uses(USE_QUOTA) || uses(USE_FULL_CLUSTER);
}

static uint64_t limit_ns(const char *call)
{
	if (uses(USE_NOWSYNC)) /* a delegated directory is like a dirty file */
		return NEVER;
	if (!strcmp(call, "lookup"))
		return LOOKUP_MAX_NS;
	return !strcmp(call, "create") && !may_hold_up_creates() ? CREATE_MAX_NS : NEVER;
}

static bool is_any_mount_silent(void)
{
	for (unsigned seat = 0; seat < n_seats; seat++)
		if (mounts[seat]->link != LINK_UP && !mounts[seat]->crashed &&
		    was_exposed(mounts[seat], EXPOSED_CLEAN, now()))
			return true;
	return false;
}

void progress_check_request(const struct process *p)
{
	const uint64_t longest_ns = limit_ns(p->call);

	if (longest_ns == NEVER || !faults_have_spared(p->mount, p->asked_ns))
		return;
	if (now() - p->asked_ns > longest_ns)
		fail("a %s has waited since %.6f, although its mount and the leader are well",
		     p->call, in_seconds(p->asked_ns));
	if (is_any_mount_silent())
		reach(SAW_LOOKUP_BESIDE_OUTAGE);
}
