// SPDX-License-Identifier: MIT
/* parts.c - see parts.h. */
#include "client/fs/ahead/prefetch.h"
#include "client/fs/atime/atime.h"
#include "client/fs/busy_dirs.h"
#include "client/fs/parts.h"

#include "client/cache/memo.h"
#include "client/data/data.h"
#include "client/data/data_sync.h"
#include "client/fs/breaks.h"
#include "client/fs/giveback.h"
#include "client/fs/intents.h"
#include "client/fs/lock/locallocks.h"
#include "client/fs/lock/locks.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/op.h"
#include "client/fs/orphans.h"

#include <claudefs/wire_volume.h>
#include <stdio.h>
#include <stdlib.h>

/* A listed name of 40 bytes takes that much. */
#define MEMO_BYTES_PER_ENTRY 64u

static void ignore_change(struct cfs_client *c)
{
	(void)c;
}

static void ignore_session(struct cfs_mds *m)
{
	(void)m;
}

static void deadline_changed(struct cfs_client *c)
{
	c->fs->deadline_changed(c);
	cfs_locallocks_live(c);
}

/* A snapshot or a clone collects only the dirty data that a lease covers. */
static int order(struct cfs_client *c, const struct cfs_call *call)
{
	const uint64_t dir =
		call->opcode == CFS_OP_MKNODE ? cfs_get_le64(call->body[0].iov_base) : 0;
	const bool is_snapshot = cfs_ino_slot(dir) == CFS_SLOT_SNAPDIR;
	/* Until the session is renewed, the client may not know which leases it has lost. */
	int rc = is_snapshot ? cfs_client_await_session(c, dir) : 0;

	if (!rc && (is_snapshot || call->opcode == CFS_OP_CONTROL))
		rc = cfs_data_reclaim_stranded(c);
	return rc ? rc : cfs_intents_order(c, call);
}

static void forget_attr(void *client, uint64_t ino)
{
	cfs_front(client)->cache.inval_attr(client, ino);
}

static void list_leases(struct cfs_mds *m, void (*fn)(void *arg, const struct cfs_lease_item *item),
			void *arg)
{
	struct cfs_client *c = m->c;

	/* These leases may have been recalled since, and a false claim would cost a writer its own. */
	cfs_dcache_walk_own_attrs(c->dcache, true, forget_attr, c);
	if (cfs_has_data(c))
		cfs_data_leases(c, m->shard, fn, arg);
}

static void files_revoked(struct cfs_client *c, const uint64_t *inos, unsigned n)
{
	if (!cfs_has_data(c))
		return;
	cfs_data_revoked(c, inos, n);
	for (unsigned i = 0; i < n; i++) /* the leader has assumed that they are open */
		cfs_data_claimed(c, inos[i]);
}

static void locks_revoked(struct cfs_client *c, const uint64_t *inos, unsigned n)
{
	__atomic_add_fetch(&cfs_mds_of(c, inos[0])->lock_losses, 1, __ATOMIC_SEQ_CST);
	for (unsigned i = 0; i < n; i++)
		cfs_locallocks_revoked(c, inos[i]);
	files_revoked(c, inos, n);
}

/* The leader has kept each removed file that might be open here. */
static void orphans_kept(struct cfs_client *c, const uint64_t *inos, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		cfs_orphan_hold(c, inos[i]);
}

static struct cfs_clean_report clean_files(struct cfs_mds *m, cfs_le64 *ret_inos)
{
	return cfs_has_data(m->c) ? cfs_data_report_clean(m->c, m->shard, ret_inos) :
				    (struct cfs_clean_report){ .n = 0 };
}

static void maintain(struct cfs_mds *m)
{
	cfs_atime_maintain(m);
	cfs_give_back(m);
}

static int create_modules(struct cfs_client *c)
{
	struct cfs_fs *fs = c->fs;

	if (cfs_inodes_create(c, &fs->inodes) || cfs_open_files_create(&fs->files) ||
	    cfs_fhtab_create(&fs->fhtab) || cfs_orphans_create(c, &fs->orphans) ||
	    cfs_locallocks_create(c, &fs->locallocks) || cfs_owed_locks_create(&fs->owed) ||
	    cfs_statfs_cache_create(&fs->statfs) || cfs_prefetch_create(&fs->prefetch) ||
	    cfs_busy_dirs_create(&fs->busy_dirs) || cfs_atime_queues_create(&fs->atimes) ||
	    cfs_memo_create(c->o.cache_entries * MEMO_BYTES_PER_ENTRY, &fs->memo))
		return -ENOMEM;
	return c->o.nowsync || c->o.volume_nowsync ? cfs_intents_create(c, &fs->intents) : 0;
}

int cfs_fs_assemble(const struct cfs_client_opts *opts, const struct cfs_fs_params *params,
		    struct cfs_client **ret_c)
{
	struct cfs_fs *fs = calloc(1, sizeof(*fs));
	struct cfs_client *c = NULL;
	int rc = fs ? cfs_client_new(opts, params->gate, &c) : -ENOMEM;

	if (rc) {
		free(fs);
		return rc;
	}
	pthread_mutex_init(&fs->recalls_lock, NULL);
	for (unsigned shard = 0; shard < CFS_SHARDS_MAX; shard++)
		cfs_list_init(&fs->recalls[shard]);
	fs->front = params->front;
	fs->deadline_changed = params->deadline_changed ? params->deadline_changed : ignore_change;
	fs->upward = (struct cfs_upward_ops){
		.callback = cfs_breaks_message,
		.callbacks_pending = cfs_breaks_pending,
		.changed = params->session_changed ? params->session_changed : ignore_session,
		.deadline = deadline_changed,
		.forget = cfs_breaks_drop_all,
		.chores = maintain,
		.order = order,
		.drained = cfs_intents_drained,
		.leases = list_leases,
		.refused = cfs_breaks_refused,
		.returning = cfs_breaks_returning,
		.returned = cfs_breaks_returned,
		.committed = cfs_breaks_committed,
		.fenced = cfs_lockstate_fenced,
		.lost_locks = cfs_lockstate_any_revoked,
		.forbids = cfs_lockstate_forbids,
		.locks_revoked = locks_revoked,
		.orphans_kept = orphans_kept,
		.entries_revoked = cfs_breaks_entries_revoked,
		.files_revoked = files_revoked,
		.clean_files = clean_files,
	};
	c->fs = fs;
	c->up = &fs->upward;
	rc = create_modules(c);
	if (rc) {
		cfs_fs_destroy(c);
		return rc;
	}
	*ret_c = c;
	return 0;
}

int cfs_fs_start(struct cfs_client *c, char *err, size_t err_size)
{
	int rc = cfs_session_start(c, err, err_size);

	if (rc)
		return rc;
	rc = cfs_locks_create(c, &c->fs->locks);
	if (rc)
		snprintf(err, err_size, "cannot start threads: %s", strerror(-rc));
	return rc;
}

void cfs_fs_stop(struct cfs_client *c)
{
	__atomic_store_n(&c->stopping, true, __ATOMIC_SEQ_CST);
	cfs_intents_stop(c->fs->intents);
	cfs_locallocks_stop(c);
	cfs_locks_destroy(c->fs->locks);
	c->fs->locks = NULL;
	cfs_session_stop(c);
}

void cfs_fs_destroy(struct cfs_client *c)
{
	struct cfs_fs *fs = c->fs;

	cfs_fs_stop(c);
	cfs_intents_destroy(fs->intents);
	cfs_statfs_cache_destroy(fs->statfs);
	cfs_owed_locks_destroy(fs->owed);
	cfs_locallocks_destroy(fs->locallocks);
	cfs_orphans_destroy(fs->orphans);
	cfs_fhtab_destroy(fs->fhtab);
	cfs_open_files_destroy(fs->files);
	cfs_inodes_destroy(fs->inodes);
	cfs_prefetch_destroy(fs->prefetch);
	cfs_busy_dirs_destroy(fs->busy_dirs);
	cfs_atime_queues_destroy(fs->atimes);
	cfs_memo_destroy(fs->memo);
	cfs_client_free(c);
	pthread_mutex_destroy(&fs->recalls_lock);
	free(fs);
}
