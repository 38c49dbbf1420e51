/* SPDX-License-Identifier: MIT */
/* usage.h - serves the leader's ledger of load to clients, administrators and Prometheus. */
#ifndef CFS_SERVER_NODE_USAGE_H
#define CFS_SERVER_NODE_USAGE_H

#include <claudefs/wire_usage.h>
#include <stdbool.h>

struct cfs_msg;
struct cfs_node;
struct cfs_port;
struct cfs_prom;
struct json_t;

/* These two run on the main reactor. The second returns NULL unless the node leads. */
void cfs_node_take_usage(struct cfs_port *port, struct cfs_msg *msg);
struct json_t *cfs_node_usage_json(struct cfs_node *n);

/* Takes over @usage, which may be NULL, and returns what a port without authentication shows. */
struct json_t *cfs_usage_publish(struct json_t *usage, bool with_jobs);
void cfs_usage_put_metrics(struct cfs_prom *p, struct json_t *usage);

#endif
