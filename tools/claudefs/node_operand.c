// SPDX-License-Identifier: MIT
/* node_operand.c - see node_operand.h. */
#include "node_operand.h"

#include "admin_call.h"
#include "base/addr.h"
#include "base/escape.h"
#include "cmd.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SHOWN_BYTES 256u
#define CUT_MARK "..." /* a server shortens a long device name to this and its end */

enum closeness { UNRELATED, SAME_LABEL, SAME_HOST, IDENTICAL };

static const char *text_of(const json_t *row, const char *key)
{
	const char *text = json_string_value(json_object_get(row, key));

	return text ? text : "";
}

static json_int_t number(const json_t *row, const char *key)
{
	return json_integer_value(json_object_get(row, key));
}

/* @known is HOST or HOST:PORT. */
static enum closeness compare(const char *known, const char *text, bool has_domain)
{
	const bool bracketed = *known == '[' && *text != '[';
	const size_t len = strlen(text);
	const char *rest;

	if (!len || strncasecmp(known + bracketed, text, len) != 0)
		return UNRELATED;
	rest = known + bracketed + len;
	if (bracketed)
		return *rest == ']' ? SAME_HOST : UNRELATED;
	if (!*rest)
		return IDENTICAL;
	if (rest == strrchr(known, ':'))
		return SAME_HOST;
	return has_domain && *rest == '.' ? SAME_LABEL : UNRELATED;
}

static unsigned match_text(const json_t *rows, const char *text, const json_t **ret_row)
{
	enum closeness best = SAME_LABEL;
	unsigned count = 0;

	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const enum closeness by_name = compare(text_of(row, "name"), text, true);
		const enum closeness by_address = compare(text_of(row, "address"), text, false);
		const enum closeness closeness = cfs_max(by_name, by_address);

		if (closeness < best)
			continue;
		count = closeness > best ? 1 : count + 1;
		best = closeness;
		*ret_row = row;
	}
	return count;
}

/* The resolver would also complete an abbreviated address, such as 10.1. */
static bool is_host_name(const char *text)
{
	while (*text && !isalpha((unsigned char)*text))
		text++;
	return *text;
}

static unsigned match_resolved(const json_t *rows, const char *text, const json_t **ret_row)
{
	struct cfs_addr addrs[CFS_ADDRS_MAX];
	char name[SHOWN_BYTES];
	unsigned count = 0;
	const int n_addrs = is_host_name(text) && !cfs_addr_full(text, name, sizeof(name)) ?
				    cfs_addr_parse(name, false, addrs, CFS_ADDRS_MAX) :
				    0;

	for (int i = 0; i < n_addrs; i++) {
		const json_t *row = NULL;
		unsigned found;

		cfs_addr_format((const struct sockaddr *)&addrs[i].ss, name, sizeof(name));
		if (!strchr(text, ':') && strchr(name, ':'))
			*strrchr(name, ':') = 0;
		found = match_text(rows, name, &row);
		if (found && (!count || row != *ret_row)) {
			count += found;
			*ret_row = row;
		}
	}
	return count;
}

unsigned cmd_match_node(const json_t *rows, const char *text, const json_t **ret_row)
{
	return match_text(rows, text, ret_row) ?: match_resolved(rows, text, ret_row);
}

unsigned cmd_match_first_label(const json_t *rows, const char *text, const json_t **ret_row)
{
	const size_t len = strcspn(text, ".");
	char name[SHOWN_BYTES];
	unsigned count = 0;

	if (!text[len])
		return 0;
	snprintf(name, sizeof(name), "%.*s%s", (int)len, text, strchr(text + len, ':') ?: "");
	for (size_t i = 0; i < json_array_size(rows); i++) {
		if (compare(text_of(json_array_get(rows, i), "name"), name, false) == UNRELATED)
			continue;
		*ret_row = json_array_get(rows, i);
		count++;
	}
	return count;
}

int cmd_resolve_node(const char *verb, const char *server, const char *text,
		     struct cfs_member_req *req)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	json_auto_t *rows = NULL;
	const json_t *row = NULL;
	char shown[SHOWN_BYTES];
	unsigned count;

	if (cmd_admin_parse_id(text, req))
		return CMD_OK;
	if (cmd_admin_call(verb, server, &list, "", &rows))
		return CMD_FAIL;
	count = cmd_match_node(rows, text, &row) ?: cmd_match_first_label(rows, text, &row);
	cfs_escape(text, shown, sizeof(shown));
	if (!count)
		return cmd_fail(CMD_FAIL, verb, "there is no node '%s'; see claudefs node ls",
				shown);
	if (count > 1)
		return cmd_fail(CMD_FAIL, verb,
				"'%s' matches %u nodes: give a name or an ID from claudefs node ls",
				shown, count);
	req->member = cfs_cpu_to_le64((uint64_t)number(row, "id") + 1);
	return CMD_OK;
}

static bool is_device(const char *listed, const char *path)
{
	const size_t len = strlen(path), mark = strlen(CUT_MARK);

	if (strncmp(listed, CUT_MARK, mark) != 0)
		return !strcmp(listed, path);
	return len >= strlen(listed) && !strcmp(listed + mark, path + len - strlen(listed + mark));
}

int cmd_resolve_target(const char *verb, const char *server, const char *text,
		       struct cfs_member_req *req)
{
	const struct cfs_member_req list = { .action = cfs_cpu_to_le32(CFS_MEMBER_TARGET_LIST) };
	const char *colon = strstr(text, ":/");
	struct cfs_member_req node = { 0 };
	json_auto_t *rows = NULL;
	char shown[SHOWN_BYTES];
	unsigned count = 0;

	if (cmd_admin_parse_id(text, req))
		return CMD_OK;
	snprintf(shown, sizeof(shown), "%.*s", (int)(colon ? (size_t)(colon - text) : strlen(text)),
		 text);
	if (cmd_resolve_node(verb, server, shown, &node) ||
	    cmd_admin_call(verb, server, &list, "", &rows))
		return CMD_FAIL;
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);

		if ((uint64_t)number(row, "node") + 1 != cfs_le64_to_cpu(node.member) ||
		    (colon && !is_device(text_of(row, "device"), colon + 1)))
			continue;
		req->member = cfs_cpu_to_le64((uint64_t)number(row, "id") + 1);
		count++;
	}
	if (count == 1)
		return CMD_OK;
	return cmd_fail(
		CMD_FAIL, verb,
		"'%s' matches %u targets: give an ID or NODE:DEVICE from claudefs target ls",
		cfs_escape(text, shown, sizeof(shown)), count);
}

/* An insertion sort with a binary search, since jansson's arrays have no sort of their own. */
void cmd_sort_rows(json_t *rows, const char *key)
{
	for (size_t i = 1; i < json_array_size(rows); i++) {
		json_t *row = json_array_get(rows, i);
		size_t low = 0, high = i;

		while (low < high) {
			const size_t middle = (low + high) / 2;

			if (strverscmp(text_of(json_array_get(rows, middle), key),
				       text_of(row, key)) <= 0)
				low = middle + 1;
			else
				high = middle;
		}
		if (low < i && !json_array_insert(rows, low, row))
			json_array_remove(rows, i + 1);
	}
}
