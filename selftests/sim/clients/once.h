/* SPDX-License-Identifier: MIT */
/*
 * once.h - every mutation is applied at most once, also if a repetition would go unnoticed.
 *
 * The requests that clients are waiting for are compared with the records that servers apply.
 */
#ifndef CFS_CLIENTSIM_ONCE_H
#define CFS_CLIENTSIM_ONCE_H

#include "server/meta/meta.h"

/* An eviction undoes a lock, and a release may be repeated, so neither counts. */
bool is_applied_once(uint16_t opcode);
/*
 * Call it for each log entry, after the first server has applied that to @meta. It also
 * audits the files that the entry commits, and the caches of what else it changes.
 */
void once_check_entry(struct cfs_meta *meta, const void *entry, size_t size);

#endif
