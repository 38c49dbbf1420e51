// SPDX-License-Identifier: MIT
/* heartbeat.c - see heartbeat.h. */
#include "server/cluster/nodes/heartbeat.h"

#include "base/file.h"
#include "base/version.h"
#include "placement/map_feed.h"
#include "server/cluster/nodes/crowding.h"
#include "server/cluster/nodes/fence.h"
#include "server/cluster/nodes/members_i.h"
#include "server/cluster/nodes/encryption.h"
#include "server/cluster/outlook.h"
#include "server/cluster/s3.h"
#include "server/leader/budget.h"
#include "tls/creds.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TICK_NS (CFS_REPORT_EVERY_NS / 2)
#define RECEIVERS_MAX (CFS_MEMBERS_LISTED_MAX + CFS_CONTACTS_MAX)
#define LEADER_NS (2 * CFS_NODE_DOWN_NS) /* how long the name of the leader is believed */

struct receiver {
	struct cfs_heartbeat *heartbeat;
	bool calling;
	char addr[CFS_ADDR_BYTES];
	struct cfs_peer_call call;
	uint32_t flags; /* of the report */
	uint8_t body[sizeof(struct cfs_report)];
};

struct cfs_heartbeat {
	struct cfs_cluster_node *node;
	struct cfs_timer timer;
	uint64_t reported_ns;
	bool stopping, closed;
	struct cfs_notes notes;
	struct cfs_crowding crowding;
	struct cfs_key_watch key;
	uint8_t state_free;
	struct receiver receivers[RECEIVERS_MAX];
	char leader[CFS_ADDR_BYTES];
	uint64_t leader_ns;
	/* of a storage node */
	struct cfs_peer_call map_call;
	struct cfs_map_fetch fetch;
	char map_source[CFS_ADDR_BYTES];
	bool fetching;
};

static uint64_t now(const struct cfs_heartbeat *h)
{
	return cfs_clock_boot_ns(h->node->host->p.clock);
}

static struct cfs_target_report target_report(const struct cfs_target_status *t)
{
	const bool fails = t->write_error || atomic_load(&t->drive->hung);
	const uint64_t unused_bytes =
		t->facts.size_bytes - cfs_min(t->facts.size_bytes, t->store.formatted_bytes);

	return (struct cfs_target_report){
		.id = cfs_cpu_to_le32(t->id),
		.flags = cfs_cpu_to_le32((t->dev_stat.gone ? 0 : CFS_TARGET_REPORT_UP) |
					 (t->store.zone_bytes ? CFS_TARGET_REPORT_ZONED : 0) |
					 (t->untracked ? CFS_TARGET_REPORT_UNTRACKED : 0) |
					 (t->facts.on_luks ? CFS_TARGET_REPORT_ON_LUKS : 0) |
					 (fails ? CFS_TARGET_REPORT_FAILING : 0) |
					 (t->verifying ? CFS_TARGET_REPORT_VERIFYING : 0) |
					 cfs_unused_space_flags(unused_bytes)),
		.total_bytes = cfs_cpu_to_le64(t->store.total_bytes),
		.free_bytes = cfs_cpu_to_le64(t->store.free_bytes),
		.incarnation = cfs_cpu_to_le64(t->incarnation),
		.damage = cfs_cpu_to_le64(t->damage),
		.damaged_groups = cfs_cpu_to_le64(t->damaged_groups),
	};
}

/* A few bad blocks take less than a hundredth, and so do not delay the expiry of trash. */
static bool misreads_take_space(const struct cfs_store_stat *store)
{
	return store->stranded_bytes > store->total_bytes / 100;
}

/* The end of a long path tells more than its beginning. */
static void put_device(char name[CFS_DEVICE_NAME_BYTES], const char *path)
{
	const size_t len = strlen(path);

	if (len < CFS_DEVICE_NAME_BYTES)
		memcpy(name, path, len + 1);
	else
		snprintf(name, CFS_DEVICE_NAME_BYTES, "...%s",
			 path + len - (CFS_DEVICE_NAME_BYTES - sizeof("...")));
}

static uint32_t configured_flags(const struct cfs_node_params *p)
{
	return (p->storage ? CFS_REPORT_STORAGE : 0) |
	       (p->tls_migration ? CFS_REPORT_TLS_MIGRATION : 0) |
	       (p->dedicated_journal ? CFS_REPORT_DEDICATED_JOURNAL : 0) |
	       (p->luks_required ? CFS_REPORT_LUKS_REQUIRED : 0) |
	       (p->state_on_luks ? CFS_REPORT_STATE_ON_LUKS : 0) |
	       p->copies << CFS_REPORT_COPIES_SHIFT;
}

bool cfs_heartbeat_report(struct cfs_heartbeat *h, struct cfs_report *ret)
{
	const struct cfs_cluster_node *n = h->node;
	const bool crowded = cfs_crowding_update(&h->crowding, n->host);
	struct cfs_raft_stat raft = { 0 };

	if (n->root->raft)
		cfs_raft_log_stat(n->root->raft, &raft);
	ret->head = (struct cfs_node_report){
		.applied = cfs_cpu_to_le64(raft.applied),
		.flags = cfs_cpu_to_le32(configured_flags(&n->host->p) | h->key.flags |
					 (uint32_t)n->standby.use << CFS_REPORT_USE_SHIFT |
					 (raft.rejoining ? CFS_REPORT_REJOINING : 0) |
					 (h->stopping ? CFS_REPORT_STOPPING : 0)),
		.n_targets = cfs_cpu_to_le32(cfs_service_n_targets(n->host->service)),
	};
	if (n->host->p.creds) {
		ret->head.cert_expires =
			cfs_cpu_to_le64((uint64_t)cfs_creds_identity(n->host->p.creds).expires);
		ret->head.authority_expires =
			cfs_cpu_to_le64((uint64_t)cfs_creds_authority_expires(n->host->p.creds));
	}
	snprintf(ret->head.addr, sizeof(ret->head.addr), "%s", n->host->advertise);
	snprintf(ret->head.rack, sizeof(ret->head.rack), "%s",
		 n->host->p.rack ? n->host->p.rack : "");
	ret->facts = (struct cfs_node_facts){ .level = cfs_cpu_to_le16(CFS_LEVEL_MAX),
					      .mark = cfs_mark_encode(&n->lineage.mark),
					      .oldest_mark = cfs_mark_encode(&n->lineage.oldest) };
	ret->facts.state_free = h->state_free;
	ret->facts.version = cfs_cpu_to_le16(CFS_VERSION_CODE);
	ret->facts.generation =
		cfs_cpu_to_le32(cfs_max(cfs_fence_generation(n), n->lineage.fenced_by));
	ret->facts.s3_mode = cfs_cpu_to_le32(cfs_cluster_s3_mode(n));
	if (n->host->p.creds)
		ret->facts.revocations = cfs_cpu_to_le32(cfs_creds_crl_digest(n->host->p.creds));
	ret->notes.count = h->notes.count;
	memcpy(ret->notes.items, h->notes.items, h->notes.count * sizeof(h->notes.items[0]));
	for (unsigned i = 0; i < cfs_report_targets(ret); i++) {
		struct cfs_target_status status;

		cfs_service_status(n->host->service, i, &status);
		ret->targets[i] = target_report(&status);
		if ((crowded && status.store.below_missing) || misreads_take_space(&status.store))
			ret->targets[i].flags |= cfs_cpu_to_le32(CFS_TARGET_REPORT_CROWDED);
		ret->facts.has_objects |= status.store.objects != 0;
		if (i >= CFS_MEMBER_TARGETS_MAX) {
			struct cfs_extra_target *extra = &ret->extra[i - CFS_MEMBER_TARGETS_MAX];

			*extra = (struct cfs_extra_target){ .report = ret->targets[i],
							    .inventory = cfs_cpu_to_le64(
								    status.inventory) };
			put_device(extra->device, status.path);
			continue;
		}
		ret->facts.inventories[i] = cfs_cpu_to_le64(status.inventory);
		put_device(ret->facts.devices[i], status.path);
	}
	return !n->root->raft || cfs_raft_log_last(n->root->raft);
}

const struct cfs_notes *cfs_heartbeat_notes(struct cfs_heartbeat *h)
{
	h->notes.count = 0;
	h->node->hooks->notes(h->node->arg, &h->notes);
	cfs_key_watch_update(&h->key, &h->node->host->p, &h->notes);
	return &h->notes;
}

const char *cfs_heartbeat_leader(const struct cfs_heartbeat *h)
{
	return now(h) < h->leader_ns + LEADER_NS ? h->leader : "";
}

static void map_fetched(struct cfs_peer_call *call, int err, struct cfs_msg *reply);

static void ask_for_map(struct cfs_heartbeat *h)
{
	h->map_call = (struct cfs_peer_call){ .opcode = CFS_OP_MAP,
					      .body = &h->fetch.req,
					      .body_len = h->fetch.req_len,
					      .done = map_fetched };
	h->fetching = !cfs_peer_call(h->node->host->peers, h->map_source, &h->map_call);
}

static void map_fetched(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_heartbeat *h = cfs_container_of(call, struct cfs_heartbeat, map_call);
	const struct cfs_map *current = h->node->host->map;
	const char *why;
	int rc;

	h->fetching = false;
	if (err || reply->hdr.status || h->closed)
		return;
	rc = cfs_map_fetch_take(&h->fetch, reply->body, cfs_le32_to_cpu(reply->hdr.body_len), &why);
	if (rc > 0) {
		ask_for_map(h);
		return;
	}
	if (rc)
		cfs_warn("the cluster map cannot be used: %s", why);
	else if (!current || h->fetch.map->epoch > current->epoch)
		cfs_cluster_set_map(h->node, h->fetch.map);
	cfs_map_fetch_end(&h->fetch);
}

static struct cfs_report_reply decode_reply(const struct cfs_msg *msg)
{
	const size_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	struct cfs_report_reply reply = { .verdict = cfs_cpu_to_le32(CFS_VERDICT_NONE) };

	if (len)
		memcpy(&reply, msg->body, cfs_min(len, sizeof(reply)));
	reply.leader[sizeof(reply.leader) - 1] = 0;
	return reply;
}

/* Whether this is a new metadata server that waits to be added. It has no use for a verdict. */
static bool is_applicant(const struct cfs_cluster_node *n)
{
	const struct node_members *ms = n->members;

	if (n->host->p.storage || ms->met || n->lineage.earlier_life || !n->root->raft ||
	    cfs_raft_log_last(n->root->raft))
		return false;
	for (const struct member *m = ms->m; m < ms->m + ms->count; m++)
		if (m->role)
			return false;
	return true;
}

static void report_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct receiver *to = cfs_container_of(call, struct receiver, call);
	struct cfs_heartbeat *h = to->heartbeat;
	const struct cfs_cluster_node *n = h->node;
	struct cfs_report_reply answer;

	to->calling = false;
	if (err || h->closed || reply->hdr.status || is_applicant(n))
		return;
	answer = decode_reply(reply);
	if (cfs_le32_to_cpu(answer.generation) < cfs_fence_generation(n) ||
	    (cfs_le32_to_cpu(answer.verdict) != CFS_VERDICT_FOREIGN &&
	     cfs_fence_meet(h->node, cfs_le32_to_cpu(answer.generation))))
		return;
	cfs_lineage_take_verdict(h->node, &answer);
	if (cfs_le32_to_cpu(answer.verdict) > CFS_VERDICT_ACCEPTED)
		return;
	if (answer.leader[0]) {
		memcpy(h->leader, answer.leader, sizeof(h->leader));
		h->leader_ns = now(h);
	}
	if (!n->host->p.storage || n->host->phase != CFS_HOST_SERVING)
		return;
	if (h->fetching ||
	    cfs_le64_to_cpu(reply->hdr.map_epoch) <= (n->host->map ? n->host->map->epoch : 0))
		return;
	cfs_map_fetch_end(&h->fetch);
	cfs_map_fetch_begin(&h->fetch, n->host->map);
	memcpy(h->map_source, to->addr, sizeof(h->map_source));
	ask_for_map(h);
}

/* A receiver has one report in flight at most. */
static void send_report(struct cfs_heartbeat *h, const char *addr, const struct cfs_report *report)
{
	struct receiver *idle = NULL;

	for (struct receiver *to = h->receivers; to < h->receivers + RECEIVERS_MAX; to++) {
		if (!to->calling)
			idle = to;
		else if (!strcmp(to->addr, addr) &&
			 to->flags == cfs_le32_to_cpu(report->head.flags))
			return;
	}
	if (!idle)
		return;
	idle->heartbeat = h;
	snprintf(idle->addr, sizeof(idle->addr), "%s", addr);
	idle->flags = cfs_le32_to_cpu(report->head.flags);
	idle->call = (struct cfs_peer_call){ .opcode = CFS_OP_NODE_REPORT,
					     .body = idle->body,
					     .body_len = cfs_report_encode(report, idle->body),
					     .done = report_done };
	idle->calling = !cfs_peer_call(h->node->host->peers, idle->addr, &idle->call);
}

/* The leader may have moved. And a copy of the leader has no member to ask but the original. */
static void report_to_leader(struct cfs_heartbeat *h, const struct cfs_report *report)
{
	if (!h->node->root->raft_leads && *cfs_heartbeat_leader(h) &&
	    strcmp(h->leader, h->node->host->advertise) != 0)
		send_report(h, h->leader, report);
}

static void report_to_contacts(struct cfs_heartbeat *h, const struct cfs_report *report)
{
	for (unsigned i = 0; i < h->node->contacts.count; i++)
		send_report(h, h->node->contacts.all[i], report);
}

/* True if one has not been heard of lately, and so may have moved. */
static bool report_to_members(struct cfs_heartbeat *h, const struct cfs_report *report)
{
	const struct node_members *ms = h->node->members;
	bool missing = false;

	for (const struct member *m = ms->m + 1; m < ms->m + ms->count; m++) {
		if (!m->role)
			continue;
		send_report(h, cfs_member_address(ms, m), report);
		missing |= !cfs_member_is_here(ms, m);
	}
	return missing;
}

/* A new metadata server reports before it is added, so that the leader can work out the result. */
static void apply_to_members(struct cfs_heartbeat *h, const struct cfs_report *report)
{
	const struct node_members *ms = h->node->members;

	for (const struct member *m = ms->m + 1; m < ms->m + ms->count; m++)
		if (m->says_role && !m->says_ours && cfs_member_is_here(ms, m))
			send_report(h, m->said, report);
}

static void report_to_all(struct cfs_heartbeat *h)
{
	const struct cfs_cluster_node *n = h->node;
	struct cfs_report report;
	bool lost;

	h->reported_ns = now(h);
	h->state_free = cfs_state_free_code(cfs_fs_free_bytes(n->host->state_dir));
	cfs_heartbeat_notes(h);
	if (!cfs_heartbeat_report(h, &report)) {
		if (is_applicant(n))
			apply_to_members(h, &report);
		return;
	}
	lost = n->host->p.storage ? !n->host->map || !*cfs_heartbeat_leader(h) :
				    report_to_members(h, &report);
	for (uint32_t i = 0; n->host->p.storage && n->host->map && i < n->host->map->n_nodes; i++)
		if (n->host->map->nodes[i].metadata)
			send_report(h, n->host->map->nodes[i].addr, &report);
	report_to_leader(h, &report);
	if (lost)
		report_to_contacts(h, &report);
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_heartbeat *h = cfs_container_of(timer, struct cfs_heartbeat, timer);

	if (now(h) >= h->reported_ns + CFS_REPORT_EVERY_NS - TICK_NS / 2)
		report_to_all(h);
	cfs_timer_set(h->node->host->p.clock, timer, now(h) + TICK_NS);
	cfs_lineage_tick(h->node);
	cfs_contacts_update(&h->node->contacts, h->node->host);
	if (h->node->host->p.storage)
		return;
	cfs_membership_tick(h->node->membership);
	/* Added shards learn this from the view, which is not published without them. */
	if (cfs_replica_leads(h->node->root) && cfs_outlook_rebuild_waits(h->node))
		cfs_shard_space_is_awaited(h->node->root->shard);
	h->node->hooks->tick(h->node->arg);
}

bool cfs_heartbeat_retire(struct cfs_heartbeat *h)
{
	if (!h->stopping && h->node->host->map && h->node->host->map->n_nodes > 1) {
		h->stopping = true;
		report_to_all(h);
	}
	for (const struct receiver *to = h->receivers; to < h->receivers + RECEIVERS_MAX; to++)
		if (to->calling && to->flags & CFS_REPORT_STOPPING)
			return true;
	return false;
}

struct cfs_heartbeat *cfs_heartbeat_new(struct cfs_cluster_node *n)
{
	struct cfs_heartbeat *h = calloc(1, sizeof(*h));

	if (h) {
		h->node = n;
		h->timer.fn = tick;
	}
	return h;
}

void cfs_heartbeat_start(struct cfs_heartbeat *h)
{
	cfs_timer_set(h->node->host->p.clock, &h->timer, now(h));
}

void cfs_heartbeat_close(struct cfs_heartbeat *h)
{
	if (!h)
		return;
	h->closed = true;
	cfs_timer_cancel(h->node->host->p.clock, &h->timer);
}

void cfs_heartbeat_free(struct cfs_heartbeat *h)
{
	cfs_heartbeat_close(h);
	if (h) {
		cfs_map_fetch_end(&h->fetch);
		cfs_key_watch_end(&h->key);
	}
	free(h);
}
