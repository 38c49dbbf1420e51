/* SPDX-License-Identifier: MIT */
/*
 * db.h - a transaction on a shard's LMDB file, and access to its keys (keys.h).
 *
 * Functions return 0, ENOENT for a missing key, or a negative errno if the file could not be read or
 * written. A read that meets a damaged record returns -EUCLEAN, and marks the state as damaged. A
 * transaction belongs to the state's thread.
 */
#ifndef CFS_SERVER_META_DB_DB_H
#define CFS_SERVER_META_DB_DB_H

#include "base/base.h"
#include "server/meta/db/keys.h"

#include <errno.h>
#include <lmdb.h>

#define CFS_EMAPFULL 5000 /* -CFS_EMAPFULL: LMDB's map is full; grow it and do the entry again */

struct cfs_ts {
	int64_t sec;
	uint32_t nsec;
};

struct cfs_db;
struct cfs_digest_scan;
struct cfs_meta;
struct cfs_ranges;
struct cfs_view;

struct cfs_tx {
	struct cfs_db *db;
	MDB_txn *txn;
	MDB_dbi dbi;
	MDB_cursor *cur;
	uint64_t writes; /* puts and deletes so far */
	const struct cfs_digest_scan *scan; /* of the running pass */
	uint64_t digest_change, scanned_change; /* by those writes; by the ones behind the scan */
	struct cfs_ranges *ranges; /* that its writes change */
	struct cfs_ranges *checked; /* its reads are checked against these; or NULL */
	struct cfs_view *view; /* reads see this snapshot; or NULL */
	struct cfs_key checksums_end; /* see checksum.h */

	/* The rest belongs to the state machine. This folder only clears it. */
	struct cfs_meta *m;
	/* of the entry */
	uint64_t index;
	unsigned version;
	struct cfs_ts now, previous; /* its time, and that of the entry before it */
	/* extents, and files without a name, that it may still free where PURGE can do the rest */
	uint32_t may_free, may_drop;
	/* of the record */
	uint64_t session;
	const uint8_t *holders; /* le64 each, unaligned */
	unsigned n_holders;
	uint8_t *rep; /* room for CFS_REPLY_MAX */
	uint32_t rep_len;
	uint64_t new_ino, new_gen; /* of the inode that an intent creates; 0: the next number */
	bool in_job, bypasses_trash; /* an UNLINK of volume/job.c */
	uint16_t removal; /* of an UNLINK (wire_trash.h) */
	bool is_transient; /* likewise */
	bool replaces; /* a rename removes its target */
	uint64_t remote_root; /* a mkdir or rmdir is that of the junction to it; or 0 */
	uint64_t remote_owner; /* at an rmdir, the `dir` of that root's seal (junction/message.h) */
	uint64_t unnamed_since; /* no snapshot from this epoch on has the inode that is freed; or 0 */
	bool makes_volume; /* a mkdir of volume/create.c */
};

/* what LMDB gives stays valid until the next write in the transaction. */
[[nodiscard]] int cfs_ms_db_err(int rc);
[[nodiscard]] int cfs_ms_db_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v);
[[nodiscard]] int cfs_ms_db_get_fixed(struct cfs_tx *t, const struct cfs_key *k, void *rec,
				      size_t len); /* exactly len bytes */
[[nodiscard]] int cfs_ms_db_put(struct cfs_tx *t, const struct cfs_key *k, const void *v,
				size_t len);
[[nodiscard]] int cfs_ms_db_del(struct cfs_tx *t,
				const struct cfs_key *k); /* must exist: else -EUCLEAN */
/* the first key >= k that shares its first prefix_len bytes; then the following ones */
[[nodiscard]] int cfs_ms_db_seek(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len,
				 MDB_val *ret_k, MDB_val *ret_v);
[[nodiscard]] int cfs_ms_db_next(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len,
				 MDB_val *ret_k, MDB_val *ret_v);
/* these two never see a snapshot */
[[nodiscard]] int cfs_ms_live_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v);
[[nodiscard]] int cfs_ms_db_move(struct cfs_tx *t, MDB_cursor *cur, const struct cfs_key *k,
				 unsigned prefix_len, MDB_val *ret_k, MDB_val *ret_v,
				 MDB_cursor_op op);
/* the last live key <= k that shares its first prefix_len bytes */
[[nodiscard]] int cfs_ms_db_seek_le(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len,
				    MDB_val *ret_k, MDB_val *ret_v);
/* Stores up to 2,048 records, from @first to before @end, in fewer pages. */
[[nodiscard]] int cfs_ms_db_tighten(struct cfs_tx *t, const struct cfs_key *first,
				    const struct cfs_key *end);

#endif
