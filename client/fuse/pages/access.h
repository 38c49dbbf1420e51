/* SPDX-License-Identifier: MIT */
/*
 * access.h - gives the kernel the mode and owner that another mount has set on an open file.
 *
 * A permission check sends GETATTR, but uses the old values if a write or a recall overlaps it. The
 * kernel always applies the reply to SETATTR, so the daemon sends itself one first. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_ACCESS_H
#define CFS_CLIENT_FUSE_ACCESS_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_attr;
struct cfs_inode;
struct cfs_op;

/* Of an open inode, under its lock: the values of the last reply. */
struct cfs_told_access {
	uint32_t mode, uid, gid;
	uint64_t changed_ns; /* 0: the kernel has them */
	bool tried; /* the SETATTR has failed or is late */
	uint32_t replies_due; /* that must stay valid instead */
};

struct cfs_told_access cfs_told_access(const struct cfs_attr *attr);
/* The kernel may lack the values in @told. */
void cfs_told_access_changed(struct cfs_told_access *told);

/* Whether the kernel may lack these values, so that a reply must stay valid. @counts: it will. */
bool cfs_told_access_is_new(struct cfs_inode *inode, const struct cfs_attr *attr, bool counts);
/* Before the reply to a SETATTR that has changed the fields in @valid (CFS_SA_*). */
void cfs_told_access_set(const struct cfs_op *op, const struct cfs_attr *attr, uint32_t valid);

/* For GETATTR, inside a guard. True if it has left the guard: fetch the attributes once more. */
bool cfs_told_access_refresh(struct cfs_op *op, const struct cfs_attr *attr);
/* Whether a SETATTR stems from that function. It must change nothing. */
bool cfs_told_access_is_refresh(const struct cfs_op *op, uint32_t valid);

#endif
