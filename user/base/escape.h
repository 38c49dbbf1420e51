/* SPDX-License-Identifier: MIT */
/* escape.h - file names in messages. */
#ifndef CFS_BASE_ESCAPE_H
#define CFS_BASE_ESCAPE_H

#include "base/base.h"

#include <stddef.h>

/*
 * Copies @text into @buf as one line of valid UTF-8, cut at @size bytes. Control characters and
 * backslashes become \xNN, as do all non-ASCII bytes if @text is not UTF-8. Returns @buf.
 */
const char *cfs_escape(const char *text, char *buf, size_t size);
/* The same for a message whose file names are escaped already: backslashes stay. */
const char *cfs_escape_message(const char *text, char *buf, size_t size);
/* Writes a message as one line, escaped in that way. It may quote a file or an argument. */
void cfs_print_line(int fd, const char *format, ...) CFS_PRINTF(2, 3);
/* In place: control characters become '?', as do all non-ASCII bytes if @text is not UTF-8. */
void cfs_make_printable(char *text);

#endif
