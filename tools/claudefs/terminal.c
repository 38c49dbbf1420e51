// SPDX-License-Identifier: MIT
/* terminal.c - see terminal.h. Names are taken as UTF-8 whatever the locale, as in JSON output. */
#include "terminal.h"

#include "base/base.h"

#include <limits.h>
#include <locale.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <wchar.h>

enum { COLUMNS_DEFAULT = 80, COLUMNS_MIN = 20, LINE_BYTES = 8 * PATH_MAX };

static struct {
	FILE *out; /* the real stdout */
	char line[LINE_BYTES]; /* a longer one is printed in parts */
	size_t len;
	int rows_max, rows; /* of a screen; `rows_max` is 0 if the output may scroll */
} wrap;

int terminal_columns(void)
{
	struct winsize size;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size))
		return 0;
	return size.ws_col ? cfs_max((int)size.ws_col, (int)COLUMNS_MIN) : COLUMNS_DEFAULT;
}

/* Returns the width of the first character of @text. An unknown character counts as one column. */
static int measure(const char *text, size_t *ret_len)
{
	static locale_t utf8;
	mbstate_t state = { 0 };
	locale_t previous;
	size_t len = 1;
	wchar_t wide;
	int width;

	while ((text[len] & 0xc0) == 0x80)
		len++;
	*ret_len = len;
	if (len == 1)
		return 1;
	if (!utf8)
		utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL) ?: LC_GLOBAL_LOCALE;
	previous = uselocale(utf8);
	width = mbrtowc(&wide, text, len, &state) == len ? wcwidth(wide) : 1;
	uselocale(previous);
	return width < 0 ? 1 : width;
}

int terminal_width(const char *text)
{
	int width = 0;

	for (size_t len; *text; text += len)
		width += measure(text, &len);
	return width;
}

size_t terminal_prefix(const char *text, int columns)
{
	size_t end = 0;

	for (size_t len; text[end]; end += len) {
		columns -= measure(text + end, &len);
		if (columns < 0)
			break;
	}
	return end;
}

size_t terminal_words(const char *text, int columns)
{
	const size_t end = terminal_prefix(text, columns);
	const char *space = text[end] ? memrchr(text, ' ', end + 1) : NULL;
	const char *comma = text[end] ? memrchr(text, ',', end) : NULL;

	if (space && space > text + strspn(text, " "))
		return (size_t)(space - text);
	return comma ? (size_t)(comma + 1 - text) : end;
}

/* A line such as "label     value" continues below its value. */
static int hanging_indent(const char *line, int columns)
{
	const char *label = line + strspn(line, " "), *gap = strstr(label, "  ");
	const ptrdiff_t indent = (gap ? gap + strspn(gap, " ") : label + 2) - line;

	return indent <= columns / 3 ? (int)indent : 2;
}

static void print_wrapped(const char *line)
{
	const int columns = terminal_columns() ?: COLUMNS_DEFAULT;
	const char *rest = line;

	do {
		const int indent = rest == line ? 0 : hanging_indent(line, columns);
		const size_t len = terminal_words(rest, columns - indent);

		if (wrap.rows_max && wrap.rows == wrap.rows_max)
			return;
		wrap.rows += wrap.rows_max != 0;
		fprintf(wrap.out, "%*s%.*s\n", indent, "", (int)len, rest);
		rest += len + strspn(rest + len, " ");
	} while (*rest);
}

static ssize_t write_wrapped(void *cookie, const char *data, size_t size)
{
	(void)cookie;
	for (size_t i = 0; i < size; i++) {
		if (data[i] != '\n')
			wrap.line[wrap.len++] = data[i];
		if (data[i] == '\n' || wrap.len == LINE_BYTES - 1) {
			wrap.line[wrap.len] = 0;
			wrap.len = 0;
			print_wrapped(wrap.line);
		}
	}
	return fflush(wrap.out) || ferror(wrap.out) ? 0 : (ssize_t)size;
}

void terminal_wrap(void)
{
	FILE *filter;

	if (wrap.out || !terminal_columns())
		return;
	filter = fopencookie(NULL, "w", (cookie_io_functions_t){ .write = write_wrapped });
	if (!filter)
		return;
	setvbuf(filter, NULL, _IOLBF, 0);
	wrap.out = stdout;
	stdout = filter; /* glibc documents the standard streams as assignable variables. */
}

void terminal_new_screen(void)
{
	struct winsize size = { 0 };

	ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
	wrap.rows_max = size.ws_row ? size.ws_row - 1 : 0; /* The cursor takes the last row. */
	wrap.rows = 0;
	fputs("\033[H\033[J", wrap.out ?: stdout);
}
