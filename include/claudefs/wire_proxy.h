/* SPDX-License-Identifier: MIT */
/*
 * wire_proxy.h - locks that a gateway holds for its own clients (docs/internals/silence.md).
 * In log entries below format level 5 they are ordinary locks.
 */
#ifndef CLAUDEFS_WIRE_PROXY_H
#define CLAUDEFS_WIRE_PROXY_H

#include <claudefs/wire.h>
#include <stdbool.h>

/* A proxy lock's `pid` is CFS_PID_PROXY plus a tag, which stands for the gateway's client. */
#define CFS_PID_PROXY 0x80000000u
#define CFS_PROXY_TAG_MASK 0x3fffffffu
/* A gateway's locks outlast its session, or its silence, by so long. */
#define CFS_PROXY_HOLD_S 300u

/*
 * In a LOCK that does not wait: take the lock over from a session that has ended. EAGAIN: that
 * session has not ended yet. ENOLCK: the lock was lost.
 */
#define CFS_LF_RECLAIM 8u

/*
 * The `pid` of a lock that the kernel's NFS server has taken. It is an ordinary lock, but its holder
 * gets a CFS_BRK_WANTED when it is in the way, and releases it first if that NFS client is dead.
 */
#define CFS_PID_KNFSD 0xc0000000u
#define CFS_BRK_WANTED 0x40000u

/* The `status` in the header of a gateway's HEARTBEAT. */
#define CFS_BEAT_GATEWAY 1u

static inline bool cfs_pid_is_proxy(uint32_t pid)
{
	return (pid & ~CFS_PROXY_TAG_MASK) == CFS_PID_PROXY;
}

static inline bool cfs_lock_takes_proxy(const struct cfs_lock_req *req)
{
	return req->space == CFS_LOCK_POSIX && cfs_pid_is_proxy(cfs_le32_to_cpu(req->pid)) &&
	       (req->kind == CFS_LOCK_READ || req->kind == CFS_LOCK_WRITE);
}

static inline bool cfs_lock_is_reclaim(const struct cfs_lock_req *req)
{
	return req->flags & CFS_LF_RECLAIM && !req->wait && cfs_lock_takes_proxy(req);
}

#endif
