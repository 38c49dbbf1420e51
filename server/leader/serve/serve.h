/* SPDX-License-Identifier: MIT */
/* serve.h - the stages of requests, and the requests that need none. routes.c assigns them. */
#ifndef CFS_SERVER_LEADER_SERVE_SERVE_H
#define CFS_SERVER_LEADER_SERVE_SERVE_H

#include "server/leader/lease/marks.h"
#include "server/leader/volume/junction.h"
#include "server/meta/junction/enrol.h"
#include "server/meta/locks/proxy_locks.h"

/* What the state has answered to a log record. The body is valid only during the call. */
struct applied {
	uint32_t status, len;
	const void *body;
};

/* A successful reply in s->out, whose leases and CFS_V_ bits are still missing. */
struct reply {
	void *body;
	uint32_t len;
	bool replay; /* It comes from the slot, so it grants nothing new. */
};

typedef enum verdict stage_fn(struct cfs_shard *s, struct shard_op *op);
/* Takes a request that needs no stage. */
typedef void serve_fn(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
typedef void grant_fn(struct cfs_shard *s, struct shard_op *op, struct reply *reply);
/* Return: 0, or -errno if this replica cannot go on. */
typedef int effect_fn(struct cfs_shard *s, struct shard_op *op, const struct applied *applied);

/* ---- mutation.c ---- */

stage_fn mutation_forget, mutation_plan, mutation_flush, mutation_take_keys, mutation_recall;
stage_fn mutation_admit, mutation_log;

/* A record of the leader's own that takes keys. Its submitter finds the outcome in `status`. */
static inline bool is_background(const struct shard_op *op)
{
	return op->lane || peer_is_record(op) || op->opcode == CFS_LOG_ENROL ||
	       op->opcode == CFS_LOG_INHERIT;
}

/* ---- effects.c: what an applied record changes in the leader's memory ---- */

effect_fn commit_applied, control_applied, lock_applied, peer_applied;
effect_fn standing_record_applied, session_opened, session_closing, writer_applied;
/* These run when the request has released its keys and its session. */
effect_fn lock_finished, session_closed, first_entry_applied, dead_done_applied;
effect_fn index_applied, purge_applied, proposal_applied, marks_record_applied;

/* ---- grant.c ---- */

grant_fn grant_mknode, grant_link, grant_unlink, grant_rename, grant_new_attr, grant_commit;
grant_fn grant_release, grant_intents;
/* @parts is a set of enum cfs_dir_part. */
bool grant_dir(struct cfs_shard *s, struct shard_sess *sess, uint64_t dir, unsigned parts);
/* The part to which an entry of this type belongs. */
unsigned entry_part(cfs_le32 mode);
uint32_t grant_attr(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_attr *attr,
		    bool may_grant, const struct shard_op *except);
uint32_t grant_name(struct cfs_shard *s, struct shard_sess *sess, uint64_t dir, const void *name,
		    size_t len, unsigned parts, const struct shard_op *except);
bool lease_share(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino,
		 const struct shard_op *except);
uint32_t lease_gone(struct cfs_shard *s, struct shard_op *op, uint64_t ino);

/* ---- read.c, open.c and residence.c ---- */

/* False if the read has to wait, and so needs a request object. */
bool read_at_once(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
stage_fn read_try, getattr_ask, seek_begin, seek_part, open_begin, open_try;
/* Completes the reply to an OPEN or EXTENTS in s->out. */
void patch_open(struct cfs_shard *s, struct shard_sess *sess);
/* Marks the extents in a successful reply to EXTENTS, if the request asks where they are. */
void cfs_shard_mark_residence(struct cfs_meta *meta, const void *request, void *reply);

/* ---- lockwait.c ---- */

stage_fn lock_start, getlk_try;
serve_fn lock_cancel;
bool getlk_may_wait(struct cfs_shard *s, const struct shard_sess *sess, const struct cfs_msg *msg);
/* Whether a LOCK that the state has found in conflict waits once more. It has used no slot. */
bool lock_waits_again(const struct shard_op *op, uint32_t status);
/* A LOCK with a list has been applied. */
void lock_told(struct cfs_shard *s, const struct shard_op *op);
/* Wakes the requests for locks on @ino, or with 0 all. */
void lock_recheck(struct cfs_shard *s, uint64_t ino);
/* Notes the sessions whose locks were in the way. */
void lock_refused(struct cfs_shard *s, const struct shard_op *op);
/* True if another session has a lock on @ino, or its lock lease. */
bool lock_has_rival(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino);
/* True if a LOCK waits for one of the session's locks. */
bool lock_awaited(struct cfs_shard *s, const struct shard_sess *sess);

/* ---- delegate.c, range_request.c, atime.c and outcome.c ---- */

stage_fn delegate_try, range_try;
serve_fn atime_request, outcome_request;
/* Whether another session's delegation covers @ino. */
bool delegate_is_foreign(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino);
enum verdict delegate_recall(struct cfs_shard *s, struct shard_op *op, uint64_t ino);
enum verdict delegate_recall_footprint(struct cfs_shard *s, struct shard_op *op,
				       const struct cfs_footprint *fp);
/* For INTENTS. Returns 0, ESTALE or CFS_E_GRACE. */
uint32_t delegate_admit(struct cfs_shard *s, const struct shard_op *op);
void delegate_applied(struct cfs_shard *s, struct shard_op *op, uint32_t n_applied);
/* For CFS_RECLAIM_RANGES. The session then holds the whole file, beside others that reclaim it. */
bool range_reclaim(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, bool trusted);
/* Whether an OPEN with these CFS_OPEN_ @flags is an access. */
bool atime_counts_open(const struct shard_conn *c, enum cfs_lease_mode want, uint32_t flags);
/* Lets such an OPEN wait until the file's access time is recent. */
enum verdict atime_await(struct cfs_shard *s, struct shard_op *op, const struct cfs_attr *attr);
effect_fn atime_record_applied;

/* ---- answer.c ---- */

serve_fn break_answer;
/* Ends a recall as if its silent session had answered that the files are open. */
void break_presume(struct cfs_shard *s, struct shard_brk *b);
/* The recall's request goes on without the answer. */
void break_release_op(struct cfs_shard *s, struct shard_brk *b);
void break_drop_session(struct cfs_shard *s, struct shard_sess *sess);

/* ---- lifetime.c ---- */

serve_fn sess_heartbeat, sess_reclaim, sess_lease_return;
void sess_bind(struct cfs_shard *s, struct shard_sess *sess, struct shard_conn *c);
void sess_drop(struct cfs_shard *s, struct shard_sess *sess);
int sess_load_all(struct cfs_shard *s);
void sess_drop_all(struct cfs_shard *s);
bool sess_overdue(const struct cfs_shard *s, const struct shard_conn *c);
/* Logs the end of a session whose lease has run out. @why completes "it ...". */
void sess_fence(struct cfs_shard *s, struct shard_sess *sess, const char *why);
void sess_sweep(struct cfs_shard *s);
void sess_held_up(struct cfs_shard *s, uint64_t ns);
/* Closes the expired sessions that hold nothing. True while that is under way. */
bool sess_retire(struct cfs_shard *s);
/* Takes a cfs_idle_req, in any state of the shard. False if @msg is something else. */
bool sess_idle_report(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
/* The same for a cfs_stall_req. */
bool sess_stall_report(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);

/* ---- succession.c (docs/internals/silence.md) ---- */

/* For the keeper that the end of a session has made. Return: 0 or -ENOMEM. */
int keeper_add(struct cfs_shard *s, const struct shard_sess *ended, uint64_t id);
void keeper_start(struct cfs_shard *s, struct shard_sess *sess, uint64_t age_ns);
bool keeper_is_done(struct cfs_shard *s, const struct shard_sess *sess);
/* False once others may take the proxy locks of a session whose lease has run out. */
bool proxy_locks_are_held(const struct cfs_shard *s, const struct shard_sess *sess);
/* Notes what a LOCK shows about the predecessors of its session. */
/* The silent sessions of @heir's name no longer keep their dirty files from others. */
void gateway_supersede(struct cfs_shard *s, const struct shard_sess *heir);
void proxy_lock_requested(struct cfs_shard *s, struct shard_sess *sess,
			  const struct cfs_lock_req *req);
/* True if the session is one of the writer of @dir, and must give way to another writer. */
bool writer_has_lapsed(struct cfs_shard *s, const struct shard_sess *sess, uint64_t dir);

/* ---- silence.c and revoke.c (docs/internals/silence.md) ---- */

serve_fn silence_resume;
/* For a session that a new leader finds in the state. Return: 0 or -errno. */
int silence_load(struct cfs_shard *s, struct shard_sess *sess);
/* For a new session. @c has asked for it, and may be NULL. */
void silence_opened(struct cfs_shard *s, struct shard_sess *sess, const struct shard_conn *c);
void silence_begin(struct cfs_shard *s, struct shard_sess *sess);
/* At each tick, for a silent session. True if lock requests should try again. */
bool silence_sweep(struct cfs_shard *s, struct shard_sess *sess);
/* The client could not reach the leader until now, so its wait for silent holders of locks restarts. */
void silence_was_absent(const struct cfs_shard *s, struct shard_sess *sess);
/* True once when that wait has ended, if the session has requests that may now take locks. */
bool silence_ends_wait(const struct cfs_shard *s, struct shard_sess *sess);
/* The status with which the session's silence refuses a request, or 0. */
uint32_t silence_admit(struct cfs_shard *s, struct shard_conn *c, uint16_t opcode);
/* A heartbeat is being answered. */
void silence_heartbeat(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
/* Takes a CFS_RESUME_LATER, in any state of the shard. False: @msg is something else. */
bool silence_leaving(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
/* The peer has closed or reset the connection. */
void silence_hung_up(struct cfs_shard *s, const struct shard_conn *c);
/* A CFS_LOG_STANDING or CFS_LOG_REVOKE has been applied. */
void silence_applied(struct cfs_shard *s, const struct shard_op *op);
/* Answers recalls in the place of silent sessions, as far as they yield. */
void revoke_due(struct cfs_shard *s);
/* True if the holders' locks on @ino are being revoked. The lock queue is woken afterwards. */
bool revoke_locks(struct cfs_shard *s, const struct shard_op *op,
		  const struct cfs_lock_holder *holders, unsigned n);
/* Records events for the files that an evicted session may have left dirty. */
void revoke_report_eviction(struct cfs_shard *s, struct shard_sess *sess);
/* Records how many such files no event has named. */
void revoke_report_rest(struct cfs_shard *s, struct shard_sess *sess);

#endif
