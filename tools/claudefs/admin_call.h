/* SPDX-License-Identifier: MIT */
/* admin_call.h - requests to the leader, for the commands that list or change a cluster. */
#ifndef CFS_TOOLS_ADMIN_CALL_H
#define CFS_TOOLS_ADMIN_CALL_H

#include "access.h"

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stddef.h>

struct json_t;

/**
 * cmd_admin_call() - repeats a request to the leader, found through @server, for up to 30 s.
 * @refusal: put before the server's reason, or ""
 * @ret_reply: NULL, or for a list the JSON array, which the caller owns
 * Return: an exit code, after a message.
 */
int cmd_admin_call(const char *verb, const char *server, const struct cfs_member_req *req,
		   const char *refusal, struct json_t **ret_reply);

/* The same, but a refusal whose status is ignored counts as success, and leaves @ret_reply alone. */
int cmd_admin_try(const char *verb, const char *server, const struct cfs_member_req *req,
		  bool (*is_ignored)(int status), struct json_t **ret_reply);

/* The same for any ADMIN request whose refusals are text. */
struct cmd_request {
	enum cfs_opcode opcode;
	const void *body;
	size_t len;
	const char *if_unanswered; /* the whole message if no result arrives, or NULL */
};
int cmd_leader_call(const char *verb, const char *server, const struct cmd_request *req,
		    const char *refusal, struct json_t **ret_reply);
/* The same for a request that may be repeated. If a server cannot be reached, the next is asked. */
struct cmd_servers {
	const char *first;
	const char (*others)[256];
	unsigned n_others;
};
int cmd_leader_call_any(const char *verb, struct cmd_servers servers, const struct cmd_request *req,
			const char *refusal, struct json_t **ret_reply);

struct cfs_map;
/* The cluster map as @server has it, for cfs_map_put(). Return: an exit code, after a message. */
int cmd_fetch_map(const char *verb, const char *server, struct cfs_map **ret_map);
/* One attempt, without a message. Return: 0, a status or -errno. */
int cmd_try_map(const char *server, struct cfs_map **ret_map);

/* Both set req->member. The second takes [ID@]HOST[:PORT], and sets req->addr too. */
bool cmd_admin_parse_id(const char *text, struct cfs_member_req *req);
bool cmd_admin_parse_server(const char *text, struct cfs_member_req *req);

enum cmd_column_kind {
	CMD_COLUMN_TEXT,
	CMD_COLUMN_NUMBER,
	CMD_COLUMN_BYTES,
	CMD_COLUMN_UP,
	CMD_COLUMN_OPTIONAL = 1 << 4, /* added to a kind: a narrow terminal may lack the column */
	CMD_COLUMN_RARE = 1 << 5, /* added to a kind: it is shown only if some row has a value */
	CMD_COLUMN_TERMINAL = 1 << 6, /* added to a kind: scripts that count fields do not get it */
};
struct cmd_column {
	const char *title, *key; /* title NULL: the end */
	enum cmd_column_kind kind;
	int width;
};
/* Prints an array of objects as JSON, or as a table of table.h. */
void cmd_print_rows(const struct cmd_column *columns, const struct json_t *rows, bool json);
/*
 * Fetches the list of nodes or targets and prints it. A table is ordered by node, and its rows have
 * a key "label": the node's name, or else its address or ID. Return: an exit code.
 */
int cmd_admin_list(const char *verb, const char *server, enum cfs_member_action action,
		   const struct cmd_column *columns, bool json);

#endif
