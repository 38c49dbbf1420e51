/* SPDX-License-Identifier: MIT */
/*
 * fair.h - shares a saturated leader's time between users (docs/internals/architecture.md).
 *
 * A message waits here before it has a slot, a key or a request object, so to the rest of the leader
 * it has only been slow in the network. The queues wait for turns and for commits, never for clients.
 */
#ifndef CFS_SERVER_LEADER_FAIR_H
#define CFS_SERVER_LEADER_FAIR_H

#include "server/leader/serve/serve.h"
#include "tls/creds.h"

#define FAIR_SHARES_MAX 32768u /* The one that has been idle longest is reused. */
#define FAIR_BYTES_MAX (64u << 20) /* of all queues; each may take as much as remains free */
#define FAIR_LISTING_BYTES (16u << 10) /* of the reply to a READDIR that was held back */
#define FAIR_PERIOD_MS 5000u /* A report covers the present period and the one before. */
#define FAIR_ROWS_MAX 20u

enum fair_kind { FAIR_USER, FAIR_SESSION, FAIR_CERTIFICATE };

struct fair_owner {
	enum fair_kind kind;
	uint64_t id; /* the uid, the session or the principal */
};

/* Return: 0 or -ENOMEM. */
int fair_init(struct cfs_shard *s);
void fair_free(struct cfs_shard *s);

/* Passes the message to @serve, queues a copy, or tells the client to repeat it. */
void fair_submit(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg,
		 serve_fn *serve);
/* For cfs_shard.fair_timer. */
void fair_begin_turn(struct cfs_shard *s);
/* Passes one queued message to @serve. False if the turn is over. */
bool fair_serve_next(struct cfs_shard *s, serve_fn *serve);
/* Arms the timer if a queued message can go on. Each event ends with this. */
void fair_kick(struct cfs_shard *s);
/* Its messages are lost, as are those that it has not delivered. */
void fair_drop_conn(struct cfs_shard *s, struct shard_conn *c);
/* Whether a message of the session with this opcode is queued. */
bool fair_holds_back(const struct shard_sess *sess, uint16_t opcode);
/* Answers all queued messages with CFS_E_NOTLEADER. */
void fair_stop(struct cfs_shard *s);

/* A request is held back if it is not served in the turn of its arrival. */
struct fair_row {
	struct fair_owner owner;
	const char *certificate; /* valid until the next event */
	uint32_t waiting;
	uint64_t held, wait_ns; /* within span_ns */
	uint64_t span_ns;
};

/* The shares that have waited longest, in that order. Returns their number. */
unsigned fair_report(const struct cfs_shard *s, struct fair_row ret_rows[FAIR_ROWS_MAX]);

#endif
