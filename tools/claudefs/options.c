// SPDX-License-Identifier: MIT
/* options.c - the parser of options.h, on top of getopt_long(3). */
#include "options.h"

#include "base/size.h"

#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_LONG = UCHAR_MAX + 1 }; /* getopt_long() returns this plus a long option's index */

struct parser {
	const struct cmd_syntax *syntax;
	int count;
	bool given[CMD_OPTIONS_MAX];
	struct option names[CMD_OPTIONS_MAX + 2];
	char letters[2 * CMD_OPTIONS_MAX + 3];
};

static int usage_status(const struct cmd_syntax *syntax)
{
	return syntax->usage_status ?: CMD_USAGE;
}

int cmd_misuse(const struct cmd_syntax *syntax, const char *format, ...)
{
	const char *end = strchrnul(syntax->usage, '\n');
	char reason[256];
	va_list list;

	while (*end && end[1] == ' ') /* The synopsis continues on indented lines. */
		end = strchrnul(end + 1, '\n');
	fprintf(stderr, "%.*s\n", (int)(end - syntax->usage), syntax->usage);
	va_start(list, format);
	vsnprintf(reason, sizeof(reason), format, list);
	va_end(list);
	return cmd_fail(usage_status(syntax), syntax->verb, "%s", reason);
}

bool cmd_parse_duration(const char *text, uint64_t max_s, uint64_t *ret_s)
{
	static const char letters[] = "smhdw";
	static const uint64_t unit_s[] = { 1, 60, 3600, 86400, 604800 };
	char *end;
	const uint64_t count = strtoull(text, &end, 10);
	const char *unit = *end && !end[1] ? strchr(letters, *end) : NULL;

	if (!isdigit((unsigned char)*text) || !unit || count > max_s / unit_s[unit - letters])
		return false;
	*ret_s = count * unit_s[unit - letters];
	return true;
}

static bool store_number(const char *verb, const struct cmd_option *option, const char *text)
{
	const uint64_t max = option->max ?: INT64_MAX;
	char *end;

	*option->number = strtoull(text, &end, 10);
	if (*text && !*end && !strchr(text, '-') && *option->number >= option->min &&
	    *option->number <= max)
		return true;
	cmd_fail(CMD_USAGE, verb, "--%s %.80s: must be %" PRIu64 " to %" PRIu64, option->name, text,
		 option->min, max);
	return false;
}

static bool store_size(const char *verb, const struct cmd_option *option, const char *text)
{
	const int rc = cfs_size_parse(text, option->size);
	char min[32];

	if (rc == -EINVAL)
		cmd_fail(CMD_USAGE, verb, "--%s '%.80s' is not a size (such as 8G)", option->name,
			 text);
	else if (rc || *option->size > (option->max ?: INT64_MAX))
		cmd_fail(CMD_USAGE, verb, "--%s '%.80s' is too large", option->name, text);
	else if (*option->size < option->min)
		cmd_fail(CMD_USAGE, verb, "--%s is a size of %s or more", option->name,
			 cmd_human(option->min, min, sizeof(min)));
	else
		return true;
	return false;
}

static bool store(const char *verb, const struct cmd_option *option, const char *text)
{
	if (option->flag)
		*option->flag = true;
	if (option->text)
		*option->text = text;
	if (option->number)
		return store_number(verb, option, text);
	if (option->size)
		return store_size(verb, option, text);
	return !option->parse || option->parse(text, option->arg);
}

static void build_getopt_tables(struct parser *p)
{
	char *letter = stpcpy(p->letters, ":h");
	struct option *name = p->names;

	*name++ = (struct option){ "help", no_argument, NULL, 'h' };
	for (const struct cmd_option *o = p->syntax->options; o && (o->name || o->letter); o++) {
		const bool has_value = o->text || o->number || o->size || o->parse;

		CFS_ASSERT(p->count < CMD_OPTIONS_MAX);
		if (o->name)
			*name++ =
				(struct option){ o->name, has_value, NULL, FIRST_LONG + p->count };
		if (o->letter)
			*letter++ = o->letter;
		if (o->letter && has_value)
			*letter++ = ':';
		p->count++;
	}
}

/* getopt_long() refuses the start of a name only if several names have it. */
static bool is_ambiguous(const struct parser *p, const char *word)
{
	const char *start = word + strlen("--");

	for (const struct option *o = p->names; o->name; o++)
		if (!strncmp(o->name, start, strcspn(start, "=")))
			return true;
	return false;
}

static int refuse_option(const struct parser *p, int code, const char *word)
{
	const struct cmd_syntax *syntax = p->syntax;

	if (code == ':')
		return cmd_misuse(syntax, "option '%.80s' requires an argument", word);
	if (optopt >= FIRST_LONG || optopt == 'h')
		return cmd_misuse(syntax, "option '%.80s' takes no argument", word);
	if (optopt)
		return cmd_misuse(syntax, "invalid option '-%c'", optopt);
	if (is_ambiguous(p, word))
		return cmd_misuse(syntax, "option '%.80s' is ambiguous", word);
	return cmd_misuse(syntax, "unrecognized option '%.80s'", word);
}

static void read_options(struct parser *p, int argc, char **argv)
{
	const struct cmd_syntax *syntax = p->syntax;
	int code;

	while ((code = getopt_long(argc, argv, p->letters, p->names, NULL)) != -1) {
		int i = 0;

		if (code == 'h') {
			fputs(syntax->usage, stdout);
			exit(CMD_OK);
		}
		while (i < p->count && code != FIRST_LONG + i && code != syntax->options[i].letter)
			i++;
		if (i == p->count)
			exit(refuse_option(p, code, argv[optind - 1]));
		if (!store(syntax->verb, &syntax->options[i], optarg))
			exit(usage_status(syntax));
		p->given[i] = true;
	}
}

bool cmd_action_names(const struct cmd_action *action, const char *option)
{
	for (const char *word = action->options; word && *word; word += *word == ' ') {
		const size_t len = strcspn(word, " ");

		if (len == strlen(option) && !strncmp(word, option, len))
			return true;
		word += len;
	}
	return false;
}

static bool applies(const struct cmd_syntax *syntax, const struct cmd_action *action,
		    const char *option)
{
	for (const struct cmd_action *other = syntax->actions; option && other->name; other++)
		if (cmd_action_names(other, option))
			return cmd_action_names(action, option);
	return true;
}

static const struct cmd_action *find_action(const struct parser *p, const char *word)
{
	const struct cmd_syntax *syntax = p->syntax;
	const struct cmd_action *action = syntax->actions;

	if (!word)
		exit(cmd_misuse(syntax, "missing action"));
	while (action->name && strcmp(action->name, word) != 0)
		action++;
	if (!action->name)
		exit(cmd_misuse(syntax, "unknown action '%.80s'", word));
	for (int i = 0; i < p->count; i++)
		if (p->given[i] && !applies(syntax, action, syntax->options[i].name))
			exit(cmd_fail(usage_status(syntax), syntax->verb,
				      "an option does not apply here: %s does not take --%s", word,
				      syntax->options[i].name));
	return action;
}

struct cmd_line cmd_parse(int argc, char **argv, const struct cmd_syntax *syntax)
{
	int min = syntax->operands_min, max = syntax->operands_max;
	struct parser p = { .syntax = syntax };
	struct cmd_line line = { 0 };

	build_getopt_tables(&p);
	read_options(&p, argc, argv);
	if (syntax->actions) {
		const struct cmd_action *action = find_action(&p, argv[optind++]);

		line.action = (unsigned)(action - syntax->actions);
		min = action->operands_min;
		max = action->operands_max;
	}
	line.operands = argv + optind;
	line.count = argc - optind;
	if (line.count < min)
		exit(cmd_misuse(syntax, "missing operand"));
	if (line.count > max)
		exit(cmd_misuse(syntax, "extra operand '%.80s'", line.operands[max]));
	line.optional = line.operands[min];
	return line;
}
