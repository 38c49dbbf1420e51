// SPDX-License-Identifier: MIT
/* args.c - see args.h. */
#include "tools/claudefs/volume/args.h"

#include "base/escape.h"
#include "base/size.h"

#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <grp.h>
#include <inttypes.h>
#include <limits.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { SHOWN_MAX = 80 };

static const char *verb;

static const struct option options[] = {
	{ "json", no_argument, NULL, 'j' },
	{ "help", no_argument, NULL, 'h' },
	{ "force", no_argument, NULL, 'f' },
	{ "recursive", no_argument, NULL, 'r' },
	{ "bytes", required_argument, NULL, 'b' },
	{ "inodes", required_argument, NULL, 'i' },
	{ "user", required_argument, NULL, 'u' },
	{ "group", required_argument, NULL, 'g' },
	{ "every", required_argument, NULL, 'e' },
	{ "keep", required_argument, NULL, 'k' },
	{ "to", required_argument, NULL, 't' },
	{ "since", required_argument, NULL, 's' },
	{ "shard", required_argument, NULL, 'n' },
	{ "yes", no_argument, NULL, 'y' },
	{ "default", no_argument, NULL, 'd' },
	{ "off", no_argument, NULL, 'o' },
	{ "replica", no_argument, NULL, 'p' },
	{ "restart", no_argument, NULL, 'z' },
	{ "address", required_argument, NULL, 'a' },
	{ "interval", required_argument, NULL, 'v' },
	{ "bandwidth", required_argument, NULL, 'w' },
	{ "uid-map", required_argument, NULL, 'm' },
	{ "gid-map", required_argument, NULL, 'q' },
	{ 0 },
};

/* ---- messages ---- */

static void CFS_PRINTF(2, 0) say(const char *path, const char *format, va_list list)
{
	char text[PATH_MAX];

	fflush(stdout);
	fprintf(stderr, "claudefs %s: ", verb);
	if (path)
		fprintf(stderr, "%s: ", cfs_escape(path, text, sizeof(text)));
	vfprintf(stderr, format, list);
	fputc('\n', stderr);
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
	case EOPNOTSUPP:
		return "the cluster's format is too old: upgrade all servers, then run claudefs cluster finalize";
	case EINPROGRESS:
		return "the cluster is still counting its files after claudefs cluster finalize: try again later";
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

bool args_number(const char *option, const char *text, uint64_t max, uint64_t *ret_number)
{
	const char *end = take_number(text, max, ret_number);
	char expected[64];

	snprintf(expected, sizeof(expected), "a number from 0 to %" PRIu64, max);
	return (end && !*end) || refuse(option, text, expected);
}

bool args_duration(const char *option, const char *text, uint64_t *ret_seconds)
{
	static const char letters[] = "smhdw";
	static const uint64_t seconds[] = { 1, 60, 3600, 86400, 604800 };
	const char *end = take_number(text, ARGS_SECONDS_MAX, ret_seconds);
	const char *unit = end && *end && !end[1] ? strchr(letters, *end) : NULL;

	*ret_seconds *= unit ? seconds[unit - letters] : 0;
	return (*ret_seconds && *ret_seconds <= ARGS_SECONDS_MAX) ||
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

static void set_option(struct args *args, int letter)
{
	static const char letters[] = "biugektsnavwmq";
	const char **const values[] = { &args->bytes,	&args->inodes,	 &args->user,
					&args->group,	&args->every,	 &args->keep,
					&args->to,	&args->since,	 &args->shard,
					&args->address, &args->interval, &args->bandwidth,
					&args->uid_map, &args->gid_map };
	const char *valued = strchr(letters, letter);

	if (valued)
		*values[valued - letters] = optarg;
	args->json |= letter == 'j';
	args->force |= letter == 'f';
	args->recursive |= letter == 'r';
	args->off |= letter == 'o';
	args->replica |= letter == 'p';
	args->restart |= letter == 'z';
	args->yes |= letter == 'y';
	args->is_default |= letter == 'd';
}

static int run_action(const struct action *action, struct args *args, const bool given[UCHAR_MAX])
{
	int code;

	for (const struct option *option = options; option->name; option++)
		if (given[option->val] && option->val != 'j' &&
		    !strchr(action->options, option->val))
			return args_misuse("--%s does not apply here (see claudefs %s --help)",
					   option->name, verb);
	args->path = args->count ? args->operands[0] : ".";
	code = action->run(args);
	return fflush(stdout) || ferror(stdout) ? args_fail(NULL, "cannot write the output") : code;
}

int args_run(int argc, char **argv, const char *usage, const struct action *actions, size_t count)
{
	bool given[UCHAR_MAX] = { false };
	struct args args = { .json = false };
	int letter;

	verb = argv[0];
	while ((letter = getopt_long(argc, argv, "hfrR", options, NULL)) != -1) {
		if (letter == 'h' || letter == '?') {
			fputs(usage, letter == 'h' ? stdout : stderr);
			return letter == 'h' ? CMD_OK : CMD_USAGE;
		}
		letter = tolower(letter);
		given[letter] = true;
		set_option(&args, letter);
	}
	for (const struct action *action = actions; action < actions + count; action++) {
		const int first = optind + (action->name != NULL);

		if (action->name && (optind == argc || strcmp(argv[optind], action->name) != 0))
			continue;
		args.operands = argv + first;
		args.count = argc - first;
		if (args.count >= action->operands_min && args.count <= action->operands_max)
			return run_action(action, &args, given);
	}
	fputs(usage, stderr);
	return CMD_USAGE;
}
