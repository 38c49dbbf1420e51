// SPDX-License-Identifier: MIT
/* console.c - see console.h. */
#include "server/offline/console.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#define LINE_BYTES (5 * PATH_MAX) /* an escaped path, and some text */

void cfs_console_print(const struct cfs_console *console, enum cfs_console_line kind,
		       const char *fmt, ...)
{
	char line[LINE_BYTES];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	console->print(kind, line);
}

const char *cfs_offline_time_text(uint64_t time_ns, char text[32])
{
	const time_t seconds = (time_t)(time_ns / CFS_NSEC_PER_SEC);
	struct tm tm;

	if (!gmtime_r(&seconds, &tm) || !strftime(text, 32, "%F %T UTC", &tm))
		text[0] = 0;
	return text;
}
