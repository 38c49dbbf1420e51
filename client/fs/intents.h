/* SPDX-License-Identifier: MIT */
/*
 * intents.h - the log of operations that completed under a delegation and are not yet durable.
 *
 * One thread sends them in order. Any other request to the leader first waits for the intents that
 * it could observe or overtake, so the server's answers never contradict this client's own view.
 * If an intent is refused, it and all later ones are lost, and the next fsync or syncfs fails.
 * All pending intents belong to one shard: an operation on another one waits for them.
 * Thread-safe. Every function does nothing in a client without `nowsync` or `volume_nowsync`.
 */
#ifndef CFS_CLIENT_INTENTS_H
#define CFS_CLIENT_INTENTS_H

#include "client/core/client.h"

#include <claudefs/wire_intent.h>

enum {
	CFS_INTENTS_PENDING_MAX = 4096, /* further operations are synchronous */
	CFS_INTENTS_DELAY_MS = 50, /* before an intent that nobody waits for is sent */
	CFS_INTENT_DIRS = 3,
};

struct cfs_intents;

struct cfs_new_intent {
	enum cfs_opcode opcode;
	struct cfs_time time;
	uint64_t dirs[CFS_INTENT_DIRS]; /* the delegations it needs, its directory first; 0: none */
	uint64_t dotdot; /* of that directory, whose attributes its listing shows */
	uint64_t ino, victim; /* MKNODE: @ino is set, together with @gen */
	uint64_t gen;
	bool counts; /* it creates or removes an inode with this owner and group */
	uint32_t uid, gid;
	bool chown;
	uint32_t policy; /* out: CFS_V_LIMITED and CFS_V_TRASH of its directory */
	bool makes_dir;
	struct iovec body[3]; /* the fixed part, then the names or the target */
};

/* Starts the thread. Returns 0 or -errno. */
int cfs_intents_create(struct cfs_client *c, struct cfs_intents **ret_intents);
/* Once the client is stopping: ends it. Intents that are still pending are lost. */
void cfs_intents_stop(struct cfs_intents *intents);
void cfs_intents_destroy(struct cfs_intents *intents);

/* Whether operations may be deferred at all. */
bool cfs_intents_enabled(const struct cfs_client *c);
/* Ends `volume_nowsync`. The pending intents are still sent. */
void cfs_intents_ignore_volumes(struct cfs_client *c);

bool cfs_intents_holds(struct cfs_client *c, uint64_t dir);
/* Whether the delegation is held. Asks for it, unless it was refused or recalled recently. */
bool cfs_intents_delegate(struct cfs_client *c, uint64_t dir);
/*
 * Whether an inode number is available. Reserves a new range if needed. Every intent needs this,
 * since the range is how a new leader knows that the session may have some.
 */
bool cfs_intents_reserve(struct cfs_client *c, uint64_t dir);
/*
 * Appends to the log. Under a quota it may first ask for a credit. False if a delegation has ended
 * meanwhile, or the log, range or credit is used up.
 */
bool cfs_intents_add(struct cfs_client *c, struct cfs_new_intent *intent);

/* Stops using a delegation, or all if @dir is 0. */
void cfs_intents_revoke(struct cfs_client *c, uint64_t dir);
/* The same for a recall, which is answered when this returns: all intents are then durable. */
void cfs_intents_recall(struct cfs_client *c, uint64_t dir);
/* Before a cfs_trim_req is answered. For CFS_CREDITS_INO, all intents are then durable. */
void cfs_intents_trim(struct cfs_mds *m, uint64_t ino);
/* cfs_upward_ops.drained and .order */
bool cfs_intents_drained(struct cfs_mds *m);
int cfs_intents_order(struct cfs_client *c, const struct cfs_call *call);

/*
 * A LOOKUP cannot know beforehand which attributes it will return. Take a mark before it, and
 * afterwards ask whether @ino had changes that the server may not have had.
 */
uint64_t cfs_intents_mark(const struct cfs_client *c);
bool cfs_intents_changed_since(const struct cfs_client *c, uint64_t mark, uint64_t ino);

/* Waits until all intents so far are durable or lost. Returns 0, or -errno as cfs_call(). */
int cfs_intents_wait(struct cfs_client *c);
/* The same for an unmount. False after @stall_ms without progress. */
bool cfs_intents_drain(struct cfs_client *c, uint32_t stall_ms);

/* Losses are reported like write-back errors: once to each observer, who begins at this value. */
uint32_t cfs_intents_losses_seen(const struct cfs_client *c);
/* Whether there was one since *seen, which is updated. */
bool cfs_intents_report_loss(struct cfs_client *c, uint32_t *seen);
/* The number of operations that are pending, and of lost ones that nobody was told about. */
void cfs_intents_unstored(const struct cfs_client *c, uint64_t *ret_pending, uint64_t *ret_lost);

#endif
