/* SPDX-License-Identifier: MIT */
/* dirty_data.h - waits for a mount's write-back and names what was not stored (client/mount/drain.h). */
#ifndef CFS_TOOLS_DIRTY_DATA_H
#define CFS_TOOLS_DIRTY_DATA_H

#include <jansson.h>
#include <stdbool.h>

/* Whether the client with this @status can report its dirty data. Older ones cannot. */
bool cmd_reports_dirty_data(const json_t *status);

/*
 * Waits until the mount at @dir has stored what is dirty now. Returns false, after naming the files,
 * when its write-back has stalled for umount_timeo or its client stops answering.
 */
bool cmd_drain(const char *verb, const char *dir);

/* Prints a line for each lost file of @report, and for each dirty one unless it was stored. */
void cmd_print_unstored(const char *verb, const json_t *report);

#endif
