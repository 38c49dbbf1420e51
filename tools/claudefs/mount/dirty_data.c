// SPDX-License-Identifier: MIT
/* dirty_data.c - see dirty_data.h. */
#include "dirty_data.h"

#include "tools/claudefs/cmd.h"

#include <poll.h>
#include <unistd.h>

enum { CHECK_MS = 3000 };

bool cmd_reports_dirty_data(const json_t *status)
{
	return json_object_get(status, "syncfs");
}

void cmd_print_unstored(const char *verb, const json_t *report)
{
	const bool stored = json_is_true(json_object_get(report, "stored"));
	const json_t *files = json_object_get(report, "files");
	json_int_t left = json_integer_value(json_object_get(report, "lost")) +
			  (stored ? 0 : json_integer_value(json_object_get(report, "dirty")));

	for (size_t i = 0; i < json_array_size(files); i++) {
		const char *path = "?", *error = "no reply from the servers";
		json_int_t bytes = 0;
		char size[32];
		int lost = 0;

		json_unpack(json_array_get(files, i), "{s:s, s:I, s:b, s?s}", "path", &path,
			    "bytes", &bytes, "lost", &lost, "error", &error);
		if (stored && !lost)
			continue;
		cmd_fail(CMD_FAIL, verb, "%s: %s not stored: %s", path,
			 cmd_human((uint64_t)bytes, size, sizeof(size)), error);
		left--;
	}
	if (left > 0)
		cmd_fail(CMD_FAIL, verb, "%lld more files not stored", (long long)left);
	left = json_integer_value(json_object_get(report, "operations"));
	if (left > 0)
		cmd_fail(CMD_FAIL, verb, "%lld directory operations not stored", (long long)left);
}

/* The client bounds the wait. This only detects a client that has stopped. */
static json_t *await_report(const char *verb, const char *dir, int fd)
{
	struct pollfd reply = { .fd = fd, .events = POLLIN };

	for (bool first = true; !poll(&reply, 1, CHECK_MS); first = false) {
		json_t *status = NULL;

		if (cmd_query_mount(dir, "status", &status))
			return NULL;
		json_decref(status);
		if (first && isatty(STDERR_FILENO))
			cmd_fail(CMD_OK, verb, "%s: waiting for write-back", dir);
	}
	return cmd_read_reply(fd);
}

bool cmd_drain(const char *verb, const char *dir)
{
	json_t *report = NULL;
	const char *error;
	bool stored;
	int fd;

	if (!cmd_call_mount(dir, "drain", &fd)) {
		report = await_report(verb, dir, fd);
		close(fd);
	}
	stored = json_is_true(json_object_get(report, "stored"));
	error = report ? json_string_value(json_object_get(report, "error")) :
			 "the client does not answer";
	if (error)
		cmd_fail(CMD_FAIL, verb, "%s: %s", dir, error);
	else if (!stored)
		cmd_print_unstored(verb, report);
	json_decref(report);
	return stored;
}
