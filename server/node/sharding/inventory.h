/* SPDX-License-Identifier: MIT */
/* inventory.h - the journals of added shards on this node's disks. Main reactor only. */
#ifndef CFS_SERVER_SHARDING_INVENTORY_H
#define CFS_SERVER_SHARDING_INVENTORY_H

#include "server/member/directory.h"
#include "server/store/journals.h"

struct cfs_inventory {
	struct cfs_host *host;
	bool stale; /* set it when a journal may have come or gone */
	unsigned count;
	struct cfs_disk_journals {
		uint64_t incarnation;
		uint32_t target, count;
		uint32_t ids[CFS_DISK_VOTE_GROUPS];
	} disks[CFS_NODE_TARGETS_MAX];
};

/* Waits for the threads of the disks that it has to list again. */
void cfs_inventory_update(struct cfs_inventory *inv);
bool cfs_inventory_has(const struct cfs_inventory *inv, uint64_t member);
/* Whether the disk has a journal of @shard that the current table cannot account for. */
bool cfs_inventory_has_unknown(const struct cfs_inventory *inv, unsigned index, uint32_t shard);
/* Adds as many of those as fit, unless the table already records them as unknown. */
void cfs_inventory_report(const struct cfs_inventory *inv, struct cfs_shard_report *report);

#endif
