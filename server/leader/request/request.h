/* SPDX-License-Identifier: MIT */
/*
 * request.h - a request in progress, and what it can wait for: keys, queues and the log.
 *
 * pipeline.c assigns a request's stage and frees it. Other files can only let it wait, wake it, or
 * impose a verdict, which the pipeline carries out before the event ends. So no stage is re-entered,
 * and no request disappears under its caller.
 */
#ifndef CFS_SERVER_LEADER_REQUEST_REQUEST_H
#define CFS_SERVER_LEADER_REQUEST_REQUEST_H

#include "server/leader/shard_i.h"

#define SHARD_OP_INLINE 448u /* body bytes in the request itself */
#define SHARD_OP_KEYS 8u /* keys in the request itself */

/* A request passes some of these, in this order. pipeline.c describes them. */
enum stage {
	STAGE_NEW,
	STAGE_FORGET,
	STAGE_PLAN,
	STAGE_FLUSH,
	STAGE_KEYS,
	STAGE_RECALL,
	STAGE_CUT,
	STAGE_ADMIT,
	STAGE_LOCK,
	STAGE_LOG,
	STAGE_REPLY,
	STAGE_READ,
	STAGE_ASK,
	STAGE_SEEK,
	STAGE_TEST_LOCK,
	STAGE_OPEN,
	STAGE_DELEGATE,
	STAGE_RANGE,
	STAGES
};

/* The result of a stage, or of a part of one. */
enum verdict {
	VERDICT_NEXT, /* It is 0, so that ?: chains the parts of a stage. */
	VERDICT_WAIT, /* from request_park() */
	VERDICT_FAIL, /* from request_fail(); the error is logged, and uses up the slot */
	VERDICT_RETRY, /* Nothing is logged, and the client repeats the request. */
	VERDICT_RESTART, /* It has lost its keys, and is planned again. */
	VERDICT_DONE, /* It has been answered. */
};

struct shard_key {
	struct cfs_hnode node;
	uint64_t ino, name_hash;
	struct cfs_list holders; /* shard_opkey.link */
	struct cfs_list waiters; /* shard_op.wait_link, oldest request first */
	uint32_t n_exclusive; /* of the holders */
};

struct shard_opkey {
	struct cfs_list link;
	struct shard_key *key;
	struct shard_op *op;
	bool exclusive;
};

/* The OPENs of one file, or its lock requests that wait. */
struct shard_inoq {
	struct cfs_hnode node;
	uint64_t ino;
	struct cfs_list ops; /* shard_op.q_link, oldest first */
};

struct open_state {
	enum cfs_lease_mode want;
	bool keep, through, mapped, tests_locks; /* its CFS_OPEN_ flags */
	bool recalled; /* It has recalled the attributes from other sessions' directory leases. */
	bool recalled_own; /* It has done so for its own session too. */
	bool contended; /* It will be told to write through. */
	bool is_unlogged_access; /* It counts as an access, which no record has yet. */
};

struct getattr_state {
	uint64_t asked; /* the session that it has asked last */
	unsigned asks;
	struct cfs_ask_rep answer; /* zeros until that session answers */
};

/* lease/crowd.h */
struct crowd_state {
	uint64_t dir; /* in which it leads or follows, or 0 */
	unsigned parts; /* that it changes there, as enum cfs_dir_part */
	uint32_t n_recalls; /* that its followers wait for */
	struct cfs_list followers; /* shard_op.wait_link */
};

/* A COMMIT that has found no room under a quota, apart from the allowance of its range leases. */
struct commit_state {
	uint64_t spent_ino; /* 0 for any other COMMIT */
	uint64_t spent_bytes; /* until it is applied */
};

struct shard_op {
	enum stage stage;
	enum wait_reason wait;
	enum verdict imposed; /* by another event, in place of the stage's own */
	uint32_t status; /* the outcome, once it is known */
	struct cfs_list sess_link, conn_link;
	struct cfs_list wait_link; /* in the list that belongs to `wait`, or in a run list */
	struct shard_sess *sess; /* NULL for SESSION_OPEN and the leader's records, or once it ends */
	struct shard_conn *conn; /* NULL if nobody is to be answered */
	struct cfs_msg_hdr hdr; /* The reply repeats it. */
	uint64_t order; /* of arrival */
	uint64_t since_ns;
	const void *body;
	void *owned; /* the body, if it does not fit `inl` */
	uint32_t len;
	uint32_t slot;
	uint16_t opcode; /* of its log record */
	bool has_if_owner; /* A cfs_if_owner was cut off the body. */
	uint32_t if_owner;

	uint64_t wait_ino, wait_hash; /* the key that it waits for, or was woken for */
	bool wait_excl;
	uint32_t n_keys;
	struct shard_opkey *keys; /* `ikeys`, or on the heap */
	struct shard_opkey ikeys[SHARD_OP_KEYS];

	uint64_t ino; /* the file that it opens, locks or asks about */
	struct shard_inoq *q;
	struct cfs_list q_link;
	uint64_t mark_record; /* the CFS_LOG_MARKS for which it has waited, or 0 */

	struct cfs_list brks; /* shard_brk.op_link */
	uint32_t pending; /* so many of them are unanswered */
	struct crowd_state crowd;
	enum cfs_fp_reach reach;
	bool recalls_own; /* cfs_footprint.recalls_own */
	bool takes_dir; /* It removes or replaces the entry of a directory. */
	bool unstored; /* A holder could not store its dirty data. */
	bool has_writer; /* A CFS_BRK_WRITERS has found one. */

	uint64_t victim; /* the inode that loses its last entry */
	bool victim_dir;
	uint16_t n_holders, cap_holders;
	uint64_t *holders; /* the sessions that have the victim open */
	struct cfs_list presume_link; /* in cfs_shard.presuming */

	struct shard_barrier *barrier;
	struct cfs_list move_link; /* in cfs_shard.moves */
	struct shard_hold *holds; /* on quotas */
	uint8_t lane; /* of the leader's background work, plus one */

	struct shard_intent *intent;
	const uint8_t *decision; /* the head of a CFS_LOG_DECIDE that commits the intent, or NULL */
	uint32_t peer_status; /* why the intent has failed */
	bool inquiring; /* only the end of its inquiry may wake it */
	bool inquired; /* volume/inquiry_admit.c has judged it, with this result: */
	uint32_t inquiry_status;
	bool stays_local; /* Its new volume is placed on this shard. */

	union { /* by opcode */
		struct open_state open;
		struct getattr_state getattr;
		struct commit_state commit;
		uint64_t seek_start;
		uint64_t lock_wanted_ns; /* when it may send another CFS_BRK_WANTED, or 0 */
		uint64_t fallocate_bytes; /* its part of shard_space.reserving */
		bool rename_collected; /* It has sent its CFS_BRK_COLLECT. */
		uint64_t subject_session; /* of SESSION_CLOSE, and CFS_LOG_FENCE, STANDING and REVOKE */
		uint64_t peer_result; /* the reply to a CFS_LOG_ANCHOR or CFS_LOG_JUNCTION */
	};
	_Alignas(8) uint8_t inl[SHARD_OP_INLINE];
};

/* ---- request.c ---- */

/* Accepts NULL for @c. */
void shard_reply_hdr(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg_hdr *req,
		     uint32_t status, const void *body, uint32_t len);
/* Copies the body. NULL if too much is in progress; @c is then told to repeat the request. */
struct shard_op *request_new(struct cfs_shard *s, struct shard_conn *c,
			     const struct cfs_msg_hdr *hdr, const void *body);
/* The same for a record of the leader's own. */
struct shard_op *record_new(struct cfs_shard *s, uint16_t opcode, const void *body, uint32_t len);
/* Logs a record that needs no keys, ahead of the run list. Return: 0 or -ENOMEM. */
int record_log(struct cfs_shard *s, uint16_t opcode, uint64_t session, const void *body,
	       uint32_t len);
void request_drop_body(struct cfs_shard *s, struct shard_op *op);
/* Return: 0 or -ENOMEM. */
int request_add_holder(struct shard_op *op, uint64_t session);

/* A stage ends with one of these four. @list may be NULL; otherwise the request joins its end. */
enum verdict request_park(struct cfs_shard *s, struct shard_op *op, enum wait_reason reason,
			  struct cfs_list *list);
enum verdict request_yield(struct cfs_shard *s, struct shard_op *op);
enum verdict request_fail(struct shard_op *op, uint32_t status);
enum verdict request_answer(struct cfs_shard *s, struct shard_op *op, uint32_t status,
			    const void *body, uint32_t len);
/* 0 goes on, CFS_E_GRACE is a retry, and any other status a failure. */
enum verdict request_verdict(struct shard_op *op, uint32_t status);

/* Appends a request that does not wait to the run list, or to the list that runs before it. */
void request_schedule(struct cfs_shard *s, struct shard_op *op);
void request_expedite(struct cfs_shard *s, struct shard_op *op);
/* Ends its wait, and schedules it. It does nothing to a request that does not wait. */
void request_wake(struct cfs_shard *s, struct shard_op *op);
/* Ends its wait, and takes it off any run list. */
void request_unpark(struct cfs_shard *s, struct shard_op *op);
/* Wakes the request that has yielded first. */
void request_next_turn(struct cfs_shard *s);

/* Answers another event's request without a log record, so that its client may repeat it. */
void request_cancel(struct cfs_shard *s, struct shard_op *op, uint32_t status);
/* Makes such a request fail through the log. */
void request_refuse(struct cfs_shard *s, struct shard_op *op, uint32_t status);
/* Takes it out of its queues, keys, session and connection. It may be called again. */
void request_detach(struct cfs_shard *s, struct shard_op *op);

/* Its record is in the log, or can no longer be kept out of it. */
static inline bool request_is_logged(const struct shard_op *op)
{
	return op->stage == STAGE_LOG || op->stage == STAGE_REPLY;
}

/* ---- queue.c ---- */

struct shard_inoq *inoq_find(const struct cfs_htable *t, uint64_t ino);
/* Inserts it in the order of arrival. Return: 0 or -ENOMEM. */
int inoq_join(struct cfs_htable *t, struct shard_op *op, uint64_t ino);
void inoq_leave(struct cfs_htable *t, struct shard_op *op);
bool open_queued(struct cfs_shard *s, uint64_t ino);
/* Wakes the file's first OPEN, if that waits for its turn. */
void open_kick(struct cfs_shard *s, uint64_t ino);

/* ---- keys.c ---- */

int keys_acquire(struct cfs_shard *s, struct shard_op *op, const struct cfs_fp_key *keys,
		 unsigned n);
void keys_release(struct cfs_shard *s, struct shard_op *op);
enum verdict keys_wait(struct cfs_shard *s, struct shard_op *op, uint64_t ino, uint64_t name_hash,
		       bool exclusive);
void keys_unwait(struct cfs_shard *s, struct shard_op *op);
void keys_kick(struct cfs_shard *s, uint64_t ino, uint64_t name_hash);
bool keys_busy(struct cfs_shard *s, uint64_t ino, uint64_t name_hash,
	       const struct shard_op *except);
bool keys_busy_beyond_commits(struct cfs_shard *s, uint64_t ino);
bool keys_foreign(struct cfs_shard *s, uint64_t ino, const struct shard_sess *sess);
/* Up to @max requests that hold an inode's key, the latest first. Returns their number. */
unsigned keys_last_holders(struct cfs_shard *s, uint64_t ino, struct shard_op **ret, unsigned max);
/* Another request that holds the key for which @op waits, or NULL. */
const struct shard_op *keys_blocker(struct cfs_shard *s, const struct shard_op *op);

/* ---- commit.c ---- */

struct shard_commit {
	struct cfs_cursor cur;
	uint32_t left;
	struct cfs_commit_item item;
	uint32_t len, at; /* the length of the body, and the item's offset in it */
	const uint8_t *extents; /* unaligned */
	struct cfs_commit_writeback writeback;
};
void commit_first(struct shard_commit *c, const struct shard_op *op);
void commit_first_of(struct shard_commit *c, const uint8_t *body, uint32_t len);
/* False at the end, and for a malformed body. */
bool commit_next(struct shard_commit *c);

/* ---- batch.c ---- */

/* The elapsed time (meta/elapsed.h), which no later entry is below. 0 in a state below level 3. */
uint64_t batch_elapsed_ns(struct cfs_shard *s);
/* Adds the request to the next entry, or lets it wait for a later one. */
enum verdict batch_join(struct cfs_shard *s, struct shard_op *op);
/* Proposes the entries that are due. False if the log has another leader, or has failed. */
bool batch_kick(struct cfs_shard *s);
bool batch_is_map(const void *entry, size_t len);
/* The requests of a committed entry, or NULL if this leader has not proposed it. */
struct shard_entry *batch_find(struct cfs_shard *s, const void *entry, size_t len);
/* The entry has been applied. @own is the result of batch_find(). */
void batch_applied(struct cfs_shard *s, const void *entry, const struct shard_entry *own);
/* Cancels all their requests with CFS_E_NOTLEADER. */
void batch_drop(struct cfs_shard *s);

#endif
