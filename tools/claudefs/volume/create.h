/* SPDX-License-Identifier: MIT */
/* create.h - `claudefs volume create`, for other verbs. */
#ifndef CFS_TOOLS_VOLUME_CREATE_H
#define CFS_TOOLS_VOLUME_CREATE_H

#include "tools/claudefs/volume/args.h"

/* Uses the path, --shard and --json. Returns the exit code. */
int volume_create(const struct args *args);
/* The same for a copy that gets its permissions later. Until then only its owner may open it. */
int volume_create_private(const struct args *args);

#endif
