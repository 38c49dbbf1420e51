// SPDX-License-Identifier: MIT
/* commands.c - events for administrative requests; see events.h. */
#include "server/cluster/events/events.h"

#include "base/hash.h"

#include <claudefs/wire_recover.h>
#include <claudefs/wire_s3.h>
#include <claudefs/wire_shard.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define OPERAND_BYTES 128u
#define DAY_NS (86400 * CFS_NSEC_PER_SEC)

enum operand { NO_OPERAND, NODE, TARGET, SHARD, SESSION };

static const struct command {
	uint32_t action;
	enum operand operand;
	const char *name;
	const char *value; /* of the request's, unless that is 0. With a '=', the number follows */
} commands[] = {
	{ CFS_MEMBER_ADD, NODE, "node add", NULL },
	{ CFS_MEMBER_REMOVE, NODE, "node remove", " --force" },
	{ CFS_MEMBER_DRAIN, NODE, "node drain", NULL },
	{ CFS_MEMBER_MAINTENANCE, NODE, "node maintenance", " seconds=" },
	{ CFS_MEMBER_COPIES, NO_OPERAND, "member copies", " copies=" },
	{ CFS_MEMBER_TARGET_ADD, TARGET, "target add", NULL },
	{ CFS_MEMBER_TARGET_RESERVE, NODE, "target add on", NULL },
	{ CFS_MEMBER_TARGET_REPLACEABLE, TARGET, "target replace", " --abandon" },
	{ CFS_MEMBER_TARGET_REMOVE, TARGET, "target remove", " --force" },
	{ CFS_MEMBER_TARGET_DRAIN, TARGET, "target drain", NULL },
	{ CFS_MEMBER_TARGET_WEIGHT, TARGET, "target weight", " MiB=" },
	{ CFS_MEMBER_ENABLE_ERASURE, NO_OPERAND, "cluster enable erasure", NULL },
	{ CFS_MEMBER_ENABLE_ENCRYPTION, NO_OPERAND, "cluster enable encryption", NULL },
	{ CFS_MEMBER_FINALIZE, NO_OPERAND, "cluster finalize", NULL },
	{ CFS_MEMBER_ACCEPT, NO_OPERAND, "cluster accept", NULL },
	{ CFS_MEMBER_BACKUP_OPEN, NO_OPERAND, "meta", NULL },
	{ CFS_MEMBER_CLIENT_EVICT, SESSION, "client evict", NULL },
	{ CFS_MEMBER_SHARD_ADD, NO_OPERAND, "shard add", " members=" },
	{ CFS_MEMBER_SHARD_DRAIN, SHARD, "shard drain", NULL },
	{ CFS_MEMBER_SHARD_RESUME, SHARD, "shard drain --cancel", NULL },
	{ CFS_MEMBER_SHARD_REMOVE, SHARD, "shard remove", " --force" },
	{ CFS_MEMBER_SHARD_ABANDON, SHARD, "shard abandon", NULL },
};

static void describe_operand(const struct cfs_cluster_node *n, enum operand operand,
			     const struct cfs_member_req *req, char text[OPERAND_BYTES])
{
	const uint64_t id = cfs_le64_to_cpu(req->member) - (operand != SESSION);
	const struct cfs_map *map = n->host->map;
	const struct cfs_map_node *node = map ? cfs_map_node(map, (uint32_t)id) : NULL;
	const struct cfs_target *target = map ? cfs_map_target(map, (uint32_t)id) : NULL;

	if (operand == NO_OPERAND)
		text[0] = 0;
	else if (operand == NODE && req->addr[0] && memchr(req->addr, 0, sizeof(req->addr)))
		snprintf(text, OPERAND_BYTES, " %s", cfs_node_name(n, req->addr));
	else if (operand == NODE && node)
		snprintf(text, OPERAND_BYTES, " %s", cfs_node_name(n, node->addr));
	else if (operand == TARGET && target)
		snprintf(text, OPERAND_BYTES, " %" PRIu64 " of %s", id,
			 cfs_node_name(n, map->nodes[target->node].addr));
	else
		snprintf(text, OPERAND_BYTES, " %" PRIu64, id);
}

/* Scheduled backups would push every other command out of the history within days. */
static bool was_recorded_today(const struct cfs_cluster_node *n, const struct cfs_event *draft)
{
	const uint64_t day = cfs_clock_real_ns(n->host->p.clock) / DAY_NS;

	return n->events &&
	       cfs_events_is_repeat(n->events, cfs_hash64(draft, sizeof(*draft), day) | 1);
}

void cfs_events_command(const struct cfs_cluster_node *n, const struct cfs_caller *caller,
			const struct cfs_member_req *req, uint32_t status, const char *why)
{
	const struct command *c = commands, *end = commands + CFS_ARRAY_SIZE(commands);
	char operand[OPERAND_BYTES], number[16] = "";
	struct cfs_event draft;
	const char *value;

	while (c < end && c->action != cfs_le32_to_cpu(req->action))
		c++;
	if (c == end || status == EAGAIN || status == CFS_E_NOTLEADER || status == CFS_E_GRACE)
		return;
	value = c->value && req->value ? c->value : "";
	if (c->action == CFS_MEMBER_MAINTENANCE && !req->value)
		value = " off";
	if (c->action == CFS_MEMBER_BACKUP_OPEN)
		value = cfs_le32_to_cpu(req->value) == CFS_BACKUP_FOR_LOST ? " lost" : " backup";
	if (strchr(value, '='))
		snprintf(number, sizeof(number), "%" PRIu32, cfs_le32_to_cpu(req->value));
	describe_operand(n, c->operand, req, operand);
	draft = cfs_event_of_command(CFS_EVENT_COMMAND, caller, status, *why == '{' ? "" : why);
	snprintf(draft.text, sizeof(draft.text), "%s%s%s%s", c->name, operand, value, number);
	if (c->action == CFS_MEMBER_BACKUP_OPEN && was_recorded_today(n, &draft))
		return;
	cfs_event_record(cfs_events_source(n), &draft);
}

static void describe_paths(const struct cfs_cluster_node *n, uint64_t ino, uint64_t count,
			   struct cfs_event *draft)
{
	size_t len;

	cfs_event_add_path(draft, cfs_shard_of(ino) ? NULL : n->root->meta, ino);
	len = strlen(draft->text);
	if (count > 1)
		snprintf(draft->text + len, sizeof(draft->text) - len, " and %" PRIu64 " more",
			 count - 1);
}

/* A command has many requests. The first one of an action on files is marked. */
void cfs_events_s3_command(const struct cfs_cluster_node *n, const struct cfs_caller *caller,
			   const struct cfs_msg *msg)
{
	static const char *const names[] = { [CFS_S3_FLUSH] = "flush",
					     [CFS_S3_EVICT] = "evict",
					     [CFS_S3_PIN] = "pin",
					     [CFS_S3_UNPIN] = "unpin",
					     [CFS_S3_TAKE_OVER] = "take-over" };
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	struct cfs_event draft;
	struct cfs_s3_req req;
	uint32_t action;
	bool on_files;

	if (len < sizeof(req) || !n->events || !cfs_replica_leads(n->root))
		return;
	memcpy(&req, msg->body, sizeof(req));
	action = cfs_le32_to_cpu(req.action);
	on_files = action != CFS_S3_FLUSH && action != CFS_S3_TAKE_OVER;
	if (req.ticket || action >= CFS_ARRAY_SIZE(names) || !names[action] ||
	    (on_files ? !req.index || len < sizeof(req) + sizeof(cfs_le64) : req.shard != 0) ||
	    (req.index && cfs_events_is_repeat(n->events, cfs_le64_to_cpu(req.index))))
		return;
	draft = cfs_event_of_command(CFS_EVENT_COMMAND, caller, 0, "requested");
	snprintf(draft.text, sizeof(draft.text), "s3 %s", names[action]);
	if (on_files)
		describe_paths(n, cfs_get_le64((const uint8_t *)msg->body + sizeof(req)),
			       cfs_le64_to_cpu(req.index) & CFS_S3_PATHS_MASK, &draft);
	cfs_event_record(cfs_events_source(n), &draft);
}
