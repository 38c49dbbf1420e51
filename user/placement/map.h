/* SPDX-License-Identifier: MIT */
/*
 * map.h - the cluster map: nodes, their targets, and the targets of each placement group.
 *
 * An object's id names its group, or in a large map the group that has been split into its own
 * (claudefs/wire_map_delta.h). A group's targets change by epoch. A *move* records a
 * previous holder, which stays a source until the new one has been backfilled. A *dirty* group may
 * lack replicas. Only the leader builds maps (server/cluster/map/map.h). A map in use is immutable, so
 * any thread may read it.
 */
#ifndef CFS_PLACEMENT_MAP_H
#define CFS_PLACEMENT_MAP_H

#include <claudefs/wire_map_delta.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/hash.h"
#include "placement/erasure.h"

#define CFS_MAP_TARGETS_MAX 8192u
#define CFS_MAP_NODES_MAX 1024u
#define CFS_MAP_PGS_MAX (1u << CFS_PG_POOL_SHIFT) /* named groups of the replicated pool */
#define CFS_MAP_EC_PGS_MAX 1024u
#define CFS_MAP_SPLIT_MAX 8u
#define CFS_MAP_ROWS_MAX (1u << 18) /* groups of a split pool */
#define CFS_MAP_REPLICAS_MAX 8u
#define CFS_MAP_MOVES_MAX 32768u
#define CFS_SMALL_MAP_TARGETS_MAX 1024u /* these two: unless the map is large */
#define CFS_SMALL_MAP_MOVES_MAX 4096u
#define CFS_PG_PART_SHIFT 16
#define CFS_MAP_PREVIOUS_MAX 12u /* moves of one group */
#define CFS_MAP_HOLDERS_MAX (CFS_EC_WIDTH_MAX + CFS_MAP_PREVIOUS_MAX)

enum cfs_target_state {
	CFS_TARGET_IN,
	CFS_TARGET_OUT, /* down for too long; in again when it returns */
	CFS_TARGET_DRAINED,
	CFS_TARGET_REMOVED, /* leaves the map once it is empty and no server has it */
	CFS_TARGET_LOST, /* the same, but its data is given up */
	CFS_TARGET_STATES
};

struct cfs_map_node {
	uint32_t id; /* that of its first target when it joined */
	uint32_t maintenance_end_s; /* see maintenance.h; 0: none */
	bool metadata, leaving;
	char addr[CFS_ADDR_BYTES];
	char rack[CFS_RACK_BYTES]; /* empty: a failure domain of its own */
};

struct cfs_target {
	uint32_t id;
	uint32_t node; /* index */
	uint32_t weight; /* its size in MiB, unless the administrator has fixed it */
	uint64_t incarnation;
	enum cfs_target_state state;
	bool up, fixed_weight;
};

/* An incarnation is the time of the format, with its low bits drawn again at each start. */
#define CFS_INCARNATION_START_BITS 24u
static inline bool cfs_same_disk(uint64_t incarnation, uint64_t other)
{
	return !((incarnation ^ other) >> CFS_INCARNATION_START_BITS);
}

/* Clients wait for a target that is down, even if it is out, until its data is given up. */
static inline bool cfs_target_is_awaited(const struct cfs_target *t)
{
	return !t->up && t->state != CFS_TARGET_LOST;
}

struct cfs_map_pool {
	uint32_t n_pgs; /* 0: the pool does not exist */
	uint32_t split; /* n_pgs >> split groups are named by objects */
	uint32_t width; /* replicas, or fragments */
	uint16_t *rows; /* `width` target indexes for each group */
	bool *dirty;
	bool complete; /* all targets of some group are up */
};

struct cfs_move {
	uint32_t pg;
	uint16_t slot, target; /* target: index */
};

struct cfs_map_feed;

struct cfs_map {
	uint64_t epoch;
	uint32_t shards, n_nodes, n_targets, n_moves;
	bool erasure;
	bool large; /* only servers and clients that know version 3 can follow it */
	bool legacy; /* decoded from version 1: no weights or incarnations, and all groups dirty */
	struct cfs_map_node *nodes;
	struct cfs_target *targets;
	struct cfs_map_pool pools[CFS_POOLS];
	struct cfs_move *moves; /* ordered by group */
	uint16_t *by_id; /* the targets' indexes in the order of their ids; only in a decoded map */
	struct cfs_map_feed *feed; /* see map_feed.h */
	_Atomic unsigned refs;
};

/* Another reference. Both accept NULL. */
struct cfs_map *cfs_map_get(struct cfs_map *map);
void cfs_map_put(struct cfs_map *map);

/* ---- encoding (map_codec.c) ---- */

/* Of a map that is not large. Writes at most CFS_BODY_MAX bytes, and returns how many. */
uint32_t cfs_map_encode(const struct cfs_map *map, void *buf);

/**
 * cfs_map_decode() - check and decode untrusted bytes of any version and alignment.
 * @ret_why: with -EPROTO, static text that names the bad field
 * Return: 0, -EPROTO or -ENOMEM.
 */
[[nodiscard]] int cfs_map_decode(const void *buf, size_t len, struct cfs_map **ret_map,
				 const char **ret_why);

static inline uint32_t cfs_map_targets_max(const struct cfs_map *map)
{
	return map->large ? CFS_MAP_TARGETS_MAX : CFS_SMALL_MAP_TARGETS_MAX;
}

static inline uint32_t cfs_map_moves_max(const struct cfs_map *map)
{
	return map->large ? CFS_MAP_MOVES_MAX : CFS_SMALL_MAP_MOVES_MAX;
}

/* ---- objects and groups ---- */

/* A named group. */
static inline uint32_t cfs_pg_make(enum cfs_pool_id pool, uint32_t index)
{
	return (uint32_t)pool << CFS_PG_POOL_SHIFT | index;
}

/* Possibly CFS_POOLS or more. */
static inline enum cfs_pool_id cfs_pg_pool(uint32_t pg)
{
	return (enum cfs_pool_id)((uint16_t)pg >> CFS_PG_POOL_SHIFT);
}

static inline uint32_t cfs_pg_index(uint32_t pg)
{
	return pg & (CFS_MAP_PGS_MAX - 1);
}

/* The named group, which tells the pool. To find the object, use cfs_map_group(). */
static inline uint32_t cfs_oid_pg(const struct cfs_oid *oid)
{
	return (uint32_t)(cfs_le64_to_cpu(oid->seq) >> CFS_OID_PG_SHIFT);
}

static inline uint64_t cfs_oid_hash(const struct cfs_oid *oid)
{
	return cfs_hash_u64(cfs_hash_u64(cfs_le64_to_cpu(oid->owner)) ^ cfs_le64_to_cpu(oid->seq));
}

/* The same for an object and its fragments. It decides where data is stored, and never changes. */
uint64_t cfs_oid_split_hash(const struct cfs_oid *oid);
/* The group of an object or a fragment. The map may lack it. */
uint32_t cfs_map_group(const struct cfs_map *map, const struct cfs_oid *oid);
/* Whether the object belongs to @pg, in a map that has this group. */
bool cfs_group_has(uint32_t pg, const struct cfs_oid *oid);

static inline uint32_t cfs_pool_names(const struct cfs_map_pool *pool)
{
	return pool->n_pgs >> pool->split;
}

/* The group in a row of a pool's tables. */
static inline uint32_t cfs_map_pg(const struct cfs_map *map, enum cfs_pool_id id, uint32_t row)
{
	const struct cfs_map_pool *pool = &map->pools[id];
	const uint32_t names = cfs_pool_names(pool);

	if (!pool->split)
		return cfs_pg_make(id, row);
	return cfs_pg_make(id, row % names) | (1u << pool->split | row / names)
						      << CFS_PG_PART_SHIFT;
}

/* The inverse, for an existing group. */
static inline uint32_t cfs_map_row(const struct cfs_map *map, uint32_t pg)
{
	const struct cfs_map_pool *pool = &map->pools[cfs_pg_pool(pg)];

	return (pg >> CFS_PG_PART_SHIFT & ((1u << pool->split) - 1)) * cfs_pool_names(pool) +
	       cfs_pg_index(pg);
}

/* A group that has been split no longer exists. */
bool cfs_map_has_group(const struct cfs_map *map, uint32_t pg);
/* The index of the first move of this or a later group. */
uint32_t cfs_map_first_move(const struct cfs_map *map, uint32_t pg);

/* The id and length under which the holder of @slot stores its replica or fragment. */
struct cfs_oid cfs_oid_stored(const struct cfs_oid *object, uint32_t slot);
uint32_t cfs_stored_len(const struct cfs_oid *object, uint32_t obj_len);
/* The inverse: the id that extents use. */
struct cfs_oid cfs_oid_object(const struct cfs_oid *stored);
/* Of a fragment's id. */
static inline uint32_t cfs_oid_slot(const struct cfs_oid *fragment)
{
	return (uint32_t)(cfs_le64_to_cpu(fragment->seq) >> CFS_OID_FRAGMENT_SHIFT & 15) - 1;
}

struct cfs_holder {
	uint32_t target; /* id */
	uint16_t index; /* in map->targets */
	uint8_t slot;
	bool up;
};

/* The first `width` holders are the group's targets, by slot. The rest are previous ones. */
struct cfs_placement {
	enum cfs_pool_id pool;
	uint32_t width;
	uint32_t data; /* how many different slots a reader needs */
	uint32_t n_holders;
	bool dirty;
	struct cfs_holder holders[CFS_MAP_HOLDERS_MAX];
};

/* Of an existing group. */
static inline bool cfs_map_is_dirty(const struct cfs_map *map, uint32_t pg)
{
	return map->pools[cfs_pg_pool(pg)].dirty[cfs_map_row(map, pg)];
}

/* False if the map has no such group. */
bool cfs_map_locate(const struct cfs_map *map, uint32_t pg, struct cfs_placement *ret);
/* Whether @stored is an id that this holder keeps. */
bool cfs_holder_keeps(const struct cfs_holder *holder, const struct cfs_oid *stored);

/* Whether it has previous holders, and all holders are up: its backfill restores no redundancy. */
bool cfs_group_only_moves(const struct cfs_placement *group);

enum cfs_group_access {
	CFS_GROUP_UNWRITABLE,
	CFS_GROUP_DEGRADED, /* writers skip the targets that are down; recovery catches them up */
	CFS_GROUP_COMPLETE,
};
/* A group takes degraded writes only while its pool has no complete one. */
enum cfs_group_access cfs_map_access(const struct cfs_map *map, uint32_t pg);
/* Whether no group is writable, and some target is awaited. */
bool cfs_map_writes_wait(const struct cfs_map *map);
/* The fewest targets that a write must reach. */
uint32_t cfs_map_write_quorum(const struct cfs_map *map, enum cfs_pool_id pool);
/* How many targets of an existing group are up. */
uint32_t cfs_map_group_up(const struct cfs_map *map, uint32_t pg);
/* Whether the pool exists, or may be created now: enabled, with replicas, and enough nodes up. */
bool cfs_map_pool_possible(const struct cfs_map *map, enum cfs_pool_id pool);
/* Sets `complete` in each pool, after a change. */
void cfs_map_summarize(struct cfs_map *map);

/* NULL if there is none with that id. */
const struct cfs_target *cfs_map_target(const struct cfs_map *map, uint32_t id);
const struct cfs_map_node *cfs_map_node(const struct cfs_map *map, uint32_t id);

static inline const char *cfs_map_addr(const struct cfs_map *map, uint32_t target_index)
{
	return map->nodes[map->targets[target_index].node].addr;
}

static inline uint32_t cfs_map_replicas(const struct cfs_map *map)
{
	return map->pools[CFS_POOL_REPLICATED].width;
}

/* Up to 23 of the characters A-Z a-z 0-9 . _ - */
bool cfs_rack_valid(const char *rack);

#endif
