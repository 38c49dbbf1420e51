/* SPDX-License-Identifier: MIT */
/*
 * heat.h - when clients last read each object from this node, so that eviction spares it.
 *
 * A table of a million entries, in memory. An object may displace another. Any thread.
 */
#ifndef CFS_SERVER_TARGET_HEAT_H
#define CFS_SERVER_TARGET_HEAT_H

#include <claudefs/wire_s3.h>

struct cfs_heat;

/* NULL if out of memory. Release it with free(). */
struct cfs_heat *cfs_heat_new(void);
void cfs_heat_note(struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns);
/* Milliseconds, or CFS_HEAT_NEVER. */
uint64_t cfs_heat_age_ms(const struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns);

#endif
