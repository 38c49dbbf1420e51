// SPDX-License-Identifier: MIT
/* report.c - the trace of a seed, which includes the logs of its clients and servers. */
#include <stdarg.h>
#include <unistd.h>

#include "base/log.h"
#include "selftests/sim/clients/mount.h"
#include "selftests/sim/clients/task.h"

#define NOTES_MAX 40u
#define LINE_BYTES 320u

static char notes[NOTES_MAX][LINE_BYTES];
static unsigned n_notes;

CFS_PRINTF(2, 0) static void record(const char *prefix, const char *format, va_list args)
{
	char *line = notes[n_notes++ % NOTES_MAX];
	int n = snprintf(line, LINE_BYTES, "# %s%.6f ", prefix, in_seconds(now()));

	if (current)
		n += snprintf(line + n, LINE_BYTES - n, "m%u/%u ", current->mount->id, current->id);
	vsnprintf(line + n, LINE_BYTES - n, format, args);
	if (world.options.trace)
		puts(line);
}

void note(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	record("", format, args);
	va_end(args);
}

void trace(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (world.options.trace)
		record("", format, args);
	va_end(args);
}

WRAP(void, cfs_log, enum cfs_log_level level, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	if (world.options.trace || level <= CFS_LOG_WARN)
		record("", format, args);
	va_end(args);
}

void fail(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	record("FAILED at ", format, args);
	va_end(args);
	for (unsigned i = n_notes - cfs_min(n_notes, NOTES_MAX);
	     !world.options.trace && i < n_notes; i++)
		puts(notes[i % NOTES_MAX]);
	_exit(EXIT_FAILURE);
}

WRAP(void, cfs_assert_fail, const char *condition, const char *file, int line, const char *function)
{
	if (!world.sim)
		__real_cfs_assert_fail(condition, file, line, function);
	fail("%s:%d: %s: assertion failed: %s", file, line, function, condition);
}
