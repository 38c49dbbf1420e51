/* SPDX-License-Identifier: MIT */
/*
 * recovery.h - the leader makes the targets hold what the map and the metadata say.
 *
 * Objects are immutable, so recovery is a set difference. For a group that is dirty, suspect or on
 * a target that is down, it
 *
 *   counts   compares the group's live objects with what each holder has,
 *   repairs  has the targets pull what they lack, the least redundant groups first,
 *   sweeps   lists the holders, and does the same for objects that may still be committed,
 *   verifies compares once more, and then lets the map mark the group as clean.
 *
 * A group with lost or unreachable objects stays dirty. It lets go of its previous holders, except
 * for the *keepers*: those that have, or may have, a part of such an object. That may read again.
 *
 * A group that has not moved is first compared by its targets' digests, which
 * usually saves all these listings (witness.c).
 *
 * Only the map's dirty marks and moves are durable. A new leader resumes from them, and reads
 * nothing of clean groups. Sweeps also delete what no file or group needs any more.
 *
 * The leader of shard 0 does this for the objects of all shards (owners.h). While one does not
 * answer, the objects of the others are repaired, but no group becomes clean.
 *
 * Everything runs on the metadata reactor, in bounded steps of the task runner.
 */
#ifndef CFS_SERVER_RECOVERY_RECOVERY_H
#define CFS_SERVER_RECOVERY_RECOVERY_H

#include "placement/map.h"
#include "server/reactor/peer.h"
#include "server/reactor/task.h"

struct cfs_meta;
struct cfs_recovery;
struct cfs_shard;

#define CFS_RECOVERY_GROUPS_MAX 256u /* repaired at once */
#define CFS_RECOVERY_PULLS 4u /* in flight for one group */

static inline uint32_t cfs_recovery_parallel(const struct cfs_map *map)
{
	return cfs_min(cfs_max(map->n_targets, 4u), CFS_RECOVERY_GROUPS_MAX);
}

struct cfs_recovery_params {
	struct cfs_clock *clock;
	struct cfs_peers *peers;
	struct cfs_tasks *tasks;
	uint32_t lease_ms;
	struct cfs_directory *directory;
	struct cfs_s3_tier *tier; /* of shard 0, or NULL */
};

/* NULL if out of memory. */
struct cfs_recovery *cfs_recovery_new(const struct cfs_recovery_params *p);
/* After the peers have been closed. Accepts NULL. */
void cfs_recovery_free(struct cfs_recovery *r);

/* Raft has made this server the leader. @map, or NULL, is the last one of its predecessor. */
void cfs_recovery_elected(struct cfs_recovery *r, struct cfs_map *map);
/* Starts from @map's dirty groups. Return: 0 or -ENOMEM. */
int cfs_recovery_lead(struct cfs_recovery *r, struct cfs_meta *meta, const struct cfs_shard *shard,
		      struct cfs_map *map);
/* This server no longer leads, or stops. Accepts NULL. */
void cfs_recovery_resign(struct cfs_recovery *r);
/* Every map that is applied. Return: 0, or -ENOMEM after resigning. */
int cfs_recovery_set_map(struct cfs_recovery *r, struct cfs_map *map);
/* A target may have lost replicas, in the groups of this mask (see cfs_target_report). */
void cfs_recovery_suspect(struct cfs_recovery *r, uint32_t target, uint64_t groups);
/* The target may hold objects that it should not. */
void cfs_recovery_note_strays(struct cfs_recovery *r, uint32_t target);
/* Whether a target that is up is known to hold such objects, or is being swept for them. */
bool cfs_recovery_has_strays(const struct cfs_recovery *r);

/* After a restore, the map may be older than the last move of a group. */
struct cfs_found_holder {
	uint32_t pg, slot, target;
};
/* Takes a target on which a sweep has found a live object of another's group. False: none is left. */
bool cfs_recovery_take_found(struct cfs_recovery *r, struct cfs_found_holder *ret);

enum cfs_group_verdict { CFS_GROUP_AS_IT_IS, CFS_GROUP_IS_CLEAN, CFS_GROUP_IS_DIRTY };
/* The groups that can have another verdict than the first; valid until the next event. */
const uint32_t *cfs_recovery_active(const struct cfs_recovery *r, uint32_t *ret_count);
/* What @next, a successor of the current map, should say of a group. */
enum cfs_group_verdict cfs_recovery_verdict(const struct cfs_recovery *r,
					    const struct cfs_map *next, uint32_t pg);
/* Of a group that stays dirty: the previous holders that @next can forget, a bit for each holder. */
uint32_t cfs_recovery_released(const struct cfs_recovery *r, const struct cfs_map *next,
			       uint32_t pg);
/* Whether only lost or unreachable objects keep the group dirty. Its targets have all others. */
bool cfs_recovery_is_complete(const struct cfs_recovery *r, uint32_t pg);
/* Whether this move of the current map remains only for copies that have failed repeated reads. */
bool cfs_recovery_keeps_damage(const struct cfs_recovery *r, const struct cfs_move *move);
/* Lets a target that is being removed leave with such copies. A new leader must be told again. */
void cfs_recovery_abandon(struct cfs_recovery *r, uint32_t target);
/* Whether the target is a holder of a group that has unreachable objects. */
bool cfs_recovery_awaits(const struct cfs_recovery *r, uint32_t target);
/* Whether each readable object of the group is known to be on all of its targets that are up. */
bool cfs_recovery_is_intact(const struct cfs_recovery *r, uint32_t pg);
/*
 * The fewest spare replicas of any readable object that lacks one on a target that is up, or
 * UINT32_MAX if none does. False while the group is not counted.
 */
bool cfs_recovery_margin(const struct cfs_recovery *r, uint32_t pg, uint32_t *ret_margin);
/* Whether the group is dirty, unless this leader has seen it whole before a mere move. */
bool cfs_recovery_is_exposed(const struct cfs_recovery *r, uint32_t pg);
/* Of a counted group, the holders without whose node an incomplete object would be unreadable. */
uint32_t cfs_recovery_needed(const struct cfs_recovery *r, uint32_t pg);

struct cfs_replica_counts {
	uint64_t checked, degraded, unreachable, lost; /* objects */
	uint64_t down, missing, corrupt; /* replicas or fragments of those */
	uint64_t repairable; /* replicas that can be pulled, also of objects that only move */
};

struct cfs_census {
	struct cfs_replica_counts counts;
	bool uncounted; /* the counts are out of date */
	bool counting; /* that, or they may miss objects that were committed late */
	bool partial; /* they lack a shard that has not answered */
	uint32_t dirty_groups;
	uint64_t repaired, elapsed_ns; /* of the current recovery */
	uint64_t to_rebuild, rebuilt, rebuild_ns; /* the same without groups that only move */
	uint64_t damage_version; /* changes with the set of lost and unreachable objects */
	bool blocked; /* a target has no space for its backfill: */
	uint32_t blocked_target;
};
void cfs_recovery_census(const struct cfs_recovery *r, struct cfs_census *ret);
/* Whether a target has lately had no space for its backfill. */
bool cfs_recovery_is_blocked(const struct cfs_recovery *r);

enum cfs_object_damage { CFS_DAMAGE_NONE, CFS_DAMAGE_UNREACHABLE, CFS_DAMAGE_LOST };
/* It knows the objects that damaged.h can list, and groups that are damaged as a whole. */
enum cfs_object_damage cfs_recovery_damage(const struct cfs_recovery *r, const struct cfs_oid *oid);

/* The same as a list, for another shard. */
struct cfs_damaged_object {
	struct cfs_oid oid; /* or cfs_whole_group() */
	cfs_le32 damage; /* enum cfs_object_damage */
	cfs_le32 pad;
};
static inline struct cfs_oid cfs_whole_group(uint32_t pg)
{
	return (struct cfs_oid){ .seq = cfs_cpu_to_le64((uint64_t)pg << CFS_OID_PG_SHIFT |
							pg >> CFS_PG_PART_SHIFT) };
}
/* Returns how many. */
unsigned cfs_recovery_list_damage(const struct cfs_recovery *r, uint32_t shard,
				  struct cfs_damaged_object *ret, unsigned max);

uint64_t cfs_recovery_garbage_deleted(const struct cfs_recovery *r);
bool cfs_recovery_garbage_pending(const struct cfs_recovery *r);

#endif
