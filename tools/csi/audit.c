// SPDX-License-Identifier: MIT
/* audit.c - see audit.h. */
#include "tools/csi/audit.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

void csi_audit(const char *format, ...)
{
	char line[2048], stamp[32];
	struct timespec now;
	struct tm fields;
	va_list args;

	va_start(args, format);
	vsnprintf(line, sizeof(line), format, args);
	va_end(args);
	clock_gettime(CLOCK_REALTIME, &now);
	strftime(stamp, sizeof(stamp), "%FT%T", gmtime_r(&now.tv_sec, &fields));
	fprintf(stderr, "%s.%03ldZ claudefs-csi[%d] notice: %s\n", stamp, now.tv_nsec / 1000000,
		(int)getpid(), line);
}
