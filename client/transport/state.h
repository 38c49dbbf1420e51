/* SPDX-License-Identifier: MIT */
/* state.h - the modules that take requests from the kernel. Each owns its state. */
#ifndef CFS_CLIENT_TRANSPORT_STATE_H
#define CFS_CLIENT_TRANSPORT_STATE_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_requests {
	struct cfs_transport *transport;
	struct cfs_rings *rings; /* NULL unless the kernel offers io_uring */
	struct cfs_standin *standin; /* as long as threads serve requests */
	uint64_t check_arrivals_until_ns; /* atomic: standin.c */
	struct cfs_opstat *opstat;
	struct cfs_bpf_req *serving; /* atomic; each thread's request, for BPF iterators; or NULL */
	struct cfs_trace *traced; /* atomic; NULL: nobody traces requests */
	bool ready; /* INIT was answered; under cfs_client.lock */
};

#endif
