/* SPDX-License-Identifier: MIT */
/*
 * options.h - the command line of every verb: its options, its action and its operands.
 *
 * A verb describes these in tables and calls cmd_parse(). Options may stand anywhere before "--",
 * and long ones may be abbreviated. Every verb has -h and --help.
 */
#ifndef CFS_TOOLS_OPTIONS_H
#define CFS_TOOLS_OPTIONS_H

#include "cmd.h"

#include <limits.h>

#define CMD_OPTIONS_MAX 32
#define CMD_ANY_NUMBER INT_MAX

/*
 * An option stores its value through one of `text`, `number`, `size` and `parse`, or has none.
 * For example: { "jobs", .number = &jobs, .min = 1, .max = 64 }. A table ends with { 0 }.
 */
struct cmd_option {
	const char *name; /* without the dashes; NULL if there is only a letter */
	char letter;
	bool *flag; /* set if the option is given, also if it takes a value */
	const char **text;
	uint64_t *number; /* decimal */
	uint64_t *size; /* in bytes, as base/size.h reads it */
	uint64_t min, max; /* of a number or size; a `max` of 0 stands for INT64_MAX */
	bool (*parse)(const char *text, void *arg); /* returns false after a message */
	void *arg;
};

/* The word after the verb, as in `claudefs node ls`. A table ends with { 0 }. */
struct cmd_action {
	const char *name;
	/* Names, separated by spaces. An option that no action names applies to all of them. */
	const char *options;
	int operands_min, operands_max;
};

struct cmd_syntax {
	const char *verb;
	const char *usage; /* the text of --help, in lines of at most 80 columns */
	const struct cmd_option *options; /* may be NULL */
	const struct cmd_action *actions; /* NULL if the verb has none */
	int operands_min, operands_max; /* of a verb without actions */
	int usage_status; /* the exit status for a wrong command line; 0 stands for CMD_USAGE */
};

struct cmd_line {
	unsigned action; /* an index into the actions */
	int count;
	char **operands; /* those after the action, followed by NULL */
	const char *optional; /* the first operand beyond the required ones, or NULL */
};

/* Parses argv[1] onwards. Exits after --help, and after the message for a wrong command line. */
struct cmd_line cmd_parse(int argc, char **argv, const struct cmd_syntax *syntax);

/* Prints the synopsis and the reason why the command line is wrong. Returns the exit status. */
int cmd_misuse(const struct cmd_syntax *syntax, const char *format, ...) CFS_PRINTF(2, 3);

bool cmd_action_names(const struct cmd_action *action, const char *option);

/* Reads a number with the unit s, m, h, d or w. Returns false if it is none, or over @max_s. */
bool cmd_parse_duration(const char *text, uint64_t max_s, uint64_t *ret_s);

#endif
