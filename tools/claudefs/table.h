/* SPDX-License-Identifier: MIT */
/*
 * table.h - prints every table of the command on stdout, one table at a time.
 *
 * A pipe or a file gets all columns, whole and at their declared widths, for scripts.
 * On a terminal the columns are as wide as their contents. If they do not fit, optional ones are
 * left out, and long cells are shortened. Control characters always appear as \xNN.
 */
#ifndef CFS_TOOLS_TABLE_H
#define CFS_TOOLS_TABLE_H

#include "base/base.h"

#include <stdio.h>

#define TABLE_COLUMNS_MAX 16

enum table_flag {
	TABLE_LEFT = 0,
	TABLE_RIGHT = 1 << 0,
	TABLE_GAP = 1 << 1, /* Two spaces precede the column, instead of one. */
	TABLE_GROW = 1 << 2, /* In a pipe, too, the column is as wide as its widest cell. */
	TABLE_OPTIONAL = 1 << 3, /* A terminal may lack the column; the rightmost goes first. */
	TABLE_ELIDE = 1 << 4, /* On a terminal, "..." may replace the middle of a cell. */
	TABLE_WRAP = 1 << 5, /* On a terminal, this last column may continue on further lines. */
	TABLE_PATH = TABLE_GAP | TABLE_ELIDE,
};

/* An array of columns ends with { 0 }. */
struct table_column {
	const char *title;
	int width;
	enum table_flag flags;
};

/* Starts a table. Rows may be held back until table_end(), to be measured. */
void table_begin(const struct table_column *columns);
/* Starts a table whose rows appear at once, and prints its heading on @heading. */
void table_begin_live(const struct table_column *columns, FILE *heading);
/* Adds a row of strings, one for each column. Pass file names through cfs_escape() first. */
#define TABLE_ROW(...) table_row((const char *const[TABLE_COLUMNS_MAX]){ __VA_ARGS__ })
void table_row(const char *const cells[TABLE_COLUMNS_MAX]);
/* Ends the table, if there is one. Says on stderr how to see what a terminal did not show. */
void table_end(void);
/* The same without the remark, for a screen that is redrawn. */
void table_end_quietly(void);

/* Short texts are returned by value, so that several fit in one call. */
struct cell {
	char text[40];
};
struct cell cell_format(const char *format, ...) CFS_PRINTF(1, 2);
struct cell cell_number(uint64_t number);
struct cell cell_bytes(uint64_t bytes);
/* Returns a time such as "8.5us", "671ms" or "1.2s". */
struct cell cell_latency(double us);

#endif
