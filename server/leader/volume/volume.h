/* SPDX-License-Identifier: MIT */
/*
 * volume.h - the leader's part of volumes (docs/internals/volumes.md).
 *
 *   barrier.c  recalls all dirty data below a directory, or all leases in a snapshot
 *   cut.c      pauses the writers there until a snapshot has its place in the log
 *   jobs.c     logs the background work: counting, removals, clones, and the next three
 *   schedule.c, cover.c, trash.c
 */
#ifndef CFS_SERVER_LEADER_VOLUME_VOLUME_H
#define CFS_SERVER_LEADER_VOLUME_VOLUME_H

#include "server/leader/admit/access.h"

/* ---- barrier.c ---- */

/* The request calls this again after each wait. */
enum verdict barrier_pass(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp);
/* The same for a CFS_STEP_FORGET, which is retried if a client keeps a file of the snapshot open. */
enum verdict barrier_forget(struct cfs_shard *s, struct shard_op *op, uint32_t slot);
/* A client that collects has reclaimed an open file, which it may have written. */
void barrier_note_open(struct cfs_shard *s, uint64_t ino);
/* Before a fenced session loses its leases: notes which barriers miss its dirty data. */
void barrier_note_eviction(struct cfs_shard *s, struct shard_sess *sess);
/* Before a request is logged: 0, or CFS_E_GRACE if it would move something across a barrier. */
uint32_t barrier_admit(struct cfs_shard *s, struct shard_op *op);
void barrier_end(struct shard_op *op);
/* These are for cut.c. */
void barrier_enter(struct shard_barrier *b, enum barrier_pass pass);
void barrier_next_lap(struct shard_barrier *b);
/* Sends the next recalls. The request goes on if the barrier is ready or done. */
enum verdict barrier_advance(struct shard_barrier *b);
/* A session that may have dirty data below @top under no lease that this leader knows, or NULL. */
const struct shard_sess *barrier_missed_session(struct cfs_shard *s, uint64_t top);
/* Whether this is a cover's cut of a volume in which a writer has just been evicted. */
bool barrier_follows_eviction(struct shard_barrier *b);

/* ---- cut.c ---- */

#define SHARD_PAUSE_MS 150u /* the first pause of a cut; each further one may take twice as long */
#define SHARD_PAUSES_MAX 5u

/* Before a request with its keys is logged. */
enum verdict cut_pass(struct cfs_shard *s, struct shard_op *op);
/* For an OPEN that needs the exclusive lease. It waits for the end of a pause. */
enum verdict cut_delay_open(struct cfs_shard *s, struct shard_op *op);
/* Ends the pauses that have lasted too long. */
void cut_expire(struct cfs_shard *s);
/* Ends the pause of a cut, if it is in one. */
void cut_resume(struct shard_barrier *b);

/* ---- cover.c ---- */

struct cfs_junction_msg;
void cover_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg);
/* Whether a request has made a snapshot whose cover is unfinished, so that it must be repeated. */
bool cover_delays(struct cfs_shard *s, uint16_t opcode, uint32_t status, const void *reply,
		  uint32_t len);

/* ---- jobs.c ---- */

int jobs_init(struct cfs_shard *s);
void jobs_free(struct cfs_shard *s);
void jobs_stop(struct cfs_shard *s);
void jobs_tick(struct cfs_shard *s);
/* Starts the next round of each lane that may have one. */
void jobs_run(struct cfs_shard *s);
/* There may be new work. */
void jobs_kick(struct cfs_shard *s);
/* One of its records was applied with that status, or dropped. */
void jobs_op_done(struct cfs_shard *s, const struct shard_op *op);
/* The slot that a CFS_LOG_STEP frees, or 0. */
uint32_t jobs_forgets(const struct shard_op *op);
void jobs_clone_incomplete(struct cfs_shard *s, uint64_t job);
/* For each QUERY, whose reply is in s->out. */
void jobs_clone_polled(struct cfs_shard *s, const struct cfs_msg *msg);

/* ---- dead.c ---- */

void dead_sweep(struct cfs_shard *s);
/* The targets have deleted these objects of a round. */
void dead_deleted(struct cfs_shard *s, const uint64_t *keys, unsigned n);
/* After the last CFS_LOG_DEAD_DONE of a round, this schedules the next one. */
void dead_record_applied(struct cfs_shard *s);

#endif
