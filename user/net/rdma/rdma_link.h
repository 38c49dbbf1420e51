/* SPDX-License-Identifier: MIT */
/*
 * rdma_link.h - one end of a reliable RDMA connection that carries messages, in order.
 *
 * A link never waits. It has two drivers, as a channel has: the reactor (rdma_net.c) and the
 * calling thread (rdma_direct.c). Both leave its set-up to rdma_attempt.c. One thread at a time.
 * Errors are final: -EPROTO for a peer that breaks the protocol, -ECONNABORTED if it has stopped
 * acknowledging, otherwise -ECONNRESET. The driver then destroys the link.
 */
#ifndef CFS_NET_RDMA_LINK_H
#define CFS_NET_RDMA_LINK_H

#include <sys/uio.h>

#include "base/addr.h"
#include "base/list.h"
#include "net/link.h"
#include "net/rdma/rdma_wire.h"

struct cfs_rdma_link;
struct ibv_mr;
struct rdma_cm_id;

#define CFS_RDMA_INLINE_MAX (8u << 10) /* copying is cheaper than registering, up to here */
#define CFS_RDMA_LINK_INFO ((struct cfs_link_info){ .kind = CFS_LINK_RDMA, .zero_copy = true })

/* Starts connecting. Returns 0 or -errno. rdma_cm's own timeouts bound the attempt. */
int cfs_rdma_link_connect(const struct cfs_addr *host, const struct cfs_rdma_offer *offer,
			  struct cfs_rdma_link **ret_link);
/* The same from the reply to CFS_OP_RDMA_OFFER. Returns CFS_NO_RDMA_NONE if it has started. */
enum cfs_no_rdma cfs_rdma_link_take_offer(const struct cfs_addr *host,
					  const struct cfs_msg_hdr *hdr, const void *body,
					  struct cfs_rdma_link **ret_link);
/*
 * Takes a request whose event has been acknowledged; the first cfs_rdma_link_manage() accepts it.
 * Always consumes @id. Returns 0 or -errno.
 */
int cfs_rdma_link_accept(struct rdma_cm_id *id, struct cfs_rdma_link **ret_link);
/* Invalidates every key, then calls done() of all messages that are left. NULL is fine. */
void cfs_rdma_link_destroy(struct cfs_rdma_link *link);
bool cfs_rdma_link_established(const struct cfs_rdma_link *link);
/* After cfs_rdma_link_manage() has failed an attempt. */
enum cfs_no_rdma cfs_rdma_link_failure(const struct cfs_rdma_link *link);

/* When this is readable, call cfs_rdma_link_manage(). */
int cfs_rdma_link_manager_fd(const struct cfs_rdma_link *link);
/* Advances connecting. After an error, messages that have arrived can still be received. */
int cfs_rdma_link_manage(struct cfs_rdma_link *link);

/* When this is readable, call cfs_rdma_link_notified() and poll. Only once established. */
int cfs_rdma_link_completion_fd(const struct cfs_rdma_link *link);
void cfs_rdma_link_notified(struct cfs_rdma_link *link);
/* Takes completions and sends what it can. Calls done() of messages. Returns 0 or the error. */
int cfs_rdma_link_poll(struct cfs_rdma_link *link);

/* Counts that grow with progress, for detecting a stall. */
struct cfs_rdma_progress {
	uint32_t sent, received;
	uint32_t completed; /* work requests of this end */
	bool awaits_device; /* a completion is due, whatever the peer's software does */
};
struct cfs_rdma_progress cfs_rdma_link_progress(const struct cfs_rdma_link *link);

/* Whether a connector waits for a payload to move, in either direction. */
bool cfs_rdma_link_transferring(const struct cfs_rdma_link *link);
/* For a connector's link that is being given up: whether it had stopped carrying data. */
bool cfs_rdma_link_stalled(const struct cfs_rdma_link *link);
/* Whether this end has failed to register a payload, for lack of locked memory. */
bool cfs_rdma_link_lacks_memory(const struct cfs_rdma_link *link);

/* ---- the trial: a large transfer in each direction, before the link carries any request ---- */

enum cfs_rdma_trial {
	CFS_RDMA_TRIAL_NONE, /* it has not begun */
	CFS_RDMA_TRIAL_RECEIVING,
	CFS_RDMA_TRIAL_SENDING,
	CFS_RDMA_TRIAL_PASSED,
};

/* Polls an established link and advances its trial. Returns 0, -ENOMEM or the link's error. */
int cfs_rdma_link_run_trial(struct cfs_rdma_link *link);
enum cfs_rdma_trial cfs_rdma_link_trial(const struct cfs_rdma_link *link);

/* ---- sending ---- */

/* The link borrows this struct and what it points to until done(). */
struct cfs_rdma_out {
	struct cfs_msg_hdr hdr; /* sealed */
	const struct iovec *body;
	const void *payload; /* may be NULL if `source` is set */
	struct ibv_mr *source; /* NULL, or from cfs_rdma_link_expose(); the link takes it */
	/* A connector's request whose payload and `sink` stay valid until its reply arrives. */
	bool lent;
	struct iovec sink;
	void (*done)(struct cfs_rdma_out *out);
	struct cfs_list link; /* private */
};

/* Lets the acceptor read exactly these bytes. The pages are pinned. NULL if that fails. */
struct ibv_mr *cfs_rdma_link_expose(struct cfs_rdma_link *link, const void *bytes, uint32_t len);
/* Queues a message for the next cfs_rdma_link_poll(). */
void cfs_rdma_link_send(struct cfs_rdma_link *link, struct cfs_rdma_out *out);
/* Has the peer's device acknowledged everything? If not, a completion will follow. */
bool cfs_rdma_link_drained(struct cfs_rdma_link *link);

/* ---- receiving ---- */

/* Returns 1 and the next verified header, until the rest is placed; 0 if none; or the error. */
int cfs_rdma_link_header(struct cfs_rdma_link *link, struct cfs_msg_hdr *ret_hdr);
/* Where body and payload go; the caller has checked that they fit. NULL discards that part. */
void cfs_rdma_link_place(struct cfs_rdma_link *link, void *body, void *payload);
/* Returns 1 once, when the message is whole and its body verified; 0 until then; or the error. */
int cfs_rdma_link_finish(struct cfs_rdma_link *link);

#endif
