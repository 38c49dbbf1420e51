/* SPDX-License-Identifier: MIT */
/*
 * raft_log_i.h - what the files of a Raft log share.
 *
 *   raft_start.c     create, start, destroy
 *   raft_log.c       the step around raft_step(): commit, leadership, proposals, reads
 *   raft_journal.c   writes to the journal, one after the other
 *   raft_snapshot.c  checkpoints taken and installed
 *   raft_fetch.c     a leader's checkpoint, until it is on local storage
 *   raft_msg.c       messages, leases
 *   raft_resign.c    handing over leadership, and not seeking it
 *   raft_space.c     how large the state may grow
 *   raft_rollback.c  guards against journals that have gone back in time
 *   raft_members.c   who belongs to it, and changes of that
 */
#ifndef CFS_SERVER_RAFT_RAFT_LOG_I_H
#define CFS_SERVER_RAFT_RAFT_LOG_I_H

#include <raft.h>

#include "server/raft/elog.h"
#include "server/raft/raft_log.h"

/* one thing for the journal to do, in the order of l->jobs */
struct raft_job {
	struct cfs_list link;
	struct cfs_raft_log *l;
	enum { JOB_APPEND, JOB_SNAPSHOT, JOB_INSTALL, JOB_AGAIN } kind;
	uint64_t truncate;			/* not 0: first forget entries from here on */
	uint64_t first; /* APPEND: index of bufs[0]; others: of the snapshot */
	unsigned n;
	struct cfs_ebuf **bufs;
	struct cfs_journal_entry *entries;
	struct cfs_journal_append append;
	struct cfs_journal_snapshot snap;	/* its manifest is malloc()ed */
};

/* when a member was last known to follow */
struct raft_contact {
	uint64_t id;
	uint64_t stamp_ns;
	uint16_t capacity;	/* see raft_space.c */
};

struct cfs_raft_log {
	struct raft raft;
	struct cfs_clock *clock;
	struct cfs_remote_journal journal;
	uint64_t yield_to;	/* cfs_raft_log_yield() */
	const struct cfs_raft_user *user;
	bool (*is_impostor)(void *arg, uint64_t id, const char *address);
	void *arg;
	uint32_t group;
	char address[CFS_RAFT_ADDR_MAX + 1];
	uint32_t election_ms, trailing;
	bool raft_ready, started, stopped, failed;
	struct cfs_timer timer;			/* libraft's next timeout */

	/* what is durable */
	uint64_t term, vote;
	uint64_t snap_index, snap_term;
	struct raft_configuration snap_conf;	/* until start() gives it to libraft */
	bool snap_conf_valid;
	uint64_t snap_conf_index;

	struct cfs_elog elog;
	uint64_t committed; /* everything up to here has gone through commit_one() */
	uint64_t applied;			/* last index that the state contains */
	uint64_t command; /* last command that the state contains: where a snapshot can be */
	uint64_t released;			/* last command whose bytes are forgotten, as nobody else needs them */
	bool keep;				/* none is any more: there will be others */
	uint64_t log_bytes;			/* appended since the snapshot */
	uint64_t checkpoint_bytes, checkpoint_entries, checkpoint_journal;
	bool committing;
	struct cfs_ebuf *submitting;		/* the entry inside the RAFT_SUBMIT under way */

	/* leadership */
	bool leader, announced;
	uint64_t lead_term, lead_index;		/* announced once `committed` gets to lead_index */
	uint64_t prior_term;			/* of the last entry before lead_term */
	struct cfs_list reads,
		reads_next; /* waiting for the barrier under way, and for the one after it */
	uint64_t barrier;			/* index of that barrier, 0: none */
	uint64_t gave_term;			/* in which it has had somebody else stand for election */
	uint64_t gave_ns;			/* when it first did so in that term */
	bool retiring;				/* this server is about to stop */
	uint64_t resign_until_ns;		/* end of the last attempt to resign in this term; 0: none */
	uint64_t passed_over;			/* the last leader or successor: an unfit leader prefers another */
	uint64_t unfit_pause_ns, unfit_retry_ns;	/* between its attempts to resign; the next */
	uint64_t led_ns;			/* when it last ceased to lead */
	struct raft_contact contacts[CFS_RAFT_SERVERS_MAX];
	unsigned n_contacts;
	bool refusing_term;			/* the message being answered is a former leader's */
	uint64_t echo_stamp;			/* of the last append entries received */
	uint64_t leader_ns;			/* when a leader was last heard */
	uint64_t vote_not_before_ns;		/* after a restart */
	uint64_t floor, protected;		/* see cfs_raft_log_set_floor(), cfs_raft_log_protect() */
	struct raft_back {
		uint64_t id, term, seen_ns;
	} back;					/* a member that has rejected what it had acknowledged */
	bool used;				/* there was a command in it */
	uint64_t rejoin_term;			/* 0: it votes; see cfs_raft_log_rejoin() */

	/* journal */
	struct cfs_list jobs;			/* the first one is under way when `writing` */
	bool writing;
	struct cfs_timer retry;			/* the journal was full */
	bool repair;				/* parts of it are in zones that went offline */
	struct cfs_timer apply_retry;		/* the state found no room */
	struct cfs_timer next_slice;		/* of a backlog of committed entries */
	uint64_t progress_due_ns;		/* of that backlog; 0: there is none */
	bool progress_shown, starting;
	uint64_t apply_logged_ns;
	uint64_t full_logged_ns;
	uint64_t stuck_ns;			/* 0: not full; else since when no checkpoint is relieving it */
	uint16_t capacity;			/* see raft_space.c; 0: not set */

	/* checkpoint being taken, fetched or installed; one at a time */
	bool checkpointing, fetching, installing, checkpoint_wanted;
	bool checkpoint_anew;	/* also if the last one has all there is: its objects may be lost */
	uint64_t ckpt_index, ckpt_term, ckpt_conf_index, ckpt_bytes;
	struct raft_buffer ckpt_conf;
	uint64_t ckpt_not_before_ns;		/* after a failure */
	struct raft_snapshot_metadata install;
	struct cfs_raft_in offer;		/* while fetching: the InstallSnapshot that libraft has not seen */
	uint64_t fetch_not_before_ns;		/* after a failure */
	uint64_t offered_until_ns;		/* a follower is probably fetching our checkpoint */

	uint64_t n_proposals, n_writes, n_checkpoints, n_full;
};

/* raft_log.c */
int cfs_raft_step(struct cfs_raft_log *l, struct raft_event *ev);
void cfs_raft_fail(struct cfs_raft_log *l, int err, const char *why);
/* tell libraft that the list of members at `index` is committed */
int cfs_raft_commit_change(struct cfs_raft_log *l, uint64_t index, const struct cfs_elog_entry *e);
/* of a leader: append an entry (copied). 0; -ENOTCONN, -ENOMEM, ... */
int cfs_raft_submit(struct cfs_raft_log *l, enum raft_entry_type type, const void *data, size_t len);
static inline bool cfs_raft_dead(const struct cfs_raft_log *l)
{
	return l->stopped || l->failed;
}
/* is this member the only one? */
static inline bool cfs_raft_alone(const struct cfs_raft_log *l)
{
	return l->raft.configuration.n == 1 && l->raft.configuration.servers[0].id == l->raft.id;
}

/* raft_start.c: term and vote become durable */
int cfs_raft_save_vote(struct cfs_raft_log *l, uint64_t term, uint64_t vote);

/* raft_journal.c */
int cfs_raft_queue_entries(struct cfs_raft_log *l, uint64_t index, const struct raft_entry *entries,
			   unsigned n);
void cfs_raft_jobs_free(struct cfs_raft_log *l);
struct raft_job *cfs_raft_job_new(struct cfs_raft_log *l, int kind, unsigned n);
void cfs_raft_job_free(struct raft_job *job);
/* begin the next job, if none is under way */
void cfs_raft_run(struct cfs_raft_log *l);
void cfs_raft_drop_waiting(struct cfs_raft_log *l);
void cfs_raft_journal_full(struct cfs_raft_log *l);

/* raft_snapshot.c */
void cfs_raft_install_begin(struct cfs_raft_log *l, struct raft_snapshot_metadata *meta,
			    struct raft_buffer *data);
void cfs_raft_maybe_checkpoint(struct cfs_raft_log *l);
int cfs_raft_snapshot_load(struct cfs_raft_log *l, char *errbuf, size_t errlen);
int cfs_raft_snapshot_data(struct cfs_raft_log *l, const void **ret_data, uint32_t *ret_len);
int cfs_raft_snapshot_conf(struct cfs_raft_log *l, struct raft_configuration *ret_conf,
			   uint64_t *ret_index);

/* raft_fetch.c */
bool cfs_raft_wants_snapshot(const struct cfs_raft_log *l, const struct raft_install_snapshot *s);
/* takes the memory of `offer` */
void cfs_raft_fetch(struct cfs_raft_log *l, struct cfs_raft_in *offer);

/* raft_msg.c */
void cfs_raft_send(struct cfs_raft_log *l, struct raft_message *messages, unsigned n);
bool cfs_raft_lease_valid(struct cfs_raft_log *l);

/* raft_resign.c */
bool cfs_raft_has_space(struct cfs_raft_log *l);
struct cfs_raft_fitness cfs_raft_fitness(const struct cfs_raft_log *l);
/* Whether an outgoing message asks for votes, and fitter members should have their turn first. */
bool cfs_raft_holds_back(const struct cfs_raft_log *l, const struct raft_message *m);
/* Whether an incoming message may change term or vote, which the journal cannot store now. */
bool cfs_raft_would_block(const struct cfs_raft_log *l, const struct raft_message *m);
/* true: a handover is under way, and nothing may be proposed */
bool cfs_raft_resign_if_due(struct cfs_raft_log *l);
/* Asks a voter to stand for election. Returns as cfs_raft_step(). */
int cfs_raft_transfer(struct cfs_raft_log *l, uint64_t id);
/* Steps down some time after a handover has failed. True if it has. */
bool cfs_raft_end_given_term(struct cfs_raft_log *l);

/* raft_space.c */
uint16_t cfs_raft_capacity(struct cfs_raft_log *l);

/* raft_rollback.c */
bool cfs_raft_below_floor(const struct cfs_raft_log *l, const struct raft_message *m);
/* would a leader's entries replace committed ones? */
bool cfs_raft_contradicts(const struct cfs_raft_log *l, const struct raft_append_entries *a);
/* of an append entries result, which it may change; false: drop it */
bool cfs_raft_filter_result(struct cfs_raft_log *l, struct cfs_raft_in *in);

/* raft_members.c */
/*
 * Before append entries with a change of members are given to libraft: no leader makes one until that before it is committed. So it is, whether word of
 * that has come or not; but libraft forgets it if it is not told, and would go back behind it. 0, or what cfs_raft_step() says
 */
int cfs_raft_settle_change(struct cfs_raft_log *l, const struct raft_append_entries *a);
/* cfs_raft_step() for a request for votes */
int cfs_raft_step_vote(struct cfs_raft_log *l, struct raft_event *ev);

/* raft_rollback.c */
uint64_t cfs_raft_message_term(const struct raft_message *m);
uint64_t cfs_raft_last_term(const struct cfs_raft_log *l);
/* Whether a message belongs to the other side of a forced recovery. */
bool cfs_raft_other_generation(const struct cfs_raft_log *l, const struct raft_message *m);

#endif
