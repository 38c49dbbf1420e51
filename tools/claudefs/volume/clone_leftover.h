/* SPDX-License-Identifier: MIT */
/* clone_leftover.h - removes the hidden volumes of clones that have not got their name. */
#ifndef CFS_TOOLS_VOLUME_CLONE_LEFTOVER_H
#define CFS_TOOLS_VOLUME_CLONE_LEFTOVER_H

#include "tools/claudefs/volume/tree.h"

#define CLONE_VOLUME_PREFIX ".clone-"
#define CLONE_NUMBER_DIGITS 16 /* that follow it, in hexadecimal */

/* Removes the volume @name beside @copy, and leaves nothing of it in the trash. */
void clone_discard(const struct tree *copy, const char *name);
/* The same for those that the caller's killed commands have left there. */
void clone_discard_abandoned(const struct tree *copy);

#endif
