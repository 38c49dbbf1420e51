// SPDX-License-Identifier: MIT
/* escape.c - see escape.h. */
#include "base/escape.h"

#include <ctype.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>

enum { DELETE = 0x7f, SEQUENCE_MAX = 4 /* bytes of an escape or a character */ };
enum { LINE_BYTES = 5120 }; /* for a path and a sentence */

/* U+200E, U+200F, U+2028 to U+202E and U+2066 to U+2069 break a line, or reorder text. */
static bool is_layout_control(const unsigned char *p)
{
	if (p[0] != 0xe2)
		return false;
	if (p[1] == 0x80)
		return p[2] == 0x8e || p[2] == 0x8f || (p[2] >= 0xa8 && p[2] <= 0xae);
	return p[1] == 0x81 && p[2] >= 0xa6 && p[2] <= 0xa9;
}

/* U+0080 to U+009F are controls, and U+061C reorders text. */
static bool is_short_control(const unsigned char *p)
{
	return (p[0] == 0xc2 && (p[1] & 0xe0) == 0x80) || (p[0] == 0xd8 && p[1] == 0x9c);
}

/* Whether this byte of valid UTF-8 is in one of those characters. */
static bool is_in_control(const unsigned char *p)
{
	while ((*p & 0xc0) == 0x80)
		p--;
	return is_short_control(p) || is_layout_control(p);
}

static const char *escape(const char *text, bool backslashes, char *buf, size_t size)
{
	json_t *utf8 = json_string(text);
	size_t n = 0;

	for (const unsigned char *p = (const unsigned char *)text; *p; p++) {
		const bool raw = utf8 && !is_in_control(p);
		const bool continuation = raw && (*p & 0xc0) == 0x80;

		if (!continuation && n + SEQUENCE_MAX >= size)
			break;
		if (*p < ' ' || (*p == '\\' && backslashes) || *p == DELETE ||
		    (*p > DELETE && !raw))
			n += (size_t)snprintf(buf + n, size - n, "\\x%02x", *p);
		else
			buf[n++] = (char)*p;
	}
	buf[n] = 0;
	json_decref(utf8);
	return buf;
}

const char *cfs_escape(const char *text, char *buf, size_t size)
{
	return escape(text, true, buf, size);
}

const char *cfs_escape_message(const char *text, char *buf, size_t size)
{
	return escape(text, false, buf, size);
}

void cfs_print_line(int fd, const char *format, ...)
{
	char text[LINE_BYTES], line[2 * LINE_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	dprintf(fd, "%s\n", cfs_escape_message(text, line, sizeof(line)));
}

void cfs_make_printable(char *text)
{
	json_t *utf8;

	for (char *p = text; *p; p++)
		if (iscntrl((unsigned char)*p))
			*p = '?';
		else if (is_short_control((const unsigned char *)p))
			p[0] = p[1] = '?';
		else if (is_layout_control((const unsigned char *)p))
			p[0] = p[1] = p[2] = '?';
	utf8 = json_string(text);
	for (char *p = text; *p && !utf8; p++)
		if (!isascii((unsigned char)*p))
			*p = '?';
	json_decref(utf8);
}
