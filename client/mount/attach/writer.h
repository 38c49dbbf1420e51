/* SPDX-License-Identifier: MIT */
/* writer.h - the option `writer`, which makes a mount the only writer of its directory. */
#ifndef CFS_CLIENT_MOUNT_ATTACH_WRITER_H
#define CFS_CLIENT_MOUNT_ATTACH_WRITER_H

#include "client/core/client.h"
#include "client/mount/mount.h"

/* On a started client that is not mounted yet. Return: 0, or -errno with one line in @err. */
int cfs_mount_become_writer(struct cfs_client *c, const struct cfs_mount_opts *o, char *err,
			    size_t errlen);

#endif
