/* SPDX-License-Identifier: MIT */
/*
 * runner.h - runs a member of an added shard (member.h) on its own thread. These calls are made on
 * the main reactor, and none waits for that thread. A failure ends the member, and not the node.
 */
#ifndef CFS_SERVER_SHARDING_RUNNER_H
#define CFS_SERVER_SHARDING_RUNNER_H

#include "server/member/directory.h"
#include "server/node/sharding/member_conn.h"

struct cfs_runner;

/* The member's state directory; malloc()ed, or NULL. */
char *cfs_member_dir(const char *state_dir, uint64_t member);

/* Starts by the node's current view. @target_index: as for cfs_service_status(). 0 or -errno. */
int cfs_runner_start(struct cfs_host *node, struct cfs_event_log *event_log, uint64_t member,
		     unsigned target_index, struct cfs_runner **ret);
void cfs_runner_set_view(struct cfs_runner *r, struct cfs_shard_view *view);
struct cfs_member_report cfs_runner_report(struct cfs_runner *r);
void cfs_runner_notes(struct cfs_runner *r, struct cfs_notes *notes);

bool cfs_runner_serves(struct cfs_runner *r);
unsigned cfs_runner_connections(const struct cfs_runner *r);
/* Takes a connection from another thread; the member answers its HELLO. */
void cfs_runner_adopt(struct cfs_runner *r, struct cfs_detached *conn,
		      const struct cfs_hello *hello);
/* Takes one of its own thread, as in the simulator. False: it stays the caller's. */
bool cfs_runner_take(struct cfs_runner *r, struct cfs_conn *conn, const struct cfs_hello *hello);

void cfs_runner_checkpoint(struct cfs_runner *r);
/* As cfs_raft_log_retire(). */
bool cfs_runner_retire(struct cfs_runner *r);
void cfs_runner_stop(struct cfs_runner *r);
/* After a stop or a failure: its journal is closed, and it may be freed. */
bool cfs_runner_has_ended(struct cfs_runner *r);
/* After a stop, when the simulated machine is gone: ends it at once. */
void cfs_runner_abandon(struct cfs_runner *r);
void cfs_runner_free(struct cfs_runner *r);

#endif
