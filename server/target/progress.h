/* SPDX-License-Identifier: MIT */
/*
 * progress.h - the deadline of a target's device requests.
 *
 * The kernel owns the buffers of a request until it completes, so none can be cancelled. Instead
 * the target counts as hung, and the messages that wait for it are answered with CFS_E_GRACE. A write
 * that completes later leaves an object that no file refers to, which the next sweep deletes.
 */
#ifndef CFS_SERVER_TARGET_PROGRESS_H
#define CFS_SERVER_TARGET_PROGRESS_H

#include "base/base.h"

#include <stdatomic.h>

#define CFS_DRIVE_DEADLINE_NS (4 * CFS_NSEC_PER_SEC)

/* Of one target. Any thread may read it. */
struct cfs_drive_state {
	/* written by the target's home */
	_Atomic bool stalled; /* no write completes, so a blocking one must not be made */
	_Atomic bool hung; /* a request is past its deadline */
	_Atomic uint64_t waiting_ns; /* the age of the oldest request */
	_Atomic uint64_t proved_ns; /* when the last durable write of the label began */
	/* written by the main reactor */
	_Atomic uint64_t wanted_ns; /* the label is rewritten unless proved_ns is as late */
	_Atomic bool shunned; /* the drive or its node is suspect: no journal on it should lead */
};

#endif
