/* SPDX-License-Identifier: MIT */
/* config_probe.h - tries a configuration against its targets and its S3 store. Blocking. */
#ifndef CFS_SERVER_CONFIG_CONFIG_PROBE_H
#define CFS_SERVER_CONFIG_CONFIG_PROBE_H

#include "server/config/config.h"

/*
 * Checks that the targets, which may be in use, belong together. Return: 0; or with one line in
 * @why, 1 if one cannot be examined here or none is formatted yet, or -errno.
 */
int cfs_config_probe_targets(const struct cfs_config *c, char *why, size_t len);

/*
 * Checks that the credentials allow every request, that the store honours a conditional PUT, and
 * that the prefix is free or belongs to the cluster of the targets, which may be in use.
 * @source: NULL, or @len bytes for the source of the credentials.
 * Return: 0 with a warning or an empty string in @why, or -errno with one line in @why.
 */
int cfs_config_probe_s3(const struct cfs_config *c, char *source, char *why, size_t len);

#endif
