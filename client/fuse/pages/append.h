/* SPDX-License-Identifier: MIT */
/*
 * append.h - decides whether a WRITE request goes to its offset or to the end of the file.
 *
 * The kernel sends an append with the size that it has cached as the offset, and with the flags of
 * the descriptor, not those of the call (fuse_write_flags() in fs/fuse/file.c). While that size is
 * the true one, the offset is right for every kind of write. After another client has changed the
 * size, the caller's system call decides (write_call.h), or O_APPEND if the call is unknown.
 */
#ifndef CFS_CLIENT_APPEND_H
#define CFS_CLIENT_APPEND_H

#include "client/fs/fs.h"
#include "client/fuse/pages/write_order.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Part of an open inode, under its lock. Starts as zeros. */
struct cfs_append_state {
	uint64_t local_size; /* the size at open, with this mount's own changes since */
	bool size_confirmed; /* a write has shown that the kernel has the true size */
	bool sampled; /* the call behind a possibly split write has been examined */
	bool examine; /* examine every call: split or shared appends, or RWF_* flags, were seen */
	uint32_t async_tid; /* a thread that does not sleep in its writes */
	struct {
		uint32_t tid; /* 0: none */
		uint64_t next_off, done_bytes;
		bool inherited; /* from the previous daemon, without those two */
	} split; /* the append of which more requests will come */
};

/* A WRITE request that is no write-back of a mapped page. */
struct cfs_write {
	struct cfs_io io; /* @how gains CFS_DATA_APPEND if the bytes went to the end */
	struct cfs_inode *inode;
	bool o_append;
	bool direct; /* direct I/O, which may be asynchronous: @turn has entered the write order */
	struct cfs_write_turn turn;
	bool maybe_appended; /* by the previous daemon: only the file's content can tell */
};

/*
 * For a request that the kernel resends after a takeover. Returns its size if the previous daemon
 * has stored it, 0 if it is to be written, or -EIO if that cannot be known.
 */
int64_t cfs_append_resent(const struct cfs_op *op, struct cfs_write *w);

/* Continues the previous daemon's split append by thread @tid. False if the file is not open. */
bool cfs_append_resume(struct cfs_client *c, uint64_t ino, uint32_t tid);

/* Places and writes @w. Returns as cfs_data_write(). */
int64_t cfs_append_write(struct cfs_op *op, struct cfs_write *w);

/*
 * After a failed extending direct write the kernel truncates the file to its cached size
 * (fuse_direct_IO()). Whether this truncation by @tid is one that could cut off other clients' data.
 */
bool cfs_append_is_stale_rollback(struct cfs_inode *inode, uint32_t tid);

/* This mount has set the size of @ino, which need not be open. */
void cfs_append_truncated(struct cfs_client *c, uint64_t ino, uint64_t size);

/* This mount has made the file at least @size bytes long, other than by a write. */
void cfs_append_extended(struct cfs_inode *inode, uint64_t size);

#endif
