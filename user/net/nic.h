/* SPDX-License-Identifier: MIT */
/* nic.h - asks a network interface's driver what it can do. No state; any thread. */
#ifndef CFS_NET_NIC_H
#define CFS_NET_NIC_H

#include <stdbool.h>

/* Does the interface put TCP headers and data into separate buffers (tcp-data-split)? */
bool cfs_nic_splits_headers(unsigned index);
/* Can it steer a flow to a chosen queue (ntuple), and is that turned on? */
bool cfs_nic_steers_flows(const char *name);

#endif
