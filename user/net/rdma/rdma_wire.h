/* SPDX-License-Identifier: MIT */
/* rdma_wire.h - decoders for claudefs/wire_rdma.h. No state; any thread. */
#ifndef CFS_NET_RDMA_WIRE_H
#define CFS_NET_RDMA_WIRE_H

#include <claudefs/wire_rdma.h>
#include <stdbool.h>
#include <stddef.h>

#include "net/rdma_reason.h"

enum cfs_rdma_side {
	CFS_RDMA_CONNECTOR,
	CFS_RDMA_ACCEPTOR,
};

struct cfs_rdma_frame {
	enum cfs_rdma_frame_type type;
	enum cfs_rdma_mode mode;
	uint32_t credits;
	struct cfs_rdma_first first; /* of FIRST; its header is verified */
	struct cfs_rdma_region grant; /* of GRANT */
	const uint8_t *bytes; /* of FIRST and MORE; points into the input */
	uint32_t len;
};

/* Returns 0, or -EPROTO if the frame is malformed or not one that @sender may send. */
[[nodiscard]] int cfs_rdma_frame_decode(const uint8_t *data, size_t size, enum cfs_rdma_side sender,
					struct cfs_rdma_frame *ret_frame);
/* Returns 0 or -EPROTO. */
[[nodiscard]] int cfs_rdma_offer_decode(const void *body, size_t size,
					struct cfs_rdma_offer *ret_offer);
/* Compares in constant time. rdma_cm pads private data, so @data may be longer than a token. */
bool cfs_rdma_token_matches(const struct cfs_rdma_token *token, const uint8_t *data, size_t size);

/* Returns CFS_RDMA_FAULT_NONE for a reason that is no fault of the fabric. */
enum cfs_rdma_fault cfs_rdma_fault_of(enum cfs_no_rdma reason);
/* Decodes the body of CFS_OP_RDMA_FAULT. Returns CFS_NO_RDMA_NONE if it is malformed or unknown. */
enum cfs_no_rdma cfs_rdma_fault_decode(const void *body, size_t size);

#endif
