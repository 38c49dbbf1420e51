/* SPDX-License-Identifier: MIT */
/*
 * map.h - the cluster map: the targets, their addresses, and the targets of each placement group.
 *
 * Client, server and fsck share this encoder and decoder. The encoding, on the wire and in the
 * metadata log, is struct cfs_map_rep. Only the server builds maps (server/cluster/map.h).
 * A map in use is immutable, so any thread may read it.
 */
#ifndef CFS_PLACEMENT_MAP_H
#define CFS_PLACEMENT_MAP_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stddef.h>

#define CFS_MAP_TARGETS_MAX 1024u
#define CFS_MAP_PGS_MAX 4096u /* at most 65536: an object id has 16 bits for its group */
#define CFS_MAP_REPLICAS_MAX 8u

struct cfs_map {
	uint64_t epoch;
	uint32_t n_targets, n_pgs, replicas, shards;
	struct cfs_map_target *targets; /* as on the wire; the ids are unique */
	uint32_t *pgs; /* n_pgs rows of `replicas` target ids */
};

/* A map with zeroed tables of these sizes, or NULL if out of memory. */
struct cfs_map *cfs_map_alloc(uint32_t n_targets, uint32_t n_pgs, uint32_t replicas);
/* Accepts NULL. */
void cfs_map_free(struct cfs_map *map);

/* The length of the encoding, in bytes. */
size_t cfs_map_size(const struct cfs_map *map);
/* Writes cfs_map_size() bytes. */
void cfs_map_encode(const struct cfs_map *map, void *buf);

/**
 * cfs_map_decode() - check and decode untrusted bytes of any alignment.
 * @ret_map: the caller frees it. Every count is within its limit and not 0, every address is a
 *           string that is not empty, and every group names targets that exist and are not leaving.
 * @ret_why: with -EPROTO, static text that names the bad field
 * Return: 0, -EPROTO or -ENOMEM.
 */
int cfs_map_decode(const void *buf, size_t len, struct cfs_map **ret_map, const char **ret_why);

/* NULL if there is no such target. */
const struct cfs_map_target *cfs_map_target(const struct cfs_map *map, uint32_t id);
/* The map->replicas target ids of an object's placement group; NULL if there is no such group. */
const uint32_t *cfs_map_pg(const struct cfs_map *map, const struct cfs_oid *oid);

static inline bool cfs_map_is_up(const struct cfs_map_target *t)
{
	return cfs_le32_to_cpu(t->state) & CFS_TARGET_UP;
}

static inline bool cfs_map_is_leaving(const struct cfs_map_target *t)
{
	return cfs_le32_to_cpu(t->state) & CFS_TARGET_LEAVING;
}

#endif
