// SPDX-License-Identifier: MIT
/* escape.c - see escape.h. */
#include "base/escape.h"

#include <ctype.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

enum { DELETE = 0x7f, SEQUENCE_MAX = 4 /* bytes of an escape or a character */ };

static const char *escape(const char *text, bool backslashes, char *buf, size_t size)
{
	json_t *utf8 = json_string(text);
	size_t n = 0;

	for (const unsigned char *p = (const unsigned char *)text; *p; p++) {
		const bool continuation = utf8 && (*p & 0xc0) == 0x80;

		if (!continuation && n + SEQUENCE_MAX >= size)
			break;
		if (*p < ' ' || (*p == '\\' && backslashes) || *p == DELETE ||
		    (*p > DELETE && !utf8))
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

void cfs_make_printable(char *text)
{
	json_t *utf8;

	for (char *p = text; *p; p++)
		if (iscntrl((unsigned char)*p))
			*p = '?';
	utf8 = json_string(text);
	for (char *p = text; *p && !utf8; p++)
		if (!isascii((unsigned char)*p))
			*p = '?';
	json_decref(utf8);
}
