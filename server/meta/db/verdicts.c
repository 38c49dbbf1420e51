// SPDX-License-Identifier: MIT
/* verdicts.c - see verdicts.h. A verdict whose set is full is noted by a later call. */
#include "server/meta/db/verdicts.h"

#include <stdlib.h>

#define SETS 8192ul
#define WAYS 8u
#define HOUR_S 3600u
#define KEPT_HOURS 24u

struct cfs_noted_verdict {
	uint64_t hash;
	uint32_t pass; /* 0: the entry is free */
	uint32_t kept_until_h; /* 0 once it has been confirmed */
};

static bool is_better_victim(const struct cfs_noted_verdict *entry,
			     const struct cfs_noted_verdict *best, uint32_t now_h)
{
	return entry->kept_until_h <= now_h && (!best || entry->pass < best->pass);
}

bool cfs_verdicts_confirm(struct cfs_verdicts *v, uint64_t hash, struct cfs_pass_counts passes,
			  uint64_t now_s)
{
	const uint32_t now_h = (uint32_t)(now_s / HOUR_S);
	struct cfs_noted_verdict *set, *victim = NULL;

	if (!v->entries)
		v->entries = calloc(SETS * WAYS, sizeof(*v->entries));
	if (!v->entries)
		return false;
	set = &v->entries[hash % SETS * WAYS];
	for (struct cfs_noted_verdict *entry = set; entry < set + WAYS; entry++) {
		if (entry->pass && entry->hash == hash) {
			if (entry->pass > passes.passed)
				return false;
			entry->kept_until_h = 0;
			return true;
		}
		if (is_better_victim(entry, victim, now_h))
			victim = entry;
	}
	if (victim)
		*victim = (struct cfs_noted_verdict){ hash, passes.begun + 1, now_h + KEPT_HOURS };
	return false;
}

void cfs_verdicts_free(struct cfs_verdicts *v)
{
	free(v->entries);
	v->entries = NULL;
}
