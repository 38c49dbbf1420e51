/* SPDX-License-Identifier: MIT */
/*
 * elapsed.h - a shard's three clocks. Below format level 3 there is only the stamp.
 *
 * Elapsed time measures every interval, grace period and retention. Leaders accumulate it from
 * their monotonic clocks. It starts at level 3, never goes back, and never runs ahead of real time.
 * It stands still while all of the shard's servers are down. Two shards' values are unrelated, but
 * their differences (ages) are comparable.
 *
 * Wall time (cfs_tx.now) only labels. It is the leader's clock, so it may step in both directions.
 *
 * The stamp (cfs_meta_time_ns()) orders entries and tells histories apart. It is the wall time,
 * unless that would make it go back.
 *
 * key       value
 * CLOCKS    cfs_clocks_state as le64 words. Since state version 11. It ends before `shortage`
 *           below state version 12, and before `atimes_base_s` below 13. Missing words are zero
 */
#ifndef CFS_SERVER_META_ELAPSED_H
#define CFS_SERVER_META_ELAPSED_H

#include "server/meta/level.h"

struct cfs_tx;

/* For how long the leaders together have seen the present shortages of space. */
struct cfs_shortage_ages {
	uint64_t data_ns, state_ns;
};

struct cfs_clocks_state {
	uint64_t elapsed_ns;
	uint64_t ahead_s; /* of the stamp over the wall time */
	uint64_t point_ns; /* the elapsed time of the newest S3 recovery point's image */
	struct cfs_shortage_ages shortage;
	uint64_t atimes_since_s; /* wall time from which accesses are recorded; 0: the next entry's */
	uint64_t atimes_base_s; /* the same, but the arrival of a volume leaves it alone (atime.h) */
};

const struct cfs_clocks_state *cfs_meta_clocks(const struct cfs_meta *m);

/* Elapsed time of the entry being applied, or of the last one. 0 below level 3, else positive. */
uint64_t cfs_ms_elapsed_ns(const struct cfs_tx *t);
uint64_t cfs_meta_elapsed_ns(const struct cfs_meta *m);

/* The wall time of the last entry. */
uint64_t cfs_meta_wall_ns(const struct cfs_meta *m);

/*
 * A moment is the start of an interval, in a field that level 2 fills with the wall time. From
 * level 3 on it is the elapsed time, with this bit. Older moments then count as the start of level
 * 3, because their clock may have been wrong. The arguments have any one unit.
 */
#define CFS_MOMENT_ELAPSED (1ull << 63)

static inline uint64_t cfs_moment(uint64_t elapsed, uint64_t wall)
{
	return elapsed ? elapsed | CFS_MOMENT_ELAPSED : wall;
}

/* The time from @then to @now, or 0 if that is negative. */
static inline uint64_t cfs_moment_age(uint64_t then, uint64_t now)
{
	if (now & CFS_MOMENT_ELAPSED && !(then & CFS_MOMENT_ELAPSED))
		then = CFS_MOMENT_ELAPSED;
	return now > then ? now - then : 0;
}

/* Sets the time of @hdr, which has its version, to a stamp after @last_ns. Returns the stamp. */
uint64_t cfs_log_hdr_stamp(struct cfs_log_hdr *hdr, uint64_t wall_ns, uint64_t last_ns);

/* ---- for the state machine ---- */

struct cfs_ts cfs_meta_wall(const struct cfs_meta *m);
void cfs_ms_clocks_advance(struct cfs_tx *t, const struct cfs_log_hdr *hdr);
int cfs_ms_shortage_set(struct cfs_tx *t, struct cfs_shortage_ages ages);
int cfs_ms_clocks_load(struct cfs_tx *t);
int cfs_ms_clocks_store(struct cfs_tx *t);

#endif
