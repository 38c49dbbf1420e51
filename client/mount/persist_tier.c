// SPDX-License-Identifier: MIT
/* persist_tier.c - "persist" as one of the tiers (core/tier.h): what it needs of the kernel, and what there is to tell of it. */
#include "client/core/client.h"
#include "client/core/persist.h"
#include "client/mount/holder.h"
#include "uapi/fuse_new.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

static int probe(const struct cfs_tier_env *env, char *why, size_t len)
{
	if (!(env->flags & FUSE_HAS_RESEND))
		snprintf(why, len, "the kernel does not send requests again (needs FUSE 7.40, Linux 6.9)");
	else if (!cfs_holder_can_watch())
		snprintf(why, len, "the kernel cannot watch a thread (needs PIDFD_THREAD, Linux 6.9)");
	else
		return 0;
	return -EOPNOTSUPP;
}

static int start(struct cfs_client *c, char *why, size_t len)
{
	if (!c->persist) {
		snprintf(why, len, "the mount has no holder");
		return -EOPNOTSUPP;
	}
	snprintf(why, len, "held by process %d", (int)getppid());
	return 0;
}

static void stat_persist(struct cfs_client *c, cfs_tier_put_fn put, void *arg)
{
	const struct cfs_pst_head *h = c->persist->head;
	uint64_t unresolved = 0;

	put(arg, "holder_gone", __atomic_load_n(&c->persist->alone, __ATOMIC_RELAXED));
	put(arg, "life", h->life);
	put(arg, "deaths", h->deaths);
	put(arg, "upgrades", h->upgrades);
	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m))
		unresolved += __atomic_load_n(&m->slots.n_inherited, __ATOMIC_RELAXED);
	put(arg, "unresolved", unresolved);
}

const struct cfs_tier_ops cfs_tier_persist = {
	.gives = "the mount outlives its daemon: kill, crash, upgrade", .probe = probe, .start = start, .stat = stat_persist,
};
