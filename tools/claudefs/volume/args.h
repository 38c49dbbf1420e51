/* SPDX-License-Identifier: MIT */
/* args.h - the command line and the error messages of the verbs in this directory. */
#ifndef CFS_TOOLS_VOLUME_ARGS_H
#define CFS_TOOLS_VOLUME_ARGS_H

#include "tools/claudefs/cmd.h"

#include <stdbool.h>

#define ARGS_SECONDS_MAX (3660ull * 86400)

struct args {
	bool json, force, recursive, off, replica, restart, yes, is_default;
	const char *shard, *depth, *address, *interval, *bandwidth, *uid_map, *gid_map;
	const char *bytes, *inodes, *user, *group, *every, *keep, *to, *since; /* NULL: not given */
	int count;
	char *const *operands;
	const char *path; /* the first operand, or "." */
};

struct action {
	const char *name; /* NULL for a verb without actions */
	int (*run)(const struct args *args); /* returns the exit code */
	const char *options; /* besides --json, as in struct cmd_action */
	int operands_min, operands_max;
};

/* Parses the command line of the verb argv[0], and runs one of its actions. */
int args_run(int argc, char **argv, const char *usage, const struct action *actions, size_t count);

/* These return false after a message. */
bool args_size(const char *option, const char *text, uint64_t *ret_bytes);
bool args_number(const char *option, const char *text, uint64_t max, uint64_t *ret_number);
bool args_range(const char *option, const char *text, uint64_t min, uint64_t max,
		uint64_t *ret_number);
/* A positive number with the unit s, m, h, d or w. */
bool args_duration(const char *option, const char *text, uint64_t *ret_seconds);
/* A name or a number. */
bool args_owner(const char *text, bool group, uint32_t *ret_id);

/* Prints "claudefs VERB: PATH: " and the text, and returns CMD_FAIL. */
int args_fail(const char *path, const char *format, ...) CFS_PRINTF(2, 3);
/* What an errno means for all requests. */
const char *args_explain(int err);
/* args_fail() with that text. Returns CMD_OK if it is 0. */
int args_status(const char *path, int err);
/* The same for a request that only an administrator may make. */
int args_admin_status(const char *path, int err);
/* Prints "claudefs VERB: " and the text, and returns CMD_USAGE. */
int args_misuse(const char *format, ...) CFS_PRINTF(1, 2);

#endif
