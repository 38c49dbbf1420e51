/* SPDX-License-Identifier: MIT */
/*
 * node.h - one claudefsd as a step machine: a target service and, unless it is a storage node, a
 * metadata replica and the cluster's membership.
 *
 * Made from seams only (clocks, nets, devices), so that the server program and the simulator run the
 * same code. All calls are on the thread of `clock`. Only starting and stopping block.
 */
#ifndef CFS_SERVER_NODE_NODE_H
#define CFS_SERVER_NODE_NODE_H

#include <stdbool.h>
#include <stddef.h>

#include "server/member/params.h"

struct cfs_node;

/**
 * cfs_node_create() - begin to start; started() follows, never inside. Return: 0 or -ENOMEM.
 */
int cfs_node_create(const struct cfs_node_params *p, struct cfs_node **ret_node);
/* Before its clock runs. It then announces this name, which is borrowed until destroy, and takes part in the event history. */
void cfs_node_set_host_name(struct cfs_node *n, const char *name);

/* before a planned stop: a leader hands over, and the node says that it goes. True while that is under way; the caller bounds the wait */
bool cfs_node_retire(struct cfs_node *n);
/* refuse and close connections, let writes under way end; then stopped() */
void cfs_node_stop(struct cfs_node *n, void (*stopped)(void *arg));
/* what is still under way, for a stop that takes long: static text, or NULL */
const char *cfs_node_busy(const struct cfs_node *n);
/* after stopped(): sync and close the state, close the stores cleanly. NULL is fine */
void cfs_node_destroy(struct cfs_node *n);

/*
 * Instead of destroy, when the machine below is gone (the simulator's crash): after
 * cfs_node_stop(), and after the end of its connections and jobs, frees the memory, whatever the
 * stores still hold. NULL is fine
 */
void cfs_node_abandon(struct cfs_node *n);

/* the STATUS document; malloc()ed text, or NULL */
char *cfs_node_status(struct cfs_node *n);
bool cfs_node_is_leader(const struct cfs_node *n);
/* of a node that is starting: it has no log yet, and waits for the other servers or to be added */
bool cfs_node_awaits_peers(const struct cfs_node *n);
/* of a node that has started: the device that it cannot do without; NULL for a storage node */
const struct cfs_dev *cfs_node_journal_dev(const struct cfs_node *n);
/* take a checkpoint soon */
void cfs_node_checkpoint(struct cfs_node *n);

#endif
