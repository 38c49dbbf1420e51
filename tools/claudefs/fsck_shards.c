// SPDX-License-Identifier: MIT
/* fsck_shards.c - see fsck_shards.h. */
#include "fsck_shards.h"

#include "journal_io.h"

#include "server/member/shard_table.h"
#include "server/store/journals.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void visit(const struct fsck_shards_params *p, struct cfs_store *store, uint32_t member)
{
	struct journal_io io = {
		.loop = p->loop, .store = store, .address = p->cfg->listen, .member = member
	};
	struct cfs_meta *meta = NULL;
	char dir[PATH_MAX];
	int rc;

	snprintf(dir, sizeof(dir), "%s/fsck", p->cfg->state_dir);
	rc = mkdir(dir, 0700) && errno != EEXIST ? -errno : cfs_meta_discard(dir);
	if (rc)
		snprintf(io.why, sizeof(io.why), "%.400s: %s", dir, strerror(-rc));
	if (rc || journal_io_open(&io) || journal_io_load(&io, dir, &meta))
		p->fault(p->arg, cfs_member_shard(member), io.why);
	else
		p->check(p->arg, cfs_member_shard(member), meta);
	cfs_meta_close(meta);
	journal_io_close(&io);
	if (!cfs_meta_discard(dir))
		rmdir(dir);
}

void fsck_shards(const struct fsck_shards_params *params, struct cfs_store *store)
{
	uint32_t members[CFS_DISK_VOTE_GROUPS];
	const unsigned count = cfs_store_journals(store, members);
	struct cfs_shard_table table;
	const bool has_table = params->root && !cfs_shard_table_read(params->root, &table);

	for (unsigned i = 0; i < count; i++) {
		const uint32_t shard = cfs_member_shard(members[i]);

		if (shard && (!has_table || cfs_shard_member(&table.shards[shard], members[i])))
			visit(params, store, members[i]);
	}
}
