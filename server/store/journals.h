/* SPDX-License-Identifier: MIT */
/* journals.h - several journals on one running store. All calls are on the store's thread. */
#ifndef CFS_SERVER_STORE_JOURNALS_H
#define CFS_SERVER_STORE_JOURNALS_H

#include "server/store/store.h"

/* The groups that have a journal here, open or not. Returns how many. */
unsigned cfs_store_journals(const struct cfs_store *store, uint32_t ret[CFS_DISK_VOTE_GROUPS]);

/*
 * This journal's part of cfs_store_keep_room() and cfs_store_keep_growth(). Returns the room that
 * the other journals keep.
 */
uint64_t cfs_journal_keep(struct cfs_journal *j, uint64_t room_bytes, uint64_t growth_bytes);

/* Ends background work, once no request is in flight. True when cfs_journal_close() may follow. */
bool cfs_journal_quiesce(struct cfs_journal *j);

/*
 * One blocking step of erasing a journal that is not open, on a target without zones. The group is
 * listed until the last step, also after a crash. Return: 0, -EAGAIN to be called again, or -errno.
 */
[[nodiscard]] int cfs_journal_erase(struct cfs_store *store, uint32_t group);

/*
 * Opens what is left of a damaged journal, only for reading. It has the newest readable snapshot,
 * and the entries that follow both that and the index @known, up to the first one that is missing.
 * Blocking. Return: 0 or -errno.
 */
[[nodiscard]] int cfs_journal_open_damaged(struct cfs_store *store, uint32_t group, uint64_t known,
					   struct cfs_journal **ret_j);
/*
 * Empties a journal that is not open, without reading it. Its vote and all objects stay. Blocking.
 * After a crash, the journal is refused or has its whole end. Return: 0 or -errno.
 */
[[nodiscard]] int cfs_journal_empty(struct cfs_store *store, uint32_t group);

#endif
