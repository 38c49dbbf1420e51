/* SPDX-License-Identifier: MIT */
/* report.h - the output of the verbs in this directory: tables for people, or JSON. */
#ifndef CFS_TOOLS_VOLUME_REPORT_H
#define CFS_TOOLS_VOLUME_REPORT_H

#include "tools/claudefs/table.h"
#include "tools/claudefs/volume/args.h"
#include "tools/claudefs/volume/call.h"

#include <inttypes.h>
#include <jansson.h>

/* A list that is printed row by row. Nothing is printed before its first row or its end. */
struct report {
	const struct args *args;
	const char *key; /* of the JSON array */
	const struct table_column *columns; /* NULL if the list is no table */
	uint64_t rows;
	const char *second_key; /* of an array that follows in JSON, or NULL */
	const json_t *second;
};

/* Adds a row of cells. Unless @path is NULL, it is escaped and becomes the last one. */
#define REPORT_ROW(report, path, ...) \
	report_row(report, path, (const char *[TABLE_COLUMNS_MAX]){ __VA_ARGS__ })
void report_row(struct report *report, const char *path, const char *cells[TABLE_COLUMNS_MAX]);
/* Ends a line with an escaped path. */
void report_path(const char *path);
/* Prints a row as JSON, with its "path", and releases it. */
void report_json(struct report *report, json_t *row, const char *path);
void report_end(const struct report *report);
/* Prints the list @action for the directory args->path; @fn gets @report. Returns the exit code. */
int report_list(struct report *report, enum cfs_volume_action action, volume_row_fn *fn);

/* With --json, prints the result of a command that is otherwise silent. Releases @object. */
int report_result(const struct args *args, json_t *object, const char *path);

/* Warns that a new snapshot or clone has CFS_ROW_INCOMPLETE. */
void report_incomplete(const char *path);

/* The "bytes" and "inodes" of a result. */
json_t *report_size(const struct volume_size *size);
const char *report_type(uint32_t mode);

/* Sets @key to a file name. One that is not UTF-8 is escaped, and also given as KEY_hex. */
void report_set_name(json_t *object, const char *key, const char *name);

/* "-" for 0. */
struct cell report_duration(uint64_t seconds);
/* In local time; "-" for 0. */
struct cell report_time(uint64_t time_ns);
struct cell report_owner(uint32_t id, bool group);

/* Joins the parts that are not empty. The caller frees the result. */
char *report_join(const char *first, const char *second, const char *third);
/* The path of a row's directory, or with @named of its entry, as the user would type it. */
char *report_row_path(const char *top, const struct volume_row *row, bool named);

/* Frees a string at the end of its scope. */
#define REPORT_TEXT __attribute__((cleanup(report_free))) char
void report_free(char *const *text);
/* Returns @memory. Ends the program with a message if it is NULL. */
void *report_need(void *memory);

#endif
