/* SPDX-License-Identifier: MIT */
/* faults.h - device I/O that expects failures; see docs/internals/deletion.md. */
#ifndef CFS_SERVER_STORE_FAULTS_H
#define CFS_SERVER_STORE_FAULTS_H

#include "dev/dev.h"

struct cfs_store;

/**
 * cfs_read_blocks() - a blocking read that falls back to single blocks.
 * @ret_bad: for each block, whether it is unreadable; such a block is zeroed in @buf
 * Return: 0, or the error of the last unreadable block.
 */
[[nodiscard]] int cfs_read_blocks(struct cfs_dev *dev, uint64_t offset, void *buf, uint32_t blocks,
				  bool *ret_bad);

/* Returns true if @buf is as it was written. It may correct @buf. */
typedef bool cfs_verify_fn(void *buf, const void *arg);

/**
 * cfs_read_verify() - verifies blocks that have been read into @buf, and outvotes misreads.
 *
 * While @verify fails, the blocks are read twice more, and each bit takes the majority's value.
 * Return: 0; -EBADMSG if the mismatch lasts; -EIO if a read fails; or -ENOMEM.
 */
[[nodiscard]] int cfs_read_verify(struct cfs_dev *dev, uint64_t offset, void *buf, uint32_t blocks,
				  cfs_verify_fn *verify, const void *arg);

/* A blocking write, unless the store is read-only. Return: 0 or -errno. */
[[nodiscard]] int cfs_store_write_sync(struct cfs_store *st, uint64_t offset, const void *buf,
				       uint32_t len);

/* Writes @block to two places, one after the other. Return: 0 if either holds it, or -errno. */
[[nodiscard]] int cfs_store_write_copies(struct cfs_store *st, const uint64_t offsets[2],
					 const void *block);

/* The store changes nothing on its device from now on, because of @err. */
void cfs_store_set_read_only(struct cfs_store *st, int err);

/* A store that is read-only because its superblock or flush has failed repeats both in label.c. */
struct cfs_write_test {
	enum { CFS_WRITE_TEST_NONE, CFS_WRITE_TEST_WANTED, CFS_WRITE_TEST_PASSED } state;
	unsigned attempts;
	uint64_t due_ns;
};

/*
 * The error that callers get for a device request, or 0. The kernel also reports a drive's failures
 * as EINVAL, EAGAIN or ETIME, for example, which have other meanings in store.h.
 */
[[nodiscard]] int cfs_store_io_error(const struct cfs_dev_req *req);

#endif
