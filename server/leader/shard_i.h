/* SPDX-License-Identifier: MIT */
/*
 * shard_i.h - what the files of the shard leader share; private to server/leader/shard*.c,
 * batch.c and lockwait.c. One thread. The way of a request:
 *
 *   shard.c          events in (messages, connections, log, timer); decides who handles them
 *   shard_session.c  sessions, slots, deadlines, fencing, reclaim
 *   shard_silence.h  sessions that outlast an outage
 *   shard_keys.c     keys of the requests in progress: who waits for whom
 *   shard_break.c    recalls: which session must forget what, its answer, ASK
 *   shard_op.c       a mutating request from footprint to log
 *   shard_grant.c    leases and CFS_V_ bits of replies
 *   shard_share.h    each session's share of the lease table
 *   shard_read.c     reads, OPEN, GETATTR that asks
 *   shard_space.c    space grants, and which requests are refused for lack of space
 *   shard_commit.c   the items of a COMMIT
 *   shard_delegate.c directory delegations
 *   shard_atime.c    access times
 *   shard_range.h    range leases
 *   shard_access.h   authorisation
 *   shard_volume.h   barriers, quotas and background work
 *   shard_junction.h volumes on other shards
 *   lockwait.c       blocking locks
 *   batch.c          log entries
 *
 * Whatever may start a request again (keys released, a recall answered, a lock freed) only puts it on
 * the run list; shard_run() empties that at the end of every event. So no function here is re-entered.
 */
#ifndef CFS_SERVER_SHARD_SHARD_I_H
#define CFS_SERVER_SHARD_SHARD_I_H

#include "base/log.h"
#include "rpc/codec.h"
#include "server/leader/budget.h"
#include "server/leader/lease.h"
#include "server/meta/level.h"
#include "server/leader/shard_silence.h"
#include "server/meta/ops.h"
#include "server/leader/shard.h"
#include "server/leader/shard_trash.h"
#include "tls/rights.h"

/* bounds */
#define SHARD_OPS_MAX	     65536u	    /* requests in progress */
#define SHARD_OP_BYTES_MAX   (256u << 20)   /* bodies that they keep */
#define SHARD_BRKS_MAX	     (256u << 10)   /* recalls not answered: about 100 MiB */
#define SHARD_INFLIGHT_MAX   4u		    /* entries proposed and not applied */
#define SHARD_PIPELINE_MIN   16u	    /* requests that make an entry worth proposing behind another one */
#define SHARD_DEAD_BATCH     1024u	    /* dead objects of one round */
#define SHARD_DEAD_EVERY_MS  2000u
#define SHARD_PURGE_EVERY_MS 25u	    /* steps of CFS_LOG_PURGE */
#define SHARD_HELD_UP_MS     1000u		    /* a tick that comes so late: nothing ran here meanwhile */
#define SHARD_DEAD_RETRY_MS  30000u	    /* a round not reported by then is not waited for; what is still dead is tried again */
#define SHARD_SPACE_EVERY_MS 1000u	    /* between looks at the targets' space */
#define SHARD_SPACE_TIGHT_MS 20u	    /* while it is short: a drive writes much in a second */
#define SHARD_ROOM_WAIT_MS   10000u	    /* requests are held for room that is about to come back */
#define SHARD_DEAD_TIGHT_MS  250u	    /* between rounds while space is short */
#define SHARD_EVICTION_BUCKETS 4096u
#define SHARD_LEASE_LIVES    6u		    /* lease times for which COMMITs keep a recall alive, and after which
					     * a silent session is fenced though nobody waits for it */
#define SHARD_RECALL_LIVES   60u	    /* lease times for which a client with CFS_HELLO_ANSWERS may work on a recall */
#define SHARD_GRACE_LIVES    3u		    /* lease times for which returning sessions can prolong the grace period */
#define SHARD_ASKS_MAX	     3u		    /* holders that one GETATTR asks, when the lease moves on each time */
#define SHARD_OP_INLINE	     448u	    /* body bytes kept in the request itself */
#define SHARD_OP_KEYS	     8u		    /* keys kept in the request itself */
#define SHARD_LOCK_CHAIN_MAX 1024u	    /* owners looked at in search of a deadlock */
#define SHARD_LOCK_BLOCKERS  16u	    /* of each of them: how many that it waits for */

enum shard_op_state {
	OP_RUN,	     /* on the run list, or being worked on */
	OP_KEYS,     /* waits for a key */
	OP_BREAK,    /* waits for answers of other sessions; holds its keys */
	OP_OPENQ,    /* OPEN: waits for its turn on the inode */
	OP_LOCKWAIT, /* LOCK: waits for a lock to be released; GETLK too: for a lock lease to be returned */
	OP_PEER,     /* waits for another shard; holds no key */
	OP_PAUSED,   /* waits for a cut, or for the recall of range leases */
	OP_READY,    /* waits for room in a batch */
	OP_SEEK,     /* goes on when others have had their turn: op_yield() */
	OP_LOG,	     /* in a batch, proposed or about to be */
};

struct shard_conn {
	struct cfs_hnode node;
	struct cfs_list link;	   /* in shard.conn_list */
	struct cfs_list sess_link; /* in sess.conns */
	struct cfs_list ops;	   /* op.conn_link: requests to be answered here */
	struct cfs_conn *conn;
	struct shard_sess *sess; /* NULL: unknown (yet) */
	uint64_t session;
	uint32_t role;
	uint16_t version;
	bool knows_volumes;	   /* CFS_HELLO_VOLUMES */
	bool follows_junctions;	   /* CFS_HELLO_SHARDS */
	bool follows_large_map;	   /* CFS_HELLO_LARGE_MAP */
	bool collects;		   /* CFS_HELLO_COLLECTS */
	bool short_lease;	   /* CFS_HELLO_SHORT_LEASE */
	bool busy;		   /* its last cfs_idle_req */
	bool answers;		   /* CFS_HELLO_ANSWERS */
	bool resumes;		   /* CFS_HELLO_RESUMES */
	bool reports_atimes;	   /* CFS_HELLO_ATIMES */
	bool renewed;		   /* a heartbeat has been answered here */
	bool leaving;		   /* CFS_RESUME_LATER */
	bool outdated;		   /* from before its session resumed: its next request closes it */
};

struct shard_shortage {	   /* of a quota, for which a session's requests are repeated */
	uint64_t limit;	   /* its hash; 0: none */
	uint64_t since_ns, last_ns;
};

struct shard_slot {
	struct shard_op *op; /* in progress */
	uint64_t seq;	     /* of the last reply, if this leader knows it; else 0 */
};

struct shard_sess {
	struct cfs_hnode node;
	struct cfs_list link; /* in shard.sess_list, in order of age */
	struct cfs_lease_owner leases;
	uint64_t id;
	uint64_t deadline_ns;	/* boot time at which its leases end */
	struct cfs_list conns, ops;
	struct cfs_list brks;	/* brk.sess_link: recalls and questions it has not answered */
	struct cfs_list ranges;	/* shard_range.c */
	struct shard_conn *cb;	/* its CALLBACK connection, or NULL */
	struct shard_brk *brk;	/* being built for it (shard_break.c), else NULL */
	uint32_t data_breaks;	/* of brks: those that make it flush */
	uint32_t shedding;	/* leases in those with CFS_BRK_SHED */
	uint64_t shed_after_ns;	/* the last attempt has freed none */
	uint64_t delayed_ns;	/* since when its opens wait for that; 0: they do not */
	uint32_t n_ops, n_conns;
	uint32_t n_slots;
	uint64_t granted;	/* bytes of its space grant */
	struct cfs_patience space_wait;
	uint64_t stalled_ns; /* when it last reported a wait for targets (wire_stall.h) */
	uint64_t tier_wait_ns; /* since when that wait has been for the S3 tier */
	struct shard_shortage shortage;
	struct shard_credits *credits;	/* shard_quota.c; NULL before the first */
	uint64_t credits_trim_tag;	/* of the CB_ASK that ends them, or 0 */
	int64_t credit_balance;		/* units granted, less the inodes that its intents made under limits */
	bool knows_volumes;	/* as its connections say */
	uint64_t lease_ns;	/* the longest that a heartbeat has asked for since it was idle; 0 before the first */
	bool follows_junctions;	/* likewise */
	bool follows_large_map;	/* likewise */
	bool was_busy;		/* wire_idle.h: it may have open files that have no name */
	bool reclaimed;
	bool follows_moves;	/* see cfs_shard_has_legacy_writer() */
	bool leases_known;	/* it did not miss this leader's grace period */
	bool lock_refused;	/* since its last heartbeat: somebody was, because of one of its locks */
	bool evicting;		/* by the administrator: its heartbeats are not answered */
	bool fencing;		/* the entry that closes it is on its way: nothing is renewed any more */
	struct shard_silence silence;
	char *name;
	struct cfs_rights rights; /* known once a connection is bound */
	struct shard_slot slots[];
};

struct shard_key {
	struct cfs_hnode node;
	uint64_t ino, name_hash;
	struct cfs_list holders; /* opkey.link */
	struct cfs_list waiters; /* op.wait_link, oldest request first */
	uint32_t n_exclusive;	 /* of holders */
};

struct shard_opkey {
	struct cfs_list link;
	struct shard_key *key;
	struct shard_op *op;
	bool exclusive;
};

struct shard_op {
	struct cfs_list sess_link, conn_link;
	struct cfs_list wait_link; /* in the list that its state names */
	struct shard_sess *sess;   /* NULL: none (SESSION_OPEN, the leader's own records), or gone */
	struct shard_conn *conn;   /* NULL: nobody to answer */
	struct cfs_msg_hdr hdr;	   /* of the request; what the reply repeats */
	uint64_t order;		   /* arrival */
	const void *body;
	void *owned;		   /* body, when it is a heap copy */
	uint32_t len;
	uint32_t slot;
	uint32_t status;	   /* with opcode CFS_LOG_FAIL: the answer */
	uint16_t opcode;	   /* of its log record */
	uint8_t state;
	bool mutates;
	bool takes_dir; /* UNLINK, RENAME: the name of a directory */
	bool restarts; /* it waits for a delegation, holds no key, and begins again afterwards */
	bool answered; /* its recalls are; it holds its keys */
	bool recalled; /* OPEN: has taken the attributes out of directory leases: of all but its own session, or */
	bool recalled_own; /* of that too */
	bool keep;     /* OPEN: CFS_OPEN_KEEP */
	bool through;  /* OPEN: CFS_OPEN_THROUGH */
	bool mapped;   /* OPEN: CFS_OPEN_MAPPED */
	bool tests_locks; /* OPEN: CFS_OPEN_TEST_LOCKS */
	uint64_t since_ns; /* OPEN: when it came */
	bool contended; /* OPEN: it will be told to write through */
	uint64_t reserving; /* FALLOCATE: its part of shard_space.reserving */
	/* shard_volume.h */
	struct shard_barrier *barrier;
	struct cfs_list move_link; /* in shard.moves */
	struct shard_hold *holds;
	bool admitted; /* by its quotas */
	uint8_t lane;  /* of the leader's background work, plus one; its outcome is in `status` */
	/* shard_junction.h */
	struct shard_intent *intent;
	uint32_t peer_status; /* why its intent has failed */
	bool stays_local;     /* its new volume is placed on this shard */
	/* keys */
	bool wait_excl;
	uint64_t wait_ino, wait_hash; /* the key it waits for, or waited for last */
	uint32_t n_keys;
	struct shard_opkey *keys; /* ikeys or heap */
	struct shard_opkey ikeys[SHARD_OP_KEYS];
	/* recalls */
	uint32_t pending;
	struct cfs_list brks; /* brk.op_link */
	struct cfs_list presume_link; /* in shard.presuming */
	uint64_t victim;
	uint64_t *holders;    /* sessions that keep the victim open */
	uint16_t n_holders, cap_holders;
	bool victim_dir;
	bool recalls_own;     /* cfs_footprint.recalls_own */
	bool collected;	      /* RENAME: it has sent its CFS_BRK_COLLECT */
	bool unstored;	      /* a holder could not store its dirty data */
	bool has_writer;      /* a CFS_BRK_WRITERS has found one */
	enum cfs_fp_reach reach;
	/* OPEN, GETATTR, LOCK */
	struct shard_inoq *q; /* OPEN: its queue, whatever else it waits for; LOCK: while it waits */
	struct cfs_list q_link;
	uint64_t ino;	      /* FENCE: session */
	uint64_t asked; /* GETATTR: the session that was; SEEK: where it began */
	uint8_t want;
	uint8_t asks;
	uint8_t inl[SHARD_OP_INLINE];
};

/* one CB_BREAK or CB_ASK to one session */
struct shard_brk {
	struct cfs_hnode node; /* by tag */
	struct cfs_list sess_link, op_link;
	struct shard_sess *sess;
	struct shard_op *op; /* NULL: who asked does not wait any more */
	uint64_t tag;
	uint64_t sent_ns;
	uint64_t stale_ns; /* unanswered beyond this, heartbeats renew nothing */
	bool sent;	   /* on the present callback connection */
	bool data;	   /* its holder may flush before it answers */
	bool trim;	   /* an ASK for an allowance: no request has it, but some are waiting */
	bool ranges;	   /* CFS_BRK_RANGES: likewise */
	bool shed;	   /* its items have CFS_BRK_SHED */
	bool slow;	   /* it has been logged as that */
	uint64_t ask_ino;  /* not 0: an ASK */
	uint32_t n;
	uint32_t cur; /* while it is built: footprint item of the last one */
	uint32_t names_len;
	char *names;
	struct cfs_break_item items[CFS_BREAK_MAX]; /* as on the wire */
};

/* one inode on which OPENs, or LOCKs, queue */
struct shard_inoq {
	struct cfs_hnode node;
	uint64_t ino;
	struct cfs_list ops; /* op.q_link, oldest first */
};

struct shard_entry { /* a log entry on its way */
	struct cfs_time time; /* names it: no two entries of a leader have the same */
	unsigned n;
	struct shard_op *ops[CFS_LOG_BATCH_MAX];
};

/* shard_space.c; amounts are bytes */
struct shard_space {
	struct cfs_budget budget;
	uint64_t wanted, wanted_ns;	/* the largest recent request that found too little */
	uint64_t granted;	/* to all sessions */
	uint64_t reserving;	/* by FALLOCATEs that are admitted and not applied */
	uint64_t unseen;	/* committed, and perhaps still counted in space_free */
	uint64_t windows[2];	/* committed since window_ns, and in the window before */
	uint64_t window_ns;
	uint64_t recall_until_ns;
	uint64_t freed_ns;	/* when dead objects were last deleted */
	uint64_t state_ns;	/* when the next two and state_full were sampled */
	uint64_t state_limit, state_used;	/* the latter includes requests in progress */
	uint32_t replicas, n_up;	/* the latter counts targets */
	bool state_dir_full;
	uint64_t data_short_ns, state_short_ns; /* for how long a shortage has been seen */
	uint64_t short_epoch; /* of the leadership that counts these */
	uint64_t short_first_ns, short_last_ns; /* its first and last sample */
	bool remote;		/* other servers have targets, so space_free lags */
};

struct cfs_shard {
	struct cfs_shard_params p;
	uint64_t now_ns; /* boot time of the present event */
	bool leader;
	bool ready;	 /* our own first entry is applied: so is everything before it */
	bool grace;
	uint64_t epoch, prior_epoch;
	uint64_t grace_end_ns, grace_limit_ns;
	uint64_t n_absent;	/* sessions that are not `reclaimed` */
	uint64_t n_returned;	/* those that have become it since the last tick */
	uint64_t request_ns;	/* of a client's last read or logged change; 0: none */
	uint64_t evicted_writer_ns[SHARD_EVICTION_BUCKETS];	/* the last such time, by a hash of the volume; 0: never */
	uint64_t map_epoch;
	struct cfs_timer tick;
	uint64_t lease_ns, tick_ns;
	uint64_t tick_due_ns;

	struct cfs_htable conns, sessions, keys, brks, openqs, lockqs;
	struct cfs_list conn_list, sess_list;
	struct cfs_slab op_pool, key_pool;
	uint32_t data_breaks; /* of all sessions */
	struct cfs_leases leases;
	uint64_t share, share_until_ns, shedding;	/* shard_share.c; the last is of all sessions */
	struct cfs_htable range_files;	/* these three: shard_range.c */
	struct cfs_list range_list;
	uint64_t n_ranges;
	uint64_t next_order, next_tag;
	uint64_t op_bytes;
	uint64_t atime_bytes;	 /* the bodies of CFS_LOG_ATIMES in progress */
	struct cfs_list run;	 /* op.wait_link */
	struct cfs_list ready_q; /* op.wait_link */
	struct cfs_list seeks;	 /* op.wait_link */
	struct cfs_timer seek;	 /* for the first of them */

	struct cfs_list own_ops; /* op.sess_link: the leader's own */
	struct cfs_list barriers;
	struct cfs_list moves;	 /* op.move_link: admitted renames and links between directories */
	struct cfs_list paused;	 /* op.wait_link */
	struct cfs_list silent_due, doubted; /* sessions: see struct shard_silence */
	struct cfs_list presuming; /* removals that keep their victim for a silent session */
	struct shard_quota *quota;
	struct shard_jobs *jobs;
	struct shard_trash trash;
	struct shard_peers *peers; /* NULL unless it is ready */

	/* batch.c */
	enum cfs_level cluster_level; /* as far as an added shard has been told; else 0 */
	uint8_t *batch_buf;
	size_t batch_len;
	struct shard_entry batch;
	struct shard_entry inflight[SHARD_INFLIGHT_MAX]; /* a ring */
	unsigned inflight_head, n_inflight;
	uint64_t last_ns; /* time stamp of the newest entry seen */
	uint64_t proposed_ns; /* boot time of our last entry */
	uint64_t elapsed_base_ns, elapsed_boot_ns; /* the elapsed time at a boot time; 0: unknown */

	/* dead objects; rounds go on behind those that could not be deleted, and begin anew a while after the last one */
	bool dead_full; /* the last round was: more are waiting */
	uint64_t dead_from;	/* key */
	uint64_t dead_again_ns; /* 0: the end was not reached yet */
	bool purge_busy, index_busy;
	uint64_t dead_next_ns;
	struct cfs_dead dead[SHARD_DEAD_BATCH];

	/* space, asked for now and then */
	uint64_t space_ns, space_total, space_free, space_withheld;
	bool state_full;	/* requests that grow the state are refused */
	uint64_t wanted_ns;	/* when room was last missed while something was dead */
	struct shard_space space;

	struct cfs_lock_holder lock_chain[SHARD_LOCK_CHAIN_MAX];
	struct cfs_footprint fp;
	uint8_t *in;	 /* CFS_BODY_MAX: request as rewritten by access_admit() */
	uint8_t *out;	 /* CFS_BODY_MAX: reply being built */
	uint8_t *cb_out; /* CFS_BODY_MAX: callback being built */
	struct cfs_shard_stat st;
};

/* shard.c */
void shard_run(struct cfs_shard *s);
void shard_reply_hdr(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg_hdr *req, uint32_t status,
		     const void *body, uint32_t len);
/* with a copy of the body; NULL: too much is in progress, answered so */
struct shard_op *op_new(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg_hdr *hdr, const void *body);
void op_reply(struct cfs_shard *s, struct shard_op *op, uint32_t status, const void *body, uint32_t len);
void op_free(struct cfs_shard *s, struct shard_op *op); /* from whatever state */
/* answer without a trace, so that the client may repeat it as it was, and free */
void op_abort(struct cfs_shard *s, struct shard_op *op, uint32_t status);
void op_wake(struct cfs_shard *s, struct shard_op *op);	/* to the run list */
void op_unpark(struct cfs_shard *s, struct shard_op *op); /* it waits for nothing any more; state OP_RUN */
void op_drop_body(struct cfs_shard *s, struct shard_op *op);
void shard_dead_next(struct cfs_shard *s); /* a round of deletions is over: when the next one begins */
int shard_ready(struct cfs_shard *s); /* our first entry is applied. 0 or -errno */
struct shard_inoq *inoq_find(const struct cfs_htable *t, uint64_t ino);
int inoq_join(struct cfs_htable *t, struct shard_op *op, uint64_t ino); /* in order of arrival; 0 or -ENOMEM */
void inoq_leave(struct cfs_htable *t, struct shard_op *op);
void shard_space(struct cfs_shard *s); /* refreshes space_total, space_free */
/* time to give back what is dead at once: who still reads it finds it gone and asks for the extents again */
static inline bool shard_space_tight(const struct cfs_shard *s)
{
	bool wanted = s->wanted_ns && s->now_ns - s->wanted_ns < SHARD_ROOM_WAIT_MS * CFS_NSEC_PER_MSEC;

	return s->p.space && (wanted || s->space_free < s->space_total / 4 + cfs_meta_reserved(s->p.meta));
}

/* kept from users: what is removed needs some, too. Checkpoints have room of their own: cfs_store_keep_room() */
static inline uint64_t shard_space_kept(const struct cfs_shard *s)
{
	return cfs_min(s->space_total / 64, 256 * CFS_MIB);
}

/* shard_space.c */
uint64_t space_pool(const struct cfs_shard *s);
void space_sample_state(struct cfs_shard *s); /* refreshes state_full */
uint64_t space_pool_of(const struct cfs_shard *s, uint64_t free_bytes);
/* shard_shortage.c: whether a shortage justifies what cannot be undone. After shard_space(). */
bool space_lacks_for_good(struct cfs_shard *s);
bool state_lacks_for_good(struct cfs_shard *s);
/* The bytes that end a shortage of another cause than stored data; UINT64_MAX if that is it. */
uint64_t space_to_relieve(const struct cfs_shard *s);
void shortage_sampled(struct cfs_shard *s);

void space_sampled(struct cfs_shard *s); /* space_free was refreshed */
void space_set_grant(struct cfs_shard *s, struct shard_sess *sess, uint64_t bytes);
struct cfs_grant_rep space_grant(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_grant_req *req);
uint32_t space_admit(struct cfs_shard *s, struct shard_op *op); /* 0, ENOSPC, or CFS_E_GRACE: repeat it */
void space_committed(struct cfs_shard *s, const struct shard_op *op);
void space_op_done(struct cfs_shard *s, struct shard_op *op);

/* shard_atime.c */
bool atime_is_recorded(const struct cfs_shard *s, const struct shard_conn *c);
void atime_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);

/* shard_commit.c */
struct shard_commit {
	struct cfs_cursor cur;
	uint32_t left;
	struct cfs_commit_item item;
	uint32_t len, at; /* of the body; where the item is in it */
	const uint8_t *extents; /* unaligned */
	struct cfs_commit_writeback writeback;
};
void commit_first(struct shard_commit *c, const struct shard_op *op);
void commit_first_of(struct shard_commit *c, const uint8_t *body, uint32_t len);
bool commit_next(struct shard_commit *c); /* false: the end, or a malformed body */
/* would this write-back overwrite what others wrote after its lease had lapsed in a failover? */
bool commit_is_stale(struct cfs_shard *s, const struct shard_op *op);

/* shard_delegate.c. The bool functions return true if the request now waits for a recall, or was refused */
void delegate_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
bool delegate_recall(struct cfs_shard *s, struct shard_op *op, uint64_t ino);
bool delegate_recall_footprint(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp);
bool delegate_delay_read(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg, uint64_t ino);
void delegate_resume_read(struct cfs_shard *s, struct shard_op *op);
uint32_t delegate_admit(struct cfs_shard *s, const struct shard_op *op); /* of INTENTS: 0, ESTALE or CFS_E_GRACE */
void delegate_applied(struct cfs_shard *s, struct shard_op *op, uint32_t n_applied);

/* shard_session.c */
struct shard_sess *sess_find(struct cfs_shard *s, uint64_t id);
int sess_add(struct cfs_shard *s, uint64_t id, uint32_t slots, const char *name, size_t name_len,
	     struct shard_sess **ret_sess);
void sess_drop(struct cfs_shard *s, struct shard_sess *sess);
int sess_load_all(struct cfs_shard *s);
void sess_drop_all(struct cfs_shard *s);
void sess_bind(struct cfs_shard *s, struct shard_sess *sess, struct shard_conn *c);
void sess_unbind(struct shard_conn *c);
void sess_note_reclaimed(struct cfs_shard *s, struct shard_sess *sess);
bool sess_overdue(const struct cfs_shard *s, const struct shard_conn *c);
void sess_sweep(struct cfs_shard *s);
void sess_held_up(struct cfs_shard *s, uint64_t ns);
void sess_end_grace_if_complete(struct cfs_shard *s);
/* Takes a cfs_idle_req, in any state of the shard. False: @msg is something else. */
bool sess_idle_report(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
/* The same for a struct cfs_stall_req. */
bool sess_stall_report(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void sess_heartbeat(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void sess_reclaim(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void sess_lease_return(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);

/* shard_keys.c */
int keys_acquire(struct cfs_shard *s, struct shard_op *op, const struct cfs_fp_key *keys, unsigned n);
void keys_release(struct cfs_shard *s, struct shard_op *op);
void keys_wait(struct cfs_shard *s, struct shard_op *op, uint64_t ino, uint64_t name_hash, bool exclusive);
void keys_unwait(struct cfs_shard *s, struct shard_op *op);
void keys_kick(struct cfs_shard *s, uint64_t ino, uint64_t name_hash);
bool keys_busy(struct cfs_shard *s, uint64_t ino, uint64_t name_hash, const struct shard_op *except);
bool keys_busy_beyond_commits(struct cfs_shard *s, uint64_t ino);
bool keys_foreign(struct cfs_shard *s, uint64_t ino, const struct shard_sess *sess);

/* shard_break.c */
int break_footprint(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp);
int break_item(struct cfs_shard *s, struct shard_op *op, unsigned i, const struct cfs_fp_break *b);
void break_send_built(struct cfs_shard *s, struct shard_op *op);
/* adds an item for each holder that collects, as break_item() does; DATA leaves the shared lease */
int break_collectors(struct cfs_shard *s, struct shard_op *op, unsigned i, struct cfs_lease_obj *obj, uint32_t flags);
/* have `to` tell its locks on an inode, and return its lock lease */
int break_locks(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to, uint64_t ino);
int break_delegation(struct cfs_shard *s, struct shard_op *op, struct cfs_lease *l);
int break_ranges(struct cfs_shard *s, struct shard_sess *to, uint64_t ino);
/* ends the other sessions' leases on a directory that have not fetched its attributes since a storm; no request waits */
void break_idle_holders(struct cfs_shard *s, const struct shard_sess *sess, struct cfs_lease_obj *dir);
/* ends up to CFS_BREAK_MAX leases of `to`, for which no request waits */
int break_shed(struct cfs_shard *s, struct shard_sess *to, struct cfs_lease *const *leases, unsigned n);
int ask_send(struct cfs_shard *s, struct shard_op *op, struct shard_sess *to, uint64_t ino);
uint64_t trim_send(struct cfs_shard *s, struct shard_sess *to, uint64_t ino); /* its tag, or 0 */
void break_answer(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
/* Ends a recall as if its silent session had answered that the files are open. */
void break_presume(struct cfs_shard *s, struct shard_brk *b);
/* Its request goes on without the answer. */
void break_release_op(struct cfs_shard *s, struct shard_brk *b);
bool break_is_awaited(const struct cfs_shard *s, const struct shard_brk *b);
void break_resend(struct cfs_shard *s, struct shard_sess *sess, bool all);
void break_drop_session(struct cfs_shard *s, struct shard_sess *sess);
void break_drop_op(struct cfs_shard *s, struct shard_op *op);
void break_alive(struct cfs_shard *s, struct shard_sess *sess);
int op_add_holder(struct shard_op *op, uint64_t session);

/* shard_op.c */
/* refusal: if not 0, the answer unless the request is a repetition */
void op_mutation(struct cfs_shard *s, struct shard_conn *c, struct cfs_msg *msg, uint32_t refusal);
void op_outcome(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void op_start(struct cfs_shard *s, struct shard_op *op);
void op_log(struct cfs_shard *s, struct shard_op *op);
void op_fail(struct cfs_shard *s, struct shard_op *op, uint32_t status);
void op_answered(struct cfs_shard *s, struct shard_op *op); /* its recalls are */
/* its record is; frees it. 0 or -errno: this replica cannot go on */
int op_applied(struct cfs_shard *s, struct shard_op *op, uint32_t status, const void *body, uint32_t len);
/* a record of the leader's own; body is copied. 0 or -ENOMEM */
int op_internal(struct cfs_shard *s, uint16_t opcode, uint64_t session, const void *body, uint32_t len);
/* the same, not yet started; NULL: no memory */
struct shard_op *op_own(struct cfs_shard *s, uint16_t opcode, const void *body, uint32_t len);

/* shard_grant.c */
/* parts: enum cfs_dir_part */
bool grant_dir(struct cfs_shard *s, struct shard_sess *sess, uint64_t dir, unsigned parts);
/* the part to which an entry of this type belongs */
unsigned entry_part(cfs_le32 mode);
uint32_t grant_attr(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_attr *attr, bool may_grant,
		    const struct shard_op *except);
uint32_t grant_name(struct cfs_shard *s, struct shard_sess *sess, uint64_t dir, const void *name, size_t len,
		    unsigned parts, const struct shard_op *except);
uint32_t lease_held(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino);
bool lease_share(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, const struct shard_op *except);
/* fill in valid and lease of a mutation's reply, which is in `body` and may be changed */
void grant_reply(struct cfs_shard *s, struct shard_op *op, bool replay, uint32_t status, void *body, uint32_t len);
/* Appends the directories' attributes to a RENAME's reply, if they are granted. Returns its length. */
uint32_t grant_rename_dirs(struct cfs_shard *s, struct shard_op *op, struct cfs_rename_rep *rep);
uint32_t lease_gone(struct cfs_shard *s, struct shard_op *op, uint64_t ino);

/* shard_read.c */
void read_op(struct cfs_shard *s, struct shard_conn *c, struct cfs_msg *msg);
void op_yield(struct cfs_shard *s, struct shard_op *op); /* a SEEK, READDIR or mutation goes on in a later turn */
void seek_next(struct cfs_timer *timer);
void open_try(struct cfs_shard *s, struct shard_op *op);
bool open_queued(struct cfs_shard *s, uint64_t ino);
void open_kick(struct cfs_shard *s, uint64_t ino);
void ask_answered(struct cfs_shard *s, struct shard_op *op, const struct cfs_ask_rep *rep);

/* lockwait.c */
void lock_start(struct cfs_shard *s, struct shard_op *op);
void lock_told(struct cfs_shard *s, const struct shard_op *op); /* a LOCK with a list is applied */
/* another session's lease is in the way of a GETLK: it waits, and is answered. Then, and when it is woken: try */
bool getlk_start(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void getlk_try(struct cfs_shard *s, struct shard_op *op);
void lock_cancel(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
void lock_recheck(struct cfs_shard *s, uint64_t ino); /* 0: all */
void lock_refused(struct cfs_shard *s, const struct shard_op *op); /* note whose locks were in the way */
/* True if another session has a lock on @ino, or its lock lease. */
bool lock_has_rival(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino);
bool lock_awaited(struct cfs_shard *s, const struct shard_sess *sess); /* does a LOCK wait for one of its locks? */

/* batch.c */
enum cfs_level batch_level(const struct cfs_shard *s); /* of the next entry */
bool batch_add(struct cfs_shard *s, struct shard_op *op);
/* the elapsed time (meta/elapsed.h) now, which no later entry of this leader is below; 0 below level 3 */
uint64_t batch_elapsed_ns(struct cfs_shard *s);
void batch_kick(struct cfs_shard *s);
int batch_apply(struct cfs_shard *s, uint64_t index, const void *entry, size_t len);
void batch_drop(struct cfs_shard *s); /* answers NOTLEADER to all of them */

#endif
