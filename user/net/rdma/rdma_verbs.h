/* SPDX-License-Identifier: MIT */
/*
 * rdma_verbs.h - libibverbs and librdmacm, loaded on first use, so that hosts without RDMA need
 * neither. Posting and polling are inline functions of their headers. Any thread.
 */
#ifndef CFS_NET_RDMA_VERBS_H
#define CFS_NET_RDMA_VERBS_H

#include <rdma/rdma_cma.h>
#include <stdbool.h>

#undef ibv_reg_mr /* a macro that chooses between this function and a newer one */

/* clang-format off */
#define CFS_VERBS(X) \
	X(ibv_ack_cq_events) X(ibv_alloc_pd) X(ibv_create_comp_channel) \
	X(ibv_create_cq) X(ibv_dealloc_pd) X(ibv_dereg_mr) \
	X(ibv_destroy_comp_channel) X(ibv_destroy_cq) X(ibv_get_cq_event) \
	X(ibv_reg_mr) X(ibv_wc_status_str) X(rdma_accept) \
	X(rdma_ack_cm_event) X(rdma_bind_addr) X(rdma_connect) \
	X(rdma_create_event_channel) X(rdma_create_id) X(rdma_create_qp) \
	X(rdma_destroy_event_channel) X(rdma_destroy_id) X(rdma_destroy_qp) \
	X(rdma_event_str) X(rdma_get_cm_event) X(rdma_get_src_port) \
	X(rdma_listen) X(rdma_migrate_id) X(rdma_reject) \
	X(rdma_resolve_addr) X(rdma_resolve_route) X(rdma_set_option)
/* clang-format on */

#define CFS_VERBS_MEMBER(name) __typeof__(name) *(name);

struct cfs_verbs {
	CFS_VERBS(CFS_VERBS_MEMBER)
	CFS_VERBS_MEMBER(ibv_reg_mr_iova2) /* NULL before rdma-core 28 */
};

/* Valid once cfs_verbs_load() has returned true. */
extern struct cfs_verbs cfs_verbs;

bool cfs_verbs_load(void);
/* Registers a payload's memory, with relaxed ordering on PCIe where that is available. */
struct ibv_mr *cfs_verbs_register(struct ibv_pd *pd, const void *bytes, size_t len,
				  unsigned access);

#endif
