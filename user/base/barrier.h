/* SPDX-License-Identifier: MIT */
/* barrier.h - memory barriers for processors with weak ordering, such as arm64 and POWER. */
#ifndef CFS_BASE_BARRIER_H
#define CFS_BASE_BARRIER_H

/* Orders all earlier accesses, also those of a system call, before all later ones. */
static inline void cfs_barrier(void)
{
#ifndef __SANITIZE_THREAD__ /* with which gcc refuses fences */
	__atomic_thread_fence(__ATOMIC_SEQ_CST);
#endif
}

/*
 * The same next to an atomic read-modify-write or the locking of a mutex. On x86 those are full
 * barriers. Elsewhere even a sequentially consistent one may be overtaken by a later weaker load.
 */
static inline void cfs_barrier_after_atomic(void)
{
#ifdef __x86_64__
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
#else
	cfs_barrier();
#endif
}

#endif
