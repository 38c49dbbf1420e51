// SPDX-License-Identifier: MIT
/* s3_standby.c - see s3_standby.h. */
#include "server/cluster/s3_standby.h"

#include "base/backoff.h"
#include "server/cluster/nodes/members_i.h"
#include "server/cluster/s3.h"
#include "server/member/directory.h"

/* The lead returns if the successor has a fault of another kind, so attempts become rare. */
#define PAUSE_MIN_NS (5 * CFS_NSEC_PER_SEC)
#define PAUSE_MAX_NS (320 * CFS_NSEC_PER_SEC)

static enum cfs_bucket_use check_storage_node(struct cfs_cluster_node *n, bool has_shards,
					      struct cfs_notes *notes)
{
	struct cfs_probe *probe = n->standby.probe;
	struct cfs_tier_problem problem;

	if (!has_shards || !cfs_directory_view(n->host->directory)->head.s3)
		return CFS_USE_UNSETTLED;
	if (!probe)
		return CFS_USE_UNUSABLE; /* its members have a note */
	cfs_probe_drive(probe, NULL);
	if (cfs_probe_use(probe) == CFS_USE_UNUSABLE && cfs_probe_problem(probe, &problem))
		cfs_notes_add(notes, CFS_NOTE_DEGRADED, "%s", problem.text);
	return cfs_probe_use(probe);
}

/* A leader whose own requests work needs no check, unless it stands by for an added shard. */
static bool needs_check(const struct cfs_cluster_node *n, bool has_shards)
{
	char leader[CFS_ADDR_BYTES];

	if (!n->root->raft_leads)
		return cfs_cluster_leader_addr(n, leader);
	return n->host->map && n->host->map->n_nodes > 1 &&
	       (has_shards || cfs_tier_lacks_access(n->tier) || n->standby.use >= CFS_USE_FAILING);
}

/* The leader's problems come from its tier. */
static enum cfs_bucket_use check_metadata_server(struct cfs_cluster_node *n, bool has_shards,
						 struct cfs_notes *notes)
{
	struct cfs_meta *meta = cfs_cluster_s3_state(n);
	struct cfs_probe *probe = n->standby.probe;
	struct cfs_tier_problem problem;

	if (!probe) {
		if (!meta || !cfs_cluster_s3_has_data(n))
			return CFS_USE_UNSETTLED;
		if (!n->root->raft_leads)
			cfs_notes_add(notes, CFS_NOTE_DEGRADED, CFS_TEXT_NO_S3_SECTION);
		return CFS_USE_UNUSABLE;
	}
	if (meta && needs_check(n, has_shards))
		cfs_probe_drive(probe, meta);
	if (!n->root->raft_leads && cfs_probe_problem(probe, &problem))
		cfs_notes_add(notes,
			      problem.severity == CFS_TIER_UNKNOWN ? CFS_NOTE_UNKNOWN :
								     CFS_NOTE_DEGRADED,
			      "%s", problem.text);
	return cfs_probe_use(probe);
}

void cfs_s3_standby_update(struct cfs_cluster_node *n, bool has_shards, struct cfs_notes *notes)
{
	n->standby.use = n->host->p.storage ? check_storage_node(n, has_shards, notes) :
					      check_metadata_server(n, has_shards, notes);
}

static bool can_succeed(const struct cfs_cluster_node *n, const struct member *m)
{
	const struct cfs_roster *roster = &n->membership->roster;
	const struct cfs_roster_entry *entry = cfs_roster_find(roster, m->addr);
	const struct cfs_target *journal = cfs_map_target(n->host->map, (uint32_t)(m->id - 1));

	return m->role == CFS_RAFT_VOTER && !cfs_member_is_leaving(n->members, m) &&
	       cfs_roster_node_live(roster, entry) == CFS_LIVE_UP &&
	       cfs_reported_use(entry) == CFS_USE_USABLE && journal &&
	       !cfs_cluster_shuns(n, journal);
}

/* Candidates take turns, because Raft may turn one down. */
static const struct member *next_successor(struct cfs_cluster_node *n)
{
	const unsigned others = n->members->count - 1;

	for (unsigned i = 0; i < others; i++) {
		const struct member *m = &n->members->m[1 + n->standby.turn++ % others];

		if (can_succeed(n, m))
			return m;
	}
	return NULL;
}

void cfs_s3_standby_tick(struct cfs_cluster_node *n)
{
	const uint64_t now_ns = cfs_clock_boot_ns(n->host->p.clock);
	struct cfs_s3_standby *s = &n->standby;
	const struct member *successor;

	/* Without a section, only another server's report shows that the cluster has a bucket. */
	if (s->probe && s->use != CFS_USE_UNUSABLE) {
		s->pause_ns = s->retry_ns = 0;
		return;
	}
	if (now_ns < s->retry_ns || !cfs_replica_leads(n->root) ||
	    cfs_shard_awaits_client(n->root->shard))
		return;
	successor = next_successor(n);
	if (!successor)
		return;
	s->pause_ns = cfs_backoff_next(s->pause_ns, PAUSE_MIN_NS, PAUSE_MAX_NS);
	s->retry_ns = now_ns + s->pause_ns;
	cfs_warn("S3: this server cannot use the bucket, so %s is to lead", successor->addr);
	cfs_raft_log_yield(n->root->raft, successor->id);
}
