/* SPDX-License-Identifier: MIT */
/*
 * baseline.h - a switch for tests. With CLAUDEFS_TEST_KERNEL=5.14 in its environment, the client
 * uses no kernel feature that the oldest supported kernel lacks. No state.
 */
#ifndef CFS_CLIENT_BASELINE_H
#define CFS_CLIENT_BASELINE_H

#include <stdbool.h>
#include <stddef.h>

bool cfs_baseline_forced(void);
/* If the switch is set and @request is FUSE_INIT, reduces it to what Linux 5.14 offers. */
void cfs_baseline_limit_init(void *request, size_t len);

#endif
