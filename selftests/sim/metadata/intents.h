/* SPDX-License-Identifier: MIT */
/* intents.h - `nowsync` in the simulator: the client (intents.c) and its checker (intents_check.c). */
#ifndef CFS_SELFTESTS_SIM_INTENTS_H
#define CFS_SELFTESTS_SIM_INTENTS_H

#include "server/meta/ops/intent.h"

enum {
	DELEGATIONS_MAX = 8, /* per client */
	PENDING_MAX = 48, /* intents per client */
	RANGE_USED = 64, /* numbers that a client uses of each range, to keep the model small */
};

struct client_s;

enum intent_state { INTENT_PENDING, INTENT_APPLIED };

/* An operation that a client has completed locally. Its id is 1 + its index in the history. */
struct intent {
	enum cfs_opcode opcode;
	uint64_t dir, ino, victim;
	unsigned name, new_name;
	uint32_t mode; /* of MKNODE and SETATTR */
	bool rmdir, open; /* open: the new file, or the victim */
	/* set by the checker */
	enum intent_state state;
	uint64_t session, completed_ns;
	uint64_t visible_ns; /* when it was applied, else 0 */
	uint32_t previous; /* id of the session's preceding intent, or 0 */
};

struct intent_history {
	struct intent *all;
	uint32_t n;
	int inodes; /* created by intents, less those removed by intents */
	uint64_t *ranges; /* first numbers of the reserved ranges, ascending */
	unsigned n_ranges;
};

/* A client's state. It ends with the session. */
struct nowsync {
	uint64_t held[DELEGATIONS_MAX]; /* 0: free */
	uint64_t revocations;
	uint64_t next_ino, end_ino;
	uint32_t pending[PENDING_MAX]; /* ids, by number */
	uint32_t last; /* id of the newest intent */
	uint64_t logged, settled, wanted; /* numbers, from 1 */
	uint64_t due_ns;
	uint64_t stalled_ns; /* no batch is sent until then */
	unsigned in_flight;
	uint32_t fsync_id; /* an fsync waits for this intent */
};

enum read_kind { READ_ENTRY, READ_LISTING, READ_ATTR };

/* intents.c */
bool intents_enabled(const struct client_s *c);
bool intents_work(struct client_s *c, unsigned t); /* false: the thread does ordinary work */
void intents_tick(struct client_s *c);
void intents_reply(struct client_s *c, unsigned t, const struct cfs_msg *msg);
bool intents_await(struct client_s *c, uint64_t number); /* true: settled */
bool intents_change(const struct client_s *c, uint64_t ino); /* does a pending one change @ino? */
bool intents_holds(const struct client_s *c, uint64_t dir);
void intents_revoke(struct client_s *c, uint64_t dir); /* 0: all delegations */
void intents_new_leader(struct client_s *c);
bool intents_may_send(struct client_s *c, unsigned t); /* the request of thread @t */
void intents_abandon(struct client_s *c); /* the session has ended for the client */
uint64_t intents_delegated_dir(void); /* of any client; 0: none was found */

/* intents_check.c */
struct intent *intent_of(uint32_t id); /* valid until the next check_completed() */
uint64_t inode_index(uint64_t ino); /* in the model's tables */
void check_granted(struct client_s *c, uint64_t dir);
uint32_t check_completed(const struct client_s *c,
			 const struct intent *intent); /* returns its id */
void check_reserved(const struct cfs_reserve_rep *range);
void check_batch(void);
void check_applied(uint64_t session, const struct cfs_intent_view *view);
void check_discarded(uint32_t id, uint32_t status);
void check_fsync(uint32_t id);
void check_logged_change(uint64_t session, uint64_t ino);
/* A read began at @from. Returns the earliest time whose state it may show. */
uint64_t check_read(enum read_kind kind, uint64_t ino, unsigned name, uint64_t from);

#endif
