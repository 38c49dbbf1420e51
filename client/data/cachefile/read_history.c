// SPDX-License-Identifier: MIT
/*
 * read_history.c - see read_history.h. An entry has a tag, and a bit for each unit of one MiB. A read
 * sets the bits of the units that start in it, so one scan sets each bit once, however it is cut
 * into reads. A read that is shorter than a unit has an entry of its own.
 */
#include "client/data/cachefile/read_history.h"

#include "base/base.h"
#include "base/hash.h"

#include <stdlib.h>

#define WAYS 8u /* one cache line */
#define UNITS 32u
#define UNIT_BYTES (CFS_MIB / UNITS)
#define SPARE 4u /* entries for each that is needed, so that few sets overflow */
#define FILE_BYTES_MIN (16u << 10) /* on average, of the files that fill a cache */

struct cfs_read_history {
	uint64_t n_sets;
	uint64_t sets[][WAYS]; /* atomic; tag << UNITS | bits, the newest first */
};

struct cfs_read_history *cfs_read_history_new(uint64_t cache_bytes, uint64_t files,
					      uint64_t max_bytes)
{
	const uint64_t needed =
		cache_bytes / CFS_MIB + cfs_min(files, cache_bytes / FILE_BYTES_MIN);
	struct cfs_read_history *history;
	const uint64_t n_sets =
		1 + cfs_min(needed * SPARE / WAYS, max_bytes / sizeof(history->sets[0]));

	history = calloc(1, sizeof(*history) + n_sets * sizeof(history->sets[0]));
	if (history)
		history->n_sets = n_sets;
	return history;
}

void cfs_read_history_free(struct cfs_read_history *history)
{
	free(history);
}

/* True: all of @bits were set already. */
static bool set_bits(struct cfs_read_history *history, uint64_t key, uint32_t bits)
{
	const uint64_t hash = cfs_hash_u64(key), tag = cfs_hash_u64(hash) >> UNITS;
	uint64_t *set = history->sets[hash % history->n_sets];
	uint64_t displaced;

	for (unsigned way = 0; way < WAYS; way++)
		if (__atomic_load_n(&set[way], __ATOMIC_RELAXED) >> UNITS == tag)
			return (__atomic_fetch_or(&set[way], bits, __ATOMIC_RELAXED) & bits) ==
			       bits;
	displaced = tag << UNITS | bits;
	for (unsigned way = 0; way < WAYS; way++)
		displaced = __atomic_exchange_n(&set[way], displaced, __ATOMIC_RELAXED);
	return false;
}

bool cfs_read_history_note(struct cfs_read_history *history, uint64_t content, uint64_t off,
			   uint64_t end)
{
	const uint64_t base = cfs_hash_u64(content);
	const uint64_t last = cfs_align_up(end, UNIT_BYTES) / UNIT_BYTES;
	bool seen = true;

	if (end - off < UNIT_BYTES)
		return set_bits(history, ~base + off, 1);
	for (uint64_t unit = cfs_align_up(off, UNIT_BYTES) / UNIT_BYTES, n; unit < last;
	     unit += n) {
		n = cfs_min(last - unit, UNITS - unit % UNITS);
		seen &= set_bits(history, base + unit / UNITS,
				 (uint32_t)(((1ull << n) - 1) << unit % UNITS));
	}
	return seen;
}
