/* SPDX-License-Identifier: MIT */
/* boottime.c - see boottime.h. */
#include "base/boottime.h"

#include <time.h>

#include "base/base.h"

uint64_t cfs_boot_ns(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_BOOTTIME, &ts);
	return (uint64_t)ts.tv_sec * CFS_NSEC_PER_SEC + (uint64_t)ts.tv_nsec;
}
