/* SPDX-License-Identifier: MIT */
/*
 * opstat.h - a reactor's requests by opcode: count, errors and latency. The latency runs from
 * reading a request to handing its reply to the network.
 */
#ifndef CFS_SERVER_REACTOR_OPSTAT_H
#define CFS_SERVER_REACTOR_OPSTAT_H

#include <claudefs/wire.h>

struct cfs_server_opstat;
struct json_t;

/*
 * Start times of one connection, indexed by the low bits of the tag. Clients count tags up; of two
 * requests that share a place, the older is counted without a time.
 */
#define CFS_OP_STARTS (2 * CFS_CREDITS_DEFAULT)
struct cfs_op_starts {
	struct cfs_op_start {
		uint64_t tag, start_ns; /* start_ns 0: free */
	} at[CFS_OP_STARTS];
};

/* NULL if out of memory. */
struct cfs_server_opstat *cfs_server_opstat_new(void);
void cfs_server_opstat_free(struct cfs_server_opstat *stat);

void cfs_op_started(struct cfs_op_starts *starts, const struct cfs_msg_hdr *req, uint64_t now_ns);
void cfs_op_answered(struct cfs_server_opstat *stat, struct cfs_op_starts *starts,
		     const struct cfs_msg_hdr *reply, uint64_t now_ns);

/* Any thread. The sum of @n tables: { opcode name: cfs_latency_json() with percentiles }. */
struct json_t *cfs_server_opstat_json(struct cfs_server_opstat *const *stats, unsigned n);

#endif
