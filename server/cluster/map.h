/* SPDX-License-Identifier: MIT */
/*
 * map.h - the cluster map: which targets there are, where they answer, and which ones hold each
 * placement group.
 *
 * Part of shard 0's state (CFS_LOG_MAP); on the wire and in the log it is struct cfs_map_rep. The
 * map in use never changes: a new one replaces it. Any thread.
 */
#ifndef CFS_SERVER_CLUSTER_MAP_H
#define CFS_SERVER_CLUSTER_MAP_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stddef.h>

#define CFS_MAP_TARGETS_MAX	1024u
#define CFS_MAP_PGS_MAX 4096u /* <= 65536: a placement group has 16 bits in an object's name */
#define CFS_MAP_REPLICAS_MAX	8u
#define CFS_MAP_PGS_DEFAULT	64u

struct cfs_map {
	uint64_t epoch;
	uint32_t n_targets, n_pgs, replicas, shards;
	struct cfs_map_target *targets;	/* as on the wire; ids differ */
	uint32_t *pgs;			/* n_pgs rows of `replicas` target ids */
};

/*
 * a first map. pgs: how many groups have their first copy on each target; the other copies are on other servers' targets, as far as
 * there are any. replicas <= number of targets. 0, -EINVAL, -ENOMEM
 */
int cfs_map_create(const struct cfs_map_target *targets, uint32_t n_targets, const uint32_t *pgs,
		   uint32_t replicas, struct cfs_map **ret_map);
/*
 * one more target, with new groups of its own: the old ones are in the names of objects and stay as they are. It gets
 * n_pgs of them, or half of those that a map can still have. 0, -EEXIST, -ENOSPC (no group is left, or too few others stay), -ENOMEM
 */
int cfs_map_add(struct cfs_map *map, const struct cfs_map_target *target, uint32_t n_pgs);
/**
 * cfs_map_leave() - the targets of a server are to leave: others take their places in the groups, on other servers than the rest of the group,
 * each in proportion to what it has. They are marked, for what they hold is to be copied from them.
 * Return: 0; -ENOSPC: there are too few other servers, and the map is not what it was; -ENOMEM.
 */
int cfs_map_leave(struct cfs_map *map, const char *addr);
/* those that are marked and answer at `addr` are no more */
void cfs_map_drop(struct cfs_map *map, const char *addr);
/* more copies of each object: as cfs_map_leave() chooses them. `copies` > map->replicas. 0, -ENOSPC, -ENOMEM */
int cfs_map_widen(struct cfs_map *map, uint32_t copies);
/* do both have the same groups on the same targets? */
bool cfs_map_same_groups(const struct cfs_map *a, const struct cfs_map *b);
/* NULL is fine */
void cfs_map_free(struct cfs_map *map);

size_t cfs_map_size(const struct cfs_map *map);
/* into cfs_map_size() bytes */
void cfs_map_encode(const struct cfs_map *map, void *buf);
/* 0; -EPROTO with *ret_why; -ENOMEM */
int cfs_map_decode(const void *buf, size_t len, struct cfs_map **ret_map, const char **ret_why);

/* NULL: no such target */
const struct cfs_map_target *cfs_map_target(const struct cfs_map *map, uint32_t id);
static inline bool cfs_map_is_up(const struct cfs_map_target *t)
{
	return cfs_le32_to_cpu(t->state) & CFS_TARGET_UP;
}
static inline bool cfs_map_is_leaving(const struct cfs_map_target *t)
{
	return cfs_le32_to_cpu(t->state) & CFS_TARGET_LEAVING;
}
/* how many groups have their first copy there */
uint32_t cfs_map_pgs_of(const struct cfs_map *map, uint32_t id);
/*
 * the target ids (map->replicas of them) of the group that an object's name says; NULL: no such
 * group
 */
const uint32_t *cfs_map_pg(const struct cfs_map *map, const struct cfs_oid *oid);

#endif
