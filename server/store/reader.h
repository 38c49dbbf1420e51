/* SPDX-License-Identifier: MIT */
/*
 * reader.h - reads a store's objects on another thread, without involving the store's own.
 *
 * A reader has its own device handle, buffers and header cache, and looks objects up under the lock
 * of the store's index. It pins no segment, so it checks afterwards that the object has not moved. It
 * neither logs nor records damage: after any error the caller asks the store itself.
 */
#ifndef CFS_SERVER_STORE_READER_H
#define CFS_SERVER_STORE_READER_H

#include "server/store/store.h"

/*
 * Of @p, only `dev`, `clock` and `cache_bytes` count. The result takes cfs_store_read() and
 * cfs_store_read_release() alone, and is closed before @store. NULL if out of memory.
 */
struct cfs_store *cfs_store_reader_open(struct cfs_store *store, const struct cfs_store_params *p);
/* No read may be under way. Accepts NULL. */
void cfs_store_reader_close(struct cfs_store *reader);

#endif
