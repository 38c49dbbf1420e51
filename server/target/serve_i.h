/* SPDX-License-Identifier: MIT */
/* serve_i.h - one OBJ_* message while it is served. */
#ifndef CFS_SERVER_TARGET_SERVE_I_H
#define CFS_SERVER_TARGET_SERVE_I_H

#include "rpc/codec.h"
#include "server/target/copies.h"
#include "server/target/fetch.h"
#include "server/target/serve.h"
#include "server/target/service_i.h"

struct read_through {
	struct object_op *op;
	bool stale_map; /* the reader's may have a move that ours lacks */
	struct cfs_fetch fetch;
};

struct object_op {
	struct cfs_job job;
	struct cfs_caller *caller;
	struct cfs_msg_hdr hdr;
	struct cfs_local_target *target; /* NULL for a read of a staged object or a blob */
	struct cfs_request request;
	bool answered; /* perhaps at its deadline, while the request goes on */
	unsigned overdue_scans;
	struct cfs_msg *msg; /* of a write, or while access is checked */
	uint32_t crcs[CFS_OBJECT_CRCS];
	uint8_t *buffer; /* a batch's arrays, or a staged object */
	/* of a read */
	struct cfs_obj_read_req read;
	uint32_t read_flags;
	struct cfs_file_pos pos;
	struct cfs_blob_place place;
	uint32_t miss_status; /* the answer if the store lacks the object; 0: look elsewhere first */
	struct read_through *through;
	struct cfs_task backfill;
	/* of a masked read of a pack */
	struct cfs_access_rep visible; /* len 0: nothing is masked */
	struct cfs_copy_read member_read;
	uint8_t *masked;
};

/* NULL if the job is of another kind. */
struct object_op *cfs_object_op_of(struct cfs_job *job);
/* Unless it has been answered. */
void cfs_object_op_reply(struct object_op *op, uint32_t status, const void *body, uint32_t len);
/* Replies with a status and no body, and frees the operation. */
void cfs_object_op_end(struct object_op *op, uint32_t status);
/* serve.c: serves an authorised message, or ends the operation */
void cfs_object_op_start(struct object_op *op, struct cfs_msg *msg);
/* serve_access.c: continues with one of the two functions above, perhaps later */
void cfs_object_op_authorise(struct object_op *op, struct cfs_msg *msg);
/* serve_read.c: false if the body is malformed. Absent parts are zero. */
struct object_read {
	struct cfs_obj_read_req req;
	struct cfs_obj_read_opts opts;
	struct cfs_file_pos pos;
	struct cfs_blob_place place;
};
[[nodiscard]] bool cfs_object_read_decode(struct cfs_cursor *c, struct object_read *ret_read);
/* serve_read.c: 0 if it has started, or the status to end with */
uint32_t cfs_serve_read(struct object_op *op, struct cfs_cursor *c);
/* serve_locate.c: the same */
uint32_t cfs_serve_locate(struct object_op *op, struct cfs_cursor *c);
/* serve_pack.c: copies what is visible of a range of the replica or data fragment, between zeros */
void cfs_pack_mask(const struct object_op *op, const uint8_t *data, uint32_t off, uint32_t len,
		   uint8_t *ret_masked);
bool cfs_pack_is_parity(const struct cfs_oid *stored);
/* The whole parity fragment of a pack that has only @member. The caller frees it. May be NULL. */
uint8_t *cfs_pack_masked_parity(const struct object_op *op, const uint8_t *member,
				uint32_t *ret_len);
/* serve.c: sets op->target, or returns why it is not here */
uint32_t cfs_object_op_target(struct object_op *op, cfs_le32 id);

#endif
