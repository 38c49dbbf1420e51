// SPDX-License-Identifier: MIT
/* eraser.c - see eraser.h. */
#include "server/node/sharding/eraser.h"

#include "base/limit.h"
#include "server/node/sharding/runner.h"
#include "server/store/journals.h"
#include "server/store/remote.h"
#include "server/target/guest.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

CFS_LIMIT(BATCH, 1024u, 4);
#define LOOK_EVERY_NS (2 * CFS_NSEC_PER_SEC)
#define RETRY_NS (60 * CFS_NSEC_PER_SEC)
#define STEP_NS CFS_NSEC_PER_MSEC
#define DIR_DEPTH 4

struct cfs_eraser {
	struct cfs_host *host;
	struct cfs_task task;
	uint64_t next_look_ns;
	unsigned next_target; /* index */
	struct cfs_lent_store lent;
	struct cfs_remote remote;
	struct cfs_inventory *inventory;
	struct failure {
		uint32_t member;
		int rc;
		uint64_t retry_ns;
	} failures[CFS_SHARDS_MAX]; /* the last of each shard */
	uint32_t member; /* 0: idle */
	bool lists, waiting; /* for checkpoint objects; for a helper thread or the store */
	int rc;
	uint64_t cursor;
	struct cfs_store_delete deletion;
	struct cfs_oid oids[BATCH_FULL];
	uint32_t lens[BATCH_FULL];
};

static void finish(struct cfs_eraser *e, int rc)
{
	struct failure *failure = &e->failures[cfs_member_shard(e->member)];

	if (rc)
		cfs_warn("cannot erase a former member of shard %" PRIu32 ": %s",
			 cfs_member_shard(e->member), strerror(-rc));
	else
		cfs_info("erased a former member of shard %" PRIu32, cfs_member_shard(e->member));
	if (rc || failure->member == e->member)
		*failure = (struct failure){ e->member, rc,
					     cfs_clock_boot_ns(e->host->p.clock) + RETRY_NS };
	e->inventory->stale = true;
	e->next_look_ns = rc ? e->next_look_ns : 0;
	e->member = 0;
	cfs_lent_return(&e->lent);
}

static void go_on(void *eraser)
{
	struct cfs_eraser *e = eraser;

	e->waiting = false;
	if (e->task.closed)
		cfs_eraser_close(e);
	else
		cfs_task_run(&e->task, STEP_NS, BATCH * CFS_TASKS_ENTRY_COST);
}

static void deleted(struct cfs_store_delete *deletion, int err)
{
	struct cfs_eraser *e = cfs_container_of(deletion, struct cfs_eraser, deletion);

	e->waiting = false;
	if (err)
		finish(e, err);
	else
		go_on(e);
}

/* On the store's thread. */
static void work(void *eraser)
{
	struct cfs_eraser *e = eraser;
	const int found =
		e->lists ? cfs_store_list(e->lent.store, &e->cursor, e->oids, e->lens, BATCH) : 0;

	e->deletion = (struct cfs_store_delete){ .oids = e->oids, .done = deleted };
	e->lists = found > 0;
	e->rc = e->lists ? -EAGAIN : cfs_journal_erase(e->lent.store, e->member);
	for (int i = 0; i < found; i++)
		if (e->oids[i].owner == CFS_OID_OWNER_META &&
		    cfs_oid_pg(&e->oids[i]) == cfs_member_shard(e->member))
			e->oids[e->deletion.n++] = e->oids[i];
}

static void step(struct cfs_task *task)
{
	struct cfs_eraser *e = cfs_container_of(task, struct cfs_eraser, task);

	cfs_remote_run(&e->remote, work, e);
	e->waiting = e->deletion.n;
	if (e->waiting)
		cfs_remote_delete(&e->remote, e->lent.store, &e->deletion);
	else if (e->rc == -EAGAIN)
		go_on(e);
	else
		finish(e, e->rc);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at)
{
	(void)st;
	(void)type;
	(void)at;
	return remove(path);
}

/* On a helper thread. */
static void remove_state(void *eraser)
{
	struct cfs_eraser *e = eraser;
	char *dir = cfs_member_dir(e->host->state_dir, e->member);

	e->rc = dir ? 0 : -ENOMEM;
	if (dir && nftw(dir, remove_entry, DIR_DEPTH, FTW_DEPTH | FTW_PHYS | FTW_MOUNT) &&
	    errno != ENOENT)
		e->rc = -errno;
	free(dir);
}

static void state_removed(void *eraser)
{
	struct cfs_eraser *e = eraser;

	deleted(&e->deletion, e->rc);
}

static bool has_left(const struct cfs_shard_view *view, uint32_t member)
{
	const uint32_t shard = cfs_member_shard(member);
	const struct cfs_shard_entry *entry = &view->table.shards[shard];

	return cfs_journal_standing(&view->table, member) == CFS_JOURNAL_FORMER &&
	       !view->head.deletion_held && !view->status[shard].load.deletion_held &&
	       !entry->journals.n_unknown &&
	       (entry->state == CFS_SHARD_REMOVED || view->status[shard].up);
}

/* A journal on that disk to erase now, or 0. */
static uint32_t choose(const struct cfs_eraser *e, unsigned index,
		       const struct cfs_shard_member *running)
{
	const struct cfs_disk_journals *disk = &e->inventory->disks[index];

	for (const uint32_t *id = disk->ids; id < disk->ids + disk->count; id++) {
		const uint32_t shard = cfs_member_shard(*id);
		const struct failure *failure = &e->failures[shard];

		if (has_left(cfs_directory_view(e->host->directory), *id) &&
		    running[shard].id != *id &&
		    !cfs_inventory_has_unknown(e->inventory, index, shard) &&
		    (!failure->rc || cfs_clock_boot_ns(e->host->p.clock) >= failure->retry_ns))
			return *id;
	}
	return 0;
}

void cfs_eraser_look(struct cfs_eraser *e, const struct cfs_shard_member running[CFS_SHARDS_MAX])
{
	struct cfs_clock *clock = e->host->p.clock;
	const unsigned index = e->next_target % cfs_service_n_targets(e->host->service);
	const struct cfs_shard_view *view = cfs_directory_view(e->host->directory);
	const struct cfs_shard_entry *entry;
	struct cfs_target_status target;

	if (e->member || cfs_clock_boot_ns(clock) < e->next_look_ns)
		return;
	e->next_look_ns = cfs_clock_boot_ns(clock) + LOOK_EVERY_NS;
	e->next_target++;
	e->member = choose(e, index, running);
	if (!e->member)
		return;
	e->lent = cfs_service_lend(e->host->service, index);
	e->remote = (struct cfs_remote){ clock, e->lent.home };
	/* A successor on the same target deletes the checkpoints that are not its own. */
	cfs_service_status(e->host->service, index, &target);
	entry = &view->table.shards[cfs_member_shard(e->member)];
	e->lists = true;
	for (uint64_t i = 0; i < entry->n_members; i++)
		e->lists &= entry->members[i].target != target.id;
	e->cursor = 0;
	e->waiting = !clock->ops->offload(clock, remove_state, state_removed, e);
	if (!e->waiting)
		finish(e, -ENOMEM);
}

bool cfs_eraser_works_on(const struct cfs_eraser *e, uint32_t shard)
{
	return e->member && cfs_member_shard(e->member) == shard;
}

void cfs_eraser_notes(const struct cfs_eraser *e, struct cfs_notes *notes)
{
	for (const struct failure *f = e->failures; f < e->failures + CFS_SHARDS_MAX; f++)
		if (f->rc && cfs_inventory_has(e->inventory, f->member))
			cfs_notes_add(notes, CFS_NOTE_WARNING,
				      "shard %" PRIu32
				      ": cannot erase a former member (member-%08" PRIx32 "): %s",
				      cfs_member_shard(f->member), f->member, strerror(-f->rc));
}

struct cfs_eraser *cfs_eraser_new(struct cfs_inventory *inventory)
{
	struct cfs_host *host = inventory->host;
	struct cfs_eraser *e = calloc(1, sizeof(*e));

	if (e) {
		e->host = host;
		e->inventory = inventory;
		cfs_task_init(&e->task, host->tasks, host->p.clock, step);
	}
	return e;
}

void cfs_eraser_close(struct cfs_eraser *e)
{
	cfs_task_close(&e->task);
	if (e->member && !e->waiting) {
		e->member = 0;
		cfs_lent_return(&e->lent);
	}
}

bool cfs_eraser_busy(const struct cfs_eraser *e)
{
	return e->waiting;
}

void cfs_eraser_abandon(struct cfs_eraser *e)
{
	e->waiting = false;
}
