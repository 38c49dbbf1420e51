/* SPDX-License-Identifier: MIT */
/*
 * rdma_connector.h - when the connecting end of a connection asks for a link, and when it leaves
 * one. Both drivers share these decisions. The state belongs to the connection's thread.
 */
#ifndef CFS_NET_RDMA_CONNECTOR_H
#define CFS_NET_RDMA_CONNECTOR_H

#include "net/rdma/rdma_attempt.h"

struct cfs_rdma_connector {
	struct cfs_addr host;
	uint64_t not_before_ns;
	uint64_t stalls_seen; /* see cfs_rdma_stall_count() */
};

/* What a connection without a link or an attempt sends now, in this order. */
struct cfs_rdma_plan {
	enum cfs_rdma_fault fault; /* CFS_OP_RDMA_FAULT, unless this is CFS_RDMA_FAULT_NONE */
	bool ask; /* CFS_OP_RDMA_OFFER */
};
struct cfs_rdma_plan cfs_rdma_connector_plan(struct cfs_rdma_connector *c, uint64_t now_ns);
/* Takes the reply to CFS_OP_RDMA_OFFER. Records the reason if it returns NULL. */
struct cfs_rdma_attempt *cfs_rdma_connector_begin(struct cfs_rdma_connector *c,
						  const struct cfs_msg_hdr *hdr, const void *body);
/* Frees an attempt that is over. Returns the link to switch to, or NULL. */
struct cfs_rdma_link *cfs_rdma_connector_finish(struct cfs_rdma_connector *c,
						struct cfs_rdma_attempt *attempt);

/* Whether the connection must break, so that its next request goes over TCP. */
bool cfs_rdma_connector_must_leave(struct cfs_rdma_connector *c, const struct cfs_rdma_link *link);
/* Call before destroying a link that was switched to. @err is 0 if the owner has closed it. */
void cfs_rdma_connector_left(const struct cfs_rdma_connector *c, const struct cfs_rdma_link *link,
			     int err);

#endif
