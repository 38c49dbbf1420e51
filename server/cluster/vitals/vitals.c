// SPDX-License-Identifier: MIT
/* vitals.c - see vitals.h. */
#include "server/cluster/vitals/vitals.h"

#include "server/cluster/cluster.h"
#include "server/cluster/vitals/judge.h"
#include "server/cluster/vitals/prober.h"
#include "server/member/directory.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define TICK_NS (CFS_NSEC_PER_SEC / CFS_PROBER_TICKS)
#define VERDICT_NS (5 * CFS_NSEC_PER_SEC) /* how long the leader's is followed */
#define PROOF_NS (3 * CFS_NSEC_PER_SEC) /* then a challenge is answered with what there is */
#define CHALLENGE_NS (10 * CFS_NSEC_PER_SEC) /* how long the leader repeats it */
/* After an election all sessions reconnect, and may find the new leader slow to accept them. */
#define RECONNECT_NS (20 * CFS_NSEC_PER_MSEC) /* for each of them */

_Static_assert(CFS_VITALS_DRIVES_MAX == CFS_NODE_TARGETS_MAX, "all of a node's targets fit");

struct receiver {
	struct cfs_vitals *vitals;
	bool calling;
	char addr[CFS_ADDR_BYTES];
	struct cfs_peer_call call;
	uint8_t body[sizeof(struct cfs_vitals_msg)];
};

struct drive {
	const struct cfs_drive_state *state; /* tells the target */
	struct cfs_io_totals io[CFS_IO_CLASSES];
};

struct cfs_vitals {
	struct cfs_cluster_node *node;
	struct cfs_timer timer;
	uint64_t due_ns, lag_ns; /* of the timer; a decaying maximum of its lateness */
	unsigned ticks;
	struct cfs_prober *prober;
	struct receiver receivers[CFS_NODE_MEMBERS_MAX];
	/* as of the last message */
	uint64_t sent_ns, bytes;
	struct drive drives[CFS_NODE_TARGETS_MAX];
	/* from the leader */
	uint64_t shunned, shunned_ns;
	char leader[CFS_ADDR_BYTES];
	struct {
		uint32_t id;
		uint64_t since_ns;
		bool answered;
	} proof;
	/* on a metadata server */
	struct cfs_judge judge;
	struct cfs_client_reports clients;
	uint64_t followed_ns; /* when it last did not lead */
	uint64_t cut_off_epoch; /* of the map that the next is indexed by; 0: it is not valid */
	bool cut_off[CFS_MAP_NODES_MAX];
	uint32_t challenge;
	uint64_t challenged_ns;
};

static uint64_t now(const struct cfs_vitals *v)
{
	return cfs_clock_boot_ns(v->node->host->p.clock);
}

static struct cfs_target_status target_at(const struct cfs_vitals *v, unsigned index)
{
	struct cfs_target_status status;

	cfs_service_status(v->node->host->service, index, &status);
	return status;
}

static unsigned count_targets(const struct cfs_vitals *v)
{
	return cfs_service_n_targets(v->node->host->service);
}

/* NULL until the map has this node at its present address. */
static const struct cfs_map_node *find_self(const struct cfs_vitals *v)
{
	const struct cfs_host *host = v->node->host;

	for (uint32_t i = 0; host->map && i < host->map->n_nodes; i++)
		if (strcmp(host->map->nodes[i].addr, host->advertise) == 0)
			return &host->map->nodes[i];
	return NULL;
}

/* ---- answering a challenge ---- */

static void take_challenge(struct cfs_vitals *v, uint32_t id)
{
	if (!id || id == v->proof.id)
		return;
	v->proof.id = id;
	v->proof.since_ns = now(v);
	v->proof.answered = false;
	for (unsigned i = 0; i < count_targets(v); i++)
		atomic_store(&target_at(v, i).drive->wanted_ns, v->proof.since_ns);
}

static bool is_proved(const struct cfs_vitals *v, const struct cfs_drive_state *drive)
{
	return atomic_load(&drive->proved_ns) >= v->proof.since_ns;
}

/* Marks the nodes that share a Raft group with this one, by index. */
static void find_partners(const struct cfs_vitals *v, const struct cfs_map_node *self,
			  bool partners[CFS_MAP_NODES_MAX])
{
	const struct cfs_map *map = v->node->host->map;
	const struct cfs_shard_table *table = &cfs_directory_view(v->node->host->directory)->table;

	for (uint32_t i = 0; i < map->n_nodes; i++)
		partners[i] = self->metadata && map->nodes[i].metadata;
	for (uint32_t shard = 1; shard < table->n_shards; shard++) {
		const struct cfs_shard_entry *e = &table->shards[shard];
		const struct cfs_target *targets[CFS_SHARD_MEMBERS_MAX];
		bool shared = false;

		for (uint64_t i = 0; i < e->n_members; i++) {
			targets[i] = cfs_map_target(map, (uint32_t)e->members[i].target);
			shared |= targets[i] && &map->nodes[targets[i]->node] == self;
		}
		for (uint64_t i = 0; shared && i < e->n_members; i++)
			if (targets[i])
				partners[targets[i]->node] = true;
	}
	partners[self - map->nodes] = false;
}

static bool has_target_up(const struct cfs_map *map, uint32_t node)
{
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (map->targets[i].node == node && map->targets[i].up)
			return true;
	return false;
}

/* Puts the answer into @msg, if all that can be expected has been proved or the time is up. */
static void answer_challenge(struct cfs_vitals *v, const struct cfs_map_node *self,
			     struct cfs_vitals_msg *msg)
{
	const struct cfs_map *map = v->node->host->map;
	bool partners[CFS_MAP_NODES_MAX], complete = true;
	uint16_t unreached = 0;

	if (!v->proof.id || now(v) > v->proof.since_ns + CHALLENGE_NS)
		return;
	find_partners(v, self, partners);
	for (uint32_t i = 0; i < map->n_nodes; i++) {
		if (!partners[i] || cfs_prober_reach(v->prober, &map->nodes[i], v->proof.since_ns))
			continue;
		complete &= !has_target_up(map, i);
		if (unreached < CFS_VITALS_UNREACHED_MAX)
			msg->unreached[unreached++] = cfs_cpu_to_le32(map->nodes[i].id);
	}
	for (unsigned i = 0; i < count_targets(v); i++) {
		const struct cfs_target_status t = target_at(v, i);

		complete &= is_proved(v, t.drive) || t.write_error || t.dev_stat.gone ||
			    atomic_load(&t.drive->hung);
	}
	if (!complete && now(v) < v->proof.since_ns + PROOF_NS)
		return;
	msg->head.challenge = cfs_cpu_to_le32(v->proof.id);
	msg->head.n_unreached = cfs_cpu_to_le16(unreached);
}

bool cfs_vitals_has_bad_dates(const struct cfs_vitals *v, uint32_t node)
{
	return cfs_prober_has_bad_dates(v->prober, node);
}

uint32_t cfs_vitals_challenge(struct cfs_vitals *v)
{
	struct cfs_clock *clock = v->node->host->p.clock;

	v->challenge = (uint32_t)clock->ops->random(clock) | 1;
	v->challenged_ns = now(v);
	take_challenge(v, v->challenge);
	return v->challenge;
}

/* ---- measuring ---- */

static struct cfs_drive_vitals measure_drive(const struct cfs_vitals *v, struct drive *known,
					     const struct cfs_target_status *t)
{
	struct cfs_drive_vitals vitals = {
		.target = cfs_cpu_to_le32(t->id),
		.flags = cfs_cpu_to_le32((atomic_load(&t->drive->hung) ? CFS_DRIVE_HUNG : 0) |
					 (is_proved(v, t->drive) ? CFS_DRIVE_PROVED : 0)),
		.waiting_ms = cfs_cpu_to_le32(
			(uint32_t)cfs_min(atomic_load(&t->drive->waiting_ns) / CFS_NSEC_PER_MSEC,
					  (uint64_t)UINT32_MAX)),
	};
	uint64_t total = 0, latency_ns = 0;

	for (enum cfs_io_class io = 0; known->state == t->drive && io < CFS_IO_CLASSES; io++) {
		const uint64_t count = t->io[io].count - known->io[io].count;

		if (count)
			vitals.cost_us[io] =
				cfs_vitals_us((t->io[io].cost_ns - known->io[io].cost_ns) / count);
		total += count;
		latency_ns += t->io[io].latency_ns - known->io[io].latency_ns;
	}
	if (total)
		vitals.latency_us = cfs_vitals_us(latency_ns / total);
	known->state = t->drive;
	memcpy(known->io, t->io, sizeof(known->io));
	return vitals;
}

static void measure(struct cfs_vitals *v, struct cfs_vitals_msg *msg)
{
	const struct cfs_host *host = v->node->host;
	const uint64_t bytes = cfs_service_count(host->service, CFS_COUNT_BYTES_IN) +
			       cfs_service_count(host->service, CFS_COUNT_BYTES_OUT) +
			       cfs_service_count(host->service, CFS_COUNT_BACKFILLED_BYTES);
	const uint64_t elapsed_ms = (now(v) - v->sent_ns) / CFS_NSEC_PER_MSEC + 1;

	msg->head.real_ns = cfs_cpu_to_le64(cfs_clock_real_ns(host->p.clock));
	msg->head.traffic = cfs_cpu_to_le64((bytes - v->bytes) * 1000 / elapsed_ms);
	msg->head.lag_ms = cfs_cpu_to_le16(
		(uint16_t)cfs_min(v->lag_ns / CFS_NSEC_PER_MSEC, (uint64_t)UINT16_MAX));
	msg->head.n_drives = cfs_cpu_to_le16((uint16_t)count_targets(v));
	for (unsigned i = 0; i < count_targets(v); i++) {
		const struct cfs_target_status t = target_at(v, i);

		msg->drives[i] = measure_drive(v, &v->drives[i], &t);
	}
	cfs_prober_collect(v->prober, msg);
	v->bytes = bytes;
	v->sent_ns = now(v);
}

/* ---- telling the metadata servers ---- */

static void find_cut_off(struct cfs_vitals *v)
{
	struct cfs_shard_stat shard;

	v->cut_off_epoch = 0;
	if (!cfs_replica_leads(v->node->root)) {
		v->followed_ns = now(v);
		return;
	}
	cfs_shard_stat(v->node->root->shard, &shard);
	if (now(v) < v->followed_ns + shard.sessions * RECONNECT_NS)
		return;
	cfs_complaints_find_cut_off(&v->clients.complaints, &v->judge, v->node->host->map,
				    shard.sessions, v->cut_off);
	v->cut_off_epoch = v->node->host->map->epoch;
}

static bool shuns(const struct cfs_vitals *v, const struct cfs_target *t)
{
	const struct cfs_map *map = v->node->host->map;

	return cfs_judge_shuns(&v->judge, map, t) ||
	       (v->cut_off_epoch == map->epoch && v->cut_off[t->node]);
}

static uint64_t judge_message(struct cfs_vitals *v, const struct cfs_vitals_msg *msg)
{
	const struct cfs_host *host = v->node->host;
	uint64_t shunned = 0;

	cfs_judge_take(&v->judge, host->map, msg, now(v), cfs_clock_real_ns(host->p.clock));
	for (unsigned i = 0; i < cfs_le16_to_cpu(msg->head.n_drives); i++) {
		const struct cfs_target *t =
			cfs_map_target(host->map, cfs_le32_to_cpu(msg->drives[i].target));

		shunned |= (uint64_t)(t && shuns(v, t)) << i;
	}
	return shunned;
}

static void delivered(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct receiver *to = cfs_container_of(call, struct receiver, call);
	struct cfs_vitals *v = to->vitals;
	struct cfs_vitals_rep rep;

	to->calling = false;
	if (err || reply->hdr.status || cfs_le32_to_cpu(reply->hdr.body_len) < sizeof(rep) ||
	    v->node->host->phase != CFS_HOST_SERVING)
		return;
	memcpy(&rep, reply->body, sizeof(rep));
	v->shunned = cfs_le64_to_cpu(rep.shunned);
	v->shunned_ns = now(v);
	memcpy(v->leader, to->addr, sizeof(v->leader));
	take_challenge(v, cfs_le32_to_cpu(rep.challenge));
}

/* A receiver has one message in flight at most. */
static void send_to(struct cfs_vitals *v, const char *addr, const struct cfs_vitals_msg *msg)
{
	struct receiver *idle = NULL;

	for (struct receiver *to = v->receivers; to < v->receivers + CFS_NODE_MEMBERS_MAX; to++) {
		if (!to->calling)
			idle = to;
		else if (strcmp(to->addr, addr) == 0)
			return;
	}
	if (!idle)
		return;
	idle->vitals = v;
	memcpy(idle->addr, addr, sizeof(idle->addr));
	idle->call = (struct cfs_peer_call){ .opcode = CFS_OP_VITALS,
					     .body = idle->body,
					     .body_len = cfs_vitals_encode(msg, idle->body),
					     .done = delivered };
	idle->calling = !cfs_peer_call(v->node->host->peers, addr, &idle->call);
}

static void report(struct cfs_vitals *v, const struct cfs_map_node *self,
		   struct cfs_vitals_msg *msg)
{
	const struct cfs_map *map = v->node->host->map;
	uint64_t shunned = now(v) < v->shunned_ns + VERDICT_NS ? v->shunned : 0;

	measure(v, msg);
	for (const struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++)
		if (node->metadata && node != self)
			send_to(v, node->addr, msg);
	if (!v->node->host->p.storage)
		shunned |= judge_message(v, msg);
	for (unsigned i = 0; i < count_targets(v); i++) {
		struct cfs_drive_state *drive = target_at(v, i).drive;

		atomic_store(&drive->shunned, shunned >> i & 1 || atomic_load(&drive->hung));
	}
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_vitals *v = cfs_container_of(timer, struct cfs_vitals, timer);
	const struct cfs_map_node *self = find_self(v);
	const bool due = ++v->ticks % CFS_PROBER_TICKS == 0;
	struct cfs_vitals_msg msg;

	v->lag_ns = cfs_max(v->lag_ns - v->lag_ns / 4, now(v) - cfs_min(v->due_ns, now(v)));
	cfs_vitals_start(v);
	if (!self)
		return;
	msg.head = (struct cfs_vitals_head){ .node = cfs_cpu_to_le32(self->id) };
	cfs_prober_tick(v->prober, self);
	answer_challenge(v, self, &msg);
	if (due) {
		cfs_judge_tick(&v->judge, v->node->host->map, now(v));
		find_cut_off(v);
	}
	if (due || (msg.head.challenge && !v->proof.answered))
		report(v, self, &msg);
	v->proof.answered |= msg.head.challenge != 0;
}

/* ---- on a metadata server ---- */

void cfs_vitals_serve(struct cfs_vitals *v, struct cfs_caller *caller, const struct cfs_msg *msg)
{
	struct cfs_vitals_rep rep = { 0 };
	struct cfs_vitals_msg vitals;

	if (cfs_vitals_decode(msg->body, cfs_le32_to_cpu(msg->hdr.body_len), &vitals)) {
		cfs_caller_reply(caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
		return;
	}
	if (v->node->host->map)
		rep.shunned = cfs_cpu_to_le64(judge_message(v, &vitals));
	if (now(v) < v->challenged_ns + CHALLENGE_NS)
		rep.challenge = cfs_cpu_to_le32(v->challenge);
	cfs_caller_reply(caller, &msg->hdr, 0, &rep, v->node->root->raft_leads ? sizeof(rep) : 0);
}

void cfs_vitals_serve_client(struct cfs_vitals *v, struct cfs_caller *caller,
			     enum cfs_report_route route, const struct cfs_msg *msg)
{
	cfs_caller_reply(caller, &msg->hdr,
			 cfs_client_reports_take(&v->clients, v->node->host,
						 v->judge.usual_offset_ns, route, caller->conn,
						 msg),
			 NULL, 0);
}

const char *cfs_vitals_leader(const struct cfs_vitals *v)
{
	return now(v) < v->shunned_ns + CFS_JUDGE_FRESH_NS ? v->leader : "";
}

const struct cfs_judge *cfs_vitals_judge(const struct cfs_vitals *v)
{
	return &v->judge;
}

const struct cfs_complaints *cfs_vitals_complaints(const struct cfs_vitals *v)
{
	return &v->clients.complaints;
}

/* ---- status and life ---- */

static json_t *totals_json(const struct cfs_io_totals *totals)
{
	return json_pack("{s:I, s:I}", "count", (json_int_t)totals->count, "total_us",
			 (json_int_t)(totals->latency_ns / 1000));
}

void cfs_vitals_describe(const struct cfs_vitals *v, json_t *status)
{
	json_object_set_new(status, "peers", cfs_prober_json(v->prober));
	for (unsigned i = 0; i < count_targets(v); i++) {
		const struct cfs_target_status t = target_at(v, i);
		json_t *row = json_array_get(json_object_get(status, "targets"), i);

		json_object_set_new(row, "requests",
				    json_pack("{s:o, s:o}", "read", totals_json(&t.io[CFS_IO_READ]),
					      "write", totals_json(&t.io[CFS_IO_WRITE])));
		json_object_set_new(row, "waiting_ms",
				    json_integer((json_int_t)(atomic_load(&t.drive->waiting_ns) /
							      CFS_NSEC_PER_MSEC)));
	}
}

struct cfs_vitals *cfs_vitals_new(struct cfs_cluster_node *n)
{
	struct cfs_vitals *v = calloc(1, sizeof(*v));

	if (!v)
		return NULL;
	v->node = n;
	v->timer.fn = tick;
	v->prober = cfs_prober_new(n->host);
	if (v->prober)
		return v;
	free(v);
	return NULL;
}

void cfs_vitals_start(struct cfs_vitals *v)
{
	v->due_ns = now(v) + TICK_NS;
	cfs_timer_set(v->node->host->p.clock, &v->timer, v->due_ns);
}

void cfs_vitals_close(struct cfs_vitals *v)
{
	if (!v)
		return;
	cfs_timer_cancel(v->node->host->p.clock, &v->timer);
	cfs_prober_close(v->prober);
}

bool cfs_vitals_busy(const struct cfs_vitals *v)
{
	return v && cfs_prober_busy(v->prober);
}

void cfs_vitals_free(struct cfs_vitals *v)
{
	if (!v)
		return;
	cfs_prober_free(v->prober);
	cfs_judge_clear(&v->judge);
	free(v);
}
