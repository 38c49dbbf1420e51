/* SPDX-License-Identifier: MIT */
/*
 * knfsd.h - requests from the kernel's NFS server. Thread-safe.
 *
 * NFS clients keep a written range until a COMMIT returns the same write verifier as its WRITE did.
 * knfsd changes the verifier when it restarts, but knows nothing of a ClaudeFS client that died
 * with dirty data. It also changes it when fsync fails, and reports ETIMEDOUT as "try again"
 * (nfsd_commit() in fs/nfsd/vfs.c). So each client process begins by failing knfsd's fsync that way.
 * It does so again after each loss of dirty data, because a COMMIT may open the file anew, and would
 * then miss an error that another program has been told.
 */
#ifndef CFS_CLIENT_KNFSD_H
#define CFS_CLIENT_KNFSD_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_KNFSD_THREADS 1024u

/* Starts as zeros. All fields are atomic. */
struct cfs_knfsd {
	uint32_t changed_for; /* the verifier is newer than this many losses, plus one */
	uint32_t n_refused;
	uint64_t refused[CFS_KNFSD_THREADS]; /* a ring of such a number << 32 | thread id */
};

/* Whether @tid is a thread of knfsd. False if unknown. */
bool cfs_knfsd_is_caller(uint32_t tid);

/*
 * Before an fsync of a regular file by any thread. @losses: cfs_data_loss_seq().
 * Return: 0, or ETIMEDOUT, which is the reply.
 */
int cfs_knfsd_admit_fsync(struct cfs_knfsd *knfsd, uint32_t tid, uint32_t losses);

#endif
