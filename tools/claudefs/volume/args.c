// SPDX-License-Identifier: MIT
/* args.c - see args.h. */
#include "tools/claudefs/volume/args.h"

#include "base/escape.h"
#include "base/size.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/table.h"

#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <inttypes.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/vfs.h>

#include "base/compat.h"

enum { SHOWN_MAX = 80, ACTIONS_MAX = 16 };

static const char *verb;

/* ---- messages ---- */

static void CFS_PRINTF(2, 0) say(const char *path, const char *format, va_list list)
{
	char name[PATH_MAX], text[2 * PATH_MAX];

	fflush(stdout);
	vsnprintf(text, sizeof(text), format, list);
	if (path)
		cmd_fail(CMD_FAIL, verb, "%s: %s", cfs_escape(path, name, sizeof(name)), text);
	else
		cmd_fail(CMD_FAIL, verb, "%s", text);
}

int args_fail(const char *path, const char *format, ...)
{
	va_list list;

	va_start(list, format);
	say(path, format, list);
	va_end(list);
	return CMD_FAIL;
}

int args_misuse(const char *format, ...)
{
	va_list list;

	va_start(list, format);
	say(NULL, format, list);
	va_end(list);
	return CMD_USAGE;
}

const char *args_explain(int err)
{
	switch (err) {
	case ENOTTY:
		return "not on a ClaudeFS mount that supports this command; an older mount needs claudefs upgrade";
	case EINPROGRESS:
		return "the cluster is still examining its files after an upgrade, or a shard is down: try again later";
	case ESRCH:
		return "the mount cannot identify this process: run the command in the mount's PID namespace, and not on an ID-mapped mount";
	case E2BIG:
		return "this process has more than 1024 groups: run the command with fewer";
	case EKEYEXPIRED:
		return "the source was removed, or the mount was restarted: try again";
	case EDQUOT:
		return "this would exceed a quota: see claudefs quota get";
	case EMEDIUMTYPE:
		return "not possible while the volume is mirrored: see claudefs mirror ls";
	case EREMOTE:
		return "it is on another shard, which this mount is too old to reach: run claudefs upgrade";
	case ENOLINK:
		return "its volume is lost: restore that shard, or remove the directory with rmdir";
	case EHOSTDOWN:
		return "its shard is down: see claudefs shard ls";
	case EROFS:
		return "it is in a snapshot, in a replica or on a read-only mount";
	default:
		return strerror(err);
	}
}

int args_status(const char *path, int err)
{
	struct statfs fs;

	if (err == ENOTTY && path && !statfs(path, &fs) && fs.f_type != FUSE_SUPER_MAGIC)
		return args_fail(path, "not on a ClaudeFS mount");
	return err ? args_fail(path, "%s", args_explain(err)) : CMD_OK;
}

int args_admin_status(const char *path, int err)
{
	if (err == EPERM)
		return args_fail(
			path,
			"only an administrator may do this: root, on a client whose certificate has no restriction");
	return args_status(path, err);
}

/* ---- values ---- */

static bool refuse(const char *option, const char *text, const char *expected)
{
	char shown[SHOWN_MAX];

	args_misuse("%s: '%s' is not %s", option, cfs_escape(text, shown, sizeof(shown)), expected);
	return false;
}

/* Returns what follows the digits, or NULL. */
static const char *take_number(const char *text, uint64_t max, uint64_t *ret_number)
{
	char *end;

	errno = 0;
	*ret_number = strtoull(text, &end, 10);
	return isdigit((unsigned char)*text) && !errno && *ret_number <= max ? end : NULL;
}

bool args_size(const char *option, const char *text, uint64_t *ret_bytes)
{
	return (!cfs_size_parse(text, ret_bytes) && *ret_bytes <= INT64_MAX) ||
	       refuse(option, text, "a size below 8E, such as 500M or 1.5T");
}

bool args_range(const char *option, const char *text, uint64_t min, uint64_t max,
		uint64_t *ret_number)
{
	const char *end = take_number(text, max, ret_number);
	char expected[64];

	snprintf(expected, sizeof(expected), "a number from %" PRIu64 " to %" PRIu64, min, max);
	return (end && !*end && *ret_number >= min) || refuse(option, text, expected);
}

bool args_number(const char *option, const char *text, uint64_t max, uint64_t *ret_number)
{
	return args_range(option, text, 0, max, ret_number);
}

bool args_duration(const char *option, const char *text, uint64_t *ret_seconds)
{
	return (cmd_parse_duration(text, ARGS_SECONDS_MAX, ret_seconds) && *ret_seconds) ||
	       refuse(option, text, "a time from 1s to 3660d, such as 30m, 12h, 7d or 4w");
}

bool args_owner(const char *text, bool group, uint32_t *ret_id)
{
	const struct passwd *named_user = group ? NULL : getpwnam(text);
	const struct group *named_group = group ? getgrnam(text) : NULL;
	uint64_t number;
	const char *end = take_number(text, UINT32_MAX - 1, &number);

	if (named_user || named_group)
		*ret_id = named_user ? named_user->pw_uid : named_group->gr_gid;
	else if (end && !*end)
		*ret_id = (uint32_t)number;
	else
		return refuse(group ? "--group" : "--user", text, "a known name or a numeric id");
	return true;
}

/* ---- the command line ---- */

/* Fills @ret_options with --json and the options that some action names. */
static void select_options(const struct cmd_action *actions, size_t count, struct args *args,
			   struct cmd_option *ret_options)
{
	const struct cmd_option options[] = {
		{ "force", .letter = 'f', .flag = &args->force },
		{ "recursive", .letter = 'r', .flag = &args->recursive },
		{ "default", .flag = &args->is_default },
		{ "yes", .flag = &args->yes },
		{ "off", .flag = &args->off },
		{ "replica", .flag = &args->replica },
		{ "restart", .flag = &args->restart },
		{ "bytes", .text = &args->bytes },
		{ "inodes", .text = &args->inodes },
		{ "user", .text = &args->user },
		{ "group", .text = &args->group },
		{ "every", .text = &args->every },
		{ "keep", .text = &args->keep },
		{ "to", .text = &args->to },
		{ "since", .text = &args->since },
		{ "shard", .text = &args->shard },
		{ "depth", .text = &args->depth },
		{ "address", .text = &args->address },
		{ "interval", .text = &args->interval },
		{ "bandwidth", .text = &args->bandwidth },
		{ "uid-map", .text = &args->uid_map },
		{ "gid-map", .text = &args->gid_map },
		{ 0 },
	};

	*ret_options++ = (struct cmd_option){ "json", .flag = &args->json };
	for (const struct cmd_option *option = options; option->name; option++) {
		bool named = false;

		for (size_t i = 0; i < count; i++)
			named |= cmd_action_names(&actions[i], option->name);
		if (named)
			*ret_options++ = *option;
		if (named && option->letter == 'r') /* rm(1) also takes -R. */
			*ret_options++ = (struct cmd_option){ .letter = 'R', .flag = option->flag };
	}
}

int args_run(int argc, char **argv, const char *usage, const struct action *actions, size_t count)
{
	struct cmd_option options[CMD_OPTIONS_MAX] = { 0 };
	struct cmd_action words[ACTIONS_MAX] = { 0 };
	const struct cmd_syntax syntax = { argv[0],
					   usage,
					   options,
					   .actions = actions->name ? words : NULL,
					   .operands_min = actions->operands_min,
					   .operands_max = actions->operands_max };
	struct args args = { .json = false };
	struct cmd_line line;
	int code;

	CFS_ASSERT(count < ACTIONS_MAX);
	for (size_t i = 0; i < count; i++)
		words[i] = (struct cmd_action){ actions[i].name, actions[i].options,
						actions[i].operands_min, actions[i].operands_max };
	select_options(words, count, &args, options);
	line = cmd_parse(argc, argv, &syntax);
	verb = syntax.verb;
	args.count = line.count;
	args.operands = line.operands;
	args.path = line.operands[0] ?: ".";
	code = actions[line.action].run(&args);
	table_end(); /* A list that failed halfway still shows its rows. */
	return fflush(stdout) || ferror(stdout) ? args_fail(NULL, "cannot write the output") : code;
}
