// SPDX-License-Identifier: MIT
/*
 * admin.c - MEMBER requests. Each edits the map or Raft's configuration, and is answered with EAGAIN
 * until a repetition finds the change made. The planner and recovery then move the data.
 */
#include "base/hash.h"
#include "server/cluster/shards/coordinator.h"
#include "server/cluster/map/maintenance.h"
#include "server/cluster/nodes/encryption.h"
#include "server/cluster/nodes/members_i.h"
#include "server/cluster/nodes/outsiders.h"
#include "server/cluster/map/planner.h"
#include "server/cluster/outlook.h"
#include "server/cluster/stop_check.h"
#include "server/cluster/nodes/target_ids.h"
#include "server/meta/generation.h"

#include <claudefs/wire_join.h>
#include <claudefs/wire_preview.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define REPEAT_NS (5 * CFS_NSEC_PER_SEC)

struct admin {
	struct cfs_cluster_node *node;
	const struct cfs_member_req *req;
	uint32_t id; /* of the node or target */
	struct cfs_map *map; /* a copy */
	bool preview; /* only the copy changes */
	char *why;
};

#define REFUSE(a, status, ...) (snprintf((a)->why, CFS_MEMBER_WHY_MAX, __VA_ARGS__), (status))

static const char *name_of(const struct admin *a, const char *addr)
{
	return cfs_node_name(a->node, addr);
}

static int propose(const struct admin *a)
{
	int rc = cfs_forecast_check(a->node, a->map, a->why);

	if (rc || a->preview)
		return rc;
	rc = cfs_membership_propose(a->node->membership, a->map);
	return !rc || rc == -EAGAIN ? EAGAIN : REFUSE(a, -rc, "%s", strerror(-rc));
}

static struct cfs_map_node *named_node(const struct admin *a)
{
	const struct cfs_map_node *node = cfs_map_node(a->map, a->id);

	return node ? &a->map->nodes[node - a->map->nodes] : NULL;
}

static struct cfs_target *named_target(const struct admin *a)
{
	const struct cfs_target *t = cfs_map_target(a->map, a->id);

	return t ? &a->map->targets[t - a->map->targets] : NULL;
}

static bool is_on(const struct cfs_map *map, const struct cfs_target *t,
		  const struct cfs_map_node *node)
{
	return &map->nodes[t->node] == node;
}

static bool is_dedicated(const struct admin *a, const struct cfs_target *t)
{
	return cfs_target_is_dedicated(a->map, cfs_membership_survey(a->node->membership), t);
}

static int no_such_node(const struct admin *a)
{
	return REFUSE(a, ENOENT, "node %" PRIu32 " is not a member; see claudefs node ls", a->id);
}

static int refuse_targets(const struct admin *a, const char *prefix)
{
	return REFUSE(a, ENOSPC, "%sa cluster has at most %u targets%s", prefix,
		      cfs_map_targets_max(a->map),
		      a->map->large ? "" : " until its map is enlarged; see claudefs health");
}

/* ---- whether the cluster can do without something ---- */

/* Whether a group on the target has too few other holders up to be copied elsewhere. */
static bool holds_last_replica(const struct cfs_map *map, uint32_t target)
{
	for (enum cfs_pool_id pool = 0; pool < CFS_POOLS; pool++)
		for (uint32_t i = 0; i < map->pools[pool].n_pgs; i++) {
			struct cfs_placement group;
			uint32_t up = 0;
			bool holds = false;

			CFS_ASSERT(cfs_map_locate(map, cfs_map_pg(map, pool, i), &group));
			for (uint32_t k = 0; k < group.n_holders; k++) {
				up += group.holders[k].up && group.holders[k].target != target;
				holds |= group.holders[k].target == target;
			}
			if (holds && up < group.data)
				return true;
		}
	return false;
}

/* A drain copies only what the recovered metadata refers to, and deletes nothing until the accept. */
static bool may_have_unknown_data(const struct admin *a, const struct cfs_target *t)
{
	const bool is_forced =
		a->req->value && cfs_le32_to_cpu(a->req->action) != CFS_MEMBER_MOVE_DISK;

	return t->up && !is_forced &&
	       (cfs_meta_awaits_accept(a->node->root->meta) ||
		cfs_coordinator_held_shard(a->node->coordinator) > 0);
}

/* Proposes a map in which some targets are no longer wanted, unless it endangers data. */
static int propose_without(const struct admin *a)
{
	const uint32_t nodes = cfs_plan_nodes(a->map);

	for (enum cfs_pool_id pool = 0; pool < CFS_POOLS; pool++)
		if (nodes < a->map->pools[pool].width)
			return REFUSE(
				a, EPERM,
				"%" PRIu32
				" nodes would be left for data, and the %s layout needs %" PRIu32
				": add another first",
				nodes, cfs_pool_name(pool), a->map->pools[pool].width);
	for (uint32_t i = 0; i < a->node->host->map->n_targets; i++) {
		const struct cfs_target *t = &a->map->targets[i];

		if (t->state == CFS_TARGET_REMOVED &&
		    a->node->host->map->targets[i].state < t->state && may_have_unknown_data(a, t))
			return REFUSE(
				a, EPERM,
				"target %" PRIu32
				" may have data of a newer backup: only drain it until 'claudefs cluster accept', or give that data up with remove --force",
				t->id);
		if (t->state != a->node->host->map->targets[i].state &&
		    t->state != CFS_TARGET_LOST && !t->up && holds_last_replica(a->map, t->id))
			return REFUSE(
				a, EPERM,
				"target %" PRIu32
				" is down and may have the last replica of some data: bring it back, or give the data up with remove --force",
				t->id);
	}
	return propose(a);
}

/* True if that changes the target. Of one that is up, only unreadable copies are given up. */
static bool retire(const struct admin *a, struct cfs_target *t, enum cfs_target_state state)
{
	if (state == CFS_TARGET_REMOVED && a->req->value && !t->up)
		state = CFS_TARGET_LOST;
	if (state == CFS_TARGET_REMOVED && t->state >= state && a->req->value && !a->preview)
		cfs_recovery_abandon(a->node->recovery, t->id);
	if (t->state >= state)
		return false;
	t->state = state;
	if (state == CFS_TARGET_LOST)
		cfs_map_forget_moves(a->map, (uint32_t)(t - a->map->targets));
	return true;
}

static bool retire_node(const struct admin *a, const struct cfs_map_node *node,
			enum cfs_target_state state)
{
	bool changed = false;

	for (struct cfs_target *t = a->map->targets; t < a->map->targets + a->map->n_targets; t++)
		changed |= is_on(a->map, t, node) && retire(a, t, state);
	return changed;
}

static int ok_to_stop(const struct admin *a)
{
	const struct cfs_map_node *node = cfs_map_node(a->node->host->map, a->id);
	const char *why = "";
	const int status = node ? cfs_stop_check(a->node, node, &why) : no_such_node(a);

	return status == EPERM ? REFUSE(a, EPERM, "%s", why) : status;
}

/* ---- nodes ---- */

static int end_drain(const struct admin *a)
{
	const struct cfs_map_node *node = named_node(a);
	bool changed = false;

	if (!node)
		return no_such_node(a);
	if (node->leaving)
		return REFUSE(a, EBUSY, "%s is being removed", name_of(a, node->addr));
	for (struct cfs_target *t = a->map->targets; t < a->map->targets + a->map->n_targets; t++)
		if (is_on(a->map, t, node) && t->state == CFS_TARGET_DRAINED &&
		    !is_dedicated(a, t)) {
			t->state = CFS_TARGET_IN;
			changed = true;
		}
	return changed ? propose(a) : 0;
}

static int add_storage_node(const struct admin *a, const struct cfs_roster_entry *entry)
{
	const struct cfs_survey *survey = cfs_membership_survey(a->node->membership);
	int rc;

	for (uint32_t i = 0; i < a->map->n_nodes; i++) {
		if (survey->nodes[i] == entry)
			return a->map->nodes[i].leaving ?
				       REFUSE(a, EBUSY, "%s is being removed", a->req->addr) :
				       0;
		if (!strcmp(a->map->nodes[i].addr, a->req->addr))
			return REFUSE(a, EEXIST,
				      "%s is the address of node %" PRIu32 ": remove that first",
				      a->req->addr, a->map->nodes[i].id);
	}
	if (a->req->member && a->id != cfs_le32_to_cpu(entry->report.targets[0].id))
		return REFUSE(a, EINVAL, "the first target of %s is %" PRIu32, a->req->addr,
			      cfs_le32_to_cpu(entry->report.targets[0].id));
	rc = cfs_map_admit(a->map, &entry->report);
	if (rc == -EEXIST)
		return REFUSE(a, EEXIST,
			      "a target of %s has an id that is in use: format it with a free one",
			      a->req->addr);
	if (rc == -ENOSPC)
		return refuse_targets(a, "");
	return rc ? REFUSE(a, -rc, "%s", strerror(-rc)) : propose(a);
}

/* The new server may not be running yet, so the wait for its report is bounded. */
static bool awaits_report(const struct admin *a)
{
	const uint64_t now_ns = cfs_clock_boot_ns(a->node->host->p.clock);
	struct node_members *ms = a->node->members;

	if (!ms->applicant_ns || now_ns > ms->applicant_ns + REPEAT_NS)
		ms->applicant_ns = now_ns;
	return now_ns < ms->applicant_ns + CFS_NODE_DOWN_NS;
}

static int check_state_fits(const struct admin *a, const struct cfs_report *report)
{
	const uint64_t need_bytes = cfs_state_dir_need(a->node->root->space.used_bytes);

	if (report->head.applied || cfs_report_state_free_bytes(report) >= need_bytes)
		return 0;
	return REFUSE(a, ENOSPC, "%s needs %" PRIu64 " MiB of free space in its state directory",
		      a->req->addr, (uint64_t)((need_bytes + need_bytes / 8) / CFS_MIB + 1));
}

/* It enters the map by itself, once Raft has it. */
static int add_metadata_node(const struct admin *a, const struct cfs_roster_entry *entry)
{
	const uint64_t id = cfs_le64_to_cpu(a->req->member);
	int status = cfs_members_may_add(a->node->members, id, a->req->addr, a->why);

	if (!status && !entry && awaits_report(a))
		return EAGAIN;
	if (entry)
		a->node->members->applicant_ns = 0;
	if (!status && entry && !cfs_map_admit(a->map, &entry->report))
		status = check_state_fits(a, &entry->report) ?:
				 cfs_forecast_check(a->node, a->map, a->why);
	if (status || a->preview)
		return status;
	return cfs_members_add(a->node->members, id, a->req->addr, a->why);
}

static int add_node(const struct admin *a)
{
	const struct cfs_roster *roster = &a->node->membership->roster;
	const struct cfs_roster_entry *entry = cfs_roster_find(roster, a->req->addr);
	uint32_t id;

	if (!a->req->addr[0])
		return a->req->member ? end_drain(a) : CFS_E_PROTO;
	if (entry && entry->verdict > CFS_VERDICT_ACCEPTED)
		return REFUSE(a, EPERM, "it %s", cfs_verdict_text(entry->verdict));
	if (cfs_outsider_conflicts(a->node, a->req->addr, &id))
		return REFUSE(a, EEXIST,
			      "target %" PRIu32 " of %s may have the last replicas of some data, "
			      "but its id is in use: do not format it; remove node %" PRIu32
			      " first, which can then join with other ids",
			      id, a->req->addr, a->map->nodes[cfs_map_target(a->map, id)->node].id);
	if (entry && cfs_roster_node_live(roster, entry) == CFS_LIVE_UP &&
	    cfs_report_has(&entry->report, CFS_REPORT_STORAGE))
		return add_storage_node(a, entry);
	return add_metadata_node(a, entry);
}

static int drain_node(const struct admin *a)
{
	const struct cfs_map_node *node = named_node(a);

	if (!node)
		return no_such_node(a);
	return retire_node(a, node, CFS_TARGET_DRAINED) ? propose_without(a) : 0;
}

static int remove_node(const struct admin *a)
{
	const struct cfs_target *t = cfs_map_target(a->map, a->id);
	struct cfs_map_node *node;
	int status = 0;

	if (t && !cfs_map_node(a->map, a->id))
		return REFUSE(a, EINVAL, "%" PRIu32 " is a target of node %" PRIu32, a->id,
			      a->map->nodes[t->node].id);
	node = named_node(a);
	if (!node && a->preview)
		return 0;
	if (!node)
		return cfs_members_remove_unmapped(a->node->members, (uint64_t)a->id + 1, a->why);
	if (node->metadata && !node->leaving)
		status = cfs_members_may_remove(a->node->members, (uint64_t)a->id + 1, a->why);
	if (status || (!retire_node(a, node, CFS_TARGET_REMOVED) && node->leaving))
		return status;
	node->leaving = true;
	return propose_without(a);
}

static int set_maintenance(const struct admin *a)
{
	const uint32_t seconds = cfs_le32_to_cpu(a->req->value);
	struct cfs_map_node *node = named_node(a);

	if (!node)
		return no_such_node(a);
	if (seconds > CFS_MAINTENANCE_MAX_S)
		return REFUSE(a, EINVAL, "maintenance lasts %u days at most",
			      CFS_MAINTENANCE_MAX_S / 86400);
	return cfs_maintenance_set(node, seconds, a->node) ? propose(a) : 0;
}

/* ---- targets ---- */

static int reserve_target(const struct admin *a)
{
	const struct cfs_map_node *node = named_node(a);
	const struct cfs_target *t;
	int rc;

	if (!node)
		return no_such_node(a);
	if (node->leaving)
		return REFUSE(a, EBUSY, "%s is being removed", name_of(a, node->addr));
	t = cfs_target_reservation(a->map, (uint32_t)(node - a->map->nodes));
	if (t) {
		snprintf(a->why, CFS_MEMBER_WHY_MAX, "{\"id\": %" PRIu32 "}", t->id);
		return 0;
	}
	rc = cfs_target_reserve(a->node, a->map, (uint32_t)(node - a->map->nodes));
	if (rc == -ENOSPC)
		return refuse_targets(a, "no target id is left; ");
	return rc ? REFUSE(a, -rc, "%s", strerror(-rc)) : propose(a);
}

static int grant_ids(const struct admin *a)
{
	const uint32_t count = cfs_le32_to_cpu(a->req->value);
	uint32_t first = 0;
	int rc;

	if (!count || count > CFS_NODE_TARGETS_MAX || !a->req->addr[0])
		return CFS_E_PROTO;
	rc = cfs_target_ids_grant(a->node, cfs_hash64(a->req->addr, strlen(a->req->addr), 0), a->id,
				  count, &first);
	if (rc == -ENOSPC)
		return REFUSE(a, ENOSPC,
			      "no higher target ids are left: choose some with --first-id");
	if (rc)
		return rc == -EAGAIN ? EAGAIN : REFUSE(a, -rc, "%s", strerror(-rc));
	return REFUSE(a, 0, "{\"id\": %" PRIu32 "}", first);
}

static int check_journal_replaceable(const struct admin *a)
{
	if (!cfs_members_quorum_without(a->node->members, (uint64_t)a->id + 1, 0))
		return REFUSE(a, EPERM,
			      "target %" PRIu32 " has a journal, and the other metadata servers "
			      "have no quorum without it",
			      a->id);
	return 0;
}

static int check_replaceable(const struct admin *a, const struct cfs_target *t)
{
	const struct cfs_map_node *node = &a->map->nodes[t->node];
	const int status = node->metadata && node->id == t->id ? check_journal_replaceable(a) : 0;
	const int shard =
		a->req->value ? 0 : cfs_coordinator_depends_on(a->node->coordinator, NULL, t->id);
	struct cfs_census census;

	if (!status && shard)
		return shard < 0 ?
			       EAGAIN :
			       REFUSE(a, EPERM,
				      "shard %d has no quorum without its journal on target %" PRIu32
				      ": see claudefs shard ls, or give it up with --abandon",
				      shard, t->id);
	if (status || a->req->value || !cfs_map_uses(a->map, (uint32_t)(t - a->map->targets)))
		return status;
	cfs_recovery_census(a->node->recovery, &census);
	if (holds_last_replica(a->map, t->id) || cfs_recovery_awaits(a->node->recovery, t->id) ||
	    census.partial)
		return REFUSE(a, EPERM,
			      "target %" PRIu32 " may have the last replica of some data: bring it "
			      "back, or give the data up with --abandon",
			      t->id);
	return census.uncounted || cfs_membership_is_ahead(a->node->membership) ? EAGAIN : 0;
}

static int set_weight(const struct admin *a, struct cfs_target *t)
{
	const uint32_t weight = cfs_le32_to_cpu(a->req->value);
	const struct cfs_target_report *report =
		cfs_membership_survey(a->node->membership)->targets[t - a->map->targets];

	if (weight ? t->fixed_weight && t->weight == weight : !t->fixed_weight)
		return 0;
	if (!weight && !t->up)
		return REFUSE(a, EHOSTDOWN, "target %" PRIu32 " is down, so its size is not known",
			      t->id);
	t->fixed_weight = weight;
	t->weight = weight; /* 0 is replaced by the size before the next plan */
	if (!weight && report)
		t->weight = cfs_size_weight(report);
	return propose(a);
}

static int change_target(const struct admin *a, enum cfs_member_action action)
{
	struct cfs_target *t = named_target(a);
	const struct cfs_map_node *node = t ? &a->map->nodes[t->node] : NULL;
	const uint64_t now_ns = cfs_clock_boot_ns(a->node->host->p.clock);
	struct cfs_removal *removal = &a->node->membership->removal;

	if (!t && action == CFS_MEMBER_TARGET_REMOVE && removal->target == a->id &&
	    now_ns < removal->until_ns)
		return 0;
	if (!t)
		return REFUSE(
			a, ENOENT, "there is no target %" PRIu32 "%s", a->id,
			action == CFS_MEMBER_TARGET_ADD ?
				": run 'claudefs target add DEVICE' on the server with the new disk" :
				"; see claudefs target ls");
	switch (action) {
	case CFS_MEMBER_TARGET_WEIGHT:
		return set_weight(a, t);
	case CFS_MEMBER_TARGET_REPLACEABLE:
		return check_replaceable(a, t);
	case CFS_MEMBER_TARGET_ADD:
		if (node->leaving)
			return REFUSE(a, EBUSY, "%s is being removed", name_of(a, node->addr));
		if (t->state <= CFS_TARGET_OUT)
			return 0;
		if (is_dedicated(a, t))
			return REFUSE(
				a, EPERM,
				"target %" PRIu32 " holds only the journal: remove "
				"dedicated_journal from the configuration of %s, and restart it",
				t->id, name_of(a, node->addr));
		t->state = CFS_TARGET_IN;
		return propose(a);
	case CFS_MEMBER_TARGET_REMOVE:
		if (node->metadata && node->id == t->id)
			return REFUSE(a, EPERM,
				      "target %" PRIu32
				      " has the journal of %s: drain it, or remove the node",
				      t->id, name_of(a, node->addr));
		if (!a->preview)
			*removal = (struct cfs_removal){ t->id, now_ns + REPEAT_NS };
		return retire(a, t, CFS_TARGET_REMOVED) ? propose_without(a) : 0;
	default:
		return retire(a, t, CFS_TARGET_DRAINED) ? propose_without(a) : 0;
	}
}

/* The disk is not formatted yet, so any unused id stands in. */
static int preview_disk(const struct admin *a, enum cfs_preview_action action)
{
	const bool replaces = action != CFS_MEMBER_NEW_DISK;
	struct cfs_target disk = { .id = UINT32_MAX, .weight = cfs_le32_to_cpu(a->req->value) };
	struct cfs_target *old = replaces ? named_target(a) : NULL;
	const struct cfs_map_node *node = replaces ? NULL : named_node(a);

	if (old) {
		disk.node = old->node;
		if (action == CFS_MEMBER_SWAP_DISK && old->state == CFS_TARGET_DRAINED)
			disk.state = old->state;
		old->state = CFS_TARGET_REMOVED;
	} else if (node) {
		disk.node = (uint32_t)(node - a->map->nodes);
	} else {
		return replaces ? REFUSE(a, ENOENT, "there is no target %" PRIu32, a->id) :
				  no_such_node(a);
	}
	node = &a->map->nodes[disk.node];
	if (node->leaving && action != CFS_MEMBER_SWAP_DISK)
		return REFUSE(a, EBUSY, "%s is being removed", name_of(a, node->addr));
	while (cfs_map_target(a->map, disk.id))
		disk.id--;
	/* A swap needs no free entry in the map. */
	a->map->large |= action == CFS_MEMBER_SWAP_DISK;
	if (cfs_map_add_target(a->map, &disk) < 0)
		return refuse_targets(a, "");
	return action == CFS_MEMBER_MOVE_DISK ? propose_without(a) : propose(a);
}

/* ---- the cluster ---- */

static int set_copies(const struct admin *a)
{
	const uint32_t copies = cfs_le32_to_cpu(a->req->value), now = cfs_map_replicas(a->map);
	const uint32_t nodes = cfs_plan_nodes(a->map);
	const uint32_t most = cfs_min(nodes < 3 ? 1 : nodes, CFS_MAP_REPLICAS_MAX);
	int rc;

	if (copies == now)
		return 0;
	if (copies < now)
		return REFUSE(a, EINVAL,
			      "there are %" PRIu32 " copies of each object, and cannot be fewer",
			      now);
	if (copies > most)
		return REFUSE(a, EINVAL, "with %" PRIu32 " servers at most %" PRIu32 "%s", nodes,
			      most,
			      nodes == 2 ? ", or nothing could be written when one is away" : "");
	if (a->map->pools[CFS_POOL_REPLICATED].n_pgs * (copies - now) > CFS_MAP_ROWS_MAX)
		return REFUSE(a, EINVAL, "a cluster of this size adds one copy at a time");
	rc = cfs_plan_replicas(a->map, copies);
	if (rc)
		return REFUSE(a, -rc, "%s",
			      rc == -ENOSPC ? "too few servers are up to take the copies" :
					      strerror(-rc));
	return propose(a);
}

/* The reason why @node, which is not known to comply, holds up a change of the whole cluster. */
static int refuse_for(const struct admin *a, const struct cfs_map_node *node, const char *lack)
{
	const struct cfs_roster *roster = &a->node->membership->roster;

	switch (cfs_roster_node_live(roster, cfs_roster_find(roster, node->addr))) {
	case CFS_LIVE_UNKNOWN:
		return EAGAIN;
	case CFS_LIVE_DOWN:
		return REFUSE(a, EHOSTDOWN, "node %" PRIu32 " (%s) is down: start it or remove it",
			      node->id, name_of(a, node->addr));
	default:
		return REFUSE(a, EPERM, "node %" PRIu32 " (%s) %s", node->id,
			      name_of(a, node->addr), lack);
	}
}

static int enable_encryption(const struct admin *a)
{
	struct cfs_membership *ms = a->node->membership;
	const struct cfs_map_node *node;
	int status;

	if (cfs_encryption_is_required(a->node))
		return 0;
	cfs_membership_survey(ms);
	node = cfs_encryption_find_plain(a->node, a->map);
	if (node)
		return refuse_for(a, node, "lacks encryption = required: set it, and restart it");
	ms->wants_encryption = true;
	status = propose(a);
	ms->wants_encryption = false;
	return status;
}

/* A shard that is down follows when it has a leader again. */
static int await_shards(const struct admin *a)
{
	const uint32_t shard = cfs_coordinator_shard_below_level(a->node->coordinator);

	if (!shard)
		return 0;
	return REFUSE(a, EAGAIN,
		      "shard %" PRIu32 " has yet to follow, but there is no way back: "
		      "see claudefs health, and repeat the command",
		      shard);
}

static int finalize(const struct admin *a)
{
	struct cfs_membership *ms = a->node->membership;
	const struct node_members *members = a->node->members;
	const struct cfs_map_node *node;
	int rc;

	if (cfs_meta_level(a->node->root->meta) == CFS_LEVEL_MAX)
		return await_shards(a);
	cfs_membership_survey(ms);
	for (const struct member *m = members->m; m < members->m + members->count; m++)
		if (m->role && !cfs_map_node(a->map, (uint32_t)(m->id - 1)))
			return REFUSE(a, EHOSTDOWN, "%s is still joining: start it or remove it",
				      name_of(a, m->addr));
	node = cfs_membership_below(ms, a->map, CFS_LEVEL_MAX);
	if (!node) {
		rc = cfs_membership_propose_at(ms, a->map, CFS_LEVEL_MAX);
		return !rc || rc == -EAGAIN ? EAGAIN : REFUSE(a, -rc, "%s", strerror(-rc));
	}
	return refuse_for(a, node, "runs an older release: upgrade it first");
}

static int dispatch(const struct admin *a)
{
	const enum cfs_member_action action =
		(enum cfs_member_action)cfs_le32_to_cpu(a->req->action);

	if (action == CFS_MEMBER_ADD)
		return add_node(a);
	if (action == CFS_MEMBER_FINALIZE)
		return finalize(a);
	if (action == CFS_MEMBER_COPIES)
		return set_copies(a);
	if (action == CFS_MEMBER_ENABLE_ERASURE) {
		a->map->erasure = true;
		return a->node->host->map->erasure ? 0 : propose(a);
	}
	if (cfs_le32_to_cpu(a->req->action) == CFS_MEMBER_ENABLE_ENCRYPTION)
		return enable_encryption(a);
	if (!a->req->member)
		return CFS_E_PROTO;
	if (cfs_le32_to_cpu(a->req->action) == CFS_MEMBER_NEW_IDS)
		return grant_ids(a);
	if (a->preview && cfs_le32_to_cpu(a->req->action) >= CFS_MEMBER_NEW_DISK)
		return preview_disk(a, (enum cfs_preview_action)action);
	switch (action) {
	case CFS_MEMBER_REMOVE:
		return remove_node(a);
	case CFS_MEMBER_DRAIN:
		return drain_node(a);
	case CFS_MEMBER_OK_TO_STOP:
		return ok_to_stop(a);
	case CFS_MEMBER_MAINTENANCE:
		return set_maintenance(a);
	case CFS_MEMBER_TARGET_RESERVE:
		return reserve_target(a);
	case CFS_MEMBER_TARGET_REPLACEABLE:
	case CFS_MEMBER_TARGET_ADD:
	case CFS_MEMBER_TARGET_REMOVE:
	case CFS_MEMBER_TARGET_DRAIN:
	case CFS_MEMBER_TARGET_WEIGHT:
		return change_target(a, action);
	default:
		return CFS_E_PROTO;
	}
}

static int serve_shards(const struct admin *a, const struct cfs_shard_table **ret_table)
{
	struct cfs_coordinator *c = a->node->coordinator;

	return (int)(a->preview ? cfs_shard_preview(c, a->req, a->why, ret_table) :
				  cfs_shard_admin(c, a->req, a->why));
}

/* A forecast assumes that all data can move, which is not so for a target that is given up. */
static void warn_of_loss(const struct admin *a, json_t *preview)
{
	const struct cfs_map *map = a->node->host->map;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_target *t = &map->targets[i];
		const enum cfs_target_state next = a->map->targets[i].state;

		if (t->up || next == t->state || next < CFS_TARGET_REMOVED ||
		    !holds_last_replica(map, t->id))
			continue;
		json_array_append_new(json_object_get(preview, "warnings"),
				      json_sprintf("target %" PRIu32
						   " is down and may have the last "
						   "replica of some data, which is lost without it",
						   t->id));
		return;
	}
}

static void warn_of_volumes(const struct admin *a, const struct cfs_shard_table *next,
			    json_t *preview)
{
	const struct cfs_shard_table *table = cfs_coordinator_table(a->node->coordinator);

	for (uint32_t i = 1; i < CFS_SHARDS_MAX; i++)
		if (cfs_shard_may_have_files(&table->shards[i]) &&
		    next->shards[i].state == CFS_SHARD_REMOVED)
			json_array_append_new(json_object_get(preview, "warnings"),
					      cfs_health_shard_loss(a->node->health, i));
}

/* @ret_preview NULL: the change is made */
static uint32_t serve(struct cfs_cluster_node *n, const struct cfs_member_req *req, char *why,
		      struct json_t **ret_preview)
{
	const uint32_t action = cfs_le32_to_cpu(req->action);
	struct admin a = { .node = n,
			   .req = req,
			   .id = (uint32_t)(cfs_le64_to_cpu(req->member) - 1),
			   .preview = ret_preview != NULL,
			   .why = why };
	const struct cfs_shard_table *table;
	int status;

	if (!cfs_replica_leads(n->root) || !n->host->map) {
		/* A member whose journal hangs cannot record a new term, so Raft knows no leader. */
		if (!cfs_cluster_leader_addr(n, why))
			snprintf(why, CFS_ADDR_BYTES, "%s", cfs_vitals_leader(n->vitals));
		return CFS_E_NOTLEADER;
	}
	a.map = cfs_map_copy(n->host->map);
	if (!a.map)
		return REFUSE(&a, ENOMEM, "out of memory");
	table = cfs_coordinator_table(n->coordinator);
	cfs_members_refresh(n->members);
	if (action >= CFS_MEMBER_SHARD_ADD && action <= CFS_MEMBER_SHARD_ABANDON)
		status = serve_shards(&a, &table);
	else if (!memchr(req->addr, 0, sizeof(req->addr)) ||
		 cfs_le64_to_cpu(req->member) > (uint64_t)UINT32_MAX + 1)
		status = CFS_E_PROTO;
	else
		status = dispatch(&a);
	if (!status && ret_preview) {
		*ret_preview = cfs_forecast_json(n, a.map, table);
		status = *ret_preview ? 0 : REFUSE(&a, ENOMEM, "out of memory");
		if (!status) {
			warn_of_loss(&a, *ret_preview);
			warn_of_volumes(&a, table, *ret_preview);
		}
	}
	cfs_map_put(a.map);
	return (uint32_t)status;
}

uint32_t cfs_members_change(struct cfs_cluster_node *n, const struct cfs_member_req *req,
			    char why[CFS_MEMBER_WHY_MAX])
{
	return serve(n, req, why, NULL);
}

uint32_t cfs_members_preview(struct cfs_cluster_node *n, const struct cfs_member_req *req,
			     char why[CFS_MEMBER_WHY_MAX], struct json_t **ret_reply)
{
	const uint32_t action = cfs_le32_to_cpu(req->action) & ~CFS_MEMBER_PREVIEW;
	struct cfs_member_req change = *req;

	change.action = cfs_cpu_to_le32(action);
	return cfs_member_has_preview(action) ? serve(n, &change, why, ret_reply) : CFS_E_PROTO;
}
