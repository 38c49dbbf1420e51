/* SPDX-License-Identifier: MIT */
/*
 * shard_volume.h - the leader's part of volumes (docs/internals/volumes.md).
 *
 *   shard_barrier.c  recalls all dirty data below a directory, or all leases in a snapshot
 *   shard_cut.c      pauses the writers there until a snapshot has its place in the log
 *   shard_quota.c    admits requests against limits, and keeps the allowances of writers
 *   shard_jobs.c     logs the background work: counting, removals, clones, and the next three
 *   shard_schedule.c, shard_cover.c, shard_trash.c
 */
#ifndef CFS_SERVER_SHARD_SHARD_VOLUME_H
#define CFS_SERVER_SHARD_SHARD_VOLUME_H

#include "server/meta/mirror/mirror.h"
#include "server/meta/volume/volume.h"
#include "server/leader/shard_i.h"

#include <claudefs/wire_intent.h>

/* ---- shard_barrier.c ---- */

/* True while the request has to wait, or if it was aborted. It then starts again. */
bool barrier_pass(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp);
/* The same for a CFS_STEP_FORGET, which is aborted if a client keeps a file of the snapshot open. */
bool barrier_forget(struct cfs_shard *s, struct shard_op *op, uint32_t slot);
/* A client that collects has reclaimed an open file, which it may have written. */
void barrier_note_open(struct cfs_shard *s, uint64_t ino);
/* Before a fenced session loses its leases: notes which barriers miss its dirty data. */
void barrier_note_eviction(struct cfs_shard *s, struct shard_sess *sess);
/* Before a request is logged: 0, or CFS_E_GRACE if it would move something across a barrier. */
uint32_t barrier_admit(struct cfs_shard *s, struct shard_op *op);
void barrier_end(struct shard_op *op);
/* Whether a barrier, or one that sets a policy, is under way above the inode. */
bool barrier_covers(struct cfs_shard *s, uint64_t ino, bool policy_only);
/* Whether a snapshot, a freeze or a replica's new state is imminent, so the inode gets no such lease. */
bool barrier_withholds(struct cfs_shard *s, uint64_t ino, enum cfs_lease_mode mode);

/* ---- shard_cut.c ---- */

#define SHARD_PAUSE_MS 150u /* the first pause of a cut; each further one may take twice as long */
#define SHARD_PAUSES_MAX 5u

/* Before a request with its keys is logged. True while it has to wait, or if it was aborted. */
bool cut_pass(struct cfs_shard *s, struct shard_op *op);
/* For an OPEN that needs the exclusive lease. True if it now waits for the end of a pause. */
bool cut_delay_open(struct cfs_shard *s, struct shard_op *op);

/* ---- shard_quota.c ---- */

int quota_init(struct cfs_shard *s);
void quota_free(struct cfs_shard *s);
/* The CFS_V_LIMITED and CFS_V_TRASH that apply to an inode, or are about to. */
uint32_t quota_policy(struct cfs_shard *s, uint64_t ino);
/* The same for a reply, if the session has the exclusive lease. The lease remembers it. */
uint32_t quota_lease_bits(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* An intent has created @ino. If it was opened under a limit, its lease has a first allowance. */
void quota_intent_applied(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
/* The same number for all directories under the same limits, until a limit is added or lowered. */
uint64_t quota_scope(struct cfs_shard *s, uint64_t dir);
/* Replaces a credit (wire_intent.h). 0 or EBUSY */
uint32_t quota_credit(struct cfs_shard *s, struct shard_sess *sess,
		      const struct cfs_delegate_req *req, uint32_t *ret_units);
/* Whether the session's intents have made more inodes than any failover can explain. */
bool quota_is_overdrawn(const struct shard_sess *sess);
void quota_drop_credits(struct cfs_shard *s, struct shard_sess *sess);
/* 0, EDQUOT, ENOSPC for a client that does not know EDQUOT, or CFS_E_GRACE. */
uint32_t quota_admit(struct cfs_shard *s, struct shard_op *op);
void quota_applied(struct cfs_shard *s, const struct shard_op *op);
void quota_op_done(struct cfs_shard *s, struct shard_op *op);
void quota_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void quota_reclaim(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_lease_item *item);
void quota_trimmed(struct cfs_shard *s, const struct shard_brk *b, const struct cfs_ask_rep *rep);
void quota_statfs(struct cfs_shard *s, uint64_t ino, struct cfs_statfs_rep *rep);

/* ---- shard_cover.c ---- */

struct cfs_junction_msg;
void cover_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg);
/* Whether a request has made a snapshot whose cover is unfinished, so that it must be repeated. */
bool cover_delays(struct cfs_shard *s, uint16_t opcode, uint32_t status, const void *reply,
		  uint32_t len);

/* ---- shard_jobs.c ---- */

int jobs_init(struct cfs_shard *s);
void jobs_free(struct cfs_shard *s);
void jobs_stop(struct cfs_shard *s);
void jobs_tick(struct cfs_shard *s);
/* There may be new work. */
void jobs_kick(struct cfs_shard *s);
/* One of its records was applied with that status, or dropped. */
void jobs_op_done(struct cfs_shard *s, const struct shard_op *op);
/* The slot that a CFS_LOG_STEP frees, or 0. */
uint32_t jobs_forgets(const struct shard_op *op);
void jobs_clone_incomplete(struct cfs_shard *s, uint64_t job);
/* For each QUERY, whose reply is in s->out. */
void jobs_clone_polled(struct cfs_shard *s, const struct cfs_msg *msg);
/* Whether some of the work is about to free space. */
bool jobs_free_space(struct cfs_shard *s);

#endif
