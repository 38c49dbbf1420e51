/* SPDX-License-Identifier: MIT */
/* fate.h - whether the thread behind a waiting request is dying. Thread-safe; it reads /proc. */
#ifndef CFS_CLIENT_FATE_H
#define CFS_CLIENT_FATE_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_UNSEEN_CALLER_WAIT_S 120u

/*
 * True if a request of thread @tid should not wait any longer: the thread is dying, or it cannot be
 * seen and was interrupted CFS_UNSEEN_CALLER_WAIT_S ago. @interrupted_ns is the boot time of the
 * request's INTERRUPT, or 0 if there was none.
 */
bool cfs_caller_gives_up(uint32_t tid, uint64_t interrupted_ns);

/* True if thread @tid has ended. False for 0, which is a caller outside the PID namespace. */
bool cfs_caller_is_gone(uint32_t tid);

#endif
