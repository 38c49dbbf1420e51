// SPDX-License-Identifier: MIT
/* survey.c - see survey.h. */
#include "survey.h"

#include "admin_call.h"
#include "base/uuid.h"
#include "admin_call.h"
#include "cmd.h"
#include "rpc/conn.h"
#include "tls/creds.h"

#include <jansson.h>
#include <string.h>

#define CONNECT_MS 2000u

static char reply[CFS_BODY_MAX];

static uint64_t number(const json_t *object, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(object, key));
}

static const char *text_of(const json_t *object, const char *key)
{
	const char *text = json_string_value(json_object_get(object, key));

	return text ? text : "";
}

/* NULL if the node has none. */
static struct cfs_map *ask_for_map(const char *addr)
{
	struct cfs_map *map;

	return cmd_try_map(addr, &map) ? NULL : map;
}

static void read_status(const json_t *status, const char *addr, struct cfs_node_survey *ret)
{
	const json_t *node = json_object_get(status, "node");
	const json_t *raft = json_object_get(status, "raft");

	ret->mark_index = number(node, "mark_index");
	ret->mark_time_ns = number(node, "mark_time_ns");
	ret->generation = (uint32_t)number(node, "generation");
	ret->peer = (struct cfs_recover_peer){
		.id = number(raft, "id"),
		.last_term = number(raft, "last_term"),
		.last_index = number(raft, "last_index"),
		.has_leader = number(raft, "leader") && !strcmp(text_of(node, "state"), "serving"),
		.leads = number(raft, "leader") == number(raft, "id"),
		.can_be_fenced = json_object_get(node, "generation"),
		.rejoining = json_is_true(json_object_get(raft, "rejoining")),
	};
	snprintf(ret->peer.addr, sizeof(ret->peer.addr), "%s", addr);
}

/* The kernel does this for a process that hangs. */
static bool accepts_connections(const char *addr)
{
	const struct cfs_link_opts link = { .transport = CFS_TRANSPORT_TCP };
	struct cfs_rpc_conn *conn;

	if (cfs_rpc_connect(addr, &link, CONNECT_MS, &conn))
		return false;
	cfs_rpc_close(conn);
	return true;
}

int cmd_survey_node(const char *verb, const char *addr, const uint8_t cluster[16],
		    struct cfs_node_survey *node)
{
	char uuid[CFS_UUID_TEXT_BYTES];
	json_t *status;
	uint32_t len;
	const int rc = cmd_ask_server(addr, reply, sizeof(reply), &len);

	if (cfs_tls_is_error(rc) || rc == -EPROTO ||
	    (rc && rc != -ECONNREFUSED && accepts_connections(addr)))
		return cmd_fail(CMD_FAIL, verb,
				"%s is running, but cannot be asked (%s): fix that, or stop it",
				addr, cmd_server_strerror(rc));
	if (rc) {
		printf("%s does not answer: %s\n", addr, cmd_server_strerror(rc));
		return CMD_OK;
	}
	status = json_loadb(reply, len, 0, NULL);
	cfs_uuid_text(uuid, cluster);
	if (!strcmp(text_of(json_object_get(status, "node"), "cluster"), uuid)) {
		read_status(status, addr, node);
		node->map = ask_for_map(addr);
	} else {
		printf("%s belongs to another cluster\n", addr);
	}
	json_decref(status);
	return CMD_OK;
}

static void read_shard(const json_t *row, struct cfs_shard_survey *ret)
{
	const json_t *members = json_object_get(row, "members");

	ret->exists = true;
	ret->life = number(row, "life");
	ret->has_unknown_journals = number(row, "unknown_journals");
	ret->n_members = (unsigned)cfs_min(json_array_size(members), CFS_ARRAY_SIZE(ret->members));
	for (unsigned i = 0; i < ret->n_members; i++) {
		const json_t *member = json_array_get(members, i);
		const char *state = text_of(member, "state");
		struct cfs_surveyed_member *m = &ret->members[i];

		snprintf(m->addr, sizeof(m->addr), "%s", text_of(member, "address"));
		m->runs = strcmp(state, "down") != 0 && strcmp(state, "failed") != 0;
		m->votes = !strcmp(state, "leader") || !strcmp(state, "follower");
		m->applied = number(member, "applied");
	}
}

int cmd_survey_shard(const char *verb, const char *server, uint32_t id,
		     struct cfs_shard_survey *shard)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_SHARD_LIST) };
	json_t *rows;

	if (cmd_admin_call(verb, server, &req, "", &rows))
		return CMD_FAIL;
	for (size_t i = 0; i < json_array_size(rows); i++)
		if (number(json_array_get(rows, i), "id") == id)
			read_shard(json_array_get(rows, i), shard);
	json_decref(rows);
	return CMD_OK;
}
