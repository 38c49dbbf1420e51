// SPDX-License-Identifier: MIT
/* knfsd_turns.c - see knfsd_turns.h. */
#include "client/fuse/caller/knfsd_turns.h"

#include "base/base.h"
#include "base/boottime.h"
#include "base/hash.h"
#include "client/fuse/caller/knfsd.h"

#include <errno.h>
#include <unistd.h>

enum { WAIT_MS = 1000, PAUSE_MIN_US = 50, PAUSE_MAX_US = 20000 };

static int await_end(const struct cfs_knfsd_turn *turn, uint64_t since_ns)
{
	unsigned pause_us = PAUSE_MIN_US;

	while (__atomic_load_n(&turn->since_ns, __ATOMIC_SEQ_CST) == since_ns) {
		if (cfs_boot_ns() >= since_ns + WAIT_MS * CFS_NSEC_PER_MSEC)
			return ETIMEDOUT;
		usleep(pause_us);
		pause_us = cfs_min(2 * pause_us, (unsigned)PAUSE_MAX_US);
	}
	return 0;
}

int cfs_knfsd_turn_begin(struct cfs_knfsd_turn turns[CFS_KNFSD_TURNS], uint64_t ino, uint32_t tid,
			 struct cfs_knfsd_turn **ret_turn)
{
	struct cfs_knfsd_turn *turn = &turns[cfs_hash_u64(ino) % CFS_KNFSD_TURNS];
	uint64_t since_ns = 0;
	int err = 0;

	if (__atomic_compare_exchange_n(&turn->since_ns, &since_ns, cfs_boot_ns(), false,
					__ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST)) {
		__atomic_store_n(&turn->ino, ino, __ATOMIC_SEQ_CST);
		*ret_turn = turn;
		return 0;
	}
	/* Once that request has ended, the file answers, so all that have waited go on together. */
	if (__atomic_load_n(&turn->ino, __ATOMIC_SEQ_CST) == ino && cfs_knfsd_is_caller(tid))
		err = await_end(turn, since_ns);
	if (!err)
		*ret_turn = NULL;
	return err;
}

void cfs_knfsd_turn_end(struct cfs_knfsd_turn *turn)
{
	if (turn)
		__atomic_store_n(&turn->since_ns, 0, __ATOMIC_SEQ_CST);
}
