/* SPDX-License-Identifier: MIT */
/*
 * login.h - a caller's login session (getsid(2)), which stands for its job. Thread-safe.
 *
 * All callers without a visible session count as one job: those outside the client's PID namespace,
 * those whose session began outside it, and kernel threads. No known session has such a member, so
 * this can only merge jobs, and never splits one.
 */
#ifndef CFS_CLIENT_FS_LOGIN_H
#define CFS_CLIENT_FS_LOGIN_H

#include <stdint.h>
#include <unistd.h>

#define CFS_LOGIN_UNKNOWN 0u

/* @tid: a thread in the client's PID namespace, or 0. The result is at most INT32_MAX. */
static inline uint32_t cfs_login_of(uint32_t tid)
{
	const pid_t session = tid ? getsid((pid_t)tid) : -1;

	return session > 0 ? (uint32_t)session : CFS_LOGIN_UNKNOWN;
}

#endif
