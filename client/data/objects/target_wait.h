/* SPDX-License-Identifier: MIT */
/*
 * target_wait.h - waiting for targets that are down, or that this client cannot reach. Inside the
 * data path, -EHOSTUNREACH means that an attempt has failed for that reason. Only a fatal signal,
 * softerr or the end of the mount turns it into an error. The caller holds no lock.
 */
#ifndef CFS_CLIENT_DATA_TARGET_WAIT_H
#define CFS_CLIENT_DATA_TARGET_WAIT_H

#include "client/core/rpc.h"

/* True if @rc is a failure of the network or a missing device, and the map calls the target up. */
bool cfs_target_is_out_of_reach(struct cfs_client *c, uint32_t target, int rc);
/* True if a holder of the object is down, and the administrator has not given it up. */
bool cfs_target_may_return(struct cfs_client *c, const struct cfs_oid *oid);
/* -EHOSTUNREACH if the cluster map has no writable group until targets return; otherwise 0. */
int cfs_target_check_writable(struct cfs_client *c);

/**
 * cfs_target_await_store() - pause after a write that has failed for unreachable targets.
 * @rc: the result of the attempt; only -EHOSTUNREACH is retried. It may become -EINTR, or
 *      -ETIMEDOUT under softerr.
 * @since_ns: the start of the wait, or 0 to start it now.
 *
 * Return: true if the caller should try again.
 */
bool cfs_target_await_store(struct cfs_client *c, int *rc, uint64_t *since_ns);
/* True if a recall of the file waits for its reads. */
bool cfs_target_holds_up_recall(struct cfs_client *c, uint64_t ino);
/* As cfs_target_await_store(), for a read. A recall of the file ends its wait. */
bool cfs_target_await_read(struct cfs_client *c, uint64_t ino, int *rc, uint64_t *since_ns);

/**
 * cfs_target_await_holder() - after a failed read, wait for a holder that is down.
 * @tried_ns: the start of the failed attempt.
 * @since_ns: as above.
 *
 * The wait sends no request, because heartbeats announce the map in which a target returns.
 * Return: 0 if the caller should try again; -EHOSTUNREACH if a recall has ended the wait; -EIO if
 * there is no such holder; -EINTR or -ETIMEDOUT.
 */
int cfs_target_await_holder(struct cfs_client *c, uint64_t ino, const struct cfs_oid *oid,
			    uint64_t tried_ns, uint64_t *since_ns);

#endif
