/* SPDX-License-Identifier: MIT */
/*
 * stall.h - accounts for the time in which no target can serve a read or a write. Any thread.
 *
 * The mount remembers when that last happened, for the leader (wire_stall.h) and for `status`. Each
 * call adds up its own waits, so that softerr's timeout applies to their sum, whichever layer waits.
 */
#ifndef CFS_CLIENT_CORE_STALL_H
#define CFS_CLIENT_CORE_STALL_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;

enum cfs_stall_kind { CFS_STALL_READ, CFS_STALL_WRITE, CFS_STALL_KINDS };

/* Of the call that a thread serves. Only softerr uses it. */
struct cfs_call_stall {
	uint64_t total_ns; /* since the call began, or last moved data */
	uint64_t counted_ns; /* the boot time up to which its waits are in that sum */
};

/* ---- the mount ---- */

/* This thread waits for a target, and no other target can serve it. */
void cfs_stall_note(struct cfs_client *c, enum cfs_stall_kind kind);
/* Whether some thread has noted such a wait in the last seconds. */
bool cfs_stall_is_on(const struct cfs_client *c, enum cfs_stall_kind kind);
/* The same for any kind. */
bool cfs_stall_any(const struct cfs_client *c);

/* ---- the calling thread ---- */

/*
 * Counts the last @waited_ms as a wait of the call; overlapping waits count once. Return: 0, or
 * -ETIMEDOUT if softerr's timeout has passed.
 */
int cfs_stall_count(struct cfs_client *c, uint64_t waited_ms);
/* The same for a wait behind another thread, unless the call must not be left halfway. */
int cfs_stall_count_behind(struct cfs_client *c, uint64_t waited_ms);
/* The rest of softerr's timeout. UINT32_MAX on a hard mount, and for a thread without a call. */
uint32_t cfs_stall_left_ms(struct cfs_client *c);
/* The call repeats one that has just timed out, and so waits for @left_ms at most. */
void cfs_stall_shorten(struct cfs_client *c, uint32_t left_ms);
/* The call has moved data, so its timeout starts again. */
void cfs_stall_end(struct cfs_client *c);

#endif
