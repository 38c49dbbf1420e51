/* SPDX-License-Identifier: MIT */
/*
 * rdma_direct.h - moves a directly driven connection (direct.h) to RDMA, and drives it there.
 *
 * The functions stand in for those of direct.h, with the same results, and use the TCP connection
 * until a link has passed its trial in the background. The next send then switches. A link that
 * fails breaks the connection, and no key is valid once a call has reported that.
 */
#ifndef CFS_NET_RDMA_DIRECT_H
#define CFS_NET_RDMA_DIRECT_H

#include "net/direct.h"
#include "net/rdma/rdma_connector.h"

enum cfs_rdma_phase {
	CFS_RDMA_OFF,
	CFS_RDMA_IDLE, /* may ask for an offer */
	CFS_RDMA_ASKED,
	CFS_RDMA_CONNECTING, /* has an attempt */
	CFS_RDMA_SWITCHING, /* sends over RDMA, and still receives over TCP */
	CFS_RDMA_ON,
};

/* The owner embeds this struct. */
struct cfs_rdma_direct {
	struct cfs_direct *anchor;
	enum cfs_rdma_phase phase;
	struct cfs_rdma_link *link;
	struct cfs_rdma_attempt *attempt;
	struct cfs_rdma_connector connector;
	enum cfs_no_rdma forbidden; /* by the options */
	enum cfs_no_rdma obstacle; /* why the phase is CFS_RDMA_OFF */
	bool requested; /* transport=rdma: obstacles are logged */
	int hangup; /* reported when everything before it has been received */
	struct cfs_msg_hdr hdr; /* of the message being received */
	bool lent; /* the next request's buffers: see cfs_rpc_lend() */
	struct iovec sink;
};

/* What the accepted HELLO of a worker's connection has shown. */
struct cfs_rdma_welcome {
	bool offered; /* CFS_FEAT_RDMA */
	bool has_session;
};

/* @link may be NULL. */
void cfs_rdma_direct_init(struct cfs_rdma_direct *r, struct cfs_direct *anchor,
			  const struct cfs_link_opts *link);
/* Lets the next sends try RDMA, unless something rules that out. */
void cfs_rdma_direct_enable(struct cfs_rdma_direct *r, struct cfs_rdma_welcome welcome);
/* Leaves the anchor open. */
void cfs_rdma_direct_close(struct cfs_rdma_direct *r);
struct cfs_link_info cfs_rdma_direct_describe(const struct cfs_rdma_direct *r);
int cfs_rdma_direct_break(struct cfs_rdma_direct *r, int err);

int cfs_rdma_direct_send(struct cfs_rdma_direct *r, struct cfs_msg_hdr *hdr,
			 const struct iovec *body, unsigned n_body, const void *payload,
			 uint32_t payload_len, uint64_t deadline_ns);
int cfs_rdma_direct_send_file(struct cfs_rdma_direct *r, struct cfs_msg_hdr *hdr,
			      const struct iovec *body, unsigned n_body,
			      const struct cfs_file_range *payload, uint64_t deadline_ns);
int cfs_rdma_direct_recv_header(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait,
				struct cfs_msg_hdr *ret_hdr);
int cfs_rdma_direct_recv_rest(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait,
			      struct iovec body, struct iovec payload);
int cfs_rdma_direct_discard_rest(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait);

#endif
