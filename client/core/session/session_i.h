/* SPDX-License-Identifier: MIT */
/*
 * session_i.h - private to the session:
 *
 *	session.c		the thread, the callback connection, heartbeats, answers
 *	session_start.c		starting and stopping the threads, one for each shard in use
 *	session_open.c		opening one: at mount, after a loss, or the one of the process before
 *	session_crowd.c		pacing the return to a new leader
 *	session_reclaim.c	telling a new leader what is held
 *	session_resume.c	learning what an outage has cost
 *
 * All of it runs in the session thread, but for opening at the start.
 */
#ifndef CFS_CLIENT_SESSION_I_H
#define CFS_CLIENT_SESSION_I_H

#include <claudefs/wire_recover.h>

#include "client/core/client.h"
#include "client/core/paths/path_report.h"
#include "client/core/paths/ticket_fetch.h"

#define CONNECT_MS	2000u
#define IO_MS		5000u

#define ms_ns(ms) ((uint64_t)(ms) * CFS_NSEC_PER_MSEC)

/* the ledger of the space grant: grant.c */
struct cfs_grant {
	pthread_mutex_t lock;
	pthread_cond_t cond;		/* a reply came */
	uint64_t used, unused, need, share;	/* bytes, as in wire.h */
	uint64_t sent, answered;	/* numbers of heartbeats */
	uint64_t not_before_ns;
	uint64_t deferred_ns; /* since when the leader has deferred every request */
	enum cfs_grant_verdict verdict;
	bool wanted;			/* a heartbeat is due early */
};

enum cfs_idle_report { CFS_REPORTED_NOTHING, CFS_REPORTED_IDLE, CFS_REPORTED_BUSY };

struct cfs_clean_files {
	uint64_t tag;			/* it is void once a later request has been sent */
	struct cfs_clean_report report;
	cfs_le64 inos[];
};

struct cfs_session {
	struct cfs_grant grant;
	struct cfs_client *c;
	struct cfs_mds *m;
	pthread_t thread;
	bool running, stop;
	int wake_fd;
	uint8_t nonce[16];
	bool nonce_set;
	uint64_t nonce_sent_ns;	/* The first request with the nonce may have started the lease. */
	/* the session thread's own */
	struct cfs_rpc_conn *conn;
	bool greeted;			/* its HELLO has succeeded */
	bool pinged;			/* a heartbeat has been sent on it */
	struct cfs_rpc_conn *parked;	/* an earlier one, which is open but unused; or NULL */
	struct cfs_path_report paths;	/* of shard 0 */
	uint64_t vitals_tag;
	uint64_t usage_due_ns;
	struct cfs_link_entry *entry;
	time_t cert_expires;		/* of the certificate that it was opened with */
	uint32_t node;			/* whose it is */
	bool short_lease;		/* it was opened with CFS_HELLO_SHORT_LEASE */
	bool reports_atimes;		/* it was opened with CFS_HELLO_ATIMES */
	bool silent;			/* the leader waits for cfs_session_resume() */
	uint64_t chores_tag;		/* `tag` when the chores were submitted */
	struct cfs_clean_files *clean;	/* atomic: from the chores, for the next heartbeat; or NULL */
	enum cfs_idle_report reported;	/* on it; written under cfs_client.lock */
	uint32_t full_lease_ms;		/* of its server; bounds the wait for a heartbeat's reply */
	uint64_t conn_gen;		/* counts callback connections */
	uint64_t tag, ping_tag;		/* ping_tag 0: none outstanding */
	uint64_t ping_sent_ns, next_ping_ns;
	bool ping_early;		/* the outstanding one was sent before the regular one was due */
	uint64_t reclaim_epoch;		/* a leader we have not told yet what we hold; 0: none */
	uint64_t locate_ns;		/* the members are not asked for before then */
	uint32_t locate_cursor;
	uint32_t backoff_ms;
	struct cfs_ticket_fetch tickets;
	uint32_t crowd;			/* atomic: the leader's sessions at the last heartbeat */
	bool searching;			/* atomic: it has paused, and not reached a leader since */
	uint64_t reclaimed_ns;		/* atomic: when it last told a new leader its leases */
	unsigned n_pauses;		/* since that heartbeat */
	uint64_t backoff_since_ns;
	bool chores_running;		/* atomic */
	uint32_t n_giving_up; /* atomic: jobs that drop refused leases, and delay the renewal */
	void *rx;			/* CFS_BODY_MAX */
	pthread_mutex_t answers_lock;
	struct cfs_list answers;
	unsigned n_answers;
	bool answer_lost;		/* a new connection makes the leader repeat its recalls */
};

static inline uint32_t cfs_session_lease_ms(const struct cfs_hello_rep *hello, bool short_lease)
{
	const uint32_t full_ms = cfs_max(cfs_le32_to_cpu(hello->lease_ms), 100u);

	return short_lease ? cfs_min(full_ms, CFS_SHORT_LEASE_MS) : full_ms;
}

static inline bool cfs_session_wants_short_lease(const struct cfs_client *c)
{
	return __atomic_load_n(&c->short_lease, __ATOMIC_ACQUIRE);
}

/* ---- session.c ---- */
void *cfs_session_main(void *arg);
void cfs_session_drop_answers(struct cfs_session *s);
/* Also updates cfs_client.lease_ms. Returns whether the time has changed. */
bool cfs_session_set_lease(struct cfs_mds *m, uint32_t lease_ms);
void cfs_session_set_state(struct cfs_mds *m, enum cfs_session_state state);
/* a heartbeat that was sent then has been answered, or a session opened */
void cfs_session_renew(struct cfs_mds *m, uint64_t sent_ns);
/* the reply to what was sent with this tag; everything else that comes is dispatched. 0 or -errno */
int cfs_session_await_reply(struct cfs_session *s, uint64_t tag, struct cfs_rpc_reply *r);

/* ---- session_crowd.c ---- */
uint32_t cfs_session_spread_ms(const struct cfs_session *s);
/* after a failed attempt to reach the leader */
void cfs_session_yield(struct cfs_session *s);

/* ---- grant.c ---- */
void cfs_grant_init(struct cfs_grant *g);
void cfs_grant_destroy(struct cfs_grant *g);
/* the session or the leader is new: give up the unused part. Returns the used one */
uint64_t cfs_grant_reset(struct cfs_grant *g);
/* when the grant needs a heartbeat; UINT64_MAX: not before the regular one */
uint64_t cfs_grant_due_ns(struct cfs_grant *g);
struct cfs_grant_req cfs_grant_request(struct cfs_grant *g);
void cfs_grant_reply(struct cfs_grant *g, const struct cfs_grant_rep *rep);

/* ---- session_open.c ---- */
/* try one server: 0, CFS_E_*, errno or -errno */
int cfs_session_open_at(struct cfs_mds *m, uint32_t node);
/* at mount: every server once; those that are there but not ready get more time. err: one line on failure */
int cfs_session_open_first(struct cfs_client *c, char *err, size_t errlen);
/*
 * The session of the process before. It lives until a heartbeat is answered, or is not: nothing that is cached is used before; and if
 * there is none, the thread opens one as it would after a loss.
 */
void cfs_session_inherit(struct cfs_mds *m);
/* in words; rc as of cfs_session_open_at() */
const char *cfs_session_why(int rc);

/* ---- session_resume.c ---- */
/* Return: 0, CFS_E_* or -errno. After CFS_E_SILENT it is to be called again. */
int cfs_session_resume(struct cfs_session *s);
/* Tells the leader, if that is possible at once, that the client outlives this connection. */
void cfs_session_announce_close(struct cfs_session *s);

/* ---- session_reclaim.c ---- */
/* 0, CFS_E_* or -errno; when the leader knows all, s->reclaim_epoch is 0 unless there is yet another */
int cfs_session_reclaim(struct cfs_session *s);

/* Whether the server leads metadata from before a forced recovery that this client knows of. */
static inline bool cfs_client_is_superseded(struct cfs_mds *m, const struct cfs_hello_rep *hello)
{
	return !m->shard && hello->leader_epoch && cfs_generation_of(cfs_le64_to_cpu(hello->leader_epoch)) <
					      cfs_generation_of(cfs_client_map_epoch(m->c));
}

#endif
