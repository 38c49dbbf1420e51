/* SPDX-License-Identifier: MIT */
/*
 * pipeline.h - the way of a request (docs/internals/architecture.md, "A request in the leader").
 * Each of these files may call those before it, and all folders. shard.c calls them.
 *
 *   routes.c    the stages, effects and grants of each opcode
 *   reply.c     replies to mutations, from the log or from a slot
 *   pipeline.c  moves requests through their stages, and frees them
 *   fair.c      queues the messages of users that exceed their shares (fair.h)
 *   dispatch.c  checks a message, and answers it or starts a request
 */
#ifndef CFS_SERVER_LEADER_PIPELINE_H
#define CFS_SERVER_LEADER_PIPELINE_H

#include "server/leader/fair.h"

/* A set of stages has a bit for each. */
#define IN(name) (1u << STAGE_##name)

/* ---- routes.c ---- */

/* Each function may be NULL. */
struct route {
	serve_fn *serve; /* takes the message, so that there are no stages */
	uint32_t stages;
	uint32_t reply_bytes;
	stage_fn *begin; /* the work of STAGE_NEW */
	effect_fn *applied; /* before the reply */
	grant_fn *grant; /* for a successful reply with at least reply_bytes */
	effect_fn *finished; /* after the request's release */
};

/* For the opcode of a request or of a log record. Never NULL. */
const struct route *route_of(uint16_t opcode);

/* ---- reply.c ---- */

/* True if the mutation is new. Otherwise it has been answered, or will be. */
bool reply_slot_is_free(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg);
/* The work of STAGE_REPLY. */
effect_fn reply_applied;

/* ---- pipeline.c ---- */

/* Runs a new request until it waits or ends. With a @refusal other than 0, it fails at once. */
void pipeline_start(struct cfs_shard *s, struct shard_op *op, uint32_t refusal);
/* The request's record has been applied. Return: 0, or -errno if this replica cannot go on. */
int pipeline_applied(struct cfs_shard *s, struct shard_op *op, const struct applied *applied);
/* Runs all requests that have been woken, created or cancelled. Each event ends with this. */
void pipeline_run(struct cfs_shard *s);

/* dispatch.c takes each request of a client. */
serve_fn dispatch_request;
/* The same for one that has waited in a queue of fair.c. */
serve_fn dispatch_queued;

#endif
