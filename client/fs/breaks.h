/* SPDX-License-Identifier: MIT */
/* breaks.h - what is not true any more is forgotten: here, and in the kernel; see breaks.c */
#ifndef CFS_CLIENT_BREAKS_H
#define CFS_CLIENT_BREAKS_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stdint.h>

struct cfs_call;
struct cfs_client;
struct cfs_mds;

/* handle a CB_BREAK or CB_ASK; body is copied. May start jobs; answers by cfs_session_answer() */
void cfs_breaks_message(struct cfs_mds *m, uint64_t conn_gen, const struct cfs_msg_hdr *hdr, const void *body,
			uint32_t len);
/* callbacks that are not answered yet */
bool cfs_breaks_pending(struct cfs_mds *m);
/* a directory's lease has ended: forget all of it, here and in the kernel */
void cfs_breaks_drop_dir(struct cfs_client *c, uint64_t dir);
/* everything of the shard is void: names, attributes, and (lost) all file data */
void cfs_breaks_drop_all(struct cfs_mds *m, bool lost);
/* the kernel forgets all names and attributes; what is kept here stays */
void cfs_breaks_forget_kernel(struct cfs_client *c);
/* a new leader has not granted a lease again, or less of it: mode is what is left */
void cfs_breaks_refused(struct cfs_client *c, uint64_t ino, unsigned mode);

/* as in struct cfs_upward_ops */
void cfs_breaks_entries_revoked(struct cfs_mds *m);
void cfs_breaks_returning(struct cfs_client *c, const struct cfs_call *call);
void cfs_breaks_returned(struct cfs_client *c, const struct cfs_call *call);
void cfs_breaks_committed(struct cfs_client *c, const struct cfs_call *call);

#endif
