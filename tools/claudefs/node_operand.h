/* SPDX-License-Identifier: MIT */
/*
 * node_operand.h - nodes and targets as an administrator names them.
 *
 * NODE is an ID, a name from `claudefs node ls` with or without a domain, or an address or a name
 * that resolves to it, with or without its port. TARGET is an ID, NODE:DEVICE, or a NODE that has
 * only one target.
 */
#ifndef CFS_TOOLS_NODE_OPERAND_H
#define CFS_TOOLS_NODE_OPERAND_H

#include <claudefs/wire.h>

struct json_t;

/*
 * Return: how many of the rows of `node ls` @text names; @ret_row is one of them. A domain that the
 * node's name lacks must resolve, because @text may be a new node.
 */
unsigned cmd_match_node(const struct json_t *rows, const char *text, const struct json_t **ret_row);
/* The same for the nodes whose own name has no domain: another domain means another host. */
unsigned cmd_match_first_label(const struct json_t *rows, const char *text,
			       const struct json_t **ret_row);
/* These set req->member, and ask the leader unless @text is an ID. Return: an exit code. */
int cmd_resolve_node(const char *verb, const char *server, const char *text,
		     struct cfs_member_req *req);
int cmd_resolve_target(const char *verb, const char *server, const char *text,
		       struct cfs_member_req *req);

/* Sorts rows by the text at @key, in natural order. Rows with equal texts keep their order. */
void cmd_sort_rows(struct json_t *rows, const char *key);

#endif
