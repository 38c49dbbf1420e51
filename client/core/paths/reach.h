/* SPDX-License-Identifier: MIT */
/*
 * reach.h - the servers that this client cannot connect to, and why: for its log, its status and
 * the output of mount. Any thread may call these.
 *
 * A failure counts until the server answers, or until nothing has tried it for a minute. The log
 * gets one line a minute for a lasting failure, and one in 10 s if its cause keeps changing.
 */
#ifndef CFS_CLIENT_CORE_PATHS_REACH_H
#define CFS_CLIENT_CORE_PATHS_REACH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_client;
struct cfs_rpc_conn;
struct json_t;

/* Of one node. All members are atomic. */
struct cfs_reach {
	int cause; /* see rpc/connect_error.h; 0: the last attempt succeeded */
	int logged_cause; /* 0: the log does not call the node unreachable */
	uint64_t failed_ns, logged_ns;
	uint64_t damaged_until_ns; /* separate, because the next HELLO may succeed */
};

/* Records the result of connecting and saying HELLO. @conn is NULL if connecting has failed. */
void cfs_reach_note(struct cfs_client *c, uint32_t node, const struct cfs_rpc_conn *conn, int rc);
/* A message from the node was malformed. That counts as a failure for the next 10 s. */
void cfs_reach_note_damage(struct cfs_client *c, uint32_t node);
/* The node has answered. */
void cfs_reach_clear(struct cfs_client *c, uint32_t node);

/* Tries up to 16 nodes that the map calls up. It begins no attempt after 2 s; each has 1.2 s. */
void cfs_reach_survey(struct cfs_client *c);

/* One line about as many unreachable servers as fit. False, without a change, if there is none. */
bool cfs_reach_describe(const struct cfs_client *c, char *ret_line, size_t size);
/* A new array of at most 64 objects with `address`, `reason` and `tried_ms_ago`. */
struct json_t *cfs_reach_json(const struct cfs_client *c);

#endif
