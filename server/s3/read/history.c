// SPDX-License-Identifier: MIT
/* history.c - see history.h. Each table has 32-bit fingerprints, with linear probing. */
#include "server/s3/read/history.h"

#include "base/base.h"
#include "base/clock.h"

#include <stdlib.h>
#include <string.h>

#define SLOTS_MIN (1u << 16)
#define SLOTS_MAX (1u << 20)
#define OPEN_NS (3600 * CFS_NSEC_PER_SEC)
/* Longer than an epoch over 10^7 files, and shorter than the time between two nightly backups. */
#define LIFE_NS (12 * OPEN_NS)

struct cfs_history_table {
	uint64_t opened_ns;
	uint32_t count, n_slots;
	uint32_t slots[]; /* 0: free */
};

static uint32_t fingerprint(uint64_t key)
{
	return cfs_max((uint32_t)(key >> 32), 1u);
}

/* The key's slot, or the free one that it would get. */
static uint32_t slot_of(const struct cfs_history_table *t, uint64_t key)
{
	uint32_t slot = (uint32_t)key % t->n_slots;

	while (t->slots[slot] && t->slots[slot] != fingerprint(key))
		slot = (slot + 1) % t->n_slots;
	return slot;
}

static bool is_current(const struct cfs_history_table *t, uint64_t now_ns)
{
	return t && now_ns - t->opened_ns < LIFE_NS;
}

bool cfs_history_has(const struct cfs_history *h, uint64_t key, uint64_t now_ns)
{
	for (unsigned i = 0; i < CFS_HISTORY_TABLES && is_current(h->tables[i], now_ns); i++)
		if (h->tables[i]->slots[slot_of(h->tables[i], key)])
			return true;
	return false;
}

static bool is_full(const struct cfs_history_table *t)
{
	return t->count == t->n_slots / 4 * 3;
}

/* A quiet hour is followed by a small table, so that memory does not grow with the time alone. */
static uint32_t slots_after(const struct cfs_history_table *last)
{
	return last && last->count < SLOTS_MIN / 2 ? SLOTS_MIN : SLOTS_MAX;
}

static bool open_table(struct cfs_history *h, uint64_t now_ns)
{
	const uint32_t n_slots = slots_after(h->tables[0]);
	struct cfs_history_table *t;

	for (unsigned i = 0; i < CFS_HISTORY_TABLES; i++) {
		if (i == CFS_HISTORY_TABLES - 1 || !is_current(h->tables[i], now_ns)) {
			free(h->tables[i]);
			h->tables[i] = NULL;
		}
	}
	t = calloc(1, sizeof(*t) + n_slots * sizeof(*t->slots));
	if (!t)
		return false;
	t->opened_ns = now_ns;
	t->n_slots = n_slots;
	memmove(h->tables + 1, h->tables,
		(CFS_HISTORY_TABLES - 1) * sizeof(struct cfs_history_table *));
	h->tables[0] = t;
	return true;
}

void cfs_history_add(struct cfs_history *h, uint64_t key, uint64_t now_ns)
{
	struct cfs_history_table *t = h->tables[0];

	if (cfs_history_has(h, key, now_ns))
		return;
	if ((!t || is_full(t) || now_ns - t->opened_ns >= OPEN_NS) && !open_table(h, now_ns))
		return;
	t = h->tables[0];
	t->slots[slot_of(t, key)] = fingerprint(key);
	t->count++;
}

void cfs_history_destroy(struct cfs_history *h)
{
	for (unsigned i = 0; i < CFS_HISTORY_TABLES; i++)
		free(h->tables[i]);
}
