// SPDX-License-Identifier: MIT
/* inventory.c - see inventory.h. */
#include "server/node/sharding/inventory.h"

#include "server/store/remote.h"
#include "server/target/guest.h"

struct listing {
	struct cfs_lent_store lent;
	struct cfs_disk_journals *disk;
};

/* On the store's thread. */
static void list_journals(void *listing)
{
	const struct listing *l = listing;

	l->disk->count = cfs_store_journals(l->lent.store, l->disk->ids);
}

void cfs_inventory_update(struct cfs_inventory *inv)
{
	const unsigned count = cfs_service_n_targets(inv->host->service);

	for (unsigned i = 0; i < count; i++) {
		struct listing l = { .disk = &inv->disks[i] };
		struct cfs_target_status target;

		cfs_service_status(inv->host->service, i, &target);
		if (!inv->stale && i < inv->count && l.disk->target == target.id &&
		    l.disk->incarnation == target.incarnation)
			continue;
		l.disk->target = target.id;
		l.disk->incarnation = target.incarnation;
		l.lent = cfs_service_lend(inv->host->service, i);
		cfs_remote_run(&(struct cfs_remote){ inv->host->p.clock, l.lent.home },
			       list_journals, &l);
		cfs_lent_return(&l.lent);
	}
	inv->count = count;
	inv->stale = false;
}

bool cfs_inventory_has(const struct cfs_inventory *inv, uint64_t member)
{
	for (const struct cfs_disk_journals *disk = inv->disks; disk < inv->disks + inv->count;
	     disk++)
		for (uint32_t i = 0; i < disk->count; i++)
			if (disk->ids[i] == member)
				return true;
	return false;
}

static enum cfs_journal_standing standing_of(const struct cfs_inventory *inv, uint32_t id)
{
	return cfs_journal_standing(&cfs_directory_view(inv->host->directory)->table, id);
}

bool cfs_inventory_has_unknown(const struct cfs_inventory *inv, unsigned index, uint32_t shard)
{
	const struct cfs_disk_journals *disk = &inv->disks[index];

	for (const uint32_t *id = disk->ids; id < disk->ids + disk->count; id++)
		if (cfs_member_shard(*id) == shard && standing_of(inv, *id) >= CFS_JOURNAL_UNKNOWN)
			return true;
	return false;
}

/* Those that find no place in the table must not crowd out the journals of other shards. */
void cfs_inventory_report(const struct cfs_inventory *inv, struct cfs_shard_report *report)
{
	const struct cfs_shard_table *table = &cfs_directory_view(inv->host->directory)->table;

	for (const struct cfs_disk_journals *disk = inv->disks; disk < inv->disks + inv->count;
	     disk++)
		for (const uint32_t *id = disk->ids; id < disk->ids + disk->count; id++)
			if (report->n_unknown < CFS_ARRAY_SIZE(report->unknown) &&
			    cfs_journal_is_news(table, *id))
				report->unknown[report->n_unknown++] =
					(struct cfs_journal_ref){ *id, disk->target };
}
