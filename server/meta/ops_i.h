/* SPDX-License-Identifier: MIT */
/* ops_i.h - the footprint and read functions of the table in ops.c, and their helpers. */
#ifndef CFS_SERVER_META_OPS_I_H
#define CFS_SERVER_META_OPS_I_H

#include "server/meta/ops.h"

/* The reply to a read, and who asks. */
struct cfs_ms_out {
	uint8_t *p;
	uint32_t len;
	uint16_t opcode;
	uint64_t session;
};

struct cfs_dent_view;
struct cfs_inode;

/* footprint_add.c */
void cfs_ms_fp_key(struct cfs_footprint *fp, uint64_t ino, uint64_t name_hash, bool exclusive);
void cfs_ms_fp_name_key(struct cfs_tx *t, struct cfs_footprint *fp, uint64_t dir, const char *name,
			uint32_t len);
void cfs_ms_fp_break_name(struct cfs_footprint *fp, uint64_t dir, const char *name, uint32_t len);
struct cfs_fp_break cfs_ms_inode_break(const struct cfs_inode *in, uint32_t flags,
				       unsigned to_mode);
void cfs_ms_fp_break_inode(struct cfs_footprint *fp, const struct cfs_inode *in, uint32_t flags,
			   unsigned to_mode);
void cfs_ms_fp_lose_name(struct cfs_footprint *fp, const struct cfs_inode *in);

/* footprint.c */
cfs_op_footprint_fn cfs_ms_fp_mknode;
cfs_op_footprint_fn cfs_ms_fp_link;
cfs_op_footprint_fn cfs_ms_fp_unlink;
cfs_op_footprint_fn cfs_ms_fp_rename;
cfs_op_footprint_fn cfs_ms_fp_setattr;
cfs_op_footprint_fn cfs_ms_fp_setxattr;
cfs_op_footprint_fn cfs_ms_fp_commit;
cfs_op_footprint_fn cfs_ms_fp_fallocate;
cfs_op_footprint_fn cfs_ms_fp_copy;
cfs_op_footprint_fn cfs_ms_fp_intents;
cfs_op_footprint_fn cfs_ms_fp_lock;
cfs_op_footprint_fn cfs_ms_fp_release;
cfs_op_footprint_fn cfs_ms_fp_session_open;
cfs_op_footprint_fn cfs_ms_fp_none;

/* out.c */
uint32_t cfs_ms_out_free_bytes(const struct cfs_ms_out *o);
void cfs_ms_out_add(struct cfs_ms_out *o, const void *p, size_t len);
/* False if the reply would exceed @max bytes. */
bool cfs_ms_out_dirent(struct cfs_ms_out *o, uint32_t max, const struct cfs_dent_view *e,
		       const struct cfs_attr *attr);
int cfs_ms_readdir_check(const struct cfs_readdir_req *req, uint32_t *ret_max);

/* read.c */
cfs_op_read_fn cfs_ms_read_lookup;
cfs_op_read_fn cfs_ms_read_getattr;
cfs_op_read_fn cfs_ms_read_readdir;
cfs_op_read_fn cfs_ms_read_readlink;
cfs_op_read_fn cfs_ms_read_getxattr;
cfs_op_read_fn cfs_ms_read_listxattr;
cfs_op_read_fn cfs_ms_read_statfs;
cfs_op_read_fn cfs_ms_read_open;
cfs_op_read_fn cfs_ms_read_extents;
cfs_op_read_fn cfs_ms_read_seek;
cfs_op_read_fn cfs_ms_read_getlk;

#endif
