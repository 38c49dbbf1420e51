/* SPDX-License-Identifier: MIT */
/* setup_reinstall.h - `cluster join` on a node that has lost its system disk, but not its targets. */
#ifndef CFS_TOOLS_SETUP_REINSTALL_H
#define CFS_TOOLS_SETUP_REINSTALL_H

#include "placement/map.h"
#include "server_setup.h"

/*
 * If the targets are those of a node of @map, sets `keeps_targets`, and takes that node's role and
 * rack. Refuses a mixture with other disks. Returns an exit code, after a message.
 */
int cmd_setup_recognize(struct cmd_setup *s, const struct cfs_map *map);

#endif
