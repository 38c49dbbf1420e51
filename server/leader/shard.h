/* SPDX-License-Identifier: MIT */
/*
 * shard.h - the leader of one metadata shard as a step machine: sessions, slots, leases, breaks,
 * batching, blocking locks. Messages, timers and log completions in; messages, proposals out.
 * docs/internals/lease-protocol.md is its specification. One thread; no I/O, no clock but the one it is given.
 */
#ifndef CFS_SERVER_SHARD_SHARD_H
#define CFS_SERVER_SHARD_SHARD_H

#include <claudefs/wire_access.h>

#include "base/clock.h"
#include "net/net.h"
#include "server/meta/meta.h"

struct cfs_shard;

/* the log below: Raft (server/raft/raft_log.c) or a test's fake */
struct cfs_log_ops {
	const char *name;
	uint32_t version;
	uint32_t flags;
	/*
	 * Propose an entry (copied). It comes back through cfs_shard_apply() once it is committed, or there is a
	 * cfs_shard_lost_leadership(); neither is called from inside. 0, -EBUSY queue full (asked again later),
	 * -ENOTCONN not the leader.
	 */
	int (*propose)(void *log, const void *entry, size_t len);
};
#define CFS_LOG_OPS_VERSION 1u

/* Shard ids are reused, and `life` tells their users apart. Shard 0 has life 0. */
struct cfs_shard_ref {
	uint32_t id;
	uint64_t life;
};
#define CFS_SHARD_ANY UINT32_MAX
#define CFS_ALL_WITHHELD UINT64_MAX

/* Fair shares (fair.h). */
#define CFS_FAIR_QUANTUM 8u
struct cfs_fair_params {
	uint32_t quantum;	/* a user's credit in each round, in lookups; 0: nothing is queued */
	uint32_t turn_ns;	/* for tests: the least time between two turns of the queues */
};

struct cfs_shard_params {
	struct cfs_clock *clock;
	struct cfs_meta *meta;
	const struct cfs_log_ops *log_ops;
	void *log;
	uint32_t shard;
	uint32_t lease_ms;		/* 10000 */
	uint64_t leases_max;		/* 0: CFS_LEASES_MAX */
	struct cfs_fair_params fair;
	uint32_t grace_dead_ms;		/* dead objects are deleted this long after: 60000 */
	/* space of the targets, for STATFS and early ENOSPC; may be NULL in tests */
	void (*space)(void *arg, uint64_t *ret_total, uint64_t *ret_free);
	/*
	 * How much more would be free without failed targets, moves and recent losses of capacity.
	 * CFS_ALL_WITHHELD: no deletion would help a writer. May be NULL.
	 */
	uint64_t (*withheld_space)(void *arg);
	/* Whether the state is most of what its file system holds. May be NULL. */
	bool (*state_fills_directory)(void *arg);
	uint64_t down_out_ms;		/* after which a shortage of any cause is lasting; 0: never */
	/* the most used bytes that the state may have, by cfs_meta_size(); NULL: no limit */
	uint64_t (*state_limit)(void *arg);
	/* delete objects on their targets, then call cfs_shard_dead_done(), also when some could not be; may be NULL */
	void (*delete_objects)(void *arg, const struct cfs_dead *dead, unsigned n);
	/* what cfs_shard_propose() took is applied, with this result. May be NULL; calls nothing here */
	void (*proposed)(void *arg, uint16_t opcode, uint32_t status);
	/* A session is fenced, or loses a file; @why completes "it ...". May be NULL; calls nothing here */
	void (*evicted)(void *arg, uint64_t session, const char *name, const char *why);
	/* Whether this member has asked for cfs_shard_suspect_leases(). May be NULL */
	bool (*is_suspect)(void *arg);
	/* That recall is complete. May be NULL; calls nothing here */
	void (*leases_recalled)(void *arg);
	/* somebody finds no room: will there be dead objects soon? May be NULL; calls nothing here */
	bool (*making_room)(void *arg);
	/* whether a shortage of flash is the S3 tier's to end, and not the trash's. May be NULL */
	bool (*tier_frees_flash)(void *arg);
	/* whether the S3 tier works, and has data to move off flash. May be NULL */
	bool (*tier_is_evicting)(void *arg);
	/*
	 * Other shards. All three may be NULL, and none calls anything here.
	 * place() chooses the shard of a new volume. CFS_SHARD_ANY is the least loaded one that is up, perhaps
	 * this one; each call counts as a placement. -ENOENT no such shard, -ESHUTDOWN draining, -EHOSTDOWN down.
	 */
	int (*place)(void *arg, uint32_t wanted, struct cfs_shard_ref *ret);
	bool (*is_gone)(void *arg, struct cfs_shard_ref shard);	/* definitely removed */
	/* One-way, to cfs_shard_receive(); may be lost, delayed, reordered or duplicated. At most CFS_BODY_MAX. */
	void (*send)(void *arg, uint32_t shard, const void *body, uint32_t len);
	void *arg;
};

int cfs_shard_create(const struct cfs_shard_params *p, struct cfs_shard **ret_shard);
void cfs_shard_destroy(struct cfs_shard *s);

/*
 * raft says so. Epoch: the term; becomes leader_epoch. It proposes an entry of its own and serves nobody before
 * that one is applied, so entries of earlier terms may still be on their way to cfs_shard_apply().
 * @prior_epoch is that of the last leader before it.
 */
void cfs_shard_become_leader(struct cfs_shard *s, uint64_t epoch, uint64_t prior_epoch);
void cfs_shard_lost_leadership(struct cfs_shard *s);
bool cfs_shard_is_leader(struct cfs_shard *s);
/* An earlier leader may have given wrong replies. The leader recalls all leases, once in its term. */
void cfs_shard_suspect_leases(struct cfs_shard *s);
bool cfs_shard_has_recalled_leases(const struct cfs_shard *s);
/* On the leader: the elapsed time since the last applied entry. */
uint64_t cfs_shard_idle_ns(struct cfs_shard *s);
uint64_t cfs_shard_leader_epoch(struct cfs_shard *s);	/* 0: it does not lead */

/* does the leader know that there is no such session? False while it is not one, or does not know everything yet */
bool cfs_shard_session_gone(struct cfs_shard *s, uint64_t session);

/* The status of the reply to ACCESS. @ret_rep is zeros unless the client may see only a part of the object. */
uint32_t cfs_shard_access(struct cfs_shard *s, const struct cfs_access_req *req, struct cfs_access_rep *ret_rep);
/* Whether a client has a lease on the inode, has it open, or may yet reclaim it. */
bool cfs_shard_is_leased(const struct cfs_shard *s, uint64_t ino);

/*
 * A committed entry, on every replica, in order: applies it to the state and, on the leader that
 * proposed it, finishes its requests. Called by the log. 0, or -errno: stop this replica.
 */
int cfs_shard_apply(struct cfs_shard *s, uint64_t index, const void *entry, size_t len);

/*
 * A connection whose HELLO named a session (or 0 for one about to open it). conn->user belongs to
 * the node; the shard keeps its own table of connections. Role: enum cfs_role.
 */
void cfs_shard_conn_open(struct cfs_shard *s, struct cfs_conn *conn, uint64_t session, uint32_t role);
/* the flags of its HELLO: its version (base/version.h), and CFS_HELLO_* */
void cfs_shard_conn_hello(struct cfs_shard *s, struct cfs_conn *conn, uint32_t flags);
/* Before the close, if the peer has closed or reset the connection. */
void cfs_shard_conn_hung_up(struct cfs_shard *s, struct cfs_conn *conn);
void cfs_shard_conn_close(struct cfs_shard *s, struct cfs_conn *conn);
/* any message of opcodes SESSION_OPEN .. RELEASE, and replies to callbacks */
void cfs_shard_msg(struct cfs_shard *s, struct cfs_conn *conn, struct cfs_msg *msg);
/* What another shard gave to send(). Call it on every replica: only the leader acts on it. */
void cfs_shard_receive(struct cfs_shard *s, const void *body, uint32_t len);

/*
 * Somebody finds no room on a target. true: some is about to come back, as what is dead is deleted at once from now on,
 * without the time of grace.
 */
bool cfs_shard_room_coming(struct cfs_shard *s);
void cfs_shard_delete_soon(struct cfs_shard *s);	/* the same haste, although nobody waits */
/* Slow work that will free space is advancing: who waits for space goes on waiting, within cfs_patience() */
void cfs_shard_room_progress(struct cfs_shard *s);
/* the targets have deleted these, of those they were told to: cfs_dead.key. The others are tried again later */
void cfs_shard_dead_done(struct cfs_shard *s, const uint64_t *keys, unsigned n);

/*
 * Log one of CFS_LOG_MOVER, RELOCATE, LOOKED, PACK or TIER; then there is a call of proposed(), unless leadership is lost before. 0, -ENOTCONN not
 * (yet) the leader, -ENOMEM. CFS_LOG_DESTAGED, ACCEPT and those of meta/shards.h can be logged, too, and have no such call.
 */
int cfs_shard_propose(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len);
/* the elapsed time (meta/elapsed.h) now, also on a follower; 0 below level 3 */
uint64_t cfs_shard_elapsed_ns(struct cfs_shard *s);
/* An added shard follows the cluster's format level (level.h) from its next log entry on. */
void cfs_shard_raise_level(struct cfs_shard *s, uint64_t level);

/* Whether requests that grow a state of @used_bytes are refused at this limit. */
bool cfs_shard_state_is_full(uint64_t used_bytes, uint64_t limit_bytes);

/* bytes, as statfs(2) tells them: what users can have in all, and what a write will get now */
void cfs_shard_space(struct cfs_shard *s, uint64_t *ret_total, uint64_t *ret_free);

struct cfs_shard_stat {
	uint64_t sessions, conns, dir_leases, file_leases, requests, batches, batched_requests;
	uint64_t breaks_sent, asks_sent, fenced, replays, waits, lock_waiters, lease_bytes;
	uint64_t granted_bytes, leases_max, leases_shed, held_back;
	uint64_t dangling_junctions, unattached_volumes;
	bool leader, grace;
};
void cfs_shard_stat(struct cfs_shard *s, struct cfs_shard_stat *ret);

/* These return a new object, or NULL without memory. The first counts the waits by reason. */
struct json_t *cfs_shard_waits_json(const struct cfs_shard *s);
/* An array of the users that fair shares have held back most in the last seconds. */
struct json_t *cfs_shard_held_json(struct cfs_shard *s);
/* The counters, and as many sessions from @first_id on as fit @max_bytes of compact JSON. */
struct json_t *cfs_shard_json(struct cfs_shard *s, uint64_t first_id, size_t max_bytes);

/* Whether it leads, and has loaded the sessions of the state. */
bool cfs_shard_knows_sessions(const struct cfs_shard *s);
/* NULL if there is no such session. */
const char *cfs_shard_session_name(struct cfs_shard *s, uint64_t session);
/* Stops renewing a session's leases, and closes it when they have expired. False: there is no such session. */
bool cfs_shard_evict(struct cfs_shard *s, uint64_t session);
/* Before a planned stop: closes the expired sessions that hold nothing. True while that is under way. Accepts NULL. */
bool cfs_shard_retire(struct cfs_shard *s);
/* True in the first minute of a client's outage, when a new leader would end its leases. */
bool cfs_shard_awaits_client(const struct cfs_shard *s);

#endif
