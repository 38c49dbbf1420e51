// SPDX-License-Identifier: MIT
/* level_4.c - linked into a copy of the server, which then founds a cluster at format level 4. */
#include "server/meta/level.h"

#define CFS_LEVEL_MAX CFS_LEVEL_4
#include "server/cluster/nodes/membership.c" // NOLINT(bugprone-suspicious-include)
