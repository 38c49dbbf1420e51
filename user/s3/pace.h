/* SPDX-License-Identifier: MIT */
/*
 * pace.h - the request rate that all of a client's requests share once the store says SlowDown.
 *
 * Each SlowDown lowers the rate and each success raises it, so that it settles where the store
 * refuses about one request in 17. It doubles every 2 s without a SlowDown. A store that has accepted
 * nothing for 3 s is down, not busy: there is no limit then, and requests end by their retry periods.
 */
#ifndef CFS_S3_PACE_H
#define CFS_S3_PACE_H

#include <stdint.h>

/* Starts zeroed. */
struct cfs_s3_pace {
	uint64_t success_ns; /* when the store last accepted a request; 0: never */

	/* private */
	double rate; /* requests a second; 0: no limit */
	uint64_t next_ns, limited_ns, calm_ns;
	uint64_t second;
	unsigned starts, earlier_starts; /* in that second, and in the one before */
};

/* The time from which the next request may start. */
uint64_t cfs_s3_pace_next_ns(struct cfs_s3_pace *pace, uint64_t now_ns);
void cfs_s3_pace_started(struct cfs_s3_pace *pace, uint64_t now_ns);
void cfs_s3_pace_accepted(struct cfs_s3_pace *pace, uint64_t now_ns);
void cfs_s3_pace_throttled(struct cfs_s3_pace *pace, uint64_t started_ns, uint64_t now_ns);

#endif
