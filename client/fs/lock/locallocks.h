/* SPDX-License-Identifier: MIT */
/*
 * locallocks.h - locks that this mount grants by itself, without a message: of files whose lock lease it has (docs/internals/lease-protocol.md, "Lock leases").
 *
 * Who wants to lock asks here first. He is answered, or told to ask the server, and then tells what came of it: so the lease comes with a
 * lock, and no other request about that file's locks is on its way while it is asked for or returned.
 */
#ifndef CFS_CLIENT_LOCALLOCKS_H
#define CFS_CLIENT_LOCALLOCKS_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stdint.h>

#include "client/fs/lock/locks.h"

struct cfs_call;
struct cfs_client;
struct cfs_lock_waiter;
struct cfs_locallocks;
struct cfs_lockfile;
struct cfs_request;

int cfs_locallocks_create(struct cfs_client *c, struct cfs_locallocks **ret_l);
void cfs_locallocks_destroy(struct cfs_locallocks *l);
/* the mount ends: who waits gets EINTR, and nobody waits any more */
void cfs_locallocks_stop(struct cfs_client *c);

/**
 * cfs_locallocks_begin() - a LOCK that does not wait for others.
 * Return: true: *ret_rc is the answer, as of cfs_call(). False: to be sent as *body is now, and then _end(), with what it gave.
 */
bool cfs_locallocks_begin(struct cfs_client *c, struct cfs_lock_req *body,
			  struct cfs_lockfile **ret_f, int *ret_rc);
/* rc: of the call; one that was given up is to be settled if its body has CFS_LF_LEASE: nobody knows who grants the file's locks until then */
void cfs_locallocks_end(struct cfs_client *c, struct cfs_lockfile *f,
			const struct cfs_lock_req *body, const struct cfs_call *call, int rc);
/* its outcome is known, but not here: whatever it got is given up. Waits for the server */
void cfs_locallocks_settled(struct cfs_client *c, uint64_t ino);

/* GETLK: as _begin(), with the lock in the way in *body */
bool cfs_locallocks_test(struct cfs_client *c, struct cfs_lock_req *body, int *ret_rc);

/* LOCK that waits: true: `req` is answered, or will be. False: it has to wait at the server; cfs_locallocks_waited() when that is over */
bool cfs_locallocks_wait(struct cfs_client *c, struct cfs_request *req, uint64_t fh_id,
			 const struct cfs_lock_req *body, struct cfs_lockfile **ret_f);
void cfs_locallocks_waited(struct cfs_client *c, struct cfs_lockfile *f);
struct cfs_lock_callers;
/* Adds every local waiter. */
void cfs_locallocks_list_callers(struct cfs_client *c, struct cfs_lock_callers *callers);
/* Their waits end with EINTR. */
void cfs_locallocks_cancel(struct cfs_client *c, const struct cfs_lock_callers *callers);

/* the server wants the lease back: when this returns it has it, with all locks. Waits */
void cfs_locallocks_recall(struct cfs_client *c, uint64_t ino);
/* it says that we have one (CFS_E_LEASED) of which nothing is known here: returned now, which waits, or by a job */
void cfs_locallocks_disown(struct cfs_client *c, uint64_t ino);
void cfs_locallocks_disown_later(struct cfs_client *c, uint64_t ino);
/* now and then: return what nobody needs. Waits for the server */
void cfs_locallocks_idle(struct cfs_client *c, uint32_t shard);
/* the session is lost, and all locks with it */
void cfs_locallocks_lost(struct cfs_client *c, uint32_t shard);
/* its deadline lies ahead again: who could not be granted a lock meanwhile, may */
void cfs_locallocks_live(struct cfs_client *c);

/* The leader has revoked the file's locks. Fences their holders; local waiters move to the leader. */
void cfs_locallocks_revoked(struct cfs_client *c, uint64_t ino);

#endif
