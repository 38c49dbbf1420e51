// SPDX-License-Identifier: MIT
/* journal_io.c - see journal_io.h. */
#include "server/offline/journal_io.h"

#include "server/member/shard_table.h"
#include "server/store/journals.h"

#include <errno.h>
#include <raft.h>
#include <stdio.h>
#include <string.h>

static void on_done(void *arg)
{
	((struct cfs_journal_io *)arg)->done = true;
}

static void on_failed(void *arg, int err, const char *why)
{
	(void)why;
	((struct cfs_journal_io *)arg)->rc = err;
	on_done(arg);
}

static void on_checkpoint(void *arg, int err, const struct cfs_ckpt_manifest *manifest)
{
	struct cfs_journal_io *io = arg;

	if (!err)
		io->manifest = *manifest;
	io->rc = err;
	io->done = true;
}

/* Ends when the device has answered. */
static int await(struct cfs_journal_io *io)
{
	int rc;

	while (!io->done)
		cfs_loop_turn(io->loop, CFS_NSEC_PER_SEC);
	rc = io->rc;
	io->done = false;
	io->rc = 0;
	return rc;
}

static int explain(struct cfs_journal_io *io, const char *what, int rc)
{
	if (rc)
		snprintf(io->why, sizeof(io->why), "%s: %s", what, strerror(-rc));
	return rc;
}

static struct cfs_store_stat store_stat(const struct cfs_journal_io *io)
{
	struct cfs_store_stat stat;

	cfs_store_stat(io->store, &stat);
	return stat;
}

static int read_log(struct cfs_journal_io *io)
{
	static const struct cfs_raft_user user = { .checkpointed = on_done, .failed = on_failed };
	const struct cfs_raft_params params = {
		.clock = cfs_loop_clock(io->loop),
		.journal = io->journal,
		.id = io->member ? io->member : (uint64_t)store_stat(io).target_id + 1,
		.address = io->address,
		.user = &user,
		.arg = io
	};

	return cfs_raft_log_create(&params, &io->log, io->why, sizeof(io->why));
}

int cfs_journal_io_open(struct cfs_journal_io *io)
{
	return cfs_journal_open(io->store, io->member, &io->journal, io->why, sizeof(io->why)) ?:
		       read_log(io);
}

void cfs_journal_io_close(struct cfs_journal_io *io)
{
	while (io->journal && !cfs_journal_quiesce(io->journal))
		cfs_loop_turn(io->loop, CFS_NSEC_PER_MSEC);
	cfs_raft_log_destroy(io->log);
	cfs_journal_close(io->journal);
	io->log = NULL;
	io->journal = NULL;
}

/* Stores @meta as a checkpoint or, if it is NULL, writes that of `manifest` to @dir. */
static int transfer(struct cfs_journal_io *io, const char *dir, struct cfs_meta *meta)
{
	const struct cfs_store_stat stat = store_stat(io);
	struct cfs_ckpt_params params = { .clock = cfs_loop_clock(io->loop),
					  .store = io->store,
					  .target = stat.target_id,
					  .shard = cfs_member_shard(io->member),
					  .dir = dir,
					  .arg = io };
	const struct cfs_ckpt_manifest stored = io->manifest;
	struct cfs_ckpt *ckpt;
	int rc;

	memcpy(params.cluster, stat.cluster, sizeof(params.cluster));
	rc = cfs_ckpt_create(&params, &ckpt);
	if (rc)
		return rc;
	if (meta)
		cfs_ckpt_take(ckpt, meta, on_checkpoint);
	else
		cfs_ckpt_restore(ckpt, &stored, NULL, NULL, on_checkpoint);
	rc = await(io);
	if (!rc && !meta)
		rc = cfs_ckpt_swap(ckpt);
	cfs_ckpt_cancel(ckpt);
	while (cfs_ckpt_busy(ckpt))
		cfs_loop_turn(io->loop, CFS_NSEC_PER_MSEC);
	cfs_ckpt_destroy(ckpt);
	return rc;
}

static int apply(void *meta, uint64_t index, const void *entry, size_t len)
{
	return cfs_meta_apply(meta, index, entry, len, NULL, NULL);
}

int cfs_journal_io_replay(struct cfs_journal_io *io, struct cfs_meta *meta)
{
	int rc = cfs_meta_group(meta, true);

	if (!rc)
		rc = cfs_raft_log_replay(io->log, apply, meta);
	if (!rc)
		rc = cfs_meta_group(meta, false);
	return explain(io, "cannot apply the log", rc);
}

int cfs_journal_io_load(struct cfs_journal_io *io, const char *dir, struct cfs_meta **ret_meta)
{
	struct cfs_meta_params params = { .path = dir,
					  .map_bytes = CFS_GIB,
					  .shard = cfs_member_shard(io->member) };
	const struct cfs_store_stat stat = store_stat(io);
	struct cfs_meta *meta = NULL;
	const char *why;
	const void *data;
	uint32_t len;
	int rc = 0;

	memcpy(params.cluster, stat.cluster, sizeof(params.cluster));
	if (cfs_raft_log_snapshot(io->log, &data, &len)) {
		rc = cfs_ckpt_manifest_check(data, len, stat.cluster, params.shard, &io->manifest,
					     &why);
		rc = explain(io, "cannot read the checkpoint", rc ? rc : transfer(io, dir, NULL));
	}
	if (!rc)
		rc = cfs_meta_open(&params, &meta, io->why, sizeof(io->why));
	if (rc)
		return rc;
	rc = cfs_journal_io_replay(io, meta);
	if (rc)
		cfs_meta_close(meta);
	else
		*ret_meta = meta;
	return rc;
}

static int open_damaged(struct cfs_journal_io *io, uint64_t known)
{
	cfs_journal_io_close(io);
	return explain(io, "cannot read the journal",
		       cfs_journal_open_damaged(io->store, io->member, known, &io->journal));
}

int cfs_journal_io_salvage(struct cfs_journal_io *io, const char *dir, struct cfs_meta **ret_meta)
{
	int rc = open_damaged(io, 0) ?: read_log(io);

	if (!rc && !cfs_raft_log_last(io->log))
		rc = explain(io, "its beginning is missing", -EUCLEAN);
	rc = rc ?: cfs_journal_io_load(io, dir, ret_meta);
	cfs_journal_io_close(io);
	return rc;
}

static int apply_command(void *meta, const struct cfs_journal_entry *e)
{
	return e->kind == RAFT_COMMAND ? apply(meta, e->index, e->data, e->len) : 0;
}

int cfs_journal_io_salvage_onto(struct cfs_journal_io *io, struct cfs_meta *meta)
{
	uint64_t index, term;
	const void *manifest;
	uint32_t len;
	int rc = open_damaged(io, cfs_meta_applied(meta));

	if (rc)
		return rc;
	if (!cfs_journal_last_snapshot(io->journal, &index, &term, &manifest, &len) &&
	    index > cfs_meta_applied(meta))
		rc = -ESTALE;
	rc = rc ?: cfs_meta_group(meta, true);
	rc = rc ?: cfs_journal_load(io->journal, apply_command, meta);
	rc = rc ?: cfs_meta_group(meta, false);
	cfs_journal_io_close(io);
	return explain(io, "cannot apply the log", rc);
}

int cfs_journal_io_empty(struct cfs_journal_io *io)
{
	cfs_journal_io_close(io);
	return explain(io, "cannot empty the journal", cfs_journal_empty(io->store, io->member)) ?:
		       cfs_journal_io_open(io);
}

int cfs_journal_io_seed(struct cfs_journal_io *io, const char *dir, struct cfs_meta *meta,
			struct cfs_raft_seed seed)
{
	int rc = transfer(io, dir, meta);

	seed.index = cfs_meta_applied(meta);
	seed.manifest = &io->manifest;
	seed.len = sizeof(io->manifest);
	if (!rc)
		rc = cfs_raft_log_seed(io->log, &seed);
	return explain(io, "cannot store the metadata", rc ? rc : await(io));
}

int cfs_journal_io_discard(struct cfs_journal_io *io)
{
	const int rc = cfs_raft_log_discard(io->log);

	return explain(io, "cannot write to the journal", rc ? rc : await(io));
}
