/* SPDX-License-Identifier: MIT */
/* store_recount.h - compares a running store's counters with its index and its segments. */
#ifndef CFS_SELFTESTS_LIB_STORE_RECOUNT_H
#define CFS_SELFTESTS_LIB_STORE_RECOUNT_H

struct cfs_store;

/* Returns NULL, or what a wrong counter counts. Not from inside a call of the store. */
const char *cfs_store_recount(const struct cfs_store *st);

#endif
