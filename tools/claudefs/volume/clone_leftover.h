/* SPDX-License-Identifier: MIT */
/* clone_leftover.h - the hidden volumes of clones that have not got their name. */
#ifndef CFS_TOOLS_VOLUME_CLONE_LEFTOVER_H
#define CFS_TOOLS_VOLUME_CLONE_LEFTOVER_H

#include "tools/claudefs/volume/report.h"
#include "tools/claudefs/volume/tree.h"

/* A new name for the volume that is to become @copy. */
struct cell clone_volume_name(const struct tree *copy);
/* Removes the volume @name beside @copy, and leaves nothing of it in the trash. */
void clone_discard(const struct tree *copy, const char *name);
/* The same for the caller's other attempts at @copy, which exists now, so that none can succeed. */
void clone_discard_attempts(const struct tree *copy);

#endif
