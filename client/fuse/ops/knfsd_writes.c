// SPDX-License-Identifier: MIT
/* knfsd_writes.c - see knfsd_writes.h. */
#include "client/fuse/ops/knfsd_writes.h"

#include "base/hash.h"
#include "client/core/interrupt.h"
#include "client/fuse/adapter.h"

#include <sys/utsname.h>

/* Each attempt can hold the threads for CFS_SILENT_MS. */
enum { DEFERRAL_MS = 3 * CFS_SILENT_MS };

/*
 * Before Linux 6.7 each refusal changes the write verifier, so that all NFS clients would keep
 * writing their data again. That cannot be probed.
 */
static bool keeps_verifier(void)
{
	struct utsname kernel;

	return !uname(&kernel) && strverscmp(kernel.release, "6.7") >= 0;
}

/* A contended file never gets the lease, and a slow write to it must still end. */
static bool needs_lease(struct cfs_client *c, uint64_t ino)
{
	struct cfs_data *d;
	bool contended;

	if (!cfs_has_data(c) || cfs_data_excl(c, ino))
		return false;
	d = cfs_data_find(c, ino);
	if (!d)
		return true;
	contended = cfs_data_is_contended(d);
	cfs_data_put(d);
	return !contended;
}

static struct cfs_knfsd_deferral *deferral_of(struct cfs_client *c, uint64_t ino)
{
	return &c->kernel->knfsd_deferrals[cfs_hash_u64(ino) % CFS_KNFSD_DEFERRALS];
}

int cfs_knfsd_write_begin(const struct cfs_op *op, uint64_t ino)
{
	const struct cfs_knfsd_deferral *deferral = deferral_of(op->c, ino);

	if (!needs_lease(op->c, ino) || !cfs_knfsd_is_caller(op->tid) || !keeps_verifier())
		return 0;
	if (__atomic_load_n(&deferral->ino, __ATOMIC_RELAXED) == ino &&
	    cfs_boot_ns() < __atomic_load_n(&deferral->until_ns, __ATOMIC_RELAXED))
		return EAGAIN;
	cfs_interrupt_tell(op->t, op->t->serves);
	cfs_interrupt_heed(op->t, true);
	return 0;
}

int cfs_knfsd_write_end(const struct cfs_op *op, uint64_t ino, int err)
{
	struct cfs_knfsd_deferral *deferral;

	if (!op->t->heeds_signals)
		return err;
	cfs_interrupt_heed(op->t, false);
	if (err != EINTR)
		return err;
	deferral = deferral_of(op->c, ino);
	__atomic_store_n(&deferral->ino, ino, __ATOMIC_RELAXED);
	__atomic_store_n(&deferral->until_ns, cfs_boot_ns() + DEFERRAL_MS * CFS_NSEC_PER_MSEC,
			 __ATOMIC_RELAXED);
	return EAGAIN;
}
