// SPDX-License-Identifier: MIT
/* level_5.c - linked into a copy of the server, which then reports that it supports only level 5. */
#include "server/meta/level.h"

#define CFS_LEVEL_MAX CFS_LEVEL_5
#include "server/cluster/nodes/heartbeat.c" // NOLINT(bugprone-suspicious-include)
