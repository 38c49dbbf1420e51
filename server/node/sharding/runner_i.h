/* SPDX-License-Identifier: MIT */
/*
 * runner_i.h - what the files of a runner share. All but the first run on its thread.
 *
 *   runner_control.c  the calls of the main reactor
 *   runner.c          the member's start, tick and stop, by the views of the table
 *   runner_lead.c     the leader makes the shard what the table says
 *   runner_conn.c     takes connections over
 *   runner_s3.c       creates the S3 tier
 */
#ifndef CFS_SERVER_SHARDING_RUNNER_I_H
#define CFS_SERVER_SHARDING_RUNNER_I_H

#include "s3/scoped.h"
#include "server/node/sharding/runner.h"
#include "server/target/guest.h"

#include <pthread.h>

struct cfs_runner {
	struct cfs_host host;
	struct cfs_member member;
	struct cfs_lent_store lent;
	struct cfs_peers *data_peers;
	struct cfs_scoped_bucket bucket;
	struct cfs_timer timer;
	bool begun;
	uint64_t left_over; /* objects that only a sweep will delete */
	uint64_t wanted_pools;
	uint64_t proposed_ns; /* of the last record of runner_lead.c */
	uint64_t due_index; /* that a learner must have to become a voter */
	const struct cfs_target_report *target_reports[CFS_MAP_TARGETS_MAX];

	/* shared with the main reactor */
	struct cfs_clock *main_clock;
	struct cfs_mail wake;
	_Atomic unsigned mail; /* that refers to it */
	_Atomic bool waking, stop, retire, retired, checkpoint, ended;
	pthread_mutex_t lock; /* of the rest */
	struct cfs_shard_view *next_view;
	struct cfs_member_report report;
	struct cfs_notes notes;
	uint64_t reported_ns;
};

static inline const struct cfs_shard_entry *runner_entry(const struct cfs_runner *r)
{
	return &cfs_directory_view(r->host.directory)->table.shards[r->member.replica.id];
}

static inline const struct cfs_shard_status *runner_status(const struct cfs_runner *r)
{
	return &cfs_directory_view(r->host.directory)->status[r->member.replica.id];
}

/* runner.c */
extern const struct cfs_replica_hooks cfs_runner_replica_hooks;
extern const struct cfs_member_hooks cfs_runner_member_hooks;
void cfs_runner_tick(struct cfs_timer *timer);

/* runner_lead.c: one step, and the leader's part of the report */
void cfs_runner_lead(struct cfs_runner *r, struct cfs_member_report *report);

/* runner_s3.c */
/* As `prepare_tier` in struct cfs_member_hooks. */
bool cfs_runner_prepare_tier(void *runner);
void cfs_runner_s3_notes(const struct cfs_runner *r, struct cfs_notes *notes);

#endif
