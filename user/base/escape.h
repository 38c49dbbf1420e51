/* SPDX-License-Identifier: MIT */
/* escape.h - file names in messages. */
#ifndef CFS_BASE_ESCAPE_H
#define CFS_BASE_ESCAPE_H

#include <stddef.h>

/*
 * Copies @text into @buf as one line of valid UTF-8, cut at @size bytes. Control characters and
 * backslashes become \xNN, as do all non-ASCII bytes if @text is not UTF-8. Returns @buf.
 */
const char *cfs_escape(const char *text, char *buf, size_t size);
/* The same for a message whose file names are escaped already: backslashes stay. */
const char *cfs_escape_message(const char *text, char *buf, size_t size);
/* In place: control characters become '?', as do all non-ASCII bytes if @text is not UTF-8. */
void cfs_make_printable(char *text);

#endif
