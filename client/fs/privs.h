/* SPDX-License-Identifier: MIT */
/*
 * privs.h - clears set-uid, set-gid and security.capability when a file is modified.
 *
 * With FUSE_HANDLE_KILLPRIV_V2 the kernel leaves this to the file system, and keeps its cached mode
 * after a write. The rules are those of setattr_should_drop_suidgid() in fs/attr.c. The server and
 * the kernel's cache are updated before the modification starts. Functions return 0 or an errno.
 */
#ifndef CFS_CLIENT_PRIVS_H
#define CFS_CLIENT_PRIVS_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_attr;
struct cfs_fh;
struct cfs_op;
struct cfs_setattr;

/* Whether a program of this mode runs as its owner or group. */
bool cfs_privs_runs_setid(uint32_t mode);

/* Whether an unprivileged change by this caller would clear a set-id bit. */
bool cfs_privs_loses_setid(const struct cfs_op *op, const struct cfs_attr *attr);

/* Clears those bits and the capabilities. */
int cfs_privs_clear_all(struct cfs_op *op, const struct cfs_attr *attr);

/* Before the content changes. Capabilities always go, set-id bits if @unprivileged. */
int cfs_privs_clear(struct cfs_op *op, uint64_t ino, bool unprivileged);

/* The same for WRITE. A privileged writer fetches uncached attributes ten times a second at most. */
/* So does any other if @by_commit: its write then carries CFS_DATA_KILLPRIV. */
int cfs_privs_write(struct cfs_op *op, struct cfs_fh *fh, bool unprivileged, bool by_commit);

/* Before any SETATTR. */
int cfs_privs_setattr(struct cfs_op *op, uint64_t ino, const struct cfs_setattr *set);

#endif
