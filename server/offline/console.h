/* SPDX-License-Identifier: MIT */
/* console.h - formats lines for the caller's console. */
#ifndef CFS_SERVER_OFFLINE_CONSOLE_H
#define CFS_SERVER_OFFLINE_CONSOLE_H

#include "server/offline/offline.h"

#include "base/base.h"

void cfs_console_print(const struct cfs_console *console, enum cfs_console_line kind,
		       const char *fmt, ...) CFS_PRINTF(3, 4);

#define cfs_console_say(console, ...) cfs_console_print(console, CFS_CONSOLE_RESULT, __VA_ARGS__)
#define cfs_console_warn(console, ...) cfs_console_print(console, CFS_CONSOLE_ERROR, __VA_ARGS__)
/* These two evaluate to the error. */
#define cfs_console_fail(console, ...) (cfs_console_warn(console, __VA_ARGS__), CFS_OFFLINE_FAILED)
#define cfs_console_fail_usage(console, ...) \
	(cfs_console_warn(console, __VA_ARGS__), CFS_OFFLINE_USAGE)

#endif
