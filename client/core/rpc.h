/* SPDX-License-Identifier: MIT */
/*
 * rpc.h - requests of a client's threads to the servers.
 *
 * Threads share a few connections (conn_pool.h) and wait on them themselves (mux.h), so that a lone
 * request that misses every cache costs no hand-off.
 * The call hides what may go wrong in between: it reconnects, says HELLO again, repeats the request
 * with the same slot and seq, waits out CFS_E_GRACE and follows CFS_E_NOTLEADER, until the
 * deadline of the mount's options (-o hard: for ever, but see below).
 */
#ifndef CFS_CLIENT_RPC_H
#define CFS_CLIENT_RPC_H

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

#include "client/core/mux.h"

struct cfs_client;
struct cfs_data_ctx;
struct cfs_file_range;
struct cfs_parked;

/* One item of a COMMIT stores the file's writes up to @serial, as far as they lie below @size (persist.h). */
struct cfs_commit_cover {
	uint64_t ino, serial, size;
};

struct cfs_call {
	uint16_t opcode;
	uint32_t shard;			/* of MAP, OUTCOME, RESERVE and INTENTS; others are routed by their body (route.h) */
	bool mutating;			/* takes a slot; exactly once */
	bool outlives_session;		/* of a mutation: instead of CFS_E_BADSESSION, wait for cfs_call_outcome() */
	uint64_t only_session;		/* not 0: under any other it ends with CFS_E_UNAPPLIED, unsent */
	bool gives_way;			/* to a target: ends with -ETIME if its node is slow and others can serve */
	const struct iovec *body;	/* request body in parts */
	unsigned n_body;
	const void *payload;
	uint32_t payload_len;
	const struct cfs_file_range *payload_file;	/* in place of those two, in a flight; or NULL */
	/* reply: caller's buffers */
	void *rep;
	uint32_t rep_max;		/* a longer body is EPROTO */
	uint32_t rep_len;		/* out */
	void *rep_payload;
	uint32_t rep_payload_max, rep_payload_len;
	uint64_t break_gen;		/* out: the client's break_gen before the request was sent */
	uint64_t session_gen;		/* out: cfs_mds.session_gen of the session that it was made under */
	uint32_t timeout_ms;		/* 0: as the mount's options say; else give up after this: -ETIMEDOUT */
	uint64_t map_epoch;		/* of a mutation that names new objects (see COMMIT in wire.h); else 0 */
	uint64_t fenced_ino;		/* not 0: fails with -EIO, unsent, if cfs_call_fenced() */
	const struct cfs_commit_cover *covers;	/* of a COMMIT on a persistent mount: one for each item */
	uint32_t n_covers;
	bool in_doubt;			/* out: it was given up after it was sent, and may yet be applied */
	bool settles;			/* when it is given up, the caller calls cfs_call_settle() */
	struct cfs_parked *parked;	/* out, for that */
};

/**
 * cfs_call() - send to the leader of the request's shard and wait. ESTALE if there is no such shard.
 * Return: 0, a positive errno or CFS_E_* of the server (reply body may be present, e.g. ENOENT of
 * LOOKUP), or -errno of our own: -EINTR, -ETIMEDOUT (softerr: server unreachable), -EPROTO.
 * CFS_E_BADSESSION means that the session was lost: returned at once while what it held is being
 * dropped (so locks may be held across a call although cfs_data_session_lost() wants them); calls made
 * after that wait for the new session. A mutating request may have been carried out before it.
 */
int cfs_call(struct cfs_client *c, struct cfs_call *call);

/* the caller's lock on the file was revoked, so its I/O fails with EIO (cfs_upward_ops.fenced) */
bool cfs_call_fenced(struct cfs_client *c, uint64_t ino);
/* the mount is ending, and waits for no server any more */
bool cfs_client_stopping(const struct cfs_client *c);

/* was it given up, so that a mutation may yet be carried out? */
static inline bool cfs_call_gave_up(int rc)
{
	return rc == -EINTR || rc == -ETIMEDOUT;
}
/**
 * cfs_call_settle() - after a mutating call with `settles` was given up, exactly once: a job runs fn(c, arg) when the server has
 * carried the request out, or never will. Does not wait.
 */
void cfs_call_settle(struct cfs_client *c, struct cfs_call *call, void (*fn)(struct cfs_client *c, void *arg), void *arg);
/*
 * For waits that are no call of their own, but may be for another thread's: true if this one is to
 * end, because its request was abandoned (interrupt.h). A cancelled call of the library ends only
 * while no server answers.
 */
bool cfs_call_interrupted(struct cfs_client *c, uint64_t waited_ms);
/**
 * cfs_call_steadily() - fn(arg), which changes a file at the server and must not be left halfway: a
 * request that is given up could be carried out after what was written since, and nobody would know
 * what the server has. So no signal ends a call of it.
 * Return: true: the request was abandoned meanwhile, and the stand-in has failed it
 * (standin.h). The caller gives up, too, and touches no bytes of the request any more.
 */
bool cfs_call_steadily(struct cfs_client *c, void (*fn)(void *arg), void *arg);

/**
 * cfs_call_target() - the same to the node that holds a target; body must name it.
 * Return: as cfs_call(); another target may do better, unless nobody waits any more: cfs_given_up().
 * -EHOSTDOWN: the node is silent or down, and was abandoned early because others can serve (failover.h).
 */
int cfs_call_target(struct cfs_client *c, uint32_t target, struct cfs_call *call);
/* the caller was interrupted, its time (timeo=) is over, or the mount ends */
static inline bool cfs_given_up(int rc)
{
	return cfs_call_gave_up(rc) || rc == -ESHUTDOWN;
}

/*
 * Several requests to targets, on their way at the same time. The thread makes no other
 * call between the first send and the finish, which waits for all; results are then in rc[]. calls, rc: room for as
 * many as are sent, at most CFS_FLIGHT_MAX, kept until the finish.
 */
#define CFS_FLIGHT_MAX 80u
struct cfs_flight {			/* private */
	struct cfs_client *c;
	struct cfs_thread *t;
	struct cfs_call *calls;
	int *rc;
	unsigned n;
	uint64_t deadline;
	uint32_t target[CFS_FLIGHT_MAX];
	uint64_t waited_ns[CFS_FLIGHT_MAX];	/* for this request alone */
	struct cfs_mux *mux[CFS_FLIGHT_MAX];	/* NULL: not on its way */
	struct cfs_mux_request request[CFS_FLIGHT_MAX];
};
void cfs_flight_init(struct cfs_flight *f, struct cfs_client *c, struct cfs_call *calls, int *rc);
/* the next of calls[]; returns when it was sent, or its rc[] says why not */
void cfs_flight_send(struct cfs_flight *f, uint32_t target);
/* wait for the i-th that was sent: its rc[], which the finish may still better */
int cfs_flight_wait(struct cfs_flight *f, unsigned i);
/* f can be used again */
void cfs_flight_finish(struct cfs_flight *f);

/* the same in one go (write to all replicas, read from several) */
int cfs_call_targets(struct cfs_client *c, const uint32_t *targets, struct cfs_call *calls, int *rc, unsigned n);

/*
 * Breaks. break_gen grows with every break item that arrives, before it is handled. A lease or a valid bit
 * in a reply counts only if nothing broke the inode since call.break_gen: check under the lock that the break
 * handler (cfs_data_break()) takes, too. Never blocks. True also when it was too long ago to be known.
 */
uint64_t cfs_client_break_gen(struct cfs_client *c);
bool cfs_client_broken_since(struct cfs_client *c, uint64_t ino, uint64_t break_gen);
/* this client has changed data and attributes of the inode at the server, holding nothing: noted as a break, and what is kept goes */
void cfs_client_changed(struct cfs_client *c, uint64_t ino);
/* CFS_FEAT_* that the server offers, and that this mount wants */
uint64_t cfs_client_features(struct cfs_client *c);
/* is the deadline of the inode's session still ahead? If not, nothing cached may be given out before a heartbeat was answered */
bool cfs_client_live(struct cfs_client *c, uint64_t ino);
/* wait until it is, under a new session if need be. 0, -EINTR, -ETIMEDOUT, -ESHUTDOWN */
int cfs_client_await_session(struct cfs_client *c, uint64_t ino);
/* Whether another mount has replaced this one as the single writer (wire_writer.h). */
bool cfs_client_is_deposed(const struct cfs_client *c);
/* True if the leader was out of reach at some time since then. A target's silence then says nothing about the target. */
bool cfs_client_was_cut_off(struct cfs_client *c, uint64_t ino, uint64_t since_ns);
/* where the data path keeps its context */
struct cfs_data_ctx **cfs_client_data(struct cfs_client *c);
/* id of the present session on the inode's shard; 0 while there is none */
uint64_t cfs_client_session(struct cfs_client *c, uint64_t ino);

/* next object name, in a placement group whose targets are up, and not to be avoided, as far as there is one */
struct cfs_oid cfs_client_new_oid(struct cfs_client *c, uint64_t ino);
/* is it there, by the map, and not to be avoided? Of several copies, one of which that is not so is asked last */
bool cfs_client_target_good(struct cfs_client *c, uint32_t target);
/* the target did not take an object (it is full, its device is gone), or did not answer: others are preferred for a while */
void cfs_client_avoid_target(struct cfs_client *c, uint32_t target);
/* Ends that early for all targets of @node. */
void cfs_client_readmit_node(struct cfs_client *c, uint32_t node);
/*
 * targets of an object's placement group; returns how many, 0 if the map is not known. A group that is newer than our map
 * (another client's: ours are made from the map) has that fetched, so no flight may be under way
 */
unsigned cfs_client_pg_targets(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets, unsigned max);
/* the same to read from: behind them the targets that are leaving the cluster, which may have what the others are still to get */
unsigned cfs_client_copies(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets, unsigned max);

#endif
