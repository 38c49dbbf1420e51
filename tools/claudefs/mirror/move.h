/* SPDX-License-Identifier: MIT */
/* move.h - `claudefs volume move`, and its parts. */
#ifndef CFS_TOOLS_MIRROR_MOVE_H
#define CFS_TOOLS_MIRROR_MOVE_H

#include "tools/claudefs/volume/args.h"

#include <sys/types.h>

/* Returns the exit code. */
int volume_move(const struct args *args);

/* ---- move_agent.c ---- */

/* Runs an agent for one mirror, with the servers and credentials of the mount. -1 after a message. */
pid_t move_agent_start(const char *path, uint64_t mirror);
void move_agent_stop(pid_t agent);

/* ---- move_settings.c: what a mirror leaves out. These take open roots, and return 0 or an errno ---- */

/* Quotas and the trash setting are copied, and snapshot schedules moved. The trees must be equal. */
int move_settings(int from, int to);
/* ENOTEMPTY if it has snapshots or trash. */
int move_check_history(int root);
int move_delete_history(int root);

#endif
