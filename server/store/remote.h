/* SPDX-License-Identifier: MIT */
/*
 * remote.h - a store and its journals, for a caller on another thread.
 *
 * Requests go by mail and complete on the caller's thread. All other calls wait for one turn of the
 * store's thread, which must therefore never wait for the caller. On the same thread all are plain calls.
 */
#ifndef CFS_SERVER_STORE_REMOTE_H
#define CFS_SERVER_STORE_REMOTE_H

#include "server/store/store.h"

/* The clocks of the caller and of the store. Equal, or both NULL, for the same thread. */
struct cfs_remote {
	struct cfs_clock *own, *home;
};

/* Calls @fn on the store's thread, and waits for it. */
void cfs_remote_run(const struct cfs_remote *remote, void (*fn)(void *arg), void *arg);

/* As in store.h. @remote must stay valid until the request is done. */
void cfs_remote_write(const struct cfs_remote *remote, struct cfs_store *store,
		      struct cfs_store_write *w);
void cfs_remote_read(const struct cfs_remote *remote, struct cfs_store *store,
		     struct cfs_store_read *r);
void cfs_remote_read_release(const struct cfs_remote *remote, struct cfs_store *store,
			     struct cfs_store_read *r);
void cfs_remote_delete(const struct cfs_remote *remote, struct cfs_store *store,
		       struct cfs_store_delete *d);

/* A journal with at most one request in flight. Its owner sets the first two members. */
struct cfs_remote_journal {
	struct cfs_remote remote;
	struct cfs_journal *journal;
	bool dropped_corrupt_end; /* as in store.h, once it is attached */
	/* as of the last completion that the caller has seen */
	uint64_t bytes;
	uint64_t snap_index, snap_term;
	uint32_t manifest_len;
	uint8_t manifest[CFS_MANIFEST_MAX];
	/* the request in flight */
	struct cfs_mail mail;
	struct cfs_journal_append append, *asked_append;
	struct cfs_journal_snapshot snapshot, *asked_snapshot;
	uint64_t next_bytes;
	int err;
};

/* Before all others; returns the term and the vote. */
void cfs_remote_journal_attach(struct cfs_remote_journal *j, uint64_t *ret_term,
			       uint64_t *ret_vote);
/* As in store.h. @cb runs on the store's thread while the caller waits. */
[[nodiscard]] int cfs_remote_journal_load(struct cfs_remote_journal *j,
					  int (*cb)(void *arg, const struct cfs_journal_entry *e),
					  void *arg);
[[nodiscard]] int cfs_remote_journal_set_vote(struct cfs_remote_journal *j, uint64_t term,
					      uint64_t vote);
[[nodiscard]] int cfs_remote_journal_truncate(struct cfs_remote_journal *j, uint64_t index);
bool cfs_remote_journal_lost(struct cfs_remote_journal *j, uint64_t *ret_first, uint64_t *ret_last);
void cfs_remote_journal_trim(struct cfs_remote_journal *j);
void cfs_remote_journal_overdraw(struct cfs_remote_journal *j);
void cfs_remote_journal_append(struct cfs_remote_journal *j, struct cfs_journal_append *a);
void cfs_remote_journal_again(struct cfs_remote_journal *j, struct cfs_journal_append *a);
void cfs_remote_journal_snapshot(struct cfs_remote_journal *j, struct cfs_journal_snapshot *s);
/* These two never wait. */
uint64_t cfs_remote_journal_bytes(const struct cfs_remote_journal *j);
[[nodiscard]] int cfs_remote_journal_last_snapshot(const struct cfs_remote_journal *j,
						   uint64_t *ret_index, uint64_t *ret_term,
						   const void **ret_manifest, uint32_t *ret_len);

#endif
