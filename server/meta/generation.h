/* SPDX-License-Identifier: MIT */
/*
 * generation.h - turns a state that may lack the end of its history into the start of a new one.
 *
 * Nobody knows which numbers the lost part has used, or whether it contains further recoveries. So
 * a generation is the age of the file system in seconds, and all counters jump to a multiple of it
 * that no history can have reached by counting.
 */
#ifndef CFS_SERVER_META_GENERATION_H
#define CFS_SERVER_META_GENERATION_H

#include "placement/map.h"
#include "server/meta/meta.h"

#include <claudefs/wire_recover.h>

#define CFS_LOG_ACCEPT 0x1028u /* no body: ends the hold. Format level 2. */

/* Whether this state was recovered, and that has not been accepted. True after an error. */
bool cfs_meta_awaits_accept(struct cfs_meta *m);
/* Holds deletion for a reason outside this state. It is neither stored nor replicated. */
void cfs_meta_impose_hold(struct cfs_meta *m, bool held);
/* Whether nothing may be deleted, for either reason. */
bool cfs_meta_holds_deletion(struct cfs_meta *m);

/* During the hold: the newest generation that the recovery knew of. Otherwise UINT32_MAX. */
uint32_t cfs_meta_replaced_generation(struct cfs_meta *m);
/* Counts the inodes whose ctime is after @time_ns. Return: 0 or -errno. */
int cfs_meta_count_changed(struct cfs_meta *m, uint64_t time_ns, uint64_t *ret_count);

/* The lowest generation that exceeds all numbers in the state. */
uint32_t cfs_meta_min_generation(const struct cfs_meta *m);

struct cfs_generation {
	uint32_t number, replaced;
	uint64_t time_ns;
	uint64_t tier_epoch; /* at least that of every key in the bucket */
	const struct cfs_map *map; /* with an epoch of this generation; NULL on an added shard */
};
/*
 * Ends all sessions, advances all counters and versions, raises the format level and starts the
 * hold. The changes bypass the log, so the state must be a private copy. Return: 0 or -errno.
 */
int cfs_meta_begin_generation(struct cfs_meta *m, const struct cfs_generation *g);

#endif
