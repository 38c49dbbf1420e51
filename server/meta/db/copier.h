/* SPDX-License-Identifier: MIT */
/* copier.h - LMDB's compacting copy of the state, as a stream that the reader paces. */
#ifndef CFS_SERVER_META_COPIER_H
#define CFS_SERVER_META_COPIER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_copier;
struct cfs_db;

/* Starts to copy the last commit, which has @bytes of used pages. On the state's thread. */
[[nodiscard]] int cfs_copier_start(struct cfs_db *db, uint64_t bytes,
				   struct cfs_copier **ret_copier);
/* The next @len bytes; blocking, on any thread. The last read fails unless the copy is valid. */
[[nodiscard]] int cfs_copier_read(struct cfs_copier *c, uint64_t off, uint8_t *buf, size_t len);
/* Makes the copy fail soon, which releases the map. Accepts NULL. */
void cfs_copier_interrupt(const struct cfs_copier *c);
/* On the state's thread, with no read in progress. Accepts NULL. */
void cfs_copier_free(struct cfs_copier *c);

#endif
