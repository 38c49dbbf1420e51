/* SPDX-License-Identifier: MIT */
/*
 * cmd_upgrade.c - `claudefs upgrade MOUNTPOINT`: the process of a mount is replaced by the program that is on the disk now, under
 * its open files. For mounts with -o persist. If the new program cannot, the old process stays.
 */
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/options.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define ANSWER_BYTES	65536u
#define ANSWER_S	20	/* more than the mount waits for the new program */
#define TRIES		300u	/* to see the new process answer */
#define TRY_MS		100

static const char usage[] =
	"Usage: claudefs upgrade MOUNTPOINT\n"
	"Replaces the client process of a -o persist mount with the installed program.\n"
	"Open files, locks and written data are preserved. Exits 1 and changes nothing if\n"
	"the takeover is refused.\n";

/* one question and its answer; NULL and *ret_rc: none */
static json_t *ask(const char *dir, const char *line, int *ret_rc)
{
	struct timeval tv = { .tv_sec = ANSWER_S };
	char *buf = malloc(ANSWER_BYTES);
	json_t *root = NULL;
	size_t got = 0;
	ssize_t n;
	int fd;

	*ret_rc = buf ? cmd_call_mount(dir, line, &fd) : -ENOMEM;
	if (!*ret_rc) {
		setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
		while (got < ANSWER_BYTES && (n = recv(fd, buf + got, ANSWER_BYTES - got, 0)) > 0)
			got += (size_t)n;
		close(fd);
		root = json_loadb(buf, got, 0, NULL);
		*ret_rc = root ? 0 : -EPROTO;
	}
	free(buf);
	return root;
}

static json_int_t pid_of(const char *dir)
{
	int rc;
	json_t *root = ask(dir, "status", &rc);
	json_int_t pid = json_integer_value(json_object_get(root, "pid"));

	json_decref(root);
	return pid;
}

int cmd_upgrade(int argc, char **argv)
{
	const struct cmd_syntax syntax = { "upgrade", usage, .operands_min = 1, .operands_max = 1 };
	json_int_t old, new = 0;
	const char *dir, *why;
	json_t *root;
	int rc;

	dir = cmd_parse(argc, argv, &syntax).operands[0];
	root = ask(dir, "upgrade", &rc);
	if (!root)
		return cmd_fail(CMD_FAIL, "upgrade", "%s: %s", dir,
				rc == -ENOTCONN ? "no ClaudeFS mount answers there" :
				rc == -EPROTO ? "the client did not answer; another upgrade may be in progress" : strerror(-rc));
	why = json_string_value(json_object_get(root, "error"));
	old = json_integer_value(json_object_get(root, "leaving"));
	rc = why || !old ? cmd_fail(CMD_FAIL, "upgrade", "%s: %s", dir, why ? why : "malformed reply") : CMD_OK;
	json_decref(root);
	if (rc)
		return rc;
	for (unsigned i = 0; i < TRIES && (!new || new == old); i++) {
		new = pid_of(dir);
		if (!new || new == old)
			poll(NULL, 0, TRY_MS);
	}
	if (!new || new == old)
		return cmd_fail(CMD_FAIL, "upgrade", "%s: process %lld has exited, but its successor does not answer: see its log", dir,
				(long long)old);
	cmd_print_text(dir);
	printf(": process %lld took over from %lld\n", (long long)new, (long long)old);
	return CMD_OK;
}
