/* SPDX-License-Identifier: MIT */
/*
 * rdma_mem.h - long-lived buffers, which a server registers with an RDMA device once, on first use.
 *
 * The table is per process, because a reply may leave on another thread than the one whose store
 * read it. Its registrations allow no remote access. A client only looks its buffers up here, and
 * registers them for each link (rdma_window.c). Any thread; transfers take the table's lock shared.
 */
#ifndef CFS_NET_RDMA_MEM_H
#define CFS_NET_RDMA_MEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct ibv_context;
struct ibv_pd;

#define CFS_RDMA_DEVICES_MAX 8u /* in use at once */

/* Announces a buffer. Touches no device. Without memory, the buffer is registered per transfer. */
void cfs_rdma_mem_add(void *base, size_t len);
/* Before the buffer is freed, and after its last transfer. */
void cfs_rdma_mem_del(void *base);

struct cfs_rdma_buffer {
	uint8_t *base;
	size_t len;
	uint64_t serial; /* a later buffer at the same address has another */
};

/* False if the bytes are not within one announced buffer. */
bool cfs_rdma_mem_find(const void *ptr, size_t len, struct cfs_rdma_buffer *ret_buffer);

/* The protection domain that accepted links on @device share, or NULL. Counted. */
struct ibv_pd *cfs_rdma_domain_get(struct ibv_context *device);
void cfs_rdma_domain_put(struct ibv_pd *pd);
/* False if the bytes are not within one announced buffer, or it cannot be registered. */
bool cfs_rdma_mem_key(struct ibv_pd *pd, const void *ptr, size_t len, uint32_t *ret_key);

#endif
