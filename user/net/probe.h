/* SPDX-License-Identifier: MIT */
/* probe.h - which network features this machine has. Sends no packet. No state; any thread. */
#ifndef CFS_NET_PROBE_H
#define CFS_NET_PROBE_H

#include <stdbool.h>

enum cfs_net_feature {
	CFS_NET_KTLS,
	CFS_NET_MPTCP,
	CFS_NET_SEND_ZC,
	CFS_NET_NAPI,
	CFS_NET_ZERO_COPY_RECEIVE, /* reported only: no driver uses it */
	CFS_NET_DEVMEM_TCP, /* likewise */
	CFS_NET_FEATURES,
};

struct cfs_net_probe {
	const char *name; /* static text, fit for a JSON key */
	bool available;
	char detail[128]; /* one line: why not, or the interface that qualifies; else empty */
};

struct cfs_net_probe cfs_net_probe(enum cfs_net_feature feature);

#endif
