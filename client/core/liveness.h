/* SPDX-License-Identifier: MIT */
/*
 * liveness.h - tells a silent node from a slow one.
 *
 * A thread that has waited CFS_QUIET_MS for a node probes it with a HELLO on a new connection. A
 * slow or overloaded node answers that; a hung or unreachable one does not, and is marked silent.
 * All threads share the verdict, so a node gets at most two probes a second from one client.
 */
#ifndef CFS_CLIENT_LIVENESS_H
#define CFS_CLIENT_LIVENESS_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_QUIET_MS 500u

struct cfs_client;

/* Of one node. All members are atomic. */
struct cfs_liveness {
	uint64_t next_probe_ns;
	uint64_t silent_until_ns;
};

/* Probes the node unless that was done just now. Blocks for at most half a second. */
void cfs_node_probe(struct cfs_client *c, uint32_t node);
/* Has the node missed a probe in the last seconds, and not answered anything since? */
bool cfs_node_silent(const struct cfs_client *c, uint32_t node);
void cfs_node_mark_silent(struct cfs_client *c, uint32_t node);
void cfs_node_answered(struct cfs_client *c, uint32_t node);
/* How long a search for the leader waits for the node: @usual_ms, or less if it is silent. */
uint32_t cfs_node_patience_ms(const struct cfs_client *c, uint32_t node, uint32_t usual_ms);
/* The longest pause in a search that began at @since_ns: short while an election may be running. */
uint32_t cfs_backoff_max_ms(uint64_t since_ns);

#endif
