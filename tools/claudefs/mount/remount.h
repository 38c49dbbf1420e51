/* SPDX-License-Identifier: MIT */
/* remount.h - changes the generic flags of a live mount. Failures print their reason. */
#ifndef CFS_TOOLS_REMOUNT_H
#define CFS_TOOLS_REMOUNT_H

#include <stdbool.h>

struct cfs_mount_entry;
struct cfs_mount_opts;

/**
 * cmd_remount() - applies @o to the mount at o->mountpoint. Stores dirty data before going read-only.
 * @merge: keep the flags that @o does not name. mount(8) passes the complete set instead.
 */
bool cmd_remount(const char *verb, const struct cfs_mount_opts *o, bool merge);

/* Whether the existing mount @entry already has the options that @o asks for. */
bool cmd_mount_has_options(const struct cfs_mount_opts *o, const struct cfs_mount_entry *entry);

#endif
