/* SPDX-License-Identifier: MIT */
/*
 * fuse_zero_copy.h - buffer pools and zero copy for FUSE over io_uring (protocol 7.46, Linux 7.3).
 *
 * The names are our own, so that they cannot clash with a linux/fuse.h of any version.
 */
#ifndef UAPI_FUSE_ZERO_COPY_H
#define UAPI_FUSE_ZERO_COPY_H

#include <stdint.h>

enum {
	CFS_FUSE_CMD_ADD_QUEUE = 3, /* sqe->cmd_op */
	CFS_FUSE_CMD_ADD_BUFPOOL = 4,
};

#define CFS_FUSE_QUEUE_ZERO_COPY 1u /* flags of ADD_QUEUE */
#define CFS_FUSE_ENT_ZERO_COPY 1u /* flags of an entry: the pages are in its ring's buffer table */
#define CFS_FOPEN_PASSTHROUGH (1u << 7)
#define CFS_FOPEN_ZERO_COPY (1u << 8)

/* struct fuse_uring_cmd_req. Its last member is a union, and 0 there is buffer table slot 0. */
struct cfs_fuse_uring_cmd {
	uint64_t flags;
	uint64_t commit_id;
	uint16_t qid;
	uint8_t padding[6];
	struct {
		uint64_t address;
		uint32_t len;
		uint32_t reserved;
	} pool;
};

/* struct fuse_uring_ent_in_out */
struct cfs_fuse_uring_ent {
	uint64_t flags;
	uint64_t commit_id;
	uint32_t payload_len;
	uint32_t pool_offset;
	uint64_t reserved;
};

#endif
