/* SPDX-License-Identifier: MIT */
/* boottime.h - the time for threads that wait by themselves. Server logic uses clock.h instead. */
#ifndef CFS_BASE_BOOTTIME_H
#define CFS_BASE_BOOTTIME_H

#include <stdint.h>

/* CLOCK_BOOTTIME, which keeps running during suspend. */
uint64_t cfs_boot_ns(void);

#endif
