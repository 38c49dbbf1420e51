// SPDX-License-Identifier: MIT
/* knfsd.c - see knfsd.h. */
#include "client/fuse/caller/knfsd.h"

#include "base/log.h"
#include "base/proc.h"
#include "client/fuse/caller/caller.h"

#include <errno.h>
#include <string.h>

bool cfs_knfsd_is_caller(uint32_t tid)
{
	char name[32];

	return cfs_caller_is_kernel(tid) && cfs_proc_status(tid, "Name:", name, sizeof(name)) &&
	       !strcmp(name, "\tnfsd\n");
}

static bool was_refused(const struct cfs_knfsd *knfsd, uint64_t refusal)
{
	for (uint32_t i = 0; i < CFS_KNFSD_THREADS; i++)
		if (__atomic_load_n(&knfsd->refused[i], __ATOMIC_RELAXED) == refusal)
			return true;
	return false;
}

int cfs_knfsd_admit_fsync(struct cfs_knfsd *knfsd, uint32_t tid, uint32_t losses)
{
	const uint32_t needed = losses + 1;
	const uint64_t refusal = (uint64_t)needed << 32 | tid;
	uint32_t slot;

	if (__atomic_load_n(&knfsd->changed_for, __ATOMIC_RELAXED) == needed ||
	    !cfs_knfsd_is_caller(tid))
		return 0;
	/* Only the return of a refused thread proves that it has acted on the error. */
	if (was_refused(knfsd, refusal)) {
		if (__atomic_exchange_n(&knfsd->changed_for, needed, __ATOMIC_RELAXED) != needed)
			cfs_info("the NFS server has changed its write verifier");
		return 0;
	}
	slot = __atomic_fetch_add(&knfsd->n_refused, 1, __ATOMIC_RELAXED) % CFS_KNFSD_THREADS;
	__atomic_store_n(&knfsd->refused[slot], refusal, __ATOMIC_RELAXED);
	return ETIMEDOUT;
}
