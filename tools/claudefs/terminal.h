/* SPDX-License-Identifier: MIT */
/* terminal.h - fits UTF-8 text to the terminal on standard output. Only one thread may print. */
#ifndef CFS_TOOLS_TERMINAL_H
#define CFS_TOOLS_TERMINAL_H

#include <stddef.h>

/* Returns the terminal's width, or 0 if standard output is not a terminal. */
int terminal_columns(void);

/* Returns the number of columns that @text occupies. */
int terminal_width(const char *text);
/* Returns the length in bytes of the longest prefix that fits in @columns. */
size_t terminal_prefix(const char *text, int columns);
/* The same, but the prefix ends before a space if it can, or else after a comma. */
size_t terminal_words(const char *text, int columns);

/*
 * From now on, lines on stdout that are wider than the terminal break between words, and continue
 * indented. This does nothing to a pipe or a file. Do not use it for JSON or for text to be copied.
 */
void terminal_wrap(void);
/* Clears the terminal. After terminal_wrap(), the lines that would scroll it are left out. */
void terminal_new_screen(void);

#endif
