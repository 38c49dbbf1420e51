/* SPDX-License-Identifier: MIT */
/*
 * removals.h - numbers the removals of the calling threads (wire_trash.h), so that a restore from
 * the trash can tell a removed tree from earlier deletions. Thread-safe; one table per process.
 */
#ifndef CFS_CLIENT_FS_REMOVALS_H
#define CFS_CLIENT_FS_REMOVALS_H

#include <stdint.h>

/* The thread's current removal, which this begins if there is none. 0 for the thread 0. */
uint16_t cfs_removal_number(uint32_t tid);
/* The thread creates, renames, locks or unlocks something. */
void cfs_removal_end(uint32_t tid);

/* @name is a hash of a directory and a name. Each thread's last four creations are kept. */
void cfs_removal_note_creation(uint32_t tid, uint64_t name);
/* Whether @name is one of those, which it then ceases to be. */
bool cfs_removal_take_creation(uint32_t tid, uint64_t name);

#endif
