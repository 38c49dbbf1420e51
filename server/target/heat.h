/* SPDX-License-Identifier: MIT */
/*
 * heat.h - when clients last read each object from this node, so that eviction spares it.
 *
 * It has a million entries of 8 bytes, in memory, until eviction asks: from then on it grows with
 * the node's objects, to at most 2^29 entries. A read displaces the oldest of four. Any thread.
 */
#ifndef CFS_SERVER_TARGET_HEAT_H
#define CFS_SERVER_TARGET_HEAT_H

#include <claudefs/wire_s3.h>

struct cfs_heat;

/* NULL if out of memory. */
struct cfs_heat *cfs_heat_new(void);
/* Accepts NULL. */
void cfs_heat_free(struct cfs_heat *heat);
/* Provides 1.5 entries for each of so many objects, if there is memory. It keeps what it has. */
void cfs_heat_reserve(struct cfs_heat *heat, uint64_t objects);
void cfs_heat_note(struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns);
/* Milliseconds, or CFS_HEAT_NEVER. */
uint64_t cfs_heat_age_ms(const struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns);

#endif
