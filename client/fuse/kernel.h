/* SPDX-License-Identifier: MIT */
/* kernel.h - the kernel as a front end of client/fs: the adapter's state and its callbacks. */
#ifndef CFS_CLIENT_KERNEL_H
#define CFS_CLIENT_KERNEL_H

#include "client/fs/front.h"
#include "client/fuse/caller/knfsd.h"
#include "client/fuse/caller/knfsd_turns.h"
#include "client/fuse/entries/dir_access.h"
#include "client/fuse/entries/entries.h"
#include "client/fuse/entries/follow.h"
#include "client/fuse/entries/kept_listings.h"
#include "client/fuse/hidden_root.h"
#include "client/fuse/ops/knfsd_writes.h"
#include "client/fuse/ops/stored_size.h"
#include "client/fuse/pages/short_read.h"

#define CFS_KERNEL_PAGES 16384u /* words of 64 inodes */

struct cfs_kernel {
	struct fuse_session *se; /* NULL until the mount exists */
	uint32_t device; /* atomic: of the mount, as major << 20 | minor; 0: not known yet */
	enum cfs_root_state root; /* atomic */
	struct cfs_root_permissions root_permissions; /* set before the root is looked up */
	struct cfs_offered *offered; /* after a takeover, else NULL */
	struct cfs_frozen *frozen; /* atomic; NULL unless the mount declines opens */
	struct cfs_entries entries;
	struct cfs_expire *expire;
	struct cfs_dir_move moves[CFS_MOVES_MAX];
	uint64_t inherited_until_ns; /* atomic: a previous daemon's replies get that long */
	struct cfs_replies *replies;
	struct cfs_told_owners *owners;
	struct cfs_suspend *suspend;
	struct cfs_kept_listing listings[CFS_KEPT_LISTINGS];
	struct cfs_holds *holds;
	struct cfs_pins *pins;
	struct cfs_write_order *write_order;
	struct cfs_knfsd knfsd;
	struct cfs_knfsd_turn knfsd_turns[CFS_KNFSD_TURNS];
	struct cfs_knfsd_deferral knfsd_deferrals[CFS_KNFSD_DEFERRALS];
	struct cfs_stored_sizes stored_sizes;
	uint64_t pages[CFS_KERNEL_PAGES]; /* notify.c; atomic bits by inode hash: it ever had pages */
	uint64_t acls[CFS_KERNEL_PAGES]; /* the same: it ever had an ACL */
	uint64_t dir_access[2][CFS_DIR_ACCESS_SLOTS]; /* dir_access.c: files, directories; atomic */
	struct cfs_size_events size_events[CFS_SIZE_EVENT_SLOTS];

	/* fuse_sync.c; atomic */
	uint32_t syncfs_seen; /* the last loss that syncfs(2) reported */
	bool drain_stalled;

	/* Negotiated by INIT. */
	bool setxattr_ext; /* the kernel sends setxattr_flags */
	bool drops_for_direct_write; /* Linux 6.6: its pages, before it sends the request */
	uint64_t init_flags; /* FUSE_* for the reply that libfuse does not know */
	bool agreed; /* the reply is on its way; of the thread that serves INIT */
};

extern const struct cfs_front_ops cfs_kernel_front;

/* Sets c->kernel. Returns 0 or -ENOMEM; call cfs_kernel_destroy() in either case. */
int cfs_kernel_create(struct cfs_client *c);
/* After the session has ended: joins the threads that notify the kernel. */
void cfs_kernel_stop(struct cfs_client *c);
void cfs_kernel_destroy(struct cfs_client *c);

#endif
