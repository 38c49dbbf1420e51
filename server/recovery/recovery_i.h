/* SPDX-License-Identifier: MIT */
/*
 * recovery_i.h - what the files of the recovery share.
 *
 *   recovery.c  the state of each group
 *   schedule.c  which groups are scanned next
 *   scan.c      walks the live objects of one group
 *   compare.c   compares the targets of one group; witness.c says when that is enough
 *   sweep.c     walks the stored objects of targets
 *   garbage.c   which targets are swept next
 *   audit.c     probes the holders of a batch, and has them pull what they lack
 */
#ifndef CFS_SERVER_RECOVERY_RECOVERY_I_H
#define CFS_SERVER_RECOVERY_RECOVERY_I_H

#include "server/meta/meta.h"
#include "server/meta/objects.h"
#include "server/recovery/damaged.h"
#include "server/recovery/owners.h"
#include "server/recovery/recovery.h"

#define AUDIT_BATCH CFS_OWNER_BATCH
#define AUDIT_PULLS CFS_RECOVERY_PULLS
#define COUNT_SCANS 16u /* in addition to those of cfs_recovery_parallel() */
#define SCANS_MAX (CFS_RECOVERY_GROUPS_MAX + COUNT_SCANS)
#define GARBAGE_LANES_MAX 32u /* targets that are swept at once */
#define GARBAGE_PAUSE_NS (10 * CFS_NSEC_PER_SEC) /* at least, between passes and after a start */
#define DAY_NS (86400 * CFS_NSEC_PER_SEC)
#define ROUTINE_NS (DAY_NS / 2) /* each group is listed once in this time */
#define SHORTLIST_MAX 256u
#define FOUND_MAX 256u /* a later sweep finds the rest */
#define RECOVERY_RETRY_NS (100 * CFS_NSEC_PER_MSEC)

/* What the audits of a group have found, less what they have repaired. */
struct findings {
	struct cfs_replica_counts counts;
	uint64_t gaps; /* replicas that the group's own targets lack */
	uint64_t open_gaps; /* of those, the ones that can be filled */
	uint32_t keepers; /* see cfs_audit_keepers() */
	uint32_t margin; /* further failures that the least redundant repairable object survives */
	uint32_t needed; /* holders without whose node a repairable object would be unreadable */
	bool partial; /* a shard has not answered */
	uint64_t down_shards; /* a bit for each of those that was down */
};

struct group {
	uint64_t signature; /* of its holders and their states */
	uint64_t epoch, changed_ns; /* when that last changed */
	uint64_t version; /* a change outdates work under way */
	bool suspect, uncounted, scanning;
	bool sweeping, swept, verified;
	bool was_whole; /* not dirty in the last map that changed it */
	bool exposed; /* dirty, and not only by a move: uncommitted objects may lack replicas */
	bool unverified; /* swept, and not scanned since */
	bool rechecks; /* for late writes, at recheck_ns */
	bool active; /* it is in the list */
	bool recheck_lists; /* a comparison will not do for the recheck */
	bool compares; /* a comparison is due, in place of its sweep */
	bool differs; /* that has failed */
	bool presumed; /* its findings rest on a comparison with a witness */
	bool has_strays; /* their deletion needs a listing */
	uint8_t down; /* holders */
	uint32_t witnesses; /* a bit for each slot */
	uint64_t retry_ns, recheck_ns;
	struct findings found;
	struct damaged damaged;
	uint64_t damaged_ns; /* when further unreadable objects were last found */
	unsigned failures; /* repairs in a row that have left open gaps */
	/* The keepers of uncommitted objects, by the last sweep and by the running one. */
	uint32_t pending_keepers, sweep_keepers;
	uint64_t resweep_ns;
};

struct audit_item {
	struct cfs_oid oid; /* as in extents */
	uint32_t len; /* as stored */
	bool staged;
	bool unreadable; /* a pull has found that; a failing drive cannot list all such copies */
	uint8_t states[CFS_MAP_HOLDERS_MAX]; /* enum cfs_replica_state, by holder */
};

struct audit {
	struct cfs_recovery *recovery;
	uint32_t pg;
	uint64_t version;
	bool repair; /* cleared when a target is full */
	unsigned count;
	struct audit_item items[AUDIT_BATCH];
	/* @ok: every holder that is up has answered; `group` and the items' states are then valid */
	void (*done)(struct audit *a, bool ok);
	struct cfs_placement group;
	/* private */
	struct cfs_task task;
	unsigned pending, next_item, next_slot;
	bool failed;
	struct probe {
		struct audit *audit;
		struct cfs_peer_call call;
		struct {
			struct cfs_obj_delete_req head;
			struct cfs_oid oids[AUDIT_BATCH];
		} body;
	} probes[CFS_MAP_HOLDERS_MAX];
	struct pull {
		struct audit *audit;
		enum { PULL_IDLE, PULL_WAITING, PULL_CALLING } state;
		unsigned item, slot, tries;
		struct cfs_peer_call call;
		struct cfs_obj_write_req body;
	} pulls[AUDIT_PULLS];
};

struct target_set {
	uint32_t count, ids[CFS_MAP_TARGETS_MAX];
};

static inline bool target_set_has(const struct target_set *set, uint32_t id)
{
	for (uint32_t i = 0; i < set->count; i++)
		if (set->ids[i] == id)
			return true;
	return false;
}

static inline void target_set_add(struct target_set *set, uint32_t id)
{
	if (set->count < CFS_MAP_TARGETS_MAX && !target_set_has(set, id))
		set->ids[set->count++] = id;
}

struct scan;
struct sweep;

struct cfs_recovery {
	struct cfs_recovery_params p;
	struct cfs_meta *meta; /* NULL: not the leader */
	const struct cfs_shard *shard; /* valid with it */
	struct cfs_map *map;
	struct cfs_map *inherited; /* from the election until it leads, or NULL */
	struct cfs_task task;
	uint64_t term, versions; /* both only count up */
	uint64_t next_tick_ns;
	/* The lowest write quorum of replicas in any map since this server's start. */
	uint32_t least_write_quorum;
	/* By part and named group. A table stays after a split, for the work that is under way. */
	struct group *groups[CFS_POOLS][2u << CFS_MAP_SPLIT_MAX];
	/* The groups that may need work or have findings. Periodic passes look at no others. */
	uint32_t *active, n_active, next_active;
	/* Of the groups that had a holder down at the last tick, the most urgent ones. */
	struct shortlist {
		unsigned rank, down, count;
		uint32_t pgs[SHORTLIST_MAX];
	} urgent_counts, urgent_rebuilds;
	uint32_t routine_pg; /* where the search for a routine check has stopped */
	bool rebuilding; /* rebalancing waits */
	struct scan *scans[SCANS_MAX];
	struct running {
		uint32_t pg;
		unsigned rank;
	} running[SCANS_MAX]; /* of the busy ones */
	struct sweep *group_sweep, *strays_sweep, *vacated_sweep;
	struct target_set abandoned; /* see cfs_recovery_abandon() */
	uint64_t n_damaged; /* entries in the lists of all groups */
	/* garbage collection */
	struct sweep *lanes[GARBAGE_LANES_MAX]; /* NULL until one is needed */
	struct target_set unswept; /* the rest of the current pass, from the last to the next */
	struct target_set strays;
	struct target_set vacated; /* of a large map: their strays can be told by the map alone */
	uint64_t strays_ns, vacated_ns, garbage_ns,
		routine_ns; /* the earliest start of each sweep */
	uint64_t sessions_ended, garbage_deleted;
	bool held; /* deletion was on hold at the last look */
	struct cfs_found_holder found[FOUND_MAX];
	uint32_t n_found;
	/* progress */
	uint64_t repaired, started_ns, rebuilt, rebuild_started_ns, damage_version;
	uint64_t blocked_ns;
	uint32_t blocked_target;
};

static inline uint64_t recovery_now(const struct cfs_recovery *r)
{
	return cfs_clock_boot_ns(r->p.clock);
}

static inline struct group *group_of(const struct cfs_recovery *r, uint32_t pg)
{
	return &r->groups[cfs_pg_pool(pg)][pg >> CFS_PG_PART_SHIFT][cfs_pg_index(pg)];
}

#define CFS_PG_END UINT32_MAX
/* In the order of pools and rows. After CFS_PG_END or a group that the map lacks comes the first. */
uint32_t cfs_recovery_next_group(const struct cfs_map *map, uint32_t pg);
#define for_each_group(pg, map)                                                          \
	for (uint32_t pg = cfs_recovery_next_group(map, CFS_PG_END); (pg) != CFS_PG_END; \
	     (pg) = cfs_recovery_next_group(map, pg))

#define for_each_active(pg, r)         \
	for (uint32_t pg##_at = 0, pg; \
	     pg##_at < (r)->n_active && ((pg) = (r)->active[pg##_at], true); pg##_at++)

/* Whether its repair restores redundancy, and does not only move data. */
static inline bool is_rebuild(const struct group *g)
{
	return g->found.counts.repairable && g->found.counts.degraded;
}

/* schedule.c */
void cfs_recovery_activate(struct cfs_recovery *r, uint32_t pg);
/* Drops the groups at rest from the list, sets `rebuilding`, and finds the urgent ones. */
void cfs_recovery_prune(struct cfs_recovery *r);
void cfs_recovery_forget_urgent(struct cfs_recovery *r);
void cfs_recovery_start_scans(struct cfs_recovery *r);
void cfs_recovery_free_idle_scans(struct cfs_recovery *r);

/* recovery.c */
uint64_t cfs_recovery_live_objects(const struct cfs_recovery *r);
void cfs_recovery_kick(struct cfs_recovery *r);
/* Whether commits of objects from before the group's last change are still expected. */
bool cfs_recovery_awaits_writers(const struct cfs_recovery *r, const struct group *g);
/* A time that all leaders share, for schedules that an election must not restart. */
uint64_t cfs_recovery_shared_ns(const struct cfs_recovery *r);

/* Until the group's next routine scan. */
uint64_t cfs_recovery_until_routine_ns(const struct cfs_recovery *r, uint32_t pg);

/* witness.c */
uint32_t cfs_witness_up_slots(const struct cfs_placement *group);
/* When r->map has changed the group. @old may be NULL. */
void cfs_witness_follow(struct cfs_recovery *r, const struct cfs_map *old, uint32_t pg,
			const struct cfs_placement *group);
bool cfs_witness_may_compare(const struct cfs_recovery *r, uint32_t pg);
/* Whether targets that agree have all live objects. */
bool cfs_witness_vouches(const struct cfs_recovery *r, uint32_t pg);

/* garbage.c */
void cfs_garbage_lead(struct cfs_recovery *r);
/* Before r->map becomes @map. */
void cfs_garbage_follow_map(struct cfs_recovery *r, const struct cfs_map *map);
/* At each tick. */
void cfs_garbage_schedule(struct cfs_recovery *r);
/* Gives idle lanes their next target. */
void cfs_garbage_continue(struct cfs_recovery *r);
/* The target may still hold groups that have left it. */
void cfs_recovery_note_vacated(struct cfs_recovery *r, uint32_t target);

/* audit.c */
/* After cfs_inquire(): adds the answers of shard 0. */
void cfs_recovery_answer(const struct cfs_recovery *r, struct cfs_inquiry *inquiry);
void cfs_audit_init(struct audit *a, struct cfs_recovery *r,
		    void (*done)(struct audit *a, bool ok));
/* Audits items[0, count) of `pg`. done() is called later. */
void cfs_audit_start(struct audit *a);
bool cfs_audit_is_current(const struct audit *a);
/* As cfs_peer_call(), to a holder of a->group, with the epoch of the group's last change. */
int cfs_audit_call(struct audit *a, uint32_t holder, struct cfs_peer_call *call);
/* How many different replicas or fragments are good, and how many more may be on down targets. */
uint32_t cfs_audit_good(const struct audit *a, const struct audit_item *item, uint32_t *ret_hidden);
/* How many of the group's own targets are up and have no good one. */
uint32_t cfs_audit_gaps(const struct audit *a, const struct audit_item *item);
/* How many of those can pull one. */
uint32_t cfs_audit_open_gaps(const struct audit *a, const struct audit_item *item);
/* A bit for each of the group's own targets that has a good one. */
uint32_t cfs_audit_good_slots(const struct audit *a, const struct audit_item *item);
/* Of an unreadable object: a bit for each holder that may have a part which those lack. */
uint32_t cfs_audit_keepers(const struct audit *a, const struct audit_item *item);

/* scan.c: NULL if out of memory */
struct scan *cfs_scan_new(struct cfs_recovery *r);
void cfs_scan_free(struct scan *s);
bool cfs_scan_busy(const struct scan *s);
/* False if it is about to end, because its group has changed. */
bool cfs_scan_is_current(const struct scan *s);
void cfs_scan_start(struct scan *s, uint32_t pg);
/* The pause before a group is examined again for objects that were deleted or have returned. */
uint64_t cfs_scan_refresh_ns(const struct group *g);

/* sweep.c */
struct sweep *cfs_sweep_new(struct cfs_recovery *r);
void cfs_sweep_free(struct sweep *s);
bool cfs_sweep_busy(const struct sweep *s);
/* Lists the targets. With CFS_LIST_DIRTY, the groups that are `sweeping` become `swept`. */
void cfs_sweep_start(struct sweep *s, const uint32_t *targets, uint32_t count,
		     enum cfs_list_filter filter);
/* Lists all of one target, and exceeds the node's budget if that would take over @limit_ns. */
void cfs_sweep_start_timed(struct sweep *s, uint32_t target, uint64_t limit_ns);

#endif
