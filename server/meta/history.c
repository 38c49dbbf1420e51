// SPDX-License-Identifier: MIT
/* history.c - see history.h. */
#include "server/meta/history.h"

#include "base/hash.h"
#include "server/meta/meta_i.h"

static uint64_t nanoseconds(struct cfs_ts time)
{
	return (uint64_t)time.sec * CFS_NSEC_PER_SEC + time.nsec;
}

uint64_t cfs_meta_founded_ns(struct cfs_meta *m)
{
	struct cfs_inode root;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, CFS_INO_ROOT, &root))
		return 0;
	return nanoseconds(root.btime);
}

uint64_t cfs_meta_time_ns(const struct cfs_meta *m)
{
	return nanoseconds(m->st.time);
}

uint64_t cfs_meta_objects_version(const struct cfs_meta *m)
{
	const struct cfs_state *s = &m->st;
	const uint64_t counters[] = { s->objects.live, s->next_dead,
				      s->tier.residences[CFS_EVICTED].objects };

	if (s->sessions || s->staged || s->objects.phase != CFS_OBJECTS_READY)
		return 0;
	return cfs_hash64(counters, sizeof(counters), 0) | 1;
}
