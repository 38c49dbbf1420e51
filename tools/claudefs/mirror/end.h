/* SPDX-License-Identifier: MIT */
/*
 * end.h - requests to one end of a mirror (wire_mirror.h) through a mount. Functions return 0 or an
 * errno, which end_fail() explains.
 */
#ifndef CFS_TOOLS_MIRROR_END_H
#define CFS_TOOLS_MIRROR_END_H

#include "mirror_config/config.h"
#include "tools/claudefs/volume/call.h"

#include <claudefs/wire_mirror_tree.h>

struct end {
	int dir; /* the volume's root */
	const char *path; /* for messages */
	/* As of the last query: */
	struct cfs_mirror state;
	struct cfs_mirror_config config;
	struct cfs_mirror_status status; /* from end_query_status() */
	uint64_t round_age_ns; /* likewise; 0: unknown */
	bool incomplete; /* likewise: the last complete round may lack a client's data */
	struct cfs_tree_status tree; /* likewise */
	uint64_t now_ns;
	char error[CFS_MIRROR_ERROR_MAX + 1];
};

static inline bool end_is_top(const struct end *end)
{
	return end->state.orders & CFS_ORDER_TOP;
}

static inline bool end_is_member(const struct end *end)
{
	return end->state.orders & CFS_ORDER_MEMBER;
}

/* Declares an end that is closed at the end of its scope. */
#define MIRROR_END(variable) __attribute__((cleanup(end_close))) struct end variable = { .dir = -1 }
void end_close(const struct end *end);

/* Opens and queries it. After ENOKEY, for a directory that is no end, end_add() can follow. */
int end_open(struct end *end, const char *path);
/* The same for a command that applies to a whole tree. EISNAM: it is a member. */
int end_open_whole(struct end *end, const char *path);
int end_query(struct end *end);
/* After a query. */
void end_query_status(struct end *end);

/* Draws the id and the secret of a new mirror. */
int end_draw_identity(uint64_t *ret_id, uint8_t ret_secret[CFS_MIRROR_SECRET_BYTES]);
/* These two store end->config. The first asks for the CFS_ORDER_KINDS of end->state. */
int end_add(struct end *end, uint64_t id, unsigned side, uint64_t seconds);
int end_configure(struct end *end, uint64_t seconds);
/* @set and @clear: enum cfs_mirror_order. */
int end_order(struct end *end, uint64_t set, uint64_t clear);
/* Runs CFS_MIRROR_REVERT, CFS_MIRROR_FORCE or CFS_MIRROR_REMOVE to completion. */
int end_undo(struct end *end, enum cfs_mirror_verb verb);

/*
 * These wait as long as the agents work. Their errors:
 *   ECANCELED     the end is paused
 *   EKEYREVOKED   it was restored
 *   EUNATCH       no agent serves it
 *   EHOSTUNREACH  the peer is silent
 *   EREMOTEIO     the agent reports end->error, and makes no progress
 *   EINTR         SIGINT, SIGTERM or SIGHUP, which are caught meanwhile
 */
int end_sync(struct end *end, bool restart);
/* CFS_ORDER_PROMOTE or CFS_ORDER_RESYNC. Withdraws the order on failure. */
int end_change_role(struct end *end, enum cfs_mirror_order order);

/* Prints a message unless @err is 0, and returns the exit code. */
int end_fail(const struct end *end, int err);

#endif
