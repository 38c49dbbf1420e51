// SPDX-License-Identifier: MIT
/*
 * fsck_shards.c - see fsck_i.h. The metadata of an added shard is rebuilt from its checkpoint and
 * log in a scratch directory, so the member is not changed.
 */
#include "server/offline/fsck_i.h"

#include "server/offline/journal_io.h"

#include "server/member/shard_table.h"
#include "server/store/journals.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void report_failure(const struct cfs_fsck_shard *s, const char *why)
{
	cfs_fsck_report(s->fsck, CFS_FSCK_ERROR, "metadata of shard %" PRIu32 ": %s", s->id, why);
}

static void check(struct cfs_fsck_shard *s)
{
	int rc = cfs_fsck_check_meta(s);

	if (!rc)
		rc = cfs_fsck_check_extents(s);
	if (rc)
		report_failure(s, strerror(-rc));
	else if (!s->fsck->s3_rc)
		s->fsck->s3_rc = cfs_fsck_check_s3(s);
}

static void visit(struct cfs_fsck *f, struct cfs_store *store, uint32_t member)
{
	struct cfs_journal_io io = {
		.loop = f->loop, .store = store, .address = f->config->listen, .member = member
	};
	struct cfs_fsck_shard s = { .fsck = f, .id = cfs_member_shard(member) };
	char dir[PATH_MAX];
	int rc;

	snprintf(dir, sizeof(dir), "%s/fsck", f->config->state_dir);
	rc = mkdir(dir, 0700) && errno != EEXIST ? -errno : cfs_meta_discard(dir);
	if (rc)
		snprintf(io.why, sizeof(io.why), "%.400s: %s", dir, strerror(-rc));
	if (rc || cfs_journal_io_open(&io) || cfs_journal_io_load(&io, dir, &s.meta))
		report_failure(&s, io.why);
	else
		check(&s);
	cfs_meta_close(s.meta);
	cfs_journal_io_close(&io);
	if (!cfs_meta_discard(dir))
		rmdir(dir);
}

static void visit_store(struct cfs_fsck *f, struct cfs_store *store)
{
	uint32_t members[CFS_DISK_VOTE_GROUPS];
	const unsigned count = cfs_store_journals(store, members);
	struct cfs_shard_table table;
	const bool has_table = f->root && !cfs_shard_table_read(f->root, &table);

	for (unsigned i = 0; i < count; i++) {
		const uint32_t shard = cfs_member_shard(members[i]);

		if (shard && (!has_table || cfs_shard_member(&table.shards[shard], members[i])))
			visit(f, store, members[i]);
	}
}

void cfs_fsck_check_shards(struct cfs_fsck *f)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		if (f->stores[i])
			visit_store(f, f->stores[i]);
}
