/* SPDX-License-Identifier: MIT */
/* rollback_quota.h - how a rollback affects the limits of directories. */
#ifndef CFS_TOOLS_VOLUME_ROLLBACK_QUOTA_H
#define CFS_TOOLS_VOLUME_ROLLBACK_QUOTA_H

#include "tools/claudefs/volume/tree.h"

/*
 * Whether @source fits in place of @tree, under the limits in and above it that the caller can read.
 * Returns an exit code, after any message.
 */
int rollback_check_quotas(const char *source, const struct tree *tree);
/* Prints a line for each limit at or below a directory that is about to be removed. */
void rollback_warn_of_quotas(const char *path);

#endif
