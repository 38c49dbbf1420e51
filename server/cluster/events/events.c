// SPDX-License-Identifier: MIT
/* events.c - exchanges, stores and serves the event history; see events.h. */
#include "server/cluster/events/events.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_NAME "events"
#define FILE_RECORDS_MAX (2 * CFS_EVENT_KINDS * CFS_EVENTS_OF_KIND_MAX)
#define COMMANDS_MAX 16u
#define TICK_NS CFS_NSEC_PER_SEC
#define PROBE_NS (5 * CFS_NSEC_PER_SEC) /* finds a receiver that has restarted */
#define REFUSED_NS (10 * CFS_NSEC_PER_SEC) /* for an earlier release, or a full disk */

struct receiver {
	struct cfs_events *events;
	struct cfs_peer_call call;
	char addr[CFS_ADDR_BYTES];
	struct cfs_event *page; /* in flight, or NULL */
	uint64_t life, position, sent_position;
	uint64_t probe_ns, retry_ns;
};

struct cfs_events {
	struct cfs_cluster_node *node;
	struct cfs_timer timer;
	uint64_t life, looked_ns;
	uint64_t commands[COMMANDS_MAX]; /* a ring of the latest IDs */
	unsigned n_commands;
	struct cfs_event_baseline changes;
	struct receiver receivers[CFS_NODE_MEMBERS_MAX];
	uint64_t stored_position, store_retry_ns;
	unsigned stored_records; /* FILE_RECORDS_MAX: the file must be rewritten */
	struct cfs_event page[CFS_EVENTS_PAGE_MAX];
};

static uint64_t now(const struct cfs_events *e)
{
	return cfs_clock_boot_ns(e->node->host->p.clock);
}

static void wake(struct cfs_events *e)
{
	if (cfs_timer_armed(&e->timer))
		cfs_timer_set(e->node->host->p.clock, &e->timer, now(e));
}

static void load(struct cfs_events *e)
{
	const struct cfs_host *host = e->node->host;
	char path[PATH_MAX];
	FILE *file;

	e->stored_records = FILE_RECORDS_MAX; /* it may end in a torn record */
	snprintf(path, sizeof(path), "%s/" FILE_NAME, host->state_dir);
	file = fopen(path, "re");
	if (!file)
		return;
	for (unsigned i = 0; i < 2 * FILE_RECORDS_MAX; i++) {
		if (fread(e->page, sizeof(e->page[0]), 1, file) != 1)
			break;
		cfs_event_log_merge(e->node->event_log, host->cluster, e->page);
	}
	fclose(file);
}

/* The file is not synced: the other servers have the events too. */
static void store(struct cfs_events *e)
{
	const bool rewrite = e->stored_records >= FILE_RECORDS_MAX;
	uint64_t position = rewrite ? 0 : e->stored_position;
	unsigned count, records = rewrite ? 0 : e->stored_records;
	char path[PATH_MAX], draft[PATH_MAX];
	bool failed;
	FILE *file;

	if (e->node->host->p.storage || now(e) < e->store_retry_ns)
		return;
	count = cfs_event_log_read(e->node->event_log, &position, e->page);
	if (!count)
		return;
	snprintf(path, sizeof(path), "%s/" FILE_NAME, e->node->host->state_dir);
	snprintf(draft, sizeof(draft), "%s/" FILE_NAME ".new", e->node->host->state_dir);
	file = rewrite ? fopen(draft, "we") : fopen(path, "ae");
	failed = !file;
	while (!failed && count && records < FILE_RECORDS_MAX) {
		failed = fwrite(e->page, sizeof(e->page[0]), count, file) != count;
		records += count;
		count = cfs_event_log_read(e->node->event_log, &position, e->page);
	}
	failed = (file && fclose(file)) || failed || (rewrite && rename(draft, path));
	if (failed) {
		unlink(draft);
		e->store_retry_ns = now(e) + REFUSED_NS;
	}
	e->stored_position = position;
	e->stored_records = failed ? FILE_RECORDS_MAX : records;
}

static void sent(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct receiver *to = cfs_container_of(call, struct receiver, call);
	struct cfs_events *e = to->events;
	struct cfs_events_cursor answer;

	free(to->page);
	to->page = NULL;
	if (err || reply->hdr.status || cfs_le32_to_cpu(reply->hdr.body_len) != sizeof(answer)) {
		to->retry_ns = now(e) + (err ? TICK_NS / 2 : REFUSED_NS);
		return;
	}
	memcpy(&answer, reply->body, sizeof(answer));
	cfs_event_log_witness(e->node->event_log, cfs_le64_to_cpu(answer.position));
	to->position =
		!to->life || to->life == cfs_le64_to_cpu(answer.life) ? to->sent_position : 0;
	to->life = cfs_le64_to_cpu(answer.life);
	to->probe_ns = now(e) + PROBE_NS;
	wake(e);
}

static void send_to(struct cfs_events *e, struct receiver *to, const char *addr)
{
	size_t bytes;

	if (to->page)
		return;
	if (strcmp(to->addr, addr) != 0) {
		*to = (struct receiver){ .events = e };
		snprintf(to->addr, sizeof(to->addr), "%s", addr);
	}
	if (now(e) < to->retry_ns)
		return;
	to->sent_position = to->position;
	bytes = cfs_event_log_read(e->node->event_log, &to->sent_position, e->page) *
		sizeof(e->page[0]);
	if (!bytes && (!to->position || now(e) < to->probe_ns))
		return;
	to->page = malloc(bytes + sizeof(e->page[0]));
	if (!to->page)
		return;
	memcpy(to->page, e->page, bytes);
	to->call = (struct cfs_peer_call){ .opcode = CFS_OP_EVENTS_ADD,
					   .body = to->page,
					   .body_len = (uint32_t)bytes,
					   .done = sent };
	if (cfs_peer_call(e->node->host->peers, addr, &to->call))
		sent(&to->call, -EBUSY, NULL);
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_events *e = cfs_container_of(timer, struct cfs_events, timer);
	const struct cfs_host *host = e->node->host;
	const bool looks = now(e) >= e->looked_ns + TICK_NS;
	unsigned used = 0;

	if (looks)
		e->looked_ns = now(e);
	if (!host->p.storage && host->phase == CFS_HOST_SERVING) {
		cfs_changes_of_map(&e->changes, e->node);
		if (looks)
			cfs_changes_of_health(&e->changes, e->node);
	}
	for (uint32_t i = 0; host->map && i < host->map->n_nodes && used < CFS_NODE_MEMBERS_MAX;
	     i++)
		if (host->map->nodes[i].metadata &&
		    strcmp(host->map->nodes[i].addr, host->advertise) != 0)
			send_to(e, &e->receivers[used++], host->map->nodes[i].addr);
	store(e);
	cfs_timer_set(host->p.clock, timer, e->looked_ns + TICK_NS);
}

static void serve_add(struct cfs_events *e, struct cfs_caller *caller, const struct cfs_msg *msg)
{
	const size_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	struct cfs_events_cursor answer = { .life = cfs_cpu_to_le64(e->life) };
	bool valid = len % sizeof(struct cfs_event) == 0;

	for (size_t at = 0; valid && at < len; at += sizeof(struct cfs_event))
		valid = cfs_event_log_merge(e->node->event_log, e->node->host->cluster,
					    (const uint8_t *)msg->body + at);
	answer.position = cfs_cpu_to_le64(cfs_event_log_witness(e->node->event_log, 0));
	cfs_caller_reply(caller, &msg->hdr, valid ? 0 : CFS_E_PROTO, &answer, sizeof(answer));
	wake(e);
}

static json_t *event_json(const struct cfs_events *e, const struct cfs_event *event)
{
	static const char *const kinds[CFS_EVENT_KINDS] = { "election", "failure", "eviction",
							    "health",	"command", "volume" };

	return json_pack("{s:o, s:I, s:s, s:s, s:s, s:s, s:s*, s:s*}", "id",
			 json_sprintf("%016" PRIx64 "-%016" PRIx64, cfs_le64_to_cpu(event->order),
				      cfs_le64_to_cpu(event->life)),
			 "time_ns", (json_int_t)cfs_le64_to_cpu(event->time_ns), "kind",
			 kinds[cfs_le32_to_cpu(event->kind)], "server",
			 cfs_node_name(e->node, event->addr), "address", event->addr, "text",
			 event->text, "by", event->by[0] ? event->by : NULL, "outcome",
			 event->outcome[0] ? event->outcome : NULL);
}

static json_t *page_json(struct cfs_events *e, const void *body)
{
	json_t *rows = json_array();
	struct cfs_events_cursor cursor;
	uint64_t position;
	unsigned count;

	memcpy(&cursor, body, sizeof(cursor));
	position = cfs_le64_to_cpu(cursor.life) == e->life ? cfs_le64_to_cpu(cursor.position) : 0;
	count = cfs_event_log_read(e->node->event_log, &position, e->page);
	for (unsigned i = 0; i < count; i++)
		json_array_append_new(rows, event_json(e, &e->page[i]));
	return json_pack("{s:I, s:I, s:I, s:b, s:o}", "now_ns",
			 (json_int_t)cfs_clock_real_ns(e->node->host->p.clock), "life",
			 (json_int_t)e->life, "position", (json_int_t)position, "more",
			 count == CFS_EVENTS_PAGE_MAX, "events", rows);
}

json_t *cfs_events_newest_json(struct cfs_events *e)
{
	const unsigned count = cfs_event_log_newest(e->node->event_log, CFS_EVENT_VOLUME,
						    CFS_EVENTS_PAGE_MAX, e->page);
	json_t *rows = json_array();

	for (unsigned i = 0; i < count; i++)
		json_array_append_new(rows, event_json(e, &e->page[i]));
	return rows;
}

void cfs_events_serve(struct cfs_events *e, struct cfs_caller *caller, const struct cfs_msg *msg)
{
	char leader[CFS_ADDR_BYTES];

	if (e && cfs_le16_to_cpu(msg->hdr.opcode) == CFS_OP_EVENTS_ADD) {
		serve_add(e, caller, msg);
	} else if (!e || cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(struct cfs_events_cursor)) {
		cfs_caller_reply(caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
	} else if (e->node->host->p.storage) {
		cfs_cluster_leader_addr(e->node, leader);
		cfs_caller_reply(caller, &msg->hdr, CFS_E_NOTLEADER, leader,
				 (uint32_t)strlen(leader));
	} else {
		cfs_host_reply_json(caller, &msg->hdr, page_json(e, msg->body));
	}
}

bool cfs_events_is_repeat(struct cfs_events *e, uint64_t id)
{
	for (unsigned i = 0; i < COMMANDS_MAX; i++)
		if (e->commands[i] == id)
			return true;
	e->commands[e->n_commands++ % COMMANDS_MAX] = id;
	return false;
}

int cfs_events_open(struct cfs_cluster_node *n)
{
	struct cfs_clock *clock = n->host->p.clock;
	struct cfs_events *e = calloc(1, sizeof(*e));

	if (!e)
		return -ENOMEM;
	n->events = e;
	e->node = n;
	e->timer.fn = tick;
	e->life = clock->ops->random(clock) >> 1 | 1;
	n->event_log = cfs_event_log_new(clock, &e->timer, e->life);
	if (!n->event_log)
		return -ENOMEM;
	if (!n->host->p.storage)
		load(e);
	return 0;
}

void cfs_events_start(struct cfs_events *e)
{
	if (e)
		cfs_timer_set(e->node->host->p.clock, &e->timer, now(e));
}

void cfs_events_close(struct cfs_events *e)
{
	if (!e || !cfs_timer_armed(&e->timer))
		return;
	cfs_timer_cancel(e->node->host->p.clock, &e->timer);
	store(e);
}

void cfs_events_free(struct cfs_events *e)
{
	if (!e)
		return;
	cfs_timer_cancel(e->node->host->p.clock, &e->timer);
	cfs_changes_clear(&e->changes);
	cfs_event_log_free(e->node->event_log);
	free(e);
}
