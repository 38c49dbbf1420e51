/* SPDX-License-Identifier: MIT */
/*
 * staged_read.h - reads an object that is still staged (server/meta/staged.h).
 *
 * Any replica of the state that has the object can serve it. Only a confirmed leader can say that
 * an object is not staged, because every other state may lack an acknowledged COMMIT.
 */
#ifndef CFS_SERVER_CLUSTER_STAGED_READ_H
#define CFS_SERVER_CLUSTER_STAGED_READ_H

#include "server/cluster/node_i.h"

/* The caller's memory until done(). */
struct cfs_staged_read {
	struct cfs_oid oid;
	bool ask_leader; /* if this server is a follower whose state does not have it */
	/*
	 * @err: 0, with the whole object borrowed for the call; -ENOENT: it is not staged;
	 * -EAGAIN: no leader has answered.
	 */
	void (*done)(struct cfs_staged_read *r, int err, const uint8_t *data, uint32_t len);
	/* private */
	struct cfs_node *n;
	struct cfs_raft_read confirm;
	struct cfs_peer_call call;
	struct {
		struct cfs_obj_read_req read;
		struct cfs_obj_read_opts opts;
	} req;
};

/* done() may be called before this returns. */
void cfs_staged_read(struct cfs_node *n, struct cfs_staged_read *r);

#endif
