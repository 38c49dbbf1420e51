// SPDX-License-Identifier: MIT
/* heat.c - see heat.h. An entry is the upper bits of the object's hash, and a time. */
#include "server/target/heat.h"

#include "base/base.h"
#include "placement/map.h"

#include <stdatomic.h>
#include <stdlib.h>

#define ENTRIES (1u << 20)
#define TIME_MASK ((1ULL << 40) - 1)

struct cfs_heat {
	_Atomic uint64_t entries[ENTRIES];
};

struct cfs_heat *cfs_heat_new(void)
{
	return calloc(1, sizeof(struct cfs_heat));
}

void cfs_heat_note(struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns)
{
	const uint64_t hash = cfs_oid_hash(oid);

	atomic_store_explicit(&heat->entries[hash % ENTRIES],
			      (hash & ~TIME_MASK) | (now_ns / CFS_NSEC_PER_MSEC & TIME_MASK),
			      memory_order_relaxed);
}

uint64_t cfs_heat_age_ms(const struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns)
{
	const uint64_t hash = cfs_oid_hash(oid), now_ms = now_ns / CFS_NSEC_PER_MSEC & TIME_MASK;
	const uint64_t entry =
		atomic_load_explicit(&heat->entries[hash % ENTRIES], memory_order_relaxed);

	if (!entry || (entry ^ hash) & ~TIME_MASK)
		return CFS_HEAT_NEVER;
	return now_ms - cfs_min(now_ms, entry & TIME_MASK);
}
