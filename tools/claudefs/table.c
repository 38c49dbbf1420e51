// SPDX-License-Identifier: MIT
/* table.c - see table.h. */
#include "table.h"

#include "cmd.h"
#include "terminal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define ELLIPSIS "..."

enum {
	HELD_MAX = 16384, /* rows; the first ones decide the layout of a longer table */
	WIDTH_READABLE = 24, /* Optional columns go before a cell gets shorter than this. */
	WIDTH_MIN = 10,
};

static struct table {
	struct table_column columns[TABLE_COLUMNS_MAX];
	bool hidden[TABLE_COLUMNS_MAX], has_values[TABLE_COLUMNS_MAX];
	int count, screen; /* `screen` is the terminal's width, or 0 */
	bool holding, abridged;
	size_t n_held;
} table;
static char *held[HELD_MAX][TABLE_COLUMNS_MAX];

/* ---- layout ---- */

static bool can_shrink(int i)
{
	return table.screen && table.columns[i].flags & (TABLE_ELIDE | TABLE_WRAP);
}

static int gap_before(int i)
{
	return table.columns[i].flags & TABLE_GAP ? 2 : i > 0;
}

/* Returns the width of a row if the columns that can shrink take at most @limit each. */
static int row_width(int limit)
{
	int total = 0;

	for (int i = 0; i < table.count; i++) {
		const int width = table.columns[i].width;

		if (!table.hidden[i])
			total += gap_before(i) + (can_shrink(i) ? cfs_min(width, limit) : width);
	}
	return total;
}

static void hide_columns(void)
{
	for (int i = table.count - 1; i > 0 && row_width(table.screen) > table.screen; i--)
		table.hidden[i] = table.n_held && !table.has_values[i];
	for (int i = table.count - 1; i > 0 && row_width(WIDTH_READABLE) > table.screen; i--)
		table.hidden[i] |= (table.columns[i].flags & TABLE_OPTIONAL) != 0;
	for (int i = table.count - 2; i > 0 && row_width(WIDTH_MIN) > table.screen; i--)
		table.hidden[i] = true;
}

static void fit_to_screen(void)
{
	int limit = table.screen;

	hide_columns();
	if (row_width(limit) + table.count <= table.screen && table.holding)
		for (int i = 1; i < table.count; i++)
			table.columns[i].flags |= TABLE_GAP;
	while (limit > WIDTH_MIN && row_width(limit) > table.screen)
		limit--;
	for (int i = 0; i < table.count; i++) {
		if (can_shrink(i))
			table.columns[i].width = cfs_min(table.columns[i].width, limit);
		table.abridged |= table.hidden[i] && table.has_values[i];
	}
}

/* ---- printing ---- */

/* Returns the number of columns printed, which is at most @width. */
static int print_elided(FILE *out, const char *text, int width)
{
	const int kept = cfs_max(width - (int)strlen(ELLIPSIS), 0), whole = terminal_width(text);
	const size_t head_len = terminal_prefix(text, kept / 3);
	const int head = whole - terminal_width(text + head_len);
	const char *tail = text + terminal_prefix(text, whole - (kept - head));

	if (terminal_width(tail) > kept - head) /* The cut fell inside a wide character. */
		tail += terminal_prefix(tail, 2);
	fprintf(out, "%.*s" ELLIPSIS "%s", (int)head_len, text, tail);
	table.abridged = true;
	return head + (int)strlen(ELLIPSIS) + terminal_width(tail);
}

static void print_wrapped(FILE *out, const char *text, int indent, int width)
{
	while (*text) {
		const size_t len = terminal_words(text, width);

		fprintf(out, "%.*s", (int)len, text);
		text += len + strspn(text + len, " ");
		if (*text)
			fprintf(out, "\n%*s", indent, "");
	}
}

/* Prints the cells and frees them. */
static void print_row(FILE *out, char *const *cells)
{
	int position = 0, padding = 0;

	for (int i = 0; i < table.count; i++) {
		const struct table_column *column = &table.columns[i];
		int width = terminal_width(cells[i]), available = column->width;

		if (table.hidden[i])
			continue;
		padding += gap_before(i);
		if (column->flags & TABLE_RIGHT)
			padding += cfs_max(column->width - width, 0);
		fprintf(out, "%*s", padding, "");
		position += padding;
		if (i == table.count - 1)
			available = cfs_max(table.screen - position, (int)WIDTH_MIN);
		if (width <= available || !can_shrink(i))
			fputs(cells[i], out);
		else if (column->flags & TABLE_WRAP)
			print_wrapped(out, cells[i], position, available);
		else
			width = print_elided(out, cells[i], available);
		position += width;
		padding = column->flags & TABLE_RIGHT ? 0 : cfs_max(column->width - width, 0);
	}
	fputc('\n', out);
	for (int i = 0; i < table.count; i++)
		free(cells[i]);
}

/* Fixes the layout, and prints the heading and the rows that were held back. */
static void release(FILE *heading)
{
	char *titles[TABLE_COLUMNS_MAX] = { NULL };

	if (table.screen)
		fit_to_screen();
	for (int i = 0; i < table.count; i++)
		titles[i] = cmd_escape(table.columns[i].title);
	print_row(heading, titles);
	for (size_t row = 0; row < table.n_held; row++)
		print_row(stdout, held[row]);
	table.holding = false;
}

static void set_columns(const struct table_column *columns)
{
	table = (struct table){ .screen = terminal_columns() };
	for (; columns->title; columns++) {
		CFS_ASSERT(table.count < TABLE_COLUMNS_MAX);
		table.columns[table.count++] = *columns;
	}
}

void table_begin(const struct table_column *columns)
{
	set_columns(columns);
	for (int i = 0; i < table.count; i++) {
		table.holding |= table.screen || columns[i].flags & TABLE_GROW;
		if (table.screen)
			table.columns[i].width = terminal_width(columns[i].title);
	}
	if (!table.holding)
		release(stdout);
}

void table_begin_live(const struct table_column *columns, FILE *heading)
{
	set_columns(columns);
	release(heading);
}

void table_row(const char *const cells[TABLE_COLUMNS_MAX])
{
	char **row = held[table.holding ? table.n_held++ : 0];

	for (int i = 0; i < table.count; i++) {
		struct table_column *column = &table.columns[i];

		row[i] = cmd_escape(cells[i] ?: "-");
		table.has_values[i] |= strcmp(row[i], "-") != 0;
		if (table.holding && (table.screen || column->flags & TABLE_GROW))
			column->width = cfs_max(column->width, terminal_width(row[i]));
	}
	if (!table.holding)
		print_row(stdout, row);
	else if (table.n_held == HELD_MAX)
		release(stdout);
}

void table_end_quietly(void)
{
	if (table.holding)
		release(stdout);
}

void table_end(void)
{
	table_end_quietly();
	if (table.abridged)
		fputs("(Shortened. Add '| cat' to see all.)\n", stderr);
	table.abridged = false;
}

/* ---- cells ---- */

struct cell cell_format(const char *format, ...)
{
	struct cell cell;
	va_list list;

	va_start(list, format);
	vsnprintf(cell.text, sizeof(cell.text), format, list);
	va_end(list);
	return cell;
}

struct cell cell_number(uint64_t number)
{
	return cell_format("%" PRIu64, number);
}

struct cell cell_bytes(uint64_t bytes)
{
	struct cell cell;

	cmd_human(bytes, cell.text, sizeof(cell.text));
	return cell;
}

struct cell cell_latency(double us)
{
	if (us < 999.5)
		return cell_format("%.*fus", us < 9.95, us);
	if (us < 999500)
		return cell_format("%.*fms", us < 9950, us / 1e3);
	return cell_format("%.1fs", us / 1e6);
}
