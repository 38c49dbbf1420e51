// SPDX-License-Identifier: MIT
/* shard_journals.c - the table's record of journals that belong to no current member. */
#include "server/cluster/shards/coordinator_i.h"

#include "server/meta/history.h"

#include <string.h>

static void add_former(struct cfs_shard_entry *e, uint64_t id)
{
	uint64_t *former = e->journals.former;

	if (cfs_shard_member(e, id))
		return;
	memmove(former + 1, former, sizeof(e->journals.former) - sizeof(*former));
	former[0] = id;
}

void cfs_shard_record_former(struct cfs_coordinator *c)
{
	for (uint32_t shard = 1; shard < c->table.n_shards; shard++)
		for (uint64_t i = 0; i < c->table.shards[shard].n_members; i++)
			add_former(&c->draft.shards[shard], c->table.shards[shard].members[i].id);
}

void cfs_shard_take_unknown(struct cfs_coordinator *c, const struct cfs_shard_report *report)
{
	for (uint64_t i = 0; i < report->n_unknown && c->n_unknown < CFS_ARRAY_SIZE(c->unknown);
	     i++)
		if (cfs_journal_is_news(&c->table, report->unknown[i].id))
			c->unknown[c->n_unknown++] = report->unknown[i];
}

bool cfs_coordinator_has_news(const struct cfs_coordinator *c)
{
	return c->n_unknown;
}

void cfs_shard_record_unknown(struct cfs_coordinator *c)
{
	for (const struct cfs_journal_ref *j = c->unknown; j < c->unknown + c->n_unknown; j++) {
		const uint32_t shard = cfs_member_shard(j->id);
		struct cfs_shard_journals *journals = &c->draft.shards[shard].journals;

		if (!cfs_journal_is_news(&c->draft, j->id))
			continue;
		journals->unknown[journals->n_unknown++] = *j;
		c->draft.n_shards = cfs_max(c->draft.n_shards, (uint64_t)shard + 1);
	}
	c->n_unknown = 0;
}

void cfs_shard_give_up_unknown(struct cfs_shard_entry *e, const uint64_t *target)
{
	const struct cfs_shard_journals old = e->journals;

	e->journals.n_unknown = 0;
	memset(e->journals.unknown, 0, sizeof(e->journals.unknown));
	for (const struct cfs_journal_ref *j = old.unknown; j < old.unknown + old.n_unknown; j++)
		if (!target || j->target == *target)
			add_former(e, j->id);
		else
			e->journals.unknown[e->journals.n_unknown++] = *j;
}
