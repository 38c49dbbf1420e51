/* SPDX-License-Identifier: MIT */
/* devices.h - the data servers of an export, and which of them answer. Thread-safe. */
#ifndef CFS_NFS_DEVICES_H
#define CFS_NFS_DEVICES_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

struct cfs_nfs_devices;

/* Starts to watch the servers of @list, "IPV4[:PORT],...". -EINVAL: it is malformed. */
int cfs_nfs_devices_create(const char *list, struct cfs_nfs_devices **ret_devices);
void cfs_nfs_devices_destroy(struct cfs_nfs_devices *devices);

/* The data server of @ino. Gateways with the same list agree on it. False: none answers. */
bool cfs_nfs_devices_choose(const struct cfs_nfs_devices *devices, uint64_t ino,
			    struct sockaddr_in *ret_address);

#endif
