/* SPDX-License-Identifier: MIT */
/*
 * cmd_status.c - `claudefs status`: asks a server (STATUS on an ADMIN connection) or a mount (its
 * control socket) for its state, one JSON document, and prints it: as it came, whole for people, or in short.
 */
#include "access.h"
#include "cmd.h"
#include "terminal.h"
#include "options.h"
#include "public_status.h"
#include "status_links.h"
#include "status_summary.h"

#include "claudefs/wire.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define DEPTH_MAX 8

static const char usage[] =
	"Usage: claudefs status [--all | --json | --links] [--tls DIR]\n"
	"           [HOST:PORT | MOUNTPOINT]\n"
	"Summarizes the state of a server, or of a mount on this machine. Lines that\n"
	"begin with \"!\" report problems.\n"
	"  --all   print all state and counters\n"
	"  --json  print them as JSON\n"
	"  --links each connection with its transport, cipher and offload (at most 256)\n"
	CMD_ACCESS_HELP
	"Exits 0 when it answers, 1 when it does not.\n";

/* "key: value" lines, objects and arrays indented below their key */
void cmd_print_value(const char *key, json_t *v, int depth)
{
	const char *k;
	json_t *item;
	size_t i;

	if (depth > DEPTH_MAX)
		return;
	if (json_is_object(v) || json_is_array(v)) {
		if (key && !(json_is_object(v) ? json_object_size(v) : json_array_size(v)))
			return;
		if (key)
			printf("%*s%s:\n", 2 * depth, "", key);
		json_object_foreach(v, k, item)
			cmd_print_value(k, item, depth + (key != NULL));
		json_array_foreach(v, i, item) {
			char name[24];

			snprintf(name, sizeof(name), "%zu", i);
			cmd_print_value(name, item, depth + 1);
		}
		return;
	}
	printf("%*s%-*s ", 2 * depth, "", 26 - 2 * depth, key ? key : "");
	if (json_is_string(v)) {
		cmd_print_text(json_string_value(v));
		putchar('\n');
	} else if (json_is_integer(v)) {
		size_t len = key ? strlen(key) : 0;
		char human[32];

		printf("%lld", (long long)json_integer_value(v));
		if (len > 6 && !strcmp(key + len - 6, "_bytes") && json_integer_value(v) >= 1024)
			printf(" (%s)", cmd_human((uint64_t)json_integer_value(v), human, sizeof(human)));
		putchar('\n');
	} else if (json_is_real(v)) {
		printf("%g\n", json_real_value(v));
	} else {
		puts(json_is_true(v) ? "yes" : json_is_false(v) ? "no" : "-");
	}
}

/* 0, or -ENOTCONN if the mount has no socket for ordinary users. */
static int ask_public(const char *dir, char *buf, uint32_t *ret_len)
{
	json_auto_t *status = public_status(dir);

	json_object_del(status, "health");
	*ret_len = status ? (uint32_t)json_dumpb(status, buf, CFS_BODY_MAX, JSON_COMPACT) : 0;
	return *ret_len && *ret_len <= CFS_BODY_MAX ? 0 : -ENOTCONN;
}

int cmd_status(int argc, char **argv)
{
	struct cmd_access access = { 0 };
	const char *target = NULL;
	char *buf = NULL;
	bool json = false, all = false, links = false, is_dir;
	uint32_t len = 0;
	json_error_t jerr;
	json_t *root;
	const struct cmd_option options[] = {
		{ "all", .flag = &all },
		{ "json", .flag = &json },
		{ "links", .flag = &links },
		CMD_ACCESS_OPTIONS(&access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { "status", usage, options, .operands_max = 1 };
	int rc;

	target = cmd_parse(argc, argv, &syntax).optional;
	if (!target && !links)
		target = cmd_find_public_mount("status", &access);
	is_dir = target && cmd_names_mount(target);
	if (!is_dir)
		target = cmd_find_server("status", &access, target);
	if (!target)
		return CMD_FAIL;

	buf = malloc(CFS_BODY_MAX + 1);
	if (!buf)
		return cmd_fail(CMD_FAIL, "status", "out of memory");
	rc = is_dir ? cmd_ask_mount(target, "status", buf, CFS_BODY_MAX, &len) : cmd_ask_server(target, buf, CFS_BODY_MAX, &len);
	if (rc == -EACCES && is_dir && !links && !ask_public(target, buf, &len))
		rc = 0;
	if (rc == -ENOTCONN && is_dir) {
		rc = cmd_fail(CMD_FAIL, "status", "%s: no ClaudeFS mount answers there", target);
		goto out;
	}
	if (rc == -EACCES && is_dir) {
		rc = cmd_fail(CMD_FAIL, "status", "%s: Permission denied: only root and the user who mounted it may ask", target);
		goto out;
	}
	if (rc) {
		rc = cmd_fail_server("status", target, rc);
		goto out;
	}
	buf[len] = 0;
	root = json_loadb(buf, len, 0, &jerr);
	if (!root) {
		rc = cmd_fail(CMD_FAIL, "status", "%s: the answer is not JSON (at byte %d: %s)", target, jerr.position,
			      jerr.text);
		goto out;
	}
	if (!json)
		terminal_wrap();
	if (!json && !all)
		cmd_escape_strings(root);
	if (json)
		puts(buf);
	else if (all)
		cmd_print_value(NULL, root, 0);
	else if (links)
		status_print_links(root);
	else if (is_dir)
		status_print_mount(root);
	else
		status_print_server(target, root);
	json_decref(root);
	rc = CMD_OK;
out:
	free(buf);
	return rc;
}
