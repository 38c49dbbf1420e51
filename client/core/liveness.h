/* SPDX-License-Identifier: MIT */
/*
 * liveness.h - tells a silent node from a slow one.
 *
 * A thread that has waited CFS_QUIET_MS for a node probes it with a HELLO on a new connection. A
 * slow or overloaded node answers that; a hung or unreachable one does not, and is marked silent.
 * All threads share the verdict, so a node gets at most two probes a second from one client.
 *
 * A node is slow if a request to it has waited ten times as long as those to the other nodes do.
 * The client tells the leader of slow and silent nodes, and of its own clock (wire_vitals.h).
 */
#ifndef CFS_CLIENT_LIVENESS_H
#define CFS_CLIENT_LIVENESS_H

#include <claudefs/wire_vitals.h>
#include <stdbool.h>
#include <stdint.h>

#define CFS_QUIET_MS 500u

struct cfs_client;

/* Of one node. All members are atomic. */
struct cfs_liveness {
	uint64_t next_probe_ns;
	uint64_t silent_until_ns;
	uint64_t usual_ns[2]; /* a moving mean of the waits for reads, and for writes; 0: none yet */
	uint32_t complaint; /* 1 + a target of it that was abandoned since the last report; or 0 */
};

/* Of a session's thread. It starts zeroed with each connection. */
struct cfs_vitals_schedule {
	uint64_t tag, due_ns, sent_ns;
	uint64_t epoch_ns; /* the wall clock less the boot clock, as last reported */
};

/* Probes the node unless that was done just now. Blocks for at most half a second. */
void cfs_node_probe(struct cfs_client *c, uint32_t node);
/* Has the node missed a probe in the last seconds, and not answered anything since? */
bool cfs_node_silent(const struct cfs_client *c, uint32_t node);
void cfs_node_mark_silent(struct cfs_client *c, uint32_t node);
void cfs_node_answered(struct cfs_client *c, uint32_t node);
/* A read or write of an object has succeeded, after the caller waited for so long. */
void cfs_node_served(struct cfs_client *c, uint32_t node, uint16_t opcode, uint64_t waited_ns);
/* Whether such a wait is far longer than those for the other nodes. */
bool cfs_node_is_slow(struct cfs_client *c, uint32_t node, uint16_t opcode, uint64_t waited_ns);
void cfs_node_complain(struct cfs_client *c, uint32_t node, uint32_t target);
/* True if a report is due, with the report in @ret. */
bool cfs_vitals_due(struct cfs_client *c, struct cfs_vitals_schedule *s,
		    struct cfs_client_vitals *ret);
void cfs_vitals_answered(struct cfs_vitals_schedule *s, uint32_t status);
/* How long a search for the leader waits for the node: @usual_ms, or less if it is silent. */
uint32_t cfs_node_patience_ms(const struct cfs_client *c, uint32_t node, uint32_t usual_ms);
/* The longest pause in a search that began at @since_ns: short while an election may be running. */
uint32_t cfs_backoff_max_ms(uint64_t since_ns);

#endif
