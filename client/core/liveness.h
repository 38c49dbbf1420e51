/* SPDX-License-Identifier: MIT */
/*
 * liveness.h - tells a silent node from a slow one.
 *
 * A thread that has waited CFS_QUIET_MS for a node probes it with a HELLO on a new connection. A
 * slow or overloaded node answers that; a hung or unreachable one does not, and is marked silent.
 * All threads share the verdict, so a node gets at most two probes a second from one client.
 *
 * A node is slow if a request to it has waited ten times as long as those to the other nodes do, or
 * waits long on a path that the probes have found faulty.
 * Slow, silent and doubted nodes are examined and reported by paths/path_check.h.
 */
#ifndef CFS_CLIENT_LIVENESS_H
#define CFS_CLIENT_LIVENESS_H

#include <stdbool.h>
#include <stdint.h>

#include "client/core/paths/reach.h"

#define CFS_QUIET_MS 500u
#define CFS_DOUBT_MS 2000u /* without a byte of a reply */

struct cfs_client;

/* Of one node. All members are atomic. */
struct cfs_liveness {
	uint64_t next_probe_ns;
	uint64_t silent_until_ns;
	uint64_t usual_ns[2]; /* a moving mean of the waits for reads, and for writes; 0: none yet */
	uint64_t doubted_ns, slow_ns; /* when it was last found so; 0: never */
	uint64_t readmitted_ns; /* when a mended path last ended its avoidance; 0: never */
	bool has_faulty_path; /* by the last check */
	struct cfs_reach reach;
};

enum cfs_node_pace {
	CFS_PACE_USUAL,
	CFS_PACE_SUSPECT, /* the wait is long, but there is nothing to compare it with */
	CFS_PACE_SLOW,
};

/* Probes the node unless that was done just now. Blocks for at most half a second. */
void cfs_node_probe(struct cfs_client *c, uint32_t node);
/* Has the node missed a probe in the last seconds, and not answered anything since? */
bool cfs_node_silent(const struct cfs_client *c, uint32_t node);
/* Boot time; 0 or past if the node is not silent. */
uint64_t cfs_node_silent_until_ns(const struct cfs_client *c, uint32_t node);
/* A new connection got no answer in time. The node is silent, and may be slow. */
void cfs_node_timed_out(struct cfs_client *c, uint32_t node);
void cfs_node_answered(struct cfs_client *c, uint32_t node);
/* A read or write of an object has succeeded, after the caller waited for so long. */
void cfs_node_served(struct cfs_client *c, uint32_t node, uint16_t opcode, uint64_t waited_ns);
/* Compares such a wait with those for the other nodes. */
enum cfs_node_pace cfs_node_pace(struct cfs_client *c, uint32_t node, uint16_t opcode,
				 uint64_t waited_ns);
void cfs_node_mark_slow(struct cfs_client *c, uint32_t node);
/* A request has waited CFS_DOUBT_MS, or a connection has timed out. */
void cfs_node_doubt(struct cfs_client *c, uint32_t node);
/* How long a search for the leader waits for the node: @usual_ms, or less if it is silent. */
uint32_t cfs_node_patience_ms(const struct cfs_client *c, uint32_t node, uint32_t usual_ms);
/* The longest pause in a search that began at @since_ns: short while an election may be running. */
uint32_t cfs_backoff_max_ms(uint64_t since_ns);

#endif
