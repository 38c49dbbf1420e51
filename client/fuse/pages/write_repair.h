/* SPDX-License-Identifier: MIT */
/*
 * write_repair.h - restores the bytes of a buffered WRITE that the kernel has zeroed (sizes.h).
 *
 * No wait excludes every write while a reply changes the size. So the client remembers such sizes,
 * and compares the zeros that follow one with the caller's buffer. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_WRITE_REPAIR_H
#define CFS_CLIENT_FUSE_WRITE_REPAIR_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_CUTS_MAX 16u

struct cfs_client;
struct cfs_inode;
struct cfs_io;
struct cfs_op;

/* Of an open inode, under its lock. A cut is a size within a page that a reply has given. */
struct cfs_cuts {
	struct cfs_page_cut {
		uint64_t size; /* 0: unused */
		uint64_t changed_ns; /* when it differed from the previous size; 0: harmless */
		uint64_t sent_ns; /* the last time */
		bool awaited; /* the next write has waited until it was applied */
	} recent[CFS_CUTS_MAX];
	uint32_t next;
	uint64_t size; /* the kernel's, unless it has discarded a reply */
	bool inherited; /* from a previous daemon: the kernel's size may be larger */
	bool resized; /* a reply has ever changed it */
	bool has_unknown_writer; /* a WRITE has come from outside the daemon's PID namespace */
	bool in_step; /* a write found it equal to the size under the exclusive lease, */
	uint32_t in_step_seq; /* at this cfs_data_exclusive_seq() */
};

/* The kernel's size becomes @size without harm: under its inode lock, or by notification. */
void cfs_cuts_set(struct cfs_inode *inode, uint64_t size);
void cfs_cuts_raise(struct cfs_inode *inode, uint64_t size);
/* Outside a guard: asks the kernel whether @size would shrink an inherited file. */
void cfs_cuts_verify(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size);
/* Before any other reply with @size. True if it probably changes the size, as it does if @grows. */
bool cfs_cuts_add(struct cfs_client *c, struct cfs_inode *inode, uint64_t size, bool grows);
/* Before a write fills a page: waits until the sizes that were sent have been applied. */
void cfs_cuts_await(const struct cfs_op *op, struct cfs_inode *inode);
/* Whether a reply with @size may zero bytes of a writer whose buffer cannot be read. */
bool cfs_cuts_need_settling(struct cfs_inode *inode, uint64_t size);
/* Outside a guard: applies the newest size, and waits for the writes that it may have damaged. */
void cfs_cuts_settle(const struct cfs_op *op, struct cfs_inode *inode);

/*
 * Before a buffered write is stored. Returns 0 or -errno. -EINTR: its bytes may have been zeroed,
 * and the caller's buffer cannot be read.
 */
int cfs_write_repair(struct cfs_op *op, struct cfs_inode *inode, const struct cfs_io *io);

#endif
