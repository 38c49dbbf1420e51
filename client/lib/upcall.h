/* SPDX-License-Identifier: MIT */
/* upcall.h - keeps the application's cache coherent, through struct claudefs_upcalls. */
#ifndef CFS_LIB_UPCALL_H
#define CFS_LIB_UPCALL_H

#include "client/lib/call.h"

/* Whether this thread is inside a callback. */
bool cfs_upcall_running(void);

/* Inside a guard: offers a result to the application. @name is NULL for attributes alone. */
void cfs_upcall_store(const struct cfs_lib_call *call, uint64_t dir, const char *name,
		      const struct cfs_entry *entry);

void cfs_upcall_recall_entry(struct cfs_client *c, const struct cfs_dcache_item *item);
void cfs_upcall_recall_inode(struct cfs_client *c, uint64_t ino);

/* Record a change before it is attempted, since a failed attempt may have taken effect. */
void cfs_upcall_changing_inode(struct cfs_lib_call *call, uint64_t ino);
/* Includes the directory's attributes. @name is borrowed until the call ends. */
void cfs_upcall_changing_entry(struct cfs_lib_call *call, uint64_t dir, const char *name);
/* Outside of guards: reports what was recorded. */
void cfs_upcall_own_changes(struct cfs_lib_call *call);

#endif
