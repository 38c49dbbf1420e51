// SPDX-License-Identifier: GPL-2.0
/*
 * gate_ranges.c - the set of byte ranges that were written through a gate.
 *
 * The set is exact, because the client stores every byte of it: a gap that was closed would turn
 * a hole into zeros. Its size is bounded by stopping the writers; see CFS_GATE_WRITTEN_MAX.
 */
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "gate_i.h"

struct written {
	struct rb_node node; /* in `recent` */
	struct list_head link; /* in `collected` */
	u64 off, end;
};

static struct written *range_of(struct rb_node *node)
{
	return rb_entry_safe(node, struct written, node);
}

void cfs_gate_ranges_init(struct gate_ranges *ranges)
{
	mutex_init(&ranges->lock);
	ranges->recent = RB_ROOT;
	ranges->n_recent = 0;
	INIT_LIST_HEAD(&ranges->collected);
}

void cfs_gate_ranges_free(struct gate_ranges *ranges)
{
	struct written *r, *next;

	cfs_gate_ranges_collect(ranges);
	list_for_each_entry_safe(r, next, &ranges->collected, link) kfree(r);
}

/* The first range that ends at or after @off, or NULL. */
static struct written *first_reaching(const struct gate_ranges *ranges, u64 off)
{
	struct written *found = NULL;

	for (struct written *r = range_of(ranges->recent.rb_node); r;) {
		if (r->end >= off)
			found = r;
		r = range_of(r->end >= off ? r->node.rb_left : r->node.rb_right);
	}
	return found;
}

static bool starts_before(struct rb_node *a, const struct rb_node *b)
{
	return range_of(a)->off < rb_entry(b, const struct written, node)->off;
}

static void insert(struct gate_ranges *ranges, u64 off, u64 end)
{
	/* The bytes are already in the real file, and the caller may hold a folio's lock. */
	struct written *r = kmalloc(sizeof(*r), GFP_NOFS | __GFP_ACCOUNT | __GFP_NOFAIL);

	r->off = off;
	r->end = end;
	rb_add(&r->node, &ranges->recent, starts_before);
	WRITE_ONCE(ranges->n_recent, ranges->n_recent + 1);
}

/* Grows @r to cover [off, end), and absorbs the ranges that it then reaches. */
static void extend(struct gate_ranges *ranges, struct written *r, u64 off, u64 end)
{
	struct written *next;

	r->off = min(r->off, off);
	r->end = max(r->end, end);
	while ((next = range_of(rb_next(&r->node))) && next->off <= r->end) {
		r->end = max(r->end, next->end);
		rb_erase(&next->node, &ranges->recent);
		kfree(next);
		WRITE_ONCE(ranges->n_recent, ranges->n_recent - 1);
	}
}

bool cfs_gate_ranges_add(struct gate_ranges *ranges, u64 off, u64 end)
{
	struct written *r;
	bool first;

	mutex_lock(&ranges->lock);
	first = !ranges->n_recent;
	r = first_reaching(ranges, off);
	if (r && r->off <= end)
		extend(ranges, r, off, end);
	else
		insert(ranges, off, end);
	mutex_unlock(&ranges->lock);
	return first;
}

void cfs_gate_ranges_collect(struct gate_ranges *ranges)
{
	mutex_lock(&ranges->lock);
	for (struct rb_node *node = rb_first(&ranges->recent); node; node = rb_next(node))
		list_add_tail(&range_of(node)->link, &ranges->collected);
	ranges->recent = RB_ROOT;
	WRITE_ONCE(ranges->n_recent, 0);
	mutex_unlock(&ranges->lock);
}

int cfs_gate_ranges_read(struct gate_ranges *ranges, struct cfs_gate_taken *taken,
			 struct cfs_gate_taken __user *to)
{
	struct written *r, *next;
	LIST_HEAD(batch);

	taken->n = 0;
	mutex_lock(&ranges->lock);
	list_for_each_entry_safe(r, next, &ranges->collected, link)
	{
		if (taken->n == CFS_GATE_RANGES_MAX)
			break;
		taken->range[taken->n++] = (struct cfs_gate_range){ r->off, r->end };
		list_move_tail(&r->link, &batch);
	}
	taken->more = !list_empty(&ranges->collected);
	mutex_unlock(&ranges->lock);

	/* Unlocked: the copy may fault, and a store fault adds a range. */
	if (copy_to_user(to, taken, sizeof(*taken))) {
		mutex_lock(&ranges->lock);
		list_splice(&batch, &ranges->collected);
		mutex_unlock(&ranges->lock);
		return -EFAULT;
	}
	list_for_each_entry_safe(r, next, &batch, link) kfree(r);
	return 0;
}
