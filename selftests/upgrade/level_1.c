// SPDX-License-Identifier: MIT
/* heartbeat.c - linked into a copy of the server, which then reports that it supports only level 1. */
#include "server/meta/level.h"

#define CFS_LEVEL_MAX CFS_LEVEL_1
#include "server/cluster/nodes/heartbeat.c" // NOLINT(bugprone-suspicious-include)
