// SPDX-License-Identifier: MIT
/* checkpoints.c - opens a replica's metadata state and connects its checkpoints to Raft. */
#include "server/member/replica_i.h"

#include "base/file.h"
#include "server/meta/file.h"
#include "server/meta/scrub.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#define SETTLE_NS (10 * CFS_NSEC_PER_MSEC)
#define SETTLE_RETRY_NS (200 * CFS_NSEC_PER_MSEC)
#define PLAIN_NS \
	(30 * CFS_NSEC_PER_SEC) /* no compact checkpoint for so long after one has failed */
/* LMDB's address space. It is generous because growing it has to wait for all readers. */
#define MAP_BYTES (1ULL << 40)

static void settle_later(struct cfs_replica *r, uint64_t ns)
{
	cfs_timer_set(r->host->p.clock, &r->settle, cfs_clock_boot_ns(r->host->p.clock) + ns);
}

static void on_settle(struct cfs_timer *t)
{
	struct cfs_replica *r = cfs_container_of(t, struct cfs_replica, settle);

	if (r->meta && cfs_meta_settle(r->meta))
		settle_later(r, SETTLE_RETRY_NS); /* the log has it */
	else if (r->meta && cfs_replica_space_shrink_file(r))
		settle_later(r, SETTLE_NS);
}

void cfs_replica_settle_soon(struct cfs_replica *r)
{
	if (cfs_meta_unsettled(r->meta) && !cfs_timer_armed(&r->settle))
		settle_later(r, SETTLE_NS);
}

static void ckpt_taken(void *arg, int err, const struct cfs_ckpt_manifest *m)
{
	struct cfs_replica *r = arg;

	r->space.outgrown = err == -ENOSPC && !r->state_full;
	if (err == -EUCLEAN)
		cfs_meta_suspect(r->meta);
	cfs_raft_log_checkpoint_done(r->raft, err, m, m ? sizeof(*m) : 0);
}

static void compact_taken(void *arg, int err, const struct cfs_ckpt_manifest *m)
{
	struct cfs_replica *r = arg;

	if (err && err != -ENOSPC)
		r->space.plain_until_ns = cfs_clock_boot_ns(r->host->p.clock) + PLAIN_NS;
	ckpt_taken(r, err, m);
}

void cfs_replica_on_checkpoint(void *arg, uint64_t index)
{
	struct cfs_replica *r = arg;
	const bool compact = !cfs_meta_settle(r->meta) && cfs_replica_space_wants_compact(r);

	cfs_info("checkpoint of shard %" PRIu32 " at log index %" PRIu64 "%s", r->id, index,
		 compact ? ", without free pages" : "");
	if (compact)
		cfs_ckpt_take_compact(r->ckpt, r->meta, compact_taken);
	else
		cfs_ckpt_take(r->ckpt, r->meta, ckpt_taken);
}

/* which objects the log's snapshot names */
const char *cfs_replica_manifest(struct cfs_replica *r, struct cfs_ckpt_manifest *ret)
{
	const char *why = NULL;
	const void *data;
	uint32_t len;

	if (!cfs_raft_log_snapshot(r->raft, &data, &len))
		return "there is none";
	cfs_ckpt_manifest_check(data, len, r->host->cluster, r->id, ret, &why);
	return why;
}

void cfs_replica_on_checkpointed(void *arg)
{
	struct cfs_ckpt_manifest m;
	struct cfs_replica *r = arg;

	r->space.unfetched_bytes = 0;
	r->space.outgrown = false;
	if (!cfs_replica_manifest(r, &m))
		cfs_ckpt_keep(r->ckpt, &m);
	cfs_replica_space_update(r);
}

static void ckpt_fetched(void *arg, int err, const struct cfs_ckpt_manifest *m)
{
	struct cfs_replica *r = arg;

	r->restoring = false;
	if (err == -ENOSPC && cfs_fs_free_bytes(r->shard_dir) < r->restore_bytes)
		cfs_err("state directory %s is full: the leader's checkpoint needs %" PRIu64
			" bytes there",
			r->host->state_dir, r->restore_bytes);
	else if (err == -ENOSPC)
		r->space.unfetched_bytes = r->restore_bytes;
	cfs_raft_log_install_done(r->raft, err, m, m ? sizeof(*m) : 0);
	/* A new member of an added shard has nothing to lose, and is replaced if it keeps failing. */
	if (err == -ENOSPC && r->id && !cfs_raft_log_last(r->raft))
		cfs_host_fail(r->host, err, "the leader's checkpoint does not fit");
}

void cfs_replica_on_install(void *arg, uint64_t index, const char *from, const void *manifest,
			    uint32_t len)
{
	struct cfs_replica *r = arg;
	struct cfs_ckpt_manifest m;
	const char *why;

	cfs_info("fetching the checkpoint at log index %" PRIu64 " from %s", index, from);
	r->restoring = true;
	if (cfs_ckpt_manifest_check(manifest, len, r->host->cluster, r->id, &m, &why)) {
		cfs_err("the checkpoint that %s sent is of no use: %s", from, why);
		ckpt_fetched(r, -EBADMSG, NULL);
		return;
	}
	r->restore_bytes = cfs_le64_to_cpu(m.total);
	if (cfs_replica_space_takes(r, r->restore_bytes))
		cfs_ckpt_restore(r->ckpt, &m, from, cfs_replica_fetch, ckpt_fetched);
	else
		ckpt_fetched(r, -ENOSPC, NULL);
}

void cfs_replica_on_install_aborted(void *arg)
{
	struct cfs_replica *r = arg;

	cfs_ckpt_discard(r->ckpt);
}

int cfs_replica_open_meta(struct cfs_replica *r, char *errbuf, size_t errlen)
{
	struct cfs_meta_params p = { .path = r->shard_dir, .map_bytes = MAP_BYTES, .shard = r->id };
	int rc;

	memcpy(p.cluster, r->host->cluster, sizeof(p.cluster));
	rc = cfs_meta_open(&p, &r->meta, errbuf, errlen);
	if ((rc == -ENOSPC || rc == -EDQUOT) && !cfs_meta_unreserve(r->shard_dir))
		rc = cfs_meta_open(&p, &r->meta, errbuf, errlen);
	r->settle.fn = on_settle;
	if (!rc)
		cfs_meta_group(
			r->meta,
			true); /* entries share transactions; without memory for it, each has its own */
	return rc;
}

/*
 * the leader's state replaces ours: a shard that does not lead has nothing that could not be made
 * again
 */
int cfs_replica_on_installed(void *arg)
{
	struct cfs_replica *r = arg;
	char err[256] = "";
	int rc;

	r->jobs->replacing(r);
	cfs_shard_destroy(r->shard);
	cfs_meta_close_unsealed(r->meta);
	r->shard = NULL;
	r->meta = NULL;
	rc = cfs_ckpt_swap(r->ckpt);
	if (!rc)
		rc = cfs_replica_open_meta(r, err, sizeof(err));
	if (!rc)
		rc = cfs_replica_make_shard(r);
	if (!rc && r->hooks->replaced)
		rc = r->hooks->replaced(r->arg);
	if (rc)
		cfs_err("cannot take over the leader's state: %s", err[0] ? err : strerror(-rc));
	return rc;
}
