// SPDX-License-Identifier: MIT
/* config_link.c - see config_link.h. */
#include "server/config/config_link.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "server/config/config_value.h"

/* the index of `value` in a list that ends with NULL, or -1 */
static int word_index(const char *const *words, const char *value)
{
	for (int i = 0; words[i]; i++)
		if (!strcasecmp(value, words[i]))
			return i;
	return -1;
}

const char *cfs_config_link_set(struct cfs_link_opts *link, const char *key, const char *value)
{
	const char *why = "unknown key";
	bool off = !link->mptcp;
	uint64_t v = 0;
	int index;

	if (!strcmp(key, "ktls"))
		return cfs_config_switch(&link->no_ktls, value);
	if (!strcmp(key, "zerocopy"))
		return cfs_config_switch(&link->no_zero_copy, value);
	if (!strcmp(key, "transport")) {
		index = word_index(cfs_transport_names, value);
		if (index < 0)
			return "it must be auto, tcp or rdma";
		link->transport = (enum cfs_transport_choice)index;
		return NULL;
	}
	if (!strcmp(key, "tls_migration")) {
		index = word_index(cfs_tls_migration_names, value);
		if (index < 0)
			return "it must be off, accept or connect";
		link->migration = (enum cfs_tls_migration)index;
		return NULL;
	}
	if (!strcmp(key, "mptcp")) {
		why = cfs_config_switch(&off, value);
		link->mptcp = !off;
	}
	if (!strcmp(key, "busy_poll_us")) {
		why = cfs_config_number(&v, value, 0, CFS_BUSY_POLL_MAX_US, false);
		link->busy_poll_us = (uint32_t)v;
	}
	if (!strcmp(key, "rdma_traffic_class")) {
		why = cfs_config_number(&v, value, 0, UINT8_MAX, false);
		link->rdma_traffic_class = (uint8_t)v;
	}
	return why;
}

int cfs_config_link_check(const struct cfs_link_opts *link, bool has_tls, char *errbuf,
			  size_t errlen)
{
	if (link->migration == CFS_TLS_MIGRATION_OFF || has_tls)
		return 0;
	snprintf(errbuf, errlen,
		 "tls_migration = %s needs tls, the directory of this server's credentials",
		 cfs_tls_migration_names[link->migration]);
	return -EINVAL;
}
