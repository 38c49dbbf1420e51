// SPDX-License-Identifier: MIT
/* snapshot_root.c - see snapshot_root.h. */
#include "client/mount/snapshot/snapshot_root.h"

#include "client/fs/fs.h"
#include "client/mount/snapshot/reclaim_guard.h"

#include <claudefs/wire_volume.h>
#include <stdio.h>

enum { LINKS_MAX = 40 }; /* as in the kernel */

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

static bool look_up(struct cfs_client *c, uint64_t dir, const char *name, struct cfs_attr *ret_attr)
{
	struct cfs_op op = cfs_op_begin(c, NULL);
	struct cfs_entry entry;
	const bool found =
		!cfs_fs_lookup(&op, dir, name, CFS_LOOKUP_STORED, &entry) && entry.attr.ino;

	cfs_op_finish(&op);
	cfs_op_end(&op);
	if (found)
		*ret_attr = entry.attr;
	return found;
}

/* Replaces @path with the link's target, followed by @rest, which may point into @path. */
static bool follow(struct cfs_client *c, uint64_t link, const char *rest, char path[PATH_MAX])
{
	struct cfs_op op = cfs_op_begin(c, NULL);
	char joined[PATH_MAX];
	const char *target;
	const bool followed = !cfs_fs_readlink(&op, link, &target) &&
			      snprintf(joined, sizeof(joined), "%s/%s", target, rest) < PATH_MAX;

	cfs_op_finish(&op);
	cfs_op_end(&op);
	if (followed)
		snprintf(path, PATH_MAX, "%s", joined);
	return followed;
}

/* As openat2(2) with RESOLVE_IN_ROOT. The kernel's own walk will report any error. */
static bool leads_into_snapshot(struct cfs_client *c, const char *subdir, struct cfs_attr *ret_attr)
{
	char path[PATH_MAX], *rest = path;
	uint64_t dir = CFS_INO_ROOT;
	unsigned links = 0;

	snprintf(path, sizeof(path), "%s", subdir);
	while (rest) {
		const char *name = strsep(&rest, "/");
		struct cfs_attr attr;

		if (!*name || (dir == CFS_INO_ROOT && !strcmp(name, "..")))
			continue;
		if (!look_up(c, dir, name, &attr))
			return false;
		if (S_ISDIR(cfs_le32_to_cpu(attr.mode))) {
			dir = cfs_attr_ino(&attr);
			*ret_attr = attr;
			continue;
		}
		if (!S_ISLNK(cfs_le32_to_cpu(attr.mode)) || ++links > LINKS_MAX ||
		    !follow(c, cfs_attr_ino(&attr), rest ? rest : "", path))
			return false;
		rest = path;
		if (*path == '/')
			dir = CFS_INO_ROOT;
	}
	return cfs_ino_slot(dir) >= CFS_SLOT_FIRST;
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
	if (!leads_into_snapshot(c, o->subdir, &root))
		return "the path did not lead into a snapshot at first";
	why = cfs_reclaim_guard_obstacle(c, o->subdir);
	if (why)
		return why;
	c->o.local_posix = c->o.local_flock = true;
	exclude_bpf(c);
	*ret_root = root;
	return NULL;
}
