/* SPDX-License-Identifier: MIT */
/* cmd_tier.c - `claudefs fastpath`: shows and switches a mount's fast paths. */
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/terminal.h"
#include "tools/claudefs/options.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>

#define ANSWER_BYTES 65536u

static const char usage[] =
	"Usage: claudefs fastpath [--json] MOUNTPOINT [NAME on|off]\n"
	"Shows a mount's fast paths, or switches NAME (passthrough or bpf) on the live\n"
	"mount.\n"
	"Changing uring needs a new mount. Exits 1 if the switch fails.\n";

int cmd_tier(int argc, char **argv)
{
	char buf[ANSWER_BYTES], request[128] = "status";
	json_t *root, *v;
	bool json = false;
	uint32_t len = 0;
	const struct cmd_option options[] = {
		{ "json", .flag = &json },
		{ 0 },
	};
	const struct cmd_syntax syntax = { argv[0], usage, options,
					   .operands_min = 1, .operands_max = 3 };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	const char *dir = line.operands[0], *state = line.count == 3 ? line.operands[2] : "";
	int rc;

	if (line.optional && strcmp(state, "on") && strcmp(state, "off"))
		return cmd_misuse(&syntax, "'on' or 'off' must follow the name");
	if (line.optional)
		snprintf(request, sizeof(request), "tier %.32s %s", line.optional, state);
	rc = cmd_ask_mount(dir, request, buf, sizeof(buf), &len);
	if (rc)
		return cmd_fail(CMD_FAIL, argv[0], "%s: %s", dir,
				rc == -ENOTCONN ? "no ClaudeFS mount answers there" : strerror(-rc));
	root = json_loadb(buf, len, 0, NULL);
	v = json_object_get(root, "error");
	if (v) {
		rc = cmd_fail(CMD_FAIL, argv[0], "%s", json_string_value(v));
	} else if (!(v = json_object_get(root, "tiers"))) {
		rc = cmd_fail(CMD_FAIL, argv[0], "%s: malformed reply", dir);
	} else if (json) {
		json_dumpf(v, stdout, JSON_COMPACT | JSON_PRESERVE_ORDER);
		putchar('\n');
	} else {
		terminal_wrap();
		cmd_print_value(NULL, v, 0);
	}
	json_decref(root);
	return rc;
}
