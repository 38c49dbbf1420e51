/* SPDX-License-Identifier: MIT */
/* atime_state.h - tells the user whether a mount's accesses are recorded. */
#ifndef CFS_CLIENT_MOUNT_ATIME_STATE_H
#define CFS_CLIENT_MOUNT_ATIME_STATE_H

struct cfs_client;
struct cfs_mount_opts;

/* Warns on the standard error if the options ask for more than the mount gives. */
void cfs_mount_atime_warn(struct cfs_client *c, const struct cfs_mount_opts *o);
/* A new reference to the `atime` object of the mount's status. */
struct json_t *cfs_mount_atime_json(struct cfs_client *c);

#endif
