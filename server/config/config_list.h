/* SPDX-License-Identifier: MIT */
/* config_list.h - the effective values of a configuration. It holds no secret. */
#ifndef CFS_SERVER_CONFIG_CONFIG_LIST_H
#define CFS_SERVER_CONFIG_CONFIG_LIST_H

#include "server/config/config.h"

#include <stdio.h>

struct json_t;

/* An object of sections, each with a string or null for every key. The caller owns it. */
struct json_t *cfs_config_list(const struct cfs_config *c);
/* As a file of claudefsd.conf(5), in which a key without a value is a comment. */
void cfs_config_print(const struct cfs_config *c, FILE *out);

#endif
