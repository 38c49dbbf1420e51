/* SPDX-License-Identifier: MIT */
/* heirs.h - sets what the directories below inherit, and tells where that has a notable result. */
#ifndef CFS_TOOLS_VOLUME_HEIRS_H
#define CFS_TOOLS_VOLUME_HEIRS_H

#include "tools/claudefs/volume/call.h"

/*
 * Sends a CFS_CONTROL_TRASH, NOWSYNC, PACK or LIMIT_DEFAULT to the open directory @path. It then
 * names, on stderr, the directories below that keep a setting of their own, that exceed their new
 * limit, or that are `nowsync`. Returns the request's result: 0 or an errno.
 */
int heirs_set(int dir, const char *path, const struct volume_request *request);

#endif
