/* SPDX-License-Identifier: MIT */
/* fuse_probe.h - what the kernel's FUSE offers, found before mounting. */
#ifndef CFS_CLIENT_FUSE_PROBE_H
#define CFS_CLIENT_FUSE_PROBE_H

#include "client/core/tier.h"

/* Reads INIT from a connection that is mounted nowhere. Needs CAP_SYS_ADMIN. Return: 0 or -errno. */
int cfs_fuse_probe(struct cfs_tier_env *ret_env);

#endif
