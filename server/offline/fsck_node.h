/* SPDX-License-Identifier: MIT */
/* fsck_node.h - what fsck needs of a running node and store, each call turning the loop until it is done. */
#ifndef CFS_SERVER_OFFLINE_FSCK_NODE_H
#define CFS_SERVER_OFFLINE_FSCK_NODE_H

#include "ring/loop.h"
#include "server/config/config.h"
#include "server/store/store.h"

/**
 * cfs_fsck_node_run() - start a node on the configured targets without a network, then stop it cleanly.
 * @err: one line, on failure
 * Return: 0 or -errno (-ETIMEDOUT after 10 minutes).
 */
int cfs_fsck_node_run(struct cfs_loop *loop, const struct cfs_config *cfg, bool accept_rollback, char *err, size_t errlen);

/* all of them; durable. 0 or -errno (-ETIMEDOUT after 10 minutes) */
int cfs_fsck_delete_objects(struct cfs_loop *loop, struct cfs_store *store, const struct cfs_oid *oids, uint32_t n);
/* an object of len bytes, whole. 0, -EBADMSG (rot), or -errno */
int cfs_fsck_read_object(struct cfs_loop *loop, struct cfs_store *store, const struct cfs_oid *oid, uint32_t len);
/* stop its background work, then close it cleanly */
void cfs_fsck_close_store(struct cfs_loop *loop, struct cfs_store *store);

#endif
