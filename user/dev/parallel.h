/* SPDX-License-Identifier: MIT */
/* parallel.h - a loop whose iterations are shared with short-lived threads. */
#ifndef CFS_DEV_PARALLEL_H
#define CFS_DEV_PARALLEL_H

#include <stdint.h>

#define CFS_PARALLEL_HELPERS_MAX 31u

/**
 * cfs_parallel_for() - call @fn once for each index below @count, and return when all have ended.
 * @helpers: threads to start beside the caller's. It does the work of any that cannot be started.
 */
void cfs_parallel_for(uint32_t count, uint32_t helpers, void (*fn)(void *arg, uint32_t index),
		      void *arg);

#endif
