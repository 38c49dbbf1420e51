// SPDX-License-Identifier: MIT
/* volume_events.c - see volume_events.h. */
#include "server/node/sharding/volume_events.h"

#include "rpc/codec.h"
#include "server/meta/path_walk.h"

#include <claudefs/wire_mirror.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PENDING_MAX CFS_CREDITS_DEFAULT /* of one connection */
#define PATH_STEPS_MAX 16u /* beyond that, the directory is given as a number */
#define DETAIL_BYTES 120u

struct cfs_volume_command {
	struct cfs_volume_command *next;
	cfs_le64 tag;
	const char *name;
	uint64_t dir;
	char user[24]; /* empty: the request does not say */
	char detail[DETAIL_BYTES];
};

static const char *control_name(const struct cfs_volume_req *req)
{
	static const char *const names[] = {
		[CFS_CONTROL_VOLUME] = "volume create",
		[CFS_CONTROL_NEW_VOLUME] = "volume create",
		[CFS_CONTROL_AUTO_VOLUMES] = "volume auto",
		[CFS_CONTROL_EXCHANGE] = "volume move",
		[CFS_CONTROL_LIMIT_DIR] = "quota set",
		[CFS_CONTROL_LIMIT_USER] = "quota set --user",
		[CFS_CONTROL_LIMIT_GROUP] = "quota set --group",
		[CFS_CONTROL_LIMIT_DEFAULT] = "quota set --default",
		[CFS_CONTROL_SNAPSHOT_POLICY] = "snapshot allow",
		[CFS_CONTROL_SCHEDULE] = "snapshot schedule",
		[CFS_CONTROL_ROLLBACK] = "snapshot restore",
	};
	static const char *const mirror_names[] = {
		[CFS_MIRROR_ADD] = "mirror add", [CFS_MIRROR_CONFIGURE] = "mirror set"
	};
	const uint32_t action = cfs_le32_to_cpu(req->action);
	const uint64_t verb = cfs_le64_to_cpu(req->id);

	if (action == CFS_CONTROL_MIRROR)
		return verb < CFS_ARRAY_SIZE(mirror_names) ? mirror_names[verb] : NULL;
	if (action == CFS_CONTROL_TRASH)
		return req->seconds ? "trash on" : "trash off";
	return action < CFS_ARRAY_SIZE(names) ? names[action] : NULL;
}

static void add_number(struct cfs_volume_command *command, const char *key, cfs_le64 value)
{
	const size_t len = strlen(command->detail);

	if (cfs_le64_to_cpu(value) != CFS_LIMIT_KEEP)
		snprintf(command->detail + len, DETAIL_BYTES - len, " %s=%" PRIu64, key,
			 cfs_le64_to_cpu(value));
}

/* The name ends the body. */
static void add_name(struct cfs_volume_command *command, const struct cfs_msg *msg,
		     cfs_le32 name_len)
{
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	const uint32_t count = cfs_min(cfs_le32_to_cpu(name_len), len);

	snprintf(command->detail, DETAIL_BYTES, " %.*s", (int)count,
		 (const char *)msg->body + len - count);
}

static void describe_control(struct cfs_volume_command *command, const struct cfs_msg *msg)
{
	struct cfs_volume_req req;
	uint32_t action;

	memcpy(&req, msg->body, sizeof(req));
	action = cfs_le32_to_cpu(req.action);
	command->name = control_name(&req);
	command->dir = cfs_le64_to_cpu(req.ino);
	snprintf(command->user, sizeof(command->user), "uid %" PRIu32 ", ",
		 cfs_le32_to_cpu(req.uid));
	if (req.name_len && action != CFS_CONTROL_MIRROR) /* a mirror's has its secret */
		add_name(command, msg, req.name_len);
	if (action == CFS_CONTROL_LIMIT_USER || action == CFS_CONTROL_LIMIT_GROUP)
		add_number(command, "id", req.id);
	if ((action >= CFS_CONTROL_LIMIT_DIR && action <= CFS_CONTROL_LIMIT_GROUP) ||
	    action == CFS_CONTROL_LIMIT_DEFAULT) {
		add_number(command, "bytes", req.bytes);
		add_number(command, "inodes", req.inodes);
	}
	if (req.seconds)
		add_number(command, "seconds", req.seconds);
	if (action == CFS_CONTROL_SCHEDULE)
		add_number(command, "keep", req.count);
}

static void describe_snapshot(struct cfs_volume_command *command, const struct cfs_msg *msg)
{
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	struct cfs_mknode_req create;
	struct cfs_unlink_req remove;

	command->dir = cfs_ino_live(cfs_get_le64(msg->body));
	if (cfs_le16_to_cpu(msg->hdr.opcode) == CFS_OP_UNLINK) {
		memcpy(&remove, msg->body, sizeof(remove));
		command->name = "snapshot rm";
		add_name(command, msg, remove.name_len);
		if (remove.pad[0] != CFS_SNAP_BY_UNKNOWN)
			snprintf(command->user, sizeof(command->user), "%s, ",
				 remove.pad[0] == CFS_SNAP_BY_ROOT ? "uid 0" : "its owner");
	} else if (len >= sizeof(create)) {
		memcpy(&create, msg->body, sizeof(create));
		command->name = "snapshot create";
		add_name(command, msg, create.name_len);
		snprintf(command->user, sizeof(command->user), "uid %" PRIu32 ", ",
			 cfs_le32_to_cpu(create.cred.uid));
	}
}

static void record(const struct cfs_member_conn *c, const struct cfs_volume_command *command,
		   uint32_t status)
{
	struct cfs_replica *r = c->port.replica;
	const struct cfs_event base =
		cfs_event_of_command(CFS_EVENT_VOLUME, &c->caller, status, "");
	int rc = command->dir == CFS_INO_ROOT ? 0 : -EAGAIN;
	struct cfs_event draft = base;
	struct cfs_path_walk walk;
	const char *path = "/";

	cfs_path_walk_init(&walk, command->dir);
	for (unsigned i = 0; rc == -EAGAIN && i < PATH_STEPS_MAX; i++)
		rc = cfs_path_walk_step(r->meta, &walk, &path);
	if (rc)
		snprintf(draft.text, sizeof(draft.text), "%s inode %" PRIu64 "%s", command->name,
			 command->dir, command->detail);
	else
		snprintf(draft.text, sizeof(draft.text), "%s %.200s%s", command->name, path,
			 command->detail);
	snprintf(draft.by, sizeof(draft.by), "%s%.135s", command->user, base.by);
	cfs_event_record(cfs_member_events(cfs_member_of(r)), &draft);
}

static void replied(struct cfs_port *port, const struct cfs_msg_hdr *reply)
{
	struct cfs_member_conn *c = cfs_container_of(port, struct cfs_member_conn, port);
	const uint32_t status = cfs_le32_to_cpu(reply->status);
	struct cfs_volume_command **link = &c->commands, *command;

	while (*link && (*link)->tag != reply->tag)
		link = &(*link)->next;
	command = *link;
	if (!command)
		return;
	*link = command->next;
	if (status != EAGAIN && status != CFS_E_GRACE && status != CFS_E_NOTLEADER)
		record(c, command, status);
	free(command);
}

void cfs_volume_events_request(struct cfs_member_conn *c, const struct cfs_msg *msg)
{
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	const bool controls = opcode == CFS_OP_CONTROL && len >= sizeof(struct cfs_volume_req);
	const bool in_snapdir = (opcode == CFS_OP_MKNODE || opcode == CFS_OP_UNLINK) &&
				len >= sizeof(struct cfs_unlink_req) &&
				cfs_ino_slot(cfs_get_le64(msg->body)) == CFS_SLOT_SNAPDIR;
	struct cfs_volume_command *command;
	unsigned pending = 0;

	if ((!controls && !in_snapdir) || !cfs_member_of(c->port.replica)->event_log ||
	    !cfs_replica_leads(c->port.replica))
		return;
	for (command = c->commands; command; command = command->next)
		pending++;
	command = pending < PENDING_MAX ? calloc(1, sizeof(*command)) : NULL;
	if (!command)
		return;
	(controls ? describe_control : describe_snapshot)(command, msg);
	if (!command->name) {
		free(command);
		return;
	}
	command->tag = msg->hdr.tag;
	command->next = c->commands;
	c->commands = command;
	c->port.replied = replied;
}

void cfs_volume_events_end(struct cfs_member_conn *c)
{
	while (c->commands) {
		struct cfs_volume_command *command = c->commands;

		c->commands = command->next;
		free(command);
	}
}
