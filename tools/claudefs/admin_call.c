// SPDX-License-Identifier: MIT
/* admin_call.c - see admin_call.h. */
#include "admin_call.h"

#include <claudefs/wire_map.h>

#include "base/addr.h"
#include "base/boottime.h"
#include "cmd.h"
#include "table.h"
#include "node_operand.h"
#include "placement/map_feed.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_NS (30 * CFS_NSEC_PER_SEC)
#define FIRST_MAP_NS (15 * CFS_NSEC_PER_SEC) /* for a cluster that is just forming */
#define PAUSE_US 200000u

/* Return: 0, a status with the reason in @reply, -ETIME, or an error of @server. */
static int call_leader(const char *server, const struct cmd_request *req, char *reply,
		       char leader[CFS_ADDR_BYTES])
{
	const uint64_t end_ns = cfs_boot_ns() + PATIENCE_NS;

	for (;;) {
		uint32_t len = 0;
		const int rc = cmd_call_server(*leader ? leader : server, req->opcode, req->body,
					       (uint32_t)req->len, reply, CFS_BODY_MAX, &len);
		const bool redirected = rc == CFS_E_NOTLEADER && len && !*leader;

		reply[rc < 0 ? 0 : len] = 0;
		if (rc < 0 ? !*leader : rc != EAGAIN && rc != CFS_E_GRACE && rc != CFS_E_NOTLEADER)
			return rc;
		if (cfs_boot_ns() > end_ns)
			return rc == EAGAIN && (*reply || req->opcode == CFS_OP_S3) ? rc : -ETIME;
		if (rc != EAGAIN && rc != CFS_E_GRACE)
			snprintf(leader, CFS_ADDR_BYTES, "%.*s", (int)CFS_ADDR_BYTES - 1, reply);
		if (!redirected)
			usleep(rc == CFS_E_GRACE ? PAUSE_US / 10 : PAUSE_US);
	}
}

int cmd_leader_call(const char *verb, const char *server, const struct cmd_request *req,
		    const char *refusal, json_t **ret_reply)
{
	return cmd_leader_call_any(verb, (struct cmd_servers){ .first = server }, req, refusal,
				   ret_reply);
}

static int call_and_report(const char *verb, struct cmd_servers servers,
			   const struct cmd_request *req, const char *refusal,
			   bool (*is_ignored)(int status), json_t **ret_reply)
{
	char *reply = malloc(CFS_BODY_MAX + 1), leader[CFS_ADDR_BYTES] = "";
	const char *server = servers.first;
	int rc = reply ? call_leader(server, req, reply, leader) : -ENOMEM;

	for (unsigned i = 0; reply && rc < 0 && rc != -ETIME && i < servers.n_others; i++) {
		if (!strcmp(servers.others[i], servers.first))
			continue;
		server = servers.others[i];
		rc = call_leader(server, req, reply, leader);
	}
	if (!rc && ret_reply) {
		*ret_reply = json_loads(reply, 0, NULL);
		rc = *ret_reply ? 0 : -EPROTO;
	}
	if (rc > 0 && is_ignored && is_ignored(rc))
		rc = 0;
	if (rc < 0 && req->if_unanswered)
		cmd_fail(CMD_FAIL, verb, "%s", req->if_unanswered);
	else if (rc == -ETIME)
		cmd_fail(
			CMD_FAIL, verb,
			"%sno result within 30 s: is a majority of the servers up? Repeat the command to go on",
			refusal);
	else if (rc < 0)
		cmd_fail_server(verb, server, rc);
	else if (rc && *reply)
		cmd_fail(CMD_FAIL, verb, "%s%s", refusal, reply);
	else if (rc)
		cmd_fail(CMD_FAIL, verb, "%s%s refuses the request; it may need an upgrade",
			 refusal, *leader ? leader : server);
	free(reply);
	return rc ? CMD_FAIL : CMD_OK;
}

int cmd_leader_call_any(const char *verb, struct cmd_servers servers, const struct cmd_request *req,
			const char *refusal, json_t **ret_reply)
{
	return call_and_report(verb, servers, req, refusal, NULL, ret_reply);
}

static struct cmd_request member_request(const struct cfs_member_req *req)
{
	return (struct cmd_request){ .opcode = CFS_OP_MEMBER, .body = req, .len = sizeof(*req) };
}

int cmd_admin_try(const char *verb, const char *server, const struct cfs_member_req *req,
		  bool (*is_ignored)(int status), json_t **ret_reply)
{
	const struct cmd_request request = member_request(req);

	return call_and_report(verb, (struct cmd_servers){ .first = server }, &request, "",
			       is_ignored, ret_reply);
}

static int list_targets(const char *verb, const char *server, const char *refusal,
			json_t **ret_rows)
{
	struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_TARGET_LIST),
				      .value = cfs_cpu_to_le32(1) };
	const struct cmd_request request = member_request(&req);
	json_t *rows = json_array();

	for (bool more = true; more && json_array_size(rows) < CFS_MAP_TARGETS_MAX;) {
		json_t *page = NULL, *some;

		req.member = cfs_cpu_to_le64(json_array_size(rows));
		if (cmd_leader_call(verb, server, &request, refusal, &page)) {
			json_decref(rows);
			return CMD_FAIL;
		}
		some = json_object_get(page, "rows");
		more = !json_array_extend(rows, some) && json_array_size(some) &&
		       json_is_true(json_object_get(page, "more"));
		json_decref(page);
	}
	*ret_rows = rows;
	return CMD_OK;
}

int cmd_admin_call(const char *verb, const char *server, const struct cfs_member_req *req,
		   const char *refusal, json_t **ret_reply)
{
	const struct cmd_request request = member_request(req);

	if (cfs_le32_to_cpu(req->action) == CFS_MEMBER_TARGET_LIST && ret_reply)
		return list_targets(verb, server, refusal, ret_reply);
	return cmd_leader_call(verb, server, &request, refusal, ret_reply);
}

static int call_map(void *server, const void *request, uint32_t len, void *reply, uint32_t *ret_len)
{
	return cmd_call_server(*(const char **)server, CFS_OP_MAP, request, len, reply,
			       CFS_BODY_MAX, ret_len);
}

int cmd_try_map(const char *server, struct cfs_map **ret_map)
{
	const char *why = NULL;
	const int rc = cfs_map_fetch(NULL, call_map, (void *)&server, ret_map, &why);

	return why ? CFS_E_PROTO : rc;
}

int cmd_fetch_map(const char *verb, const char *server, struct cfs_map **ret_map)
{
	const uint64_t end_ns = cfs_boot_ns() + FIRST_MAP_NS;
	int rc;

	while ((rc = cmd_try_map(server, ret_map)) == CFS_E_NOTLEADER && cfs_boot_ns() <= end_ns)
		usleep(PAUSE_US);
	if (rc < 0)
		return cmd_fail_server(verb, server, rc);
	return rc ? cmd_fail(CMD_FAIL, verb,
			     "%s has no cluster map yet: a new cluster needs all its members "
			     "running; see claudefs health",
			     server) :
		    CMD_OK;
}

static const char *parse_id(const char *text, struct cfs_member_req *req)
{
	char *end;
	const unsigned long long id = strtoull(text, &end, 10);

	req->member = cfs_cpu_to_le64(id + 1);
	return *text >= '0' && *text <= '9' && id <= UINT32_MAX ? end : NULL;
}

bool cmd_admin_parse_id(const char *text, struct cfs_member_req *req)
{
	const char *end = parse_id(text, req);

	return end && !*end;
}

bool cmd_admin_parse_server(const char *text, struct cfs_member_req *req)
{
	const char *at = strchr(text, '@'), *addr = at ? at + 1 : text;

	req->member = 0;
	return (!at || parse_id(text, req) == at) && addr[strspn(addr, "0123456789")] &&
	       !cfs_addr_full(addr, req->addr, sizeof(req->addr));
}

static const char *cell_text(const struct cmd_column *column, const json_t *row, char *buf,
			     size_t size)
{
	const json_t *value = json_object_get(row, column->key);

	if (!value)
		return "-";
	switch (column->kind & ~(CMD_COLUMN_OPTIONAL | CMD_COLUMN_RARE | CMD_COLUMN_TERMINAL)) {
	case CMD_COLUMN_TEXT:
		return json_string_length(value) ? json_string_value(value) : "-";
	case CMD_COLUMN_NUMBER:
		snprintf(buf, size, "%lld", json_integer_value(value));
		return buf;
	case CMD_COLUMN_BYTES:
		return cmd_human((uint64_t)json_integer_value(value), buf, size);
	default:
		if (json_is_true(json_object_get(row, "failing")))
			return "failing";
		return json_is_true(value) ? "up" : "down";
	}
}

static struct table_column layout_of(const struct cmd_column *column)
{
	enum table_flag flags = TABLE_GROW;

	if (column->kind & CMD_COLUMN_OPTIONAL)
		flags |= TABLE_OPTIONAL;
	else if (column->kind == CMD_COLUMN_TEXT)
		flags |= column[1].title ? TABLE_ELIDE : TABLE_WRAP;
	return (struct table_column){ column->title, column->width, flags };
}

static bool is_shown(const struct cmd_column *column, const json_t *rows)
{
	bool shown = !(column->kind & CMD_COLUMN_RARE);

	if (column->kind & CMD_COLUMN_TERMINAL && !isatty(STDOUT_FILENO))
		return false;
	for (size_t row = 0; !shown && row < json_array_size(rows); row++)
		shown = json_object_get(json_array_get(rows, row), column->key);
	return shown;
}

void cmd_print_rows(const struct cmd_column *all, const json_t *rows, bool json)
{
	struct cmd_column columns[TABLE_COLUMNS_MAX + 1] = { 0 };
	struct table_column layout[TABLE_COLUMNS_MAX + 1] = { 0 };

	if (json) {
		json_dumpf(rows, stdout, JSON_INDENT(1));
		putchar('\n');
		return;
	}
	for (size_t i = 0, shown = 0; all[i].title; i++) {
		CFS_ASSERT(i < TABLE_COLUMNS_MAX);
		if (!is_shown(&all[i], rows))
			continue;
		layout[shown] = layout_of(&all[i]);
		columns[shown++] = all[i];
	}
	table_begin(layout);
	for (size_t row = 0; row < json_array_size(rows); row++) {
		const char *cells[TABLE_COLUMNS_MAX] = { NULL };
		char texts[TABLE_COLUMNS_MAX][32];

		for (size_t i = 0; columns[i].title; i++)
			cells[i] = cell_text(&columns[i], json_array_get(rows, row), texts[i],
					     sizeof(texts[i]));
		table_row(cells);
	}
	table_end();
}

static void add_label(json_t *row, enum cfs_member_action action)
{
	const bool is_node = action == CFS_MEMBER_LIST;
	json_t *name = json_object_get(row, is_node ? "name" : "node_name");

	if (json_is_string(name) || is_node)
		json_object_set(row, "label",
				json_is_string(name) ? name : json_object_get(row, "address"));
	else
		json_object_set_new(row, "label",
				    json_sprintf("%lld",
						 json_integer_value(json_object_get(row, "node"))));
}

int cmd_admin_list(const char *verb, const char *server, enum cfs_member_action action,
		   const struct cmd_column *columns, bool json)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(action) };
	json_t *rows = NULL;

	if (cmd_admin_call(verb, server, &req, "", &rows))
		return CMD_FAIL;
	for (size_t i = 0; !json && i < json_array_size(rows); i++)
		add_label(json_array_get(rows, i), action);
	if (!json)
		cmd_sort_rows(rows, "label");
	cmd_print_rows(columns, rows, json);
	json_decref(rows);
	return CMD_OK;
}
