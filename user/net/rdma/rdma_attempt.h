/* SPDX-License-Identifier: MIT */
/*
 * rdma_attempt.h - connects a link and runs its trial in the background.
 *
 * Creating a queue pair takes a device milliseconds, and a trial on a faulty fabric takes seconds.
 * One thread of the process does both, while the connection's own thread goes on over TCP. Each
 * connection has at most one attempt, which one thread at a time may pass to these functions.
 */
#ifndef CFS_NET_RDMA_ATTEMPT_H
#define CFS_NET_RDMA_ATTEMPT_H

#include "net/rdma/rdma_link.h"

#define CFS_RDMA_CONNECT_TIMEOUT_S 10u
#define CFS_RDMA_TRIAL_TIMEOUT_S 4u

struct cfs_rdma_attempt;

enum cfs_rdma_attempt_kind {
	CFS_RDMA_ACCEPT,
	CFS_RDMA_CONNECT,
};

/*
 * Always consumes @link, and returns NULL for lack of resources. The outcome of a connector's
 * attempt is recorded for @peer (rdma_policy.h), even if the connection is idle by then.
 */
struct cfs_rdma_attempt *cfs_rdma_attempt_begin(struct cfs_rdma_link *link,
						enum cfs_rdma_attempt_kind kind,
						const struct cfs_addr *peer);
bool cfs_rdma_attempt_is_over(const struct cfs_rdma_attempt *attempt);
/* For an attempt that is over. Returns CFS_NO_RDMA_NONE if it has succeeded. */
enum cfs_no_rdma cfs_rdma_attempt_outcome(const struct cfs_rdma_attempt *attempt);
/*
 * Frees the attempt, and returns its link, or NULL if that is unusable. An acceptor calls this when
 * the connector switches, which may be before the attempt is over.
 */
struct cfs_rdma_link *cfs_rdma_attempt_take(struct cfs_rdma_attempt *attempt);
/* Frees the attempt and its link, without waiting. NULL is fine. */
void cfs_rdma_attempt_cancel(struct cfs_rdma_attempt *attempt);

#endif
