// SPDX-License-Identifier: MIT
/* member.c - the life cycle of a member's jobs; see member.h. */
#include "server/node/sharding/member.h"

#include "server/cluster/health/shard_health.h"
#include "server/cluster/migration.h"
#include "server/meta/pack/pack.h"
#include "server/meta/shards.h"
#include "server/node/sharding/member_conn.h"

#include <errno.h>
#include <inttypes.h>

static void stop_tier(struct cfs_member *m)
{
	m->tiering = false;
	cfs_tier_resign(m->tier);
}

/* ---- what the replica calls ---- */

static void applied(struct cfs_replica *r)
{
	cfs_destage_kick(cfs_member_of(r)->destage);
}

static void resign(struct cfs_replica *r)
{
	/* The coordinator moves the leadership of added shards to balance the load. */
	cfs_log(r->id ? CFS_LOG_INFO : CFS_LOG_WARN, "no longer leading shard %" PRIu32, r->id);
	stop_tier(cfs_member_of(r));
	cfs_shard_lost_leadership(r->shard);
}

static void replacing(struct cfs_replica *r)
{
	struct cfs_member *m = cfs_member_of(r);
	struct cfs_list *pos;

	cfs_backup_end(&m->backup);
	cfs_list_for_each(pos, &m->conns)
		cfs_port_leave_shard(&cfs_list_entry(pos, struct cfs_member_conn, link)->port);
}

static void delete_objects(struct cfs_replica *r, const struct cfs_dead *dead, unsigned count)
{
	cfs_purge_objects(&cfs_member_of(r)->purge, dead, count);
}

static void proposed(struct cfs_replica *r, uint16_t opcode, uint32_t status)
{
	const struct cfs_member *m = cfs_member_of(r);

	if (opcode == CFS_LOG_TIER)
		cfs_tier_applied(m->tier, status);
	else if (opcode == CFS_LOG_PACK)
		cfs_packer_applied(m->packer, status);
	else
		cfs_compact_proposed(m->compact, opcode, status);
}

static void evicted(struct cfs_replica *r, uint64_t session, const char *name, const char *why)
{
	cfs_event(cfs_member_events(cfs_member_of(r)), CFS_EVENT_EVICTION,
		  "client %" PRIu64 " (%.200s) %s", session, name, why);
}

static bool making_room(struct cfs_replica *r)
{
	const struct cfs_member *m = cfs_member_of(r);
	const bool evicting = cfs_tier_making_room(m->tier);

	return cfs_compact_making_room(m->compact) || evicting;
}

static bool tier_is_stuck(struct cfs_replica *r)
{
	return cfs_tier_is_stuck(cfs_member_of(r)->tier);
}

static const struct cfs_replica_jobs jobs = {
	.applied = applied,
	.resign = resign,
	.replacing = replacing,
	.delete_objects = delete_objects,
	.proposed = proposed,
	.evicted = evicted,
	.making_room = making_room,
	.tier_is_stuck = tier_is_stuck,
};

/* ---- starting ---- */

void cfs_member_init(struct cfs_member *m, const struct cfs_member_hooks *hooks)
{
	m->hooks = hooks;
	m->replica.jobs = &jobs;
	m->purge = (struct cfs_purge){ .replica = &m->replica, .left_over = hooks->left_over };
	cfs_list_init(&m->conns);
}

int cfs_member_open(struct cfs_member *m)
{
	m->compact = cfs_compact_new(&m->replica, m->hooks->target_reports, m->replica.arg);
	m->destage = cfs_destage_new(&m->replica, m->compact);
	m->packer = cfs_packer_new(&m->replica, m->compact);
	return m->compact && m->destage && m->packer ? cfs_replica_open(&m->replica) : -ENOMEM;
}

bool cfs_member_is_founded(const struct cfs_member *m)
{
	return !m->replica.id || cfs_meta_shard_life(m->replica.meta);
}

/* The owner ids of objects and the keys in the bucket are those of one life. */
void cfs_member_start_jobs(struct cfs_member *m)
{
	const struct cfs_replica *r = &m->replica;

	if (!cfs_member_is_founded(m) || cfs_meta_level(r->meta) < CFS_LEVEL_SERVED)
		return;
	if (!m->compacting) {
		m->compacting = true;
		cfs_compact_start(m->compact);
		cfs_packer_start(m->packer);
	}
	if (m->tiering || !cfs_replica_leads(r))
		return;
	m->tiering = m->hooks->prepare_tier ? m->hooks->prepare_tier(r->arg) : m->tier != NULL;
	if (m->tiering)
		cfs_tier_lead(m->tier, r->meta, r->shard);
}

/* ---- running ---- */

void cfs_member_lead(struct cfs_member *m)
{
	const struct cfs_replica *r = &m->replica;

	cfs_info("leading shard %" PRIu32 " in term %" PRIu64, r->id, r->raft_term);
	cfs_event(cfs_member_events(m), CFS_EVENT_ELECTION,
		  "leads shard %" PRIu32 " in term %" PRIu64, r->id, r->raft_term);
	cfs_shard_become_leader(r->shard, r->raft_term, cfs_raft_log_prior_term(r->raft));
	cfs_member_start_jobs(m);
}

void cfs_member_checkpoint_damaged(struct cfs_member *m, const struct cfs_oid *oid)
{
	const struct cfs_replica *r = &m->replica;

	cfs_warn("a part of the checkpoint of shard %" PRIu32
		 " on %s is damaged: taking another one",
		 r->id, r->journal_target.path);
	cfs_ckpt_damaged(r->ckpt, oid);
	cfs_raft_log_checkpoint(r->raft);
}

void cfs_member_notes(const struct cfs_member *m, struct cfs_notes *notes)
{
	cfs_replica_space_notes(&m->replica, notes);
	cfs_destage_notes(m->destage, notes);
}

/* ---- stopping ---- */

void cfs_member_stop(struct cfs_member *m)
{
	struct cfs_list *pos;

	stop_tier(m);
	cfs_backup_end(&m->backup);
	cfs_replica_stop(&m->replica);
	m->purge.closed = true;
	cfs_compact_close(m->compact);
	cfs_packer_close(m->packer);
	cfs_destage_close(m->destage);
	cfs_list_for_each(pos, &m->conns)
		cfs_caller_close(&cfs_list_entry(pos, struct cfs_member_conn, link)->caller);
}

const char *cfs_member_busy(const struct cfs_member *m)
{
	const char *busy = cfs_replica_busy(&m->replica);

	if (!cfs_list_empty(&m->conns))
		return "connections are closing";
	if (busy)
		return busy;
	if (m->purge.rounds)
		return "deletions are under way";
	if (cfs_compact_busy(m->compact) || cfs_packer_busy(m->packer))
		return "an object is being moved";
	if (cfs_destage_busy(m->destage))
		return "staged objects are being written";
	return cfs_tier_busy(m->tier) ? "requests to S3 are under way" : NULL;
}

void cfs_member_abandon(struct cfs_member *m)
{
	cfs_tier_abandon(m->tier);
	cfs_compact_abandon(m->compact);
	cfs_packer_abandon(m->packer);
	cfs_destage_abandon(m->destage);
	cfs_replica_abandon(&m->replica);
}

void cfs_member_free(struct cfs_member *m)
{
	CFS_ASSERT(!m->purge.rounds);
	cfs_shard_health_free(m->health);
	cfs_tier_free(m->tier);
	cfs_packer_free(m->packer);
	cfs_compact_free(m->compact);
	cfs_destage_free(m->destage);
	cfs_replica_free(&m->replica);
}
