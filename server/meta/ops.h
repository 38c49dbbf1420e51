/* SPDX-License-Identifier: MIT */
/*
 * ops.h - the table of a shard's operations: client requests, and records that the leader logs itself.
 * A new operation needs a row in ops.c. A property that a row leaves out has its safe default.
 */
#ifndef CFS_SERVER_META_OPS_H
#define CFS_SERVER_META_OPS_H

#include "server/meta/meta.h"

struct cfs_ms_out;
struct cfs_tx;

enum cfs_op_kind {
	CFS_OP_KIND_UNKNOWN,
	CFS_OP_KIND_LEASE, /* handled by the leader, and not logged as such */
	CFS_OP_KIND_READ, /* answered from the applied state */
	CFS_OP_KIND_MUTATION, /* logged */
	CFS_OP_KIND_INTERNAL, /* logged, and never a request */
};

/* What a session that is confined to a directory may do. */
enum cfs_op_scope {
	CFS_OP_SCOPE_REFUSED,
	CFS_OP_SCOPE_ANY, /* it names no inode, or only gives up what the session has */
	CFS_OP_SCOPE_INODE, /* the body begins with the only inode that it names */
	CFS_OP_SCOPE_SPECIAL, /* see confine.c */
};

typedef int cfs_op_apply_fn(struct cfs_tx *t, const uint8_t *body, uint32_t len);
typedef int cfs_op_footprint_fn(struct cfs_tx *t, const uint8_t *body, uint32_t len,
				struct cfs_footprint *fp);
typedef int cfs_op_read_fn(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			   struct cfs_ms_out *o);

struct cfs_meta_op {
	enum cfs_op_kind kind;
	enum cfs_op_scope scope;
	bool in_grace; /* served during the grace period */
	bool read_only; /* allowed with a read-only certificate */
	bool no_permission; /* needs no file permission, so root squash has no rule for it */
	bool in_views; /* a read that also works in snapshots */
	bool slotless; /* applied without a session's slot */
	cfs_op_footprint_fn *footprint;
	cfs_op_apply_fn *apply;
	cfs_op_read_fn *read;
};

/* Never NULL. */
const struct cfs_meta_op *cfs_op_of(uint16_t opcode);

static inline bool cfs_op_is_request(const struct cfs_meta_op *op)
{
	return op->kind != CFS_OP_KIND_UNKNOWN && op->kind != CFS_OP_KIND_INTERNAL;
}

#endif
