/* SPDX-License-Identifier: MIT */
/*
 * shares.h - divides a pool of buffers among the clients that want them. One thread.
 *
 * A read buffer is in use until its reply has been acknowledged, which a dead client never does. So
 * a client holds at most as many buffers as it leaves free: one client half of the pool, two a third
 * each. A client that holds none may overdraw the pool, up to twice its size. Waiting clients are
 * served in turn, and each client's requests in order.
 *
 * The drive's own queue is first come, first served. A client therefore has only about
 * CFS_SHARE_DRIVE_BYTES there, or two larger reads: enough to keep an NVMe drive busy.
 */
#ifndef CFS_SERVER_STORE_SHARES_H
#define CFS_SERVER_STORE_SHARES_H

#include "base/base.h"
#include "base/htable.h"
#include "base/list.h"

#define CFS_SHARE_DRIVE_BYTES (512u << 10)

struct cfs_share;

struct cfs_shares {
	uint32_t pool, share_max; /* buffers: in all, without the overdraft; of one client */
	uint32_t in_use;
	struct cfs_list waiting; /* shares with requests, the next to be served first */
	struct cfs_share *unused;
	struct cfs_htable by_client;
};

void cfs_shares_init(struct cfs_shares *shares, uint32_t pool, uint32_t share_max);
void cfs_shares_exit(struct cfs_shares *shares);
/* Return: 0, and one buffer is charged to *@ret_share; -EAGAIN, and @request waits; -ENOMEM. */
[[nodiscard]] int cfs_shares_take(struct cfs_shares *shares, uint64_t client,
				  struct cfs_list *request, struct cfs_share **ret_share);
/* Afterwards the caller repeats each request of cfs_shares_next(). */
void cfs_shares_give(struct cfs_shares *shares, struct cfs_share *share);
/* Bracket the drive's read into a buffer. After its end, the caller goes on as above. */
void cfs_share_read_begins(struct cfs_share *share, uint32_t bytes);
void cfs_share_read_ends(struct cfs_share *share, uint32_t bytes);
/* Dequeues a request that would now get a buffer. NULL if there is none. */
struct cfs_list *cfs_shares_next(struct cfs_shares *shares);

#endif
