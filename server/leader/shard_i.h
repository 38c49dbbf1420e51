/* SPDX-License-Identifier: MIT */
/*
 * shard_i.h - the state of a shard's leader, which all its folders share. One thread uses it.
 * docs/internals/architecture.md, "A request in the leader", describes the path of a request.
 */
#ifndef CFS_SERVER_SHARD_SHARD_I_H
#define CFS_SERVER_SHARD_SHARD_I_H

#include "base/limit.h"
#include "base/log.h"
#include "rpc/codec.h"
#include "server/leader/budget.h"
#include "server/leader/lease.h"
#include "server/meta/level.h"
#include "server/meta/marks.h"
#include "server/meta/standing.h"
#include "server/meta/ops.h"
#include "server/leader/shard.h"
#include "server/leader/trash.h"
#include "tls/rights.h"

/* bounds */
CFS_LIMIT(SHARD_OPS_MAX, 65536u, 8); /* requests in progress */
#define SHARD_INFLIGHT_MAX   4u		    /* entries proposed and not applied */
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
#define SHARD_LOCK_CHAIN_MAX 1024u	    /* owners looked at in search of a deadlock */
#define SHARD_LOCK_BLOCKERS  16u	    /* of each of them: how many that it waits for */

/* These count lease times from the end of the session's lease. */
#define SILENCE_DIRTY_LIVES 6u /* others wait for locks, and for what may be dirty */
#define SILENCE_KEPT_LIVES 92u /* 15 minutes by default, and time to reconnect */

#define SILENCE_VOLUMES_MAX 8u /* beyond so many, the snapshots of all volumes are marked */

struct shard_conn {
	struct cfs_hnode node;
	struct cfs_list link;	   /* in shard.conn_list */
	struct cfs_list sess_link; /* in sess.conns */
	struct cfs_list ops;	   /* op.conn_link: requests to be answered here */
	struct cfs_list queued;	   /* fair.c: messages that wait for their turn */
	struct cfs_conn *conn;
	struct shard_sess *sess; /* NULL: unknown (yet) */
	uint64_t session;
	uint32_t role;
	uint16_t version;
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

/* What other sessions may take now. */
enum silence_yield { YIELDS_NOTHING, YIELDS_CLEAN, YIELDS_ALL };

struct shard_silence {
	enum cfs_standing standing; /* as applied */
	enum cfs_standing next; /* differs while a change is in the log */
	enum silence_yield swept; /* at the last sweep */
	bool holds_proxies; /* likewise */
	bool process_ended;
	bool stalling; /* the leader has ignored its last heartbeat for an overdue recall */
	bool was_silent; /* under this leader */
	bool lost_locks; /* by the last list of RESUME */
	uint8_t beats; /* counts answered heartbeats */
	uint32_t n_revoking; /* CFS_LOG_REVOKE records on their way */
	uint64_t expiry_ns;
	uint64_t takes_locks_ns; /* it was absent itself, and takes no lock from others until then */
	uint64_t returning_ns; /* the client has been heard again: nothing is taken until then */
	const struct shard_conn *resuming; /* it has asked here, and has lost nothing since */
	struct cfs_list due_link; /* in cfs_shard.silent_due */
	struct cfs_list doubt_link; /* in cfs_shard.doubted: it may have dirty data without a lease */
	uint32_t n_volumes; /* in which; above SILENCE_VOLUMES_MAX: in any */
	uint64_t volumes[SILENCE_VOLUMES_MAX];
	uint64_t n_given_up; /* files that may be dirty */
};

static inline bool silence_is_on(const struct shard_silence *silence)
{
	return silence->standing == CFS_STANDING_SILENT || silence->next == CFS_STANDING_SILENT;
}

struct shard_sess {
	struct cfs_hnode node;
	struct cfs_list link; /* in shard.sess_list, in order of age */
	struct cfs_lease_owner leases;
	uint64_t id;
	uint64_t deadline_ns;	/* boot time at which its leases end */
	struct cfs_list conns, ops;
	struct cfs_list brks;	/* brk.sess_link: recalls and questions it has not answered */
	struct cfs_list ranges;	/* lease/range.c */
	struct cfs_list marks;	/* lease/marks.c */
	int64_t n_inherited;	/* of them */
	struct shard_conn *cb;	/* its CALLBACK connection, or NULL */
	struct shard_brk *brk;	/* being built for it (lease/break.c), else NULL */
	uint32_t data_breaks;	/* of brks: those that make it flush */
	uint32_t shedding;	/* leases in those with CFS_BRK_SHED */
	uint64_t suspects;	/* lease/suspect.c: leases at the head of its list */
	uint64_t shed_after_ns;	/* the last attempt has freed none */
	uint64_t delayed_ns;	/* since when its opens wait for that; 0: they do not */
	uint32_t n_ops, n_conns;
	uint32_t n_slots;
	uint64_t granted;	/* bytes of its space grant */
	struct cfs_patience space_wait;
	uint64_t stalled_ns; /* when it last waited for targets (wire_stall.h), or for a slice */
	uint64_t tier_wait_ns; /* since when that wait has been for the S3 tier */
	struct shard_shortage shortage;
	struct shard_credits *credits;	/* admit/quota.c; NULL before the first */
	uint64_t credits_trim_tag;	/* of the CB_ASK that ends them, or 0 */
	int64_t credit_balance;		/* units granted, less the inodes that its intents made under limits */
	uint64_t lease_ns;	/* the longest that a heartbeat has asked for since it was idle; 0 before the first */
	bool was_busy;		/* wire_idle.h: it may have open files that have no name */
	bool reclaimed;
	bool is_older;		/* than this leader's term */
	bool leases_known;	/* it did not miss this leader's grace period */
	bool marks_complete;	/* CFS_MARK_COMPLETE */
	bool lock_refused;	/* since its last heartbeat: somebody was, because of one of its locks */
	bool replaced;		/* since its last heartbeat: a gateway has tried to reclaim one of its locks */
	bool succeeded;		/* likewise: a gateway of the same name has ended its grace period */
	bool superseded;	/* likewise: a gateway of the same name has sent a heartbeat */
	bool deposed;		/* CFS_WRITER_DEPOSED, as it is from its start: it can only read */
	uint64_t succession_ns;	/* when serve/succession.c may look for its predecessors again */
	bool evicting;		/* by the administrator: its heartbeats are not answered */
	bool fencing;		/* the entry that closes it is on its way: nothing is renewed any more */
	struct shard_silence silence;
	char *name;
	struct cfs_rights rights; /* known once a connection is bound */
	uint64_t transit_wait_ns; /* confine.c: when it began to wait for a root that is outside */
	struct shard_slot slots[];
};

static inline bool sess_is_keeper(const struct shard_sess *sess)
{
	return sess->silence.standing == CFS_STANDING_KEEPER;
}

struct shard_entry { /* a log entry on its way */
	struct cfs_time time; /* names it: no two entries of a leader have the same */
	unsigned n;
	struct shard_op *ops[CFS_LOG_BATCH_MAX];
};

/* admit/space.c; amounts are bytes */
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
	unsigned reaping;	/* records in progress that free the space of deleted snapshots */
	bool state_dir_full;
	uint64_t data_short_ns, state_short_ns; /* for how long a shortage has been seen */
	bool short_inherited; /* the shortage of data space began under another leader */
	uint64_t awaited_until_ns; /* a writer or a rebuild has found too little space */
	uint64_t short_epoch; /* of the leadership that counts these */
	uint64_t short_first_ns, short_last_ns; /* its first and last sample */
	bool remote;		/* other servers have targets, so space_free lags */
};

/* lease/marks.c */
struct shard_marks {
	struct cfs_htable table;
	struct cfs_slab pool;
	struct cfs_list by_age;
	struct cfs_list waiters; /* op.wait_link */
	uint64_t logged, applied; /* so many CFS_LOG_MARKS */
	uint64_t withdrawn; /* the last of them from marks_withdraw() */
	uint64_t n_new; /* since the last sweep */
	int64_t n_inherited;
	uint32_t n_changes; /* 0 between events */
	struct cfs_mark_change changes[CFS_MARK_CHANGES_MAX];
};

enum wait_reason {
	WAIT_NONE, /* It runs, or is about to. */
	WAIT_KEY,
	WAIT_RECALL, /* for the answers of other sessions */
	WAIT_CROWD, /* for the answers to another request's recalls of the same directory */
	WAIT_RANGES, /* for the recall of a file's range leases */
	WAIT_OPEN, /* for its turn among the OPENs of a file */
	WAIT_LOCK, /* for a lock, or for the return of a lock lease */
	WAIT_SHARD, /* for another shard */
	WAIT_PAUSE, /* for the end of a cut */
	WAIT_TURN, /* until other events have had their turn */
	WAIT_MARK, /* until its dirty mark is durable */
	WAIT_ATIME, /* until its access is recorded */
	WAIT_BATCH, /* for space in a log entry */
	WAIT_COMMIT,
};
#define WAIT_REASONS (WAIT_COMMIT + 1)

/* lease/suspect.c; a leader goes through these once at most */
enum suspicion { SUSPICION_NONE, SUSPICION_RAISED, SUSPICION_RECALLING, SUSPICION_CLEARED };

struct cfs_shard {
	struct cfs_shard_params p;
	uint64_t now_ns; /* boot time of the present event */
	bool leader;
	bool ready;	 /* our own first entry is applied: so is everything before it */
	bool grace;
	enum suspicion suspicion;
	uint64_t epoch, prior_epoch;
	uint64_t grace_end_ns, grace_limit_ns;
	uint64_t n_absent;	/* sessions that are not `reclaimed` */
	uint64_t n_absent_marked;	/* those of them with `marks_complete` */
	struct {
		uint64_t top, session;
	} spared;		/* the silent session for which a lossless barrier was last refused */
	uint64_t n_returned;	/* those that have become it since the last tick */
	uint64_t request_ns;	/* of a client's last read or logged change; 0: none */
	uint64_t evicted_writer_ns[SHARD_EVICTION_BUCKETS];	/* the last such time, by a hash of the volume; 0: never */
	uint64_t map_epoch;
	struct cfs_map *map;	/* these two: admit/late.c */
	uint64_t loss_epoch;
	struct cfs_timer tick;
	uint64_t lease_ns, tick_ns;
	uint64_t tick_due_ns;

	struct cfs_htable conns, sessions, keys, brks, openqs, lockqs;
	struct cfs_list conn_list, sess_list;
	struct cfs_slab op_pool, key_pool;
	uint32_t data_breaks; /* of all sessions */
	struct cfs_leases leases;
	struct shard_marks marks;
	uint64_t share, share_until_ns, shedding;	/* lease/share.c; the last is of all sessions */
	struct cfs_htable range_files;	/* these three: lease/range.c */
	struct cfs_list range_list;
	uint64_t n_ranges;
	const struct range_quota_ops *range_quota; /* admit/quota.c sets it */
	uint64_t next_order, next_tag;
	uint64_t op_bytes;
	uint64_t atime_bytes;	 /* the bodies of CFS_LOG_ATIMES in progress */
	struct cfs_list atime_waiters; /* op.wait_link */
	bool logs_opens;	 /* a CFS_LOG_ATIMES for some of those is in progress */
	struct cfs_list run;	 /* op.wait_link */
	struct cfs_list ready_q; /* op.wait_link */
	struct cfs_list urgent;	 /* op.wait_link: new records and imposed verdicts, which run first */
	struct cfs_list yielded; /* op.wait_link */
	struct cfs_timer turn_timer; /* for the first of them */
	struct cfs_timer jobs_timer, pause_timer;
	uint64_t pause_due_ns;
	struct shard_fair *fair;
	struct cfs_timer fair_timer;
	uint64_t reply_bytes;	 /* the bodies of all replies so far */

	struct cfs_list own_ops; /* op.sess_link: the leader's own */
	struct cfs_list barriers;
	struct cfs_list moves;	 /* op.move_link: admitted renames and links between directories */
	struct cfs_list paused;	 /* op.wait_link */
	struct cfs_list silent_due, doubted; /* sessions: see struct shard_silence */
	struct cfs_list presuming; /* removals that keep their victim for a silent session */
	struct shard_quota *quota;
	struct shard_slices *slices; /* NULL unless it is ready */
	struct shard_jobs *jobs;
	struct shard_trash trash;
	struct shard_peers *peers; /* NULL unless it is ready */

	/* request/batch.c */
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
	unsigned dead_records; /* of the last round, and not applied yet */
	struct cfs_timer dead_timer; /* starts the next round of a backlog */
	struct cfs_dead dead[SHARD_DEAD_BATCH];

	/* space, asked for now and then */
	uint64_t space_ns, space_total, space_free, space_withheld;
	bool state_full;	/* requests that grow the state are refused */
	uint64_t wanted_ns;	/* when room was last missed while something was dead */
	struct shard_space space;

	struct cfs_lock_holder lock_chain[SHARD_LOCK_CHAIN_MAX];
	uint64_t lock_wanted_ns;	/* when waiters ask NFS gateways again, or 0 */
	struct cfs_footprint fp;
	uint8_t *in;	 /* CFS_BODY_MAX: request as rewritten by access_admit() */
	uint8_t *out;	 /* CFS_BODY_MAX: reply being built */
	uint8_t *cb_out; /* CFS_BODY_MAX: callback being built */
	struct cfs_shard_stat st;
	uint64_t waits_by_reason[WAIT_REASONS];
};

/* Whether that incarnation of another shard has been removed. */
static inline bool peer_is_gone(const struct cfs_shard *s, uint64_t shard, uint64_t life)
{
	return shard && s->p.is_gone &&
	       s->p.is_gone(s->p.arg, (struct cfs_shard_ref){ (uint32_t)shard, life });
}

#endif
