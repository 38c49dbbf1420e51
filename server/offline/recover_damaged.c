// SPDX-License-Identifier: MIT
/*
 * recover_damaged.c - see recover_i.h. A damaged journal is only read until the administrator has
 * confirmed. Emptying it then leaves the objects of its target alone.
 */
#include "server/offline/recover_i.h"

#include "server/meta/db/proof.h"
#include "server/meta/file.h"
#include "server/meta/history.h"
#include "server/node/sharding/runner.h"
#include "server/offline/backup_file.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WORK_DIR "recover"

void cfs_recover_note_damage(struct cfs_recover *r)
{
	recover_say(r, "The metadata on %s is damaged: %s", r->journal_disk->path, r->journal.why);
	cfs_journal_io_close(&r->journal);
	r->is_damaged = true;
}

static bool is_shortage(int rc)
{
	return rc == -ENOSPC || rc == -EDQUOT || rc == -ENOMEM;
}

static int fail_journal(const struct cfs_recover *r)
{
	return recover_fail(r, "%s: %s", r->journal_disk->path, r->journal.why);
}

int cfs_recover_load(struct cfs_recover *r)
{
	int rc;

	if (cfs_recover_make_dir(r, &r->stored, WORK_DIR))
		return CFS_OFFLINE_FAILED;
	rc = cfs_journal_io_load(&r->journal, r->stored.dir, &r->stored.meta);
	if (is_shortage(rc))
		return fail_journal(r);
	if (rc)
		cfs_recover_note_damage(r);
	return 0;
}

/* NULL unless the server would start from it. */
static struct cfs_meta *open_working_copy(const struct cfs_recover *r)
{
	char *member_dir =
		r->shard ? cfs_member_dir(r->config->state_dir, r->journal.member) : NULL;
	char dir[PATH_MAX], file[PATH_MAX + 16], why[512];
	struct cfs_meta_params params = { .path = dir, .map_bytes = CFS_GIB, .shard = r->shard };
	struct cfs_meta *meta;

	snprintf(dir, sizeof(dir), "%s/shard%" PRIu32, member_dir ?: r->config->state_dir,
		 r->shard);
	snprintf(file, sizeof(file), "%s/data.mdb", dir);
	free(member_dir);
	memcpy(params.cluster, r->journal_disk->peek.cluster, sizeof(params.cluster));
	if (access(file, F_OK) || cfs_meta_doubt(dir) ||
	    cfs_meta_open(&params, &meta, why, sizeof(why)))
		return NULL;
	if (cfs_meta_applied(meta) && (r->shard || cfs_meta_founded_ns(meta) == r->mark.founded_ns))
		return meta;
	cfs_meta_close(meta);
	return NULL;
}

/* It may have the very entries that the journal has lost. */
static bool continue_working_copy(struct cfs_recover *r)
{
	struct cfs_meta *working = open_working_copy(r);
	int rc;

	if (!working)
		return false;
	rc = cfs_backup_copy_state(r->params->console, working, r->journal_disk->peek.cluster,
				   r->shard, r->stored.dir, &r->stored.meta);
	cfs_meta_close(working);
	if (!rc && !cfs_journal_io_salvage_onto(&r->journal, r->stored.meta))
		return true;
	cfs_meta_close_unsealed(r->stored.meta);
	r->stored.meta = NULL;
	return false;
}

int cfs_recover_salvage(struct cfs_recover *r)
{
	int rc;

	if (cfs_recover_make_dir(r, &r->stored, WORK_DIR))
		return CFS_OFFLINE_FAILED;
	if (continue_working_copy(r))
		return 0;
	if (cfs_recover_make_dir(r, &r->stored, WORK_DIR))
		return CFS_OFFLINE_FAILED;
	rc = cfs_journal_io_salvage(&r->journal, r->stored.dir, &r->stored.meta);
	if (is_shortage(rc))
		return fail_journal(r);
	if (rc)
		recover_say(r, "The present metadata cannot be saved: %s", r->journal.why);
	return 0;
}

int cfs_recover_empty_damaged(struct cfs_recover *r)
{
	if (r->is_damaged && cfs_journal_io_empty(&r->journal))
		return fail_journal(r);
	r->is_damaged = false;
	return 0;
}
