/* SPDX-License-Identifier: MIT */
/*
 * names.h - the host names of the nodes, for display. Every node announces its own
 * (claudefs/wire_names.h). A metadata server stores them in its state directory, so that it can
 * name a node that has been down since before its own start. Metadata reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_NAMES_H
#define CFS_SERVER_CLUSTER_NAMES_H

#include <claudefs/wire_names.h>

#define CFS_NODE_NAME_BYTES (CFS_HOST_NAME_BYTES + sizeof(":65535"))

struct cfs_cluster_node;
struct cfs_names;
struct json_t;

/* NULL if out of memory. */
struct cfs_names *cfs_names_new(struct cfs_cluster_node *n);
void cfs_names_start(struct cfs_names *names);
/* These two accept NULL. Free it after the peer connections have been closed. */
void cfs_names_close(struct cfs_names *names);
void cfs_names_free(struct cfs_names *names);
/* Takes the untrusted body of CFS_OP_NODE_NAME. Return: the status of the reply. */
uint32_t cfs_names_receive(struct cfs_names *names, const void *body, uint32_t len);

/**
 * cfs_node_name() - what to call the node at @addr in a message.
 * Return: its host name; HOST:PORT if several nodes have that name; or @addr itself, if the name is
 * unknown or even that is ambiguous. It is borrowed until the reactor's next event.
 */
const char *cfs_node_name(const struct cfs_cluster_node *n, const char *addr);
/* The same as a JSON string, or null instead of the address. */
struct json_t *cfs_node_name_json(const struct cfs_cluster_node *n, const char *addr);

#endif
