// SPDX-License-Identifier: MIT
/* snapshot_root.c - see snapshot_root.h. */
#include "client/mount/snapshot/snapshot_root.h"

#include "client/mount/attach/resolve.h"
#include "client/mount/snapshot/reclaim_guard.h"

#include <claudefs/wire_volume.h>
#include <stdio.h>

const char *cfs_snapshot_root_conflict(const struct cfs_mount_opts *o)
{
	if (o->persist != CFS_TIER_WANT_OFF) /* its successor may be an earlier release */
		return "option 'persist' needs them";
	if (o->cache == CFS_CACHE_NONE)
		return "option 'cache=none' needs them";
	if (o->cache == CFS_CACHE_CTO)
		return "option 'cache=cto' needs them";
	if (o->passthrough == CFS_TIER_WANT_ON)
		return "option 'passthrough=on' needs them";
	return o->bpf == CFS_TIER_WANT_ON ? "option 'bpf=on' needs them" : NULL;
}

/* The BPF program would answer with timeouts, and from whichever snapshot has the slot. */
static void exclude_bpf(struct cfs_client *c)
{
	struct cfs_tier *tier = &c->tiers.t[CFS_TIER_BPF];

	if (tier->want == CFS_TIER_WANT_OFF)
		return;
	tier->want = CFS_TIER_WANT_OFF;
	tier->state = CFS_TIER_UNAVAILABLE;
	snprintf(tier->why, sizeof(tier->why), "a mount of a snapshot does not need it");
}

const char *cfs_snapshot_root_prepare(struct cfs_client *c, const struct cfs_mount_opts *o,
				      struct cfs_attr *ret_root)
{
	const char *why = cfs_snapshot_root_conflict(o);
	struct cfs_attr root;

	if (why)
		return why;
	if (cfs_ino_slot(cfs_mount_resolve(c, o->subdir, &root)) < CFS_SLOT_FIRST)
		return "the path did not lead into a snapshot at first";
	why = cfs_reclaim_guard_obstacle(c, o->subdir);
	if (why)
		return why;
	c->o.local_posix = c->o.local_flock = true;
	exclude_bpf(c);
	*ret_root = root;
	return NULL;
}
