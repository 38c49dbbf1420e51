// SPDX-License-Identifier: MIT
/*
 * fsck_state.c - opens the state that a member would start from, and stores a repaired one; see
 * fsck_i.h.
 *
 * The member's working copy is only read. Every change is made to a private copy, which one write
 * to the journal turns into the snapshot at a new index. The working copy is then behind the
 * snapshot, so the member rebuilds it, and an interruption leaves either the old state or the new.
 */
#include "server/offline/fsck_i.h"

#include "server/meta/check/repair.h"
#include "server/meta/db/proof.h"
#include "server/meta/file.h"
#include "server/meta/scrub.h"
#include "server/node/sharding/runner.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define COPY_BYTES CFS_MIB

static int explain(struct cfs_fsck_shard *s, const char *what, int rc)
{
	if (rc)
		snprintf(s->journal.why, sizeof(s->journal.why), "%.400s: %s", what, strerror(-rc));
	return rc;
}

static int open_state(struct cfs_fsck_shard *s, const char *dir, struct cfs_meta **ret_meta)
{
	struct cfs_meta_params params = { .path = dir, .map_bytes = CFS_GIB, .shard = s->id };
	int rc;

	memcpy(params.cluster, s->fsck->totals->cluster, sizeof(params.cluster));
	rc = cfs_meta_open(&params, ret_meta, s->journal.why, sizeof(s->journal.why));
	if (rc || cfs_meta_verify(*ret_meta) != -EUCLEAN)
		return rc;
	cfs_meta_close(*ret_meta);
	*ret_meta = NULL;
	snprintf(s->journal.why, sizeof(s->journal.why),
		 "the state in %.400s is damaged; the next run or start rebuilds it", dir);
	return -EUCLEAN;
}

/* ---- the private copy ---- */

/* Shard 0 stays open while the added shards are checked, one after the other. */
static int make_scratch(struct cfs_fsck_shard *s)
{
	snprintf(s->scratch, sizeof(s->scratch), "%s/%s", s->fsck->config->state_dir,
		 s->id ? "fsck" : "fsck0");
	return explain(s, s->scratch,
		       mkdir(s->scratch, 0700) && errno != EEXIST ? -errno :
								    cfs_meta_discard(s->scratch));
}

static int write_image(struct cfs_meta_image *image, const char *path)
{
	const uint64_t bytes = cfs_meta_image_bytes(image);
	uint8_t *buffer = malloc(COPY_BYTES);
	FILE *out = buffer ? fopen(path, "wxe") : NULL;
	int rc = out ? 0 : -errno;

	for (uint64_t offset = 0; out && !rc && offset < bytes; offset += COPY_BYTES) {
		const uint32_t len = (uint32_t)cfs_min(bytes - offset, (uint64_t)COPY_BYTES);

		rc = cfs_meta_image_read(image, offset, buffer, len);
		if (!rc && fwrite(buffer, len, 1, out) != 1)
			rc = -errno;
	}
	if (out && fclose(out) && !rc)
		rc = -errno;
	free(buffer);
	return rc;
}

int cfs_fsck_make_private(struct cfs_fsck_shard *s)
{
	char path[PATH_MAX + 16];
	struct cfs_meta_image *image;
	struct cfs_meta *copy;
	int rc;

	if (s->is_private)
		return 0;
	rc = make_scratch(s);
	if (rc)
		return rc;
	snprintf(path, sizeof(path), "%s/data.mdb", s->scratch);
	rc = cfs_meta_image_open(s->meta, &image);
	if (!rc) {
		rc = write_image(image, path);
		cfs_meta_image_close(image);
	}
	rc = rc ? explain(s, path, rc) : open_state(s, s->scratch, &copy);
	if (rc)
		return rc;
	cfs_meta_close(s->meta);
	s->meta = copy;
	s->is_private = true;
	return 0;
}

/* ---- opening ---- */

int cfs_fsck_open_root(struct cfs_fsck_shard *s, const char *dir)
{
	return open_state(s, dir, &s->meta);
}

/* Leaves `meta` NULL if the member would rebuild its state. */
static void open_working_copy(struct cfs_fsck_shard *s)
{
	char *member_dir = cfs_member_dir(s->fsck->config->state_dir, s->journal.member);
	char dir[PATH_MAX], file[PATH_MAX + 16];
	struct cfs_raft_stat log;
	uint64_t applied;

	if (!member_dir)
		return;
	snprintf(dir, sizeof(dir), "%s/shard%" PRIu32, member_dir, s->id);
	snprintf(file, sizeof(file), "%s/data.mdb", dir);
	free(member_dir);
	if (access(file, F_OK) || cfs_meta_doubt(dir) || open_state(s, dir, &s->meta))
		return;
	applied = cfs_meta_applied(s->meta);
	s->committed = cfs_max(s->committed, applied);
	cfs_raft_log_stat(s->journal.log, &log);
	if (applied >= log.snapshot && applied <= log.last)
		return;
	cfs_meta_close(s->meta);
	s->meta = NULL;
}

static int is_unapplied(void *meta, uint64_t index, const void *entry, size_t len)
{
	(void)entry;
	(void)len;
	return index > cfs_meta_applied(meta);
}

int cfs_fsck_open_member(struct cfs_fsck_shard *s)
{
	int rc = cfs_journal_io_open(&s->journal);

	if (rc)
		return rc;
	open_working_copy(s);
	if (!s->meta) {
		s->is_private = true;
		rc = make_scratch(s);
		return rc ? rc : cfs_journal_io_load(&s->journal, s->scratch, &s->meta);
	}
	if (!cfs_raft_log_replay(s->journal.log, is_unapplied, s->meta))
		return 0;
	rc = cfs_fsck_make_private(s);
	return rc ? rc : cfs_journal_io_replay(&s->journal, s->meta);
}

/* ---- storing and closing ---- */

int cfs_fsck_store_state(struct cfs_fsck_shard *s)
{
	struct cfs_raft_stat log;
	uint64_t index;
	int rc = s->journal.log ? 0 : cfs_journal_io_open(&s->journal);

	if (rc)
		return rc;
	CFS_ASSERT(s->is_private);
	if (!cfs_raft_log_only_voter(s->journal.log))
		return explain(s, "its journal has other voters", -EPERM);
	cfs_raft_log_stat(s->journal.log, &log);
	index = cfs_max(log.last, s->committed);
	index = cfs_max(index, cfs_meta_applied(s->meta)) + 1;
	rc = explain(s, s->scratch, cfs_meta_skip_to(s->meta, index));
	return rc ? rc :
		    cfs_journal_io_seed(&s->journal, s->scratch, s->meta,
					(struct cfs_raft_seed){ .term = log.term });
}

void cfs_fsck_close_shard(struct cfs_fsck_shard *s)
{
	if (s->is_private)
		cfs_meta_close_unsealed(s->meta);
	else
		cfs_meta_close(s->meta);
	cfs_journal_io_close(&s->journal);
	if (s->scratch[0] && !cfs_meta_discard(s->scratch))
		rmdir(s->scratch);
	*s = (struct cfs_fsck_shard){ .fsck = s->fsck };
}
