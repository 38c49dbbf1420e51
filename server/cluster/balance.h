/* SPDX-License-Identifier: MIT */
/*
 * balance.h - how full targets are, beside each other: which objects should lie elsewhere, and where.
 *
 * An object's name says its group of targets, so it moves by getting another name: compact.c does that. What is compared is therefore groups: the
 * part of their targets that is in use, on average.
 */
#ifndef CFS_SERVER_CLUSTER_BALANCE_H
#define CFS_SERVER_CLUSTER_BALANCE_H

#include "server/cluster/map.h"

struct cfs_balance {
	uint32_t n_pgs; /* 0: nothing is known */
	uint16_t load[CFS_MAP_PGS_MAX]; /* thousandths in use; UINT16_MAX: a target of the group is away or leaving */
	uint16_t lowest; /* of the groups */
	uint16_t uneven; /* between the fullest target and the emptiest */
	uint64_t excess_bytes; /* by which some are fuller than if all were as full */
};

/* info: of map->targets, in their order; total_bytes 0: nobody knows */
void cfs_balance_look(const struct cfs_map *map, const struct cfs_target_info *info,
		      struct cfs_balance *b);
/* is it worth it to begin? */
bool cfs_balance_is_due(const struct cfs_balance *b);
/* should this object lie elsewhere? */
bool cfs_balance_moves(const struct cfs_balance *b, const struct cfs_oid *oid);
/* one of the emptiest groups, the first from `from` on (of any size); b has one */
uint32_t cfs_balance_group(const struct cfs_balance *b, uint64_t from);

#endif
