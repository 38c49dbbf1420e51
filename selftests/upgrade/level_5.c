// SPDX-License-Identifier: MIT
/* level_5.c - linked into a copy of the server, which then founds a cluster at format level 5. */
#include "server/meta/level.h"

#define CFS_LEVEL_MAX CFS_LEVEL_5
#include "server/cluster/nodes/membership.c" // NOLINT(bugprone-suspicious-include)
