/* SPDX-License-Identifier: MIT */
/* staged_read.h - reads an object that is still staged (server/meta/staged.h). */
#ifndef CFS_SERVER_CLUSTER_STAGED_READ_H
#define CFS_SERVER_CLUSTER_STAGED_READ_H

#include "server/cluster/node_i.h"

/* The caller's memory until done(). */
struct cfs_staged_read {
	struct cfs_oid oid;
	bool ask_leader; /* if this server's state does not have it */
	/* @data: the whole object, borrowed for the call; NULL: it is not staged, or nobody knows */
	void (*done)(struct cfs_staged_read *r, const uint8_t *data, uint32_t len);
	/* private */
	struct cfs_peer_call call;
	struct {
		struct cfs_obj_read_req read;
		struct cfs_obj_read_opts opts;
	} req;
};

/* done() may be called before this returns. */
void cfs_staged_read(struct cfs_node *n, struct cfs_staged_read *r);

#endif
