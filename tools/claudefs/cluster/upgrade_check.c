// SPDX-License-Identifier: MIT
/* upgrade_check.c - see upgrade_check.h. */
#include "tools/claudefs/cluster/upgrade_check.h"

#include "base/version.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cmd.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

static const char *text_of(const json_t *row, const char *key)
{
	return json_string_value(json_object_get(row, key)) ?: "";
}

/* The address of a running voter of an older release, or NULL. Release 0.1 lists no versions. */
static const char *find_older_voter(const json_t *nodes)
{
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);

		if (json_is_true(json_object_get(node, "up")) &&
		    !strcmp(text_of(node, "role"), "voter") &&
		    strverscmp(text_of(node, "version"), CFS_VERSION) < 0)
			return text_of(node, "address");
	}
	return NULL;
}

static int check_level(const char *verb, const char *voter, const char *refusal)
{
	char *buf = malloc(CFS_BODY_MAX);
	uint32_t len = 0;
	json_auto_t *status = buf && !cmd_ask_server(voter, buf, CFS_BODY_MAX, &len) ?
				      json_loadb(buf, len, 0, NULL) :
				      NULL;

	free(buf);
	if (!status)
		return cmd_fail(CMD_FAIL, verb, "%sserver %s does not tell its format level",
				refusal, voter);
	if (json_integer_value(json_object_get(json_object_get(status, "node"), "format_level")) >=
	    CFS_PREVIOUS_LEVEL)
		return CMD_OK;
	return cmd_fail(CMD_FAIL, verb,
			"%sa rolling upgrade needs format level %u: finalize with the previous "
			"release, or stop all servers to upgrade them",
			refusal, CFS_PREVIOUS_LEVEL);
}

static int check_session(const char *verb, const json_t *session, const char *refusal)
{
	const char *version = text_of(session, "version"); /* empty without a connection */
	char previous[CFS_VERSION_TEXT_BYTES];

	if (!*version ||
	    strverscmp(version, cfs_version_text(CFS_PREVIOUS_VERSION_CODE, previous)) >= 0)
		return CMD_OK;
	return cmd_fail(CMD_FAIL, verb,
			"%sclient %lld (%s) runs release %s, which upgraded servers refuse: "
			"upgrade it first",
			refusal, json_integer_value(json_object_get(session, "id")),
			text_of(session, "address"), version);
}

/* Every client has a session on shard 0. */
static int check_clients(const char *verb, const char *server, const char *refusal)
{
	struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_CLIENT_LIST) };

	for (;;) {
		json_auto_t *page = NULL;
		const json_t *sessions, *session = NULL;

		if (cmd_admin_call(verb, server, &req, refusal, &page))
			return CMD_FAIL;
		sessions = json_object_get(page, "sessions");
		for (size_t i = 0; i < json_array_size(sessions); i++) {
			session = json_array_get(sessions, i);
			if (check_session(verb, session, refusal))
				return CMD_FAIL;
		}
		if (!session || !json_integer_value(json_object_get(page, "sessions_left_out")))
			return CMD_OK;
		req.member = cfs_cpu_to_le64(
			(uint64_t)json_integer_value(json_object_get(session, "id")) + 1);
	}
}

int cmd_check_upgrade(const char *verb, const char *server, const char *refusal)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	json_auto_t *nodes = NULL;
	const char *voter;

	if (cmd_admin_call(verb, server, &list, refusal, &nodes))
		return CMD_FAIL;
	voter = find_older_voter(nodes);
	if (!voter) /* This release leads neither below that level, nor for such clients. */
		return CMD_OK;
	return check_level(verb, voter, refusal) ?: check_clients(verb, server, refusal);
}
