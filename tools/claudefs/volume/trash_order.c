// SPDX-License-Identifier: MIT
/*
 * trash_order.c - merges the deletions and creations of several shards into one sequence.
 *
 * Each shard's log decides the order of its own events, whatever its clock has done. The clocks only
 * interleave the shards, which have no other order in common.
 */
#include "tools/claudefs/volume/trash_plan.h"

#include <claudefs/wire_shard.h>
#include <stdlib.h>

static int by_number(const void *a, const void *b)
{
	const struct trash_stamp *x = a, *y = b;

	if (x->shard != y->shard)
		return x->shard < y->shard ? -1 : 1;
	return (x->number > y->number) - (x->number < y->number);
}

/* Makes the times grow strictly with each shard's numbers, and puts them in their places. */
static void merge(const struct trash_stamps *stamps)
{
	struct trash_stamp *const first = stamps->items, *const end = first + stamps->count;
	uint64_t limit_ns = UINT64_MAX;

	qsort(first, stamps->count, sizeof(*first), by_number);
	for (struct trash_stamp *s = end; s-- > first;) {
		if (s + 1 < end && s[1].shard != s->shard)
			limit_ns = UINT64_MAX;
		s->ns = cfs_min(s->ns, limit_ns);
		if (!s->is_vague)
			limit_ns = s->ns;
	}
	for (struct trash_stamp *s = first; s < end; s++) {
		const bool follows = s > first && s[-1].shard == s->shard;

		if (follows && s[-1].number == s->number)
			s->ns = s[-1].ns;
		else
			s->ns = cfs_max(s->ns, follows ? s[-1].ns + 1 : 1);
		*s->place = s->ns;
	}
}

/* A time of 0 is unknown. */
static void add(struct trash_stamps *stamps, uint64_t *place, uint64_t ino,
		const struct trash_source *source, uint64_t ns, bool is_vague)
{
	struct trash_stamp *stamp = &stamps->items[stamps->count];

	*stamp = (struct trash_stamp){ *place, ns, .shard = cfs_shard_of(ino),
				       .is_vague = is_vague || !ns };
	stamp->place = place;
	for (; ns && source; source = source->parent)
		stamp->ns += source->correction_ns;
	stamps->count += *place != 0;
}

/* A restored file is older than its inode, so the time of a creation is vague. */
static void add_all(struct trash_stamps *ids, struct trash_stamps *indexes,
		    const struct trash_entries *list)
{
	for (size_t i = 0; i < list->count; i++) {
		struct trash_entry *e = &list->items[i];

		add(ids, &e->order, e->dir, e->source, e->deleted_ns, false);
		add(indexes, &e->index, e->dir, e->source, e->deleted_ns, false);
		add(indexes, &e->born, e->ino, e->volume ?: e->source, e->created_ns, true);
	}
}

void trash_plan_order(struct trash_plan *plan)
{
	const size_t count = plan->entries.count + plan->withheld.count + 1;
	struct trash_stamps ids = { .items = report_need(
					    calloc(count, sizeof(struct trash_stamp))) };

	plan->indexes.items = report_need(calloc(2 * count, sizeof(struct trash_stamp)));
	add_all(&ids, &plan->indexes, &plan->entries);
	add_all(&ids, &plan->indexes, &plan->withheld);
	merge(&ids);
	merge(&plan->indexes);
	free(ids.items);
}

/* It takes the place of the shard's last event up to it. */
uint64_t trash_plan_index(const struct trash_plan *plan, uint32_t shard, uint64_t index)
{
	const struct trash_stamp key = { .number = index, .shard = shard };
	const struct trash_stamp *stamps = plan->indexes.items;
	size_t low = 0;

	for (size_t high = plan->indexes.count; low < high;) {
		const size_t middle = (low + high) / 2;

		if (by_number(&stamps[middle], &key) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low && stamps[low - 1].shard == shard ? stamps[low - 1].ns : 0;
}
