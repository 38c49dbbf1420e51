/* SPDX-License-Identifier: MIT */
/* config_link.h - the keys of claudefsd.conf(5) that set up links: transport, TLS and MPTCP. */
#ifndef CFS_SERVER_CONFIG_CONFIG_LINK_H
#define CFS_SERVER_CONFIG_CONFIG_LINK_H

#include <stdbool.h>
#include <stddef.h>

#include "net/link.h"

/* Returns NULL, or what is wrong: "unknown key" if @key is not a link option. */
const char *cfs_config_link_set(struct cfs_link_opts *link, const char *key, const char *value);
/* Returns 0, or -EINVAL with one line in @errbuf. */
int cfs_config_link_check(const struct cfs_link_opts *link, bool has_tls, char *errbuf,
			  size_t errlen);

#endif
