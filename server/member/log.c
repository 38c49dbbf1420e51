/* SPDX-License-Identifier: MIT */
/* log.c - between Raft and the shard: entries to apply, and leadership. See replica.h. */
#include "server/member/replica_i.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "base/file.h"
#include "server/member/load.h"
#include "server/meta/file.h"
#include "server/meta/scrub.h"

#define FULL_PROBE_NS (200 * CFS_NSEC_PER_MSEC)
#define FULL_WARN_NS (60 * CFS_NSEC_PER_SEC)
#define GRACE_DEAD_MS 60000u /* objects outlive their files: somebody may be reading */

/* ---- what Raft calls ------------------------------------------------------------------------- */

static int on_apply(void *arg, uint64_t index, const void *entry, size_t len)
{
	struct cfs_replica *r = arg;
	const bool lacked_checksums = cfs_meta_lacks_checksums(r->meta);
	struct cfs_log_rec rec = { 0 };
	int rc;

	rc = cfs_shard_apply(r->shard, index, entry, len);
	/* LMDB reports a short write as EIO */
	if (rc == -EDQUOT || (rc == -EIO && cfs_fs_is_full(r->shard_dir)))
		return -ENOSPC;
	if (rc == -EUCLEAN)
		cfs_meta_distrust(r->meta);
	if (rc)
		return rc;
	if (!lacked_checksums && cfs_meta_lacks_checksums(r->meta))
		cfs_meta_suspect(r->meta); /* The steps of a pass add them. */
	cfs_replica_settle_soon(r);
	if (len >= sizeof(struct cfs_log_hdr) + sizeof(rec))
		memcpy(&rec, (const uint8_t *)entry + sizeof(struct cfs_log_hdr), sizeof(rec));
	r->jobs->applied(r);
	return r->hooks->applied ? r->hooks->applied(r->arg, index, cfs_le16_to_cpu(rec.opcode)) :
				   0;
}

static bool has_space(void *arg)
{
	struct cfs_replica *r = arg;
	bool was_full = r->state_full;
	uint64_t now;

	cfs_replica_space_poll(r);
	if (!was_full && cfs_meta_room(r->meta))
		return true;
	now = cfs_clock_boot_ns(r->host->p.clock);
	if (was_full && now - r->state_probed_ns < FULL_PROBE_NS)
		return false;
	r->state_probed_ns = now;
	r->state_full = !was_full || !cfs_meta_room(r->meta);
	if (!r->state_full) {
		cfs_info("state directory %s has free space again", r->host->state_dir);
	} else if (!was_full || now - r->state_warned_ns > FULL_WARN_NS) {
		cfs_err("state directory %s is full: the metadata cannot grow on this server until space is freed there",
			r->host->state_dir);
		r->state_warned_ns = now;
	}
	return !r->state_full;
}

static struct cfs_raft_fitness fitness(void *arg)
{
	const struct cfs_drive_state *drive = ((struct cfs_replica *)arg)->journal_target.drive;

	return (struct cfs_raft_fitness){ .stalled = atomic_load(&drive->stalled),
					  .unfit = atomic_load(&drive->shunned) };
}

static void on_leader(void *arg, bool leading, uint64_t term)
{
	struct cfs_replica *r = arg;

	r->raft_leads = leading;
	r->raft_term = term;
	r->hooks->leadership(r->arg);
	if (!leading && cfs_replica_leads(r))
		r->jobs->resign(r);
}

/* ---- what the shard calls -------------------------------------------------------------------- */

static void space(void *arg, uint64_t *ret_total, uint64_t *ret_free)
{
	struct cfs_replica *r = arg;

	cfs_replica_space_update(r);
	r->hooks->space(r->arg, ret_total, ret_free);
}

static void delete_objects(void *arg, const struct cfs_dead *dead, unsigned count)
{
	struct cfs_replica *r = arg;

	r->jobs->delete_objects(r, dead, count);
}

static uint64_t withheld_space(void *arg)
{
	const struct cfs_replica *r = arg;

	return r->hooks->withheld_space(r->arg);
}

static bool state_fills_directory(void *arg)
{
	const struct cfs_replica *r = arg;
	struct statvfs fs;

	return !statvfs(r->shard_dir, &fs) &&
	       cfs_meta_size(r->meta).file_bytes >
		       (uint64_t)(fs.f_blocks - fs.f_bfree) * fs.f_frsize / 2;
}

static uint64_t state_limit(void *arg)
{
	const struct cfs_replica *r = arg;

	return cfs_replica_space_limit(r);
}

static void proposed(void *arg, uint16_t opcode, uint32_t status)
{
	struct cfs_replica *r = arg;

	r->jobs->proposed(r, opcode, status);
}

static void evicted(void *arg, uint64_t session, const char *name, const char *why)
{
	struct cfs_replica *r = arg;

	if (r->jobs->evicted)
		r->jobs->evicted(r, session, name, why);
}

static bool making_room(void *arg)
{
	struct cfs_replica *r = arg;
	const bool others = cfs_replica_others_make_room(r);

	return r->jobs->making_room(r) || cfs_replica_space_returning(r) || others;
}

static bool tier_frees_flash(void *arg)
{
	return cfs_replica_tier_frees_flash(arg);
}

static bool tier_is_evicting(void *arg)
{
	return cfs_replica_tier_is_evicting(arg);
}

static int place(void *arg, uint32_t wanted, struct cfs_shard_ref *ret)
{
	const struct cfs_replica *r = arg;

	return cfs_directory_place(r->host->directory, r->id, wanted, ret);
}

static bool is_gone(void *arg, struct cfs_shard_ref shard)
{
	return cfs_directory_is_gone(((struct cfs_replica *)arg)->host->directory, shard);
}

static void send_to_shard(void *arg, uint32_t shard, const void *body, uint32_t len)
{
	cfs_directory_send(((struct cfs_replica *)arg)->host->directory, shard, body, len);
}

int cfs_replica_make_shard(struct cfs_replica *r)
{
	struct cfs_shard_params p = {
		.clock = r->host->p.clock,
		.meta = r->meta,
		.log_ops = &cfs_raft_log_ops,
		.log = r->raft,
		.shard = r->id,
		.lease_ms = r->host->p.lease_ms,
		.leases_max = r->host->p.leases_max,
		.fair = { r->host->p.fair_quantum ?: CFS_FAIR_QUANTUM, r->host->p.fair_turn_ns },
		.grace_dead_ms = GRACE_DEAD_MS,
		.space = space,
		.withheld_space = withheld_space,
		.state_fills_directory = state_fills_directory,
		.down_out_ms = r->host->p.down_out_ms,
		.state_limit = state_limit,
		.delete_objects = delete_objects,
		.proposed = proposed,
		.evicted = evicted,
		.is_suspect = cfs_replica_is_suspect,
		.leases_recalled = cfs_replica_leases_recalled,
		.making_room = making_room,
		.tier_frees_flash = tier_frees_flash,
		.tier_is_evicting = tier_is_evicting,
		.place = place,
		.is_gone = is_gone,
		.send = send_to_shard,
		.arg = r,
	};

	cfs_replica_scrub_start(r);
	return cfs_shard_create(&p, &r->shard);
}

static void on_send(void *arg, struct cfs_raft_out *out)
{
	struct cfs_replica *r = arg;
	void *payload = out->payload;
	const char *addr =
		r->hooks->route ? r->hooks->route(r->arg, out->to, out->addr) : out->addr;

	if (addr)
		cfs_peer_post(r->host->peers, addr, CFS_OP_RAFT, out->body, out->body_len, payload,
			      out->payload_len);
	else
		free(payload);
}

static void on_failed(void *arg, int err, const char *why)
{
	struct cfs_replica *r = arg;

	if (r->meta && cfs_meta_is_damaged(r->meta)) {
		cfs_err("%s", why);
		cfs_replica_fail_damaged(r);
	} else {
		cfs_host_fail(r->host, err, why);
	}
}

const struct cfs_raft_user cfs_replica_raft_user = {
	.apply = on_apply,
	.leader = on_leader,
	.checkpoint = cfs_replica_on_checkpoint,
	.checkpointed = cfs_replica_on_checkpointed,
	.install = cfs_replica_on_install,
	.installed = cfs_replica_on_installed,
	.install_aborted = cfs_replica_on_install_aborted,
	.has_space = has_space,
	.fitness = fitness,
	.flags = cfs_replica_raft_flags,
	.on_flags = cfs_replica_on_raft_flags,
	.send = on_send,
	.failed = on_failed,
};
