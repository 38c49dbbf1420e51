// SPDX-License-Identifier: MIT
/* agent.c - see agent.h. */
#include "server/node/sharding/agent.h"

#include "base/backoff.h"
#include "server/cluster/shards/coordinator.h"
#include "server/member/seed_file.h"
#include "server/node/sharding/eraser.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define TICK_NS (250 * CFS_NSEC_PER_MSEC)
#define IDLE_NS (900 * CFS_NSEC_PER_MSEC) /* between the reports of a node without members */
#define RESTART_MIN_NS CFS_NSEC_PER_SEC
#define RESTART_MAX_NS (30 * CFS_NSEC_PER_SEC)
#define CALLS_MAX 4u /* to different servers, so that a silent former leader delays nothing */

struct report_call {
	struct cfs_shard_agent *agent;
	struct cfs_shard_view *known; /* NULL: idle */
	struct cfs_peer_call call;
	uint64_t sent_ns;
	char addr[CFS_ADDR_BYTES];
	uint8_t body[sizeof(struct cfs_shard_report)];
};

struct cfs_shard_agent {
	struct cfs_cluster_node *node;
	struct cfs_timer timer;
	struct cfs_eraser *eraser;
	struct cfs_inventory inventory;
	uint64_t reported_ns;
	struct slot {
		struct cfs_runner *runner;
		struct cfs_shard_member member;
		bool stopping;
		int err; /* of the last start */
		uint64_t failed_ns; /* when the runner's failure was noticed; 0: it has not failed */
		uint64_t serving_ns; /* since when the runner serves; 0: not yet */
		uint64_t pause_ns; /* between the member's last failure and its restart */
	} slots[CFS_SHARDS_MAX];
	struct cfs_shard_seed seeds[CFS_SHARDS_MAX]; /* their slots are empty */
	uint64_t spent[CFS_SHARDS_MAX]; /* the members of seeds that were adopted or rejected */
	struct report_call calls[CALLS_MAX];
};

#define for_each_running(slot, a)                                                          \
	for (const struct slot *(slot) = (a)->slots; (slot) < (a)->slots + CFS_SHARDS_MAX; \
	     (slot)++)                                                                     \
		if ((slot)->runner)

static uint64_t now(const struct cfs_shard_agent *a)
{
	return cfs_clock_boot_ns(a->node->host->p.clock);
}

/* ---- following the table ---- */

struct disks {
	unsigned count;
	struct cfs_target_status all[CFS_NODE_TARGETS_MAX];
};

/* The member of this shard whose journal is on one of the disks, or NULL. */
static const struct cfs_shard_member *find_own(const struct cfs_host *host,
					       const struct disks *disks, uint32_t shard,
					       unsigned *ret_index)
{
	const struct cfs_shard_entry *e = &cfs_directory_view(host->directory)->table.shards[shard];

	for (const struct cfs_shard_member *m = e->members; m < e->members + e->n_members; m++)
		for (unsigned i = 0; i < disks->count; i++) {
			const char *addr =
				disks->all[i].id == m->target ?
					cfs_directory_address(host->directory, shard, m->id) :
					NULL;

			if (addr && !strcmp(addr, host->advertise) &&
			    cfs_same_disk(disks->all[i].incarnation, m->incarnation)) {
				*ret_index = i;
				return m;
			}
		}
	return NULL;
}

/* The pause doubles with each failure, until the member has served for the longest pause. */
static bool restart_is_due(const struct cfs_shard_agent *a, struct slot *slot)
{
	if (!slot->serving_ns && cfs_runner_serves(slot->runner))
		slot->serving_ns = now(a);
	if (!cfs_runner_has_ended(slot->runner))
		return false;
	if (!slot->failed_ns) {
		slot->failed_ns = now(a);
		if (slot->serving_ns && now(a) > slot->serving_ns + RESTART_MAX_NS)
			slot->pause_ns = 0;
		slot->pause_ns = cfs_backoff_next(slot->pause_ns, RESTART_MIN_NS, RESTART_MAX_NS);
	}
	return now(a) >= slot->failed_ns + slot->pause_ns;
}

static void follow_entry(struct cfs_shard_agent *a, const struct disks *disks, uint32_t shard)
{
	struct cfs_host *host = a->node->host;
	struct slot *slot = &a->slots[shard];
	unsigned index = 0;
	const struct cfs_shard_member *own = find_own(host, disks, shard, &index);
	const bool stays = own && own->id == slot->member.id && !slot->stopping;

	if (slot->runner && stays && !restart_is_due(a, slot)) {
		cfs_runner_set_view(slot->runner, cfs_directory_view(host->directory));
		return;
	}
	if (slot->runner) {
		slot->stopping = true;
		cfs_runner_stop(slot->runner);
		if (!cfs_runner_has_ended(slot->runner))
			return;
		cfs_info("shard %" PRIu32 " %s", shard,
			 stays ? "restarts after its failure" : "no longer runs here");
		cfs_runner_free(slot->runner);
		a->inventory.stale = true;
		cfs_inventory_update(&a->inventory);
	}
	*slot = (struct slot){ .pause_ns = stays ? slot->pause_ns : 0 };
	/* A member deletes all other checkpoints of its shard on its target. */
	if (!own || cfs_eraser_works_on(a->eraser, shard) ||
	    cfs_inventory_has_unknown(&a->inventory, index, shard))
		return;
	slot->member = *own;
	slot->err = cfs_runner_start(host, a->node->event_log, own->id, index, &slot->runner);
}

/* Meanwhile a former member or the eraser would delete the seed's checkpoint. */
static bool seed_waits(struct cfs_shard_agent *a, uint32_t shard)
{
	const struct cfs_host *host = a->node->host;
	const struct cfs_shard_entry *e = &cfs_directory_view(host->directory)->table.shards[shard];
	struct cfs_shard_seed *seed = &a->seeds[shard];

	if (!seed->life)
		return false;
	if (cfs_seed_supersedes(seed, e))
		return true;
	if (!cfs_shard_member(e, seed->member))
		cfs_err("the recovery of shard %" PRIu32
			" is ignored: shard 0 does not list that shard, or knows a later recovery",
			shard);
	a->spent[shard] = seed->member;
	*seed = (struct cfs_shard_seed){ 0 };
	return false;
}

/* The file of a rejected seed stays until its journal is given up, so that the note does. */
static void remove_spent_seed(struct cfs_shard_agent *a, uint32_t shard)
{
	const struct cfs_host *host = a->node->host;

	if (!a->spent[shard])
		return;
	if (cfs_journal_standing(&cfs_directory_view(host->directory)->table, a->spent[shard]) >=
		    CFS_JOURNAL_UNKNOWN &&
	    cfs_inventory_has(&a->inventory, a->spent[shard]))
		return;
	cfs_seed_file_remove(host->state_dir, shard);
	a->spent[shard] = 0;
}

static void follow_view(struct cfs_shard_agent *a)
{
	const struct cfs_host *host = a->node->host;
	struct disks disks = { .count = cfs_service_n_targets(host->service) };
	struct cfs_shard_member running[CFS_SHARDS_MAX];
	bool seeding = false;

	if (!a->node->lineage.accepted_ns)
		return;
	cfs_inventory_update(&a->inventory);
	for (unsigned i = 0; i < disks.count; i++)
		cfs_service_status(host->service, i, &disks.all[i]);
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		if (seed_waits(a, shard))
			seeding = true;
		else
			follow_entry(a, &disks, shard);
		remove_spent_seed(a, shard);
		running[shard] = a->slots[shard].member;
	}
	if (!seeding)
		cfs_eraser_look(a->eraser, running);
}

/* ---- reporting ---- */

static void answered(struct cfs_peer_call *peer_call, int err, struct cfs_msg *reply)
{
	struct report_call *call = cfs_container_of(peer_call, struct report_call, call);
	const struct cfs_cluster_node *node = call->agent->node;
	const struct cfs_shard_view *current = cfs_directory_view(node->host->directory);
	struct cfs_shard_view *view = NULL;

	if (!err && !reply->hdr.status && node->host->phase == CFS_HOST_SERVING &&
	    !node->root->raft_leads && call->sent_ns >= current->made_ns)
		view = cfs_shard_view_decode(reply->body, cfs_le32_to_cpu(reply->hdr.body_len),
					     &call->known->table);
	cfs_shard_view_put(call->known);
	call->known = NULL;
	if (!view)
		return;
	view->made_ns = call->sent_ns;
	cfs_directory_set(node->host->directory, view);
	cfs_shard_view_put(view);
	follow_view(call->agent);
}

static void send_report(struct cfs_shard_agent *a, const struct cfs_shard_report *report)
{
	const struct cfs_host *host = a->node->host;
	struct report_call *idle = NULL;
	char leader[CFS_ADDR_BYTES];

	if (!cfs_cluster_leader_addr(a->node, leader))
		return;
	for (struct report_call *call = a->calls; call < a->calls + CALLS_MAX; call++) {
		if (!call->known)
			idle = call;
		else if (!strcmp(call->addr, leader))
			return;
	}
	if (!idle)
		return;
	idle->agent = a;
	idle->sent_ns = a->reported_ns = now(a);
	memcpy(idle->addr, leader, sizeof(leader));
	idle->call = (struct cfs_peer_call){ .opcode = CFS_OP_SHARD_REPORT,
					     .body = idle->body,
					     .body_len = (uint32_t)cfs_shard_report_encode(
						     idle->body, report),
					     .done = answered };
	if (!cfs_peer_call(host->peers, leader, &idle->call))
		idle->known = cfs_shard_view_get(cfs_directory_view(host->directory));
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_shard_agent *a = cfs_container_of(timer, struct cfs_shard_agent, timer);
	const struct cfs_host *host = a->node->host;
	struct cfs_shard_report report;

	cfs_timer_set(host->p.clock, timer, now(a) + TICK_NS);
	report.table_version = cfs_directory_view(host->directory)->table.version;
	if (host->phase != CFS_HOST_SERVING || !host->map)
		return;
	report.n_members = report.n_unknown = 0;
	if (a->node->lineage.accepted_ns) {
		cfs_inventory_update(&a->inventory);
		cfs_inventory_report(&a->inventory, &report);
	}
	if (host->map->shards == 1 && !report.table_version && !report.n_unknown &&
	    !(cfs_replica_leads(a->node->root) && cfs_coordinator_has_news(a->node->coordinator)))
		return;
	for_each_running(slot, a)
		report.members[report.n_members++] = cfs_runner_report(slot->runner);
	for (uint32_t i = 1; i < CFS_SHARDS_MAX && a->node->lineage.accepted_ns; i++)
		if (a->seeds[i].life)
			report.members[report.n_members++] =
				(struct cfs_member_report){ .member = a->seeds[i].member,
							    .seed = a->seeds[i] };
	if (cfs_replica_leads(a->node->root)) {
		cfs_coordinator_take_report(a->node->coordinator, &report);
		cfs_coordinator_tick(a->node->coordinator);
		if (cfs_raft_log_lease(a->node->root->raft))
			follow_view(a);
	} else if (report.n_members || now(a) >= a->reported_ns + IDLE_NS) {
		send_report(a, &report);
	}
}

/* ---- the node's calls ---- */

struct cfs_shard_agent *cfs_agent_new(struct cfs_cluster_node *node)
{
	struct cfs_shard_agent *a = calloc(1, sizeof(*a));

	if (!a)
		return NULL;
	a->node = node;
	a->timer.fn = tick;
	a->inventory.host = node->host;
	a->eraser = cfs_eraser_new(&a->inventory);
	if (a->eraser)
		return a;
	free(a);
	return NULL;
}

void cfs_agent_start(struct cfs_shard_agent *a)
{
	for (uint32_t i = 1; i < CFS_SHARDS_MAX; i++)
		a->seeds[i] = cfs_seed_file_read(a->node->host->state_dir, i);
	if (!a->node->host->p.offline)
		cfs_timer_set(a->node->host->p.clock, &a->timer, now(a) + TICK_NS);
}

struct cfs_runner *cfs_agent_runner(const struct cfs_shard_agent *a, uint32_t shard)
{
	struct cfs_runner *r = a->slots[shard].runner;

	return r && cfs_runner_serves(r) ? r : NULL;
}

bool cfs_agent_has_members(const struct cfs_shard_agent *a)
{
	for_each_running(slot, a)
		return true;
	return false;
}

bool cfs_agent_uses_target(const struct cfs_shard_agent *a, uint32_t target)
{
	for_each_running(slot, a)
		if (slot->member.target == target && !cfs_runner_has_ended(slot->runner))
			return true;
	return false;
}

unsigned cfs_agent_connections(const struct cfs_shard_agent *a)
{
	unsigned count = 0;

	for_each_running(slot, a)
		count += cfs_runner_connections(slot->runner);
	return count;
}

void cfs_agent_notes(const struct cfs_shard_agent *a, struct cfs_notes *notes)
{
	cfs_eraser_notes(a->eraser, notes);
	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++)
		if (a->spent[i])
			cfs_notes_add(
				notes, CFS_NOTE_DEGRADED,
				"shard %" PRIu32
				": its recovery was rejected, because it was removed or has a later one",
				i);
	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++)
		if (a->slots[i].runner)
			cfs_runner_notes(a->slots[i].runner, notes);
		else if (a->slots[i].err)
			cfs_notes_add(notes, CFS_NOTE_DEGRADED,
				      "shard %" PRIu32 ": cannot start its thread: %s", i,
				      strerror(-a->slots[i].err));
}

void cfs_agent_checkpoint(const struct cfs_shard_agent *a)
{
	for_each_running(slot, a)
		cfs_runner_checkpoint(slot->runner);
}

bool cfs_agent_retire(const struct cfs_shard_agent *a)
{
	bool under_way = false;

	for_each_running(slot, a)
		under_way |= cfs_runner_retire(slot->runner);
	return under_way;
}

void cfs_agent_stop(struct cfs_shard_agent *a)
{
	cfs_timer_cancel(a->node->host->p.clock, &a->timer);
	cfs_eraser_close(a->eraser);
	for_each_running(slot, a)
		cfs_runner_stop(slot->runner);
}

bool cfs_agent_busy(const struct cfs_shard_agent *a)
{
	for_each_running(slot, a)
		if (!cfs_runner_has_ended(slot->runner))
			return true;
	return cfs_eraser_busy(a->eraser);
}

void cfs_agent_abandon(const struct cfs_shard_agent *a)
{
	cfs_eraser_abandon(a->eraser);
	for_each_running(slot, a)
		cfs_runner_abandon(slot->runner);
}

void cfs_agent_free(struct cfs_shard_agent *a)
{
	if (!a)
		return;
	for_each_running(slot, a)
		cfs_runner_free(slot->runner);
	free(a->eraser);
	free(a);
}
