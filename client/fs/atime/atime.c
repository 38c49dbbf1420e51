// SPDX-License-Identifier: MIT
/* atime.c - see atime.h. */
#include "client/fs/atime/atime.h"

#include "client/cache/open_table.h"
#include "client/data/data.h"
#include "client/fs/op.h"

#include <claudefs/wire_volume.h>
#include <fcntl.h>
#include <stdlib.h>

#define SWEEP_S INT64_C(1200)
_Static_assert((CFS_DCACHE_PARTS * SWEEP_S) < CFS_ATIME_STALE_S, "the cache expires within a day");

static bool needs_report(struct cfs_client *c, const struct cfs_attr *attr)
{
	const uint64_t ino = cfs_attr_ino(attr);
	const struct cfs_mds *m = cfs_mds_of(c, ino);

	return cfs_client_reports_atimes(c) && !cfs_mds_atime_is_recent(m, attr->atime) &&
	       !cfs_ino_is_view(ino) && !(cfs_le32_to_cpu(attr->flags) & CFS_IF_REPLICA);
}

static void accessed(struct cfs_client *c, const struct cfs_attr *attr)
{
	const struct cfs_atime_item item = { attr->ino, attr->change, attr->atime };

	if (needs_report(c, attr))
		cfs_atime_enqueue(c, &item);
}

void cfs_atime_opened(struct cfs_client *c, const struct cfs_attr *attr, int flags)
{
	if (cfs_open_is_access(flags) && !(flags & O_TRUNC))
		accessed(c, attr);
}

void cfs_atime_check_offer(struct cfs_client *c, const struct cfs_attr *attr)
{
	struct cfs_open_table *opens = cfs_client_opens(c);
	const uint64_t ino = cfs_attr_ino(attr);

	if (cfs_open_table_state(opens, ino) & CFS_OPEN_OFFERED && needs_report(c, attr) &&
	    !cfs_atime_is_queued(c, ino))
		cfs_open_table_withdraw(opens, ino);
}

/* ---- the sweep ---- */

/* Without cached attributes, the leader decides. */
static struct cfs_attr known_attr(struct cfs_client *c, uint64_t ino)
{
	struct cfs_attr attr = { .ino = cfs_cpu_to_le64(ino),
				 .change = cfs_cpu_to_le64(CFS_ATIME_CHANGE_UNKNOWN) };

	cfs_dcache_attr(c->dcache, ino, &attr);
	return attr;
}

/* A quiet log or a lock file is in use too, although it is open only for writing. */
static bool keeps_in_use(int flags)
{
	return !(flags & O_NOATIME);
}

static void sweep_open_file(void *client, uint64_t ino)
{
	const struct cfs_attr attr = known_attr(client, ino);

	accessed(client, &attr);
}

static void sweep_offer(void *client, uint64_t ino)
{
	const struct cfs_attr attr = known_attr(client, ino);

	if (needs_report(client, &attr) && cfs_open_table_withdraw(cfs_client_opens(client), ino))
		accessed(client, &attr);
}

static void sweep_if_due(struct cfs_client *c)
{
	const int64_t now_s = cfs_mds_wall_s(&c->mds[0]);
	int64_t periods;

	/* A predecessor may have died before it reported the files that are still open. */
	if (!c->fs->atime_sweep_s)
		c->fs->atime_sweep_s = c->takeover ? now_s - SWEEP_S : now_s;
	periods = llabs(now_s - c->fs->atime_sweep_s) / SWEEP_S;
	if (!periods)
		return;
	c->fs->atime_sweep_s = now_s;
	cfs_fh_walk(c, keeps_in_use, sweep_open_file, c);
	cfs_open_table_walk(cfs_client_opens(c), sweep_offer, c);
	/* No recall announces the accesses of other clients. */
	for (int64_t i = 0; i < periods && i < CFS_DCACHE_PARTS; i++)
		cfs_dcache_expire_files(c->dcache);
}

void cfs_atime_maintain(struct cfs_mds *m)
{
	if (!m->shard)
		sweep_if_due(m->c);
	cfs_atime_send_due(m);
}
