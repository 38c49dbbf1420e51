/* SPDX-License-Identifier: MIT */
/* capacity.h - how much data fits when each replica must be on a different server. */
#ifndef CFS_SERVER_CLUSTER_CAPACITY_H
#define CFS_SERVER_CLUSTER_CAPACITY_H

#include <stdint.h>

struct cfs_node;

/* Bytes that fit, given each server's free bytes; replicas <= n. Reorders the array. */
uint64_t cfs_capacity(uint64_t *free_bytes, uint32_t n, uint32_t replicas);

/* The same from the servers' last reports; UINT64_MAX if they set no bound. */
uint64_t cfs_node_capacity(const struct cfs_node *n);

#endif
