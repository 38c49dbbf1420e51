// SPDX-License-Identifier: MIT
/*
 * heat.c - see heat.h. An entry is the upper bits of the object's hash, and a time. Reads go to the
 * largest table. Smaller ones stay, because other threads may be using them.
 */
#include "server/target/heat.h"

#include "base/base.h"
#include "placement/map.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define TABLES 10u
#define WAYS 4u
#define TIME_MASK ((1ULL << 40) - 1)

typedef _Atomic uint64_t heat_entry;

struct cfs_heat {
	heat_entry *_Atomic tables[TABLES]; /* NULL: it was never needed */
};

static uint64_t entries_of(unsigned table)
{
	return 1ULL << (20 + table);
}

static unsigned largest(const struct cfs_heat *heat)
{
	unsigned table = TABLES - 1;

	while (table && !heat->tables[table])
		table--;
	return table;
}

static heat_entry *ways_of(const struct cfs_heat *heat, unsigned table, uint64_t hash)
{
	return heat->tables[table] + (hash & (entries_of(table) - WAYS));
}

struct cfs_heat *cfs_heat_new(void)
{
	const size_t size = entries_of(0) * sizeof(heat_entry);
	struct cfs_heat *heat = calloc(1, sizeof(*heat));
	void *entries = malloc(size);

	if (!heat || !entries) {
		free(heat);
		free(entries);
		return NULL;
	}
	/* After calloc(), reads would fault the pages in over hours, which looks like a leak. */
	explicit_bzero(entries, size);
	heat->tables[0] = entries;
	return heat;
}

void cfs_heat_free(struct cfs_heat *heat)
{
	for (unsigned table = 0; heat && table < TABLES; table++)
		free((void *)heat->tables[table]);
	free(heat);
}

void cfs_heat_reserve(struct cfs_heat *heat, uint64_t objects)
{
	unsigned table = largest(heat);
	heat_entry *none = NULL, *entries;

	while (table < TABLES - 1 && entries_of(table) < objects + objects / 2)
		table++;
	entries = heat->tables[table] ? NULL : calloc(entries_of(table), sizeof(*entries));
	if (entries && !atomic_compare_exchange_strong(&heat->tables[table], &none, entries))
		free((void *)entries);
}

static bool matches(uint64_t entry, uint64_t hash)
{
	return entry && !((entry ^ hash) & ~TIME_MASK);
}

void cfs_heat_note(struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns)
{
	const uint64_t hash = cfs_oid_hash(oid);
	heat_entry *ways = ways_of(heat, largest(heat), hash);
	uint64_t oldest_ms = UINT64_MAX;
	unsigned chosen = 0;

	for (unsigned way = 0; way < WAYS; way++) {
		const uint64_t entry = atomic_load_explicit(&ways[way], memory_order_relaxed);

		if (!entry || matches(entry, hash)) {
			chosen = way;
			break;
		}
		if ((entry & TIME_MASK) < oldest_ms) {
			oldest_ms = entry & TIME_MASK;
			chosen = way;
		}
	}
	atomic_store_explicit(&ways[chosen],
			      (hash & ~TIME_MASK) | (now_ns / CFS_NSEC_PER_MSEC & TIME_MASK),
			      memory_order_relaxed);
}

uint64_t cfs_heat_age_ms(const struct cfs_heat *heat, const struct cfs_oid *oid, uint64_t now_ns)
{
	const uint64_t hash = cfs_oid_hash(oid), now_ms = now_ns / CFS_NSEC_PER_MSEC & TIME_MASK;

	for (unsigned table = TABLES; table--;) {
		for (unsigned way = 0; heat->tables[table] && way < WAYS; way++) {
			const uint64_t entry = atomic_load_explicit(
				ways_of(heat, table, hash) + way, memory_order_relaxed);

			if (matches(entry, hash))
				return now_ms - cfs_min(now_ms, entry & TIME_MASK);
		}
	}
	return CFS_HEAT_NEVER;
}
