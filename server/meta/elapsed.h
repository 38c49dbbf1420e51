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
 * CLOCKS    cfs_clocks_state as le64 words. Since state version 11
 */
#ifndef CFS_SERVER_META_ELAPSED_H
#define CFS_SERVER_META_ELAPSED_H

#include "server/meta/level.h"

struct cfs_tx;

struct cfs_clocks_state {
	uint64_t elapsed_ns;
	uint64_t ahead_s; /* of the stamp over the wall time */
};

/* Elapsed time of the entry being applied, or of the last one. 0 below level 3, else positive. */
uint64_t cfs_ms_elapsed_ns(const struct cfs_tx *t);
uint64_t cfs_meta_elapsed_ns(const struct cfs_meta *m);

/* The wall time of the last entry. */
struct cfs_ts cfs_meta_wall(const struct cfs_meta *m);

/* Sets the time of @hdr, which has its version, to a stamp after @last_ns. Returns the stamp. */
uint64_t cfs_log_hdr_stamp(struct cfs_log_hdr *hdr, uint64_t wall_ns, uint64_t last_ns);

/* ---- for the state machine ---- */

void cfs_ms_clocks_advance(struct cfs_tx *t, const struct cfs_log_hdr *hdr);
int cfs_ms_clocks_load(struct cfs_tx *t);
int cfs_ms_clocks_store(struct cfs_tx *t);

#endif
