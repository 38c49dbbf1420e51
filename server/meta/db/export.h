/* SPDX-License-Identifier: MIT */
/*
 * export.h - the state as a stream of records, which pins no transaction.
 *
 * A scan gives every key, and the keys that are written meanwhile or later are given again. Applied
 * in order, the records make the state as of any moment when the scan was over and no change was
 * pending. docs/internals/s3-format.md specifies a record. Functions return 0 or -errno.
 */
#ifndef CFS_SERVER_META_DB_EXPORT_H
#define CFS_SERVER_META_DB_EXPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct MDB_env;
struct cfs_db;
struct cfs_export;
struct cfs_import;
struct cfs_key;
struct cfs_tx;

/* Whole records. It starts zeroed, and its owner frees `bytes`. */
struct cfs_records {
	uint8_t *bytes;
	size_t len, capacity;
};

struct cfs_export_status {
	bool scanning;
	bool overflowed; /* too many changes were pending, so the export is useless */
	uint32_t pending_bytes; /* of keys */
};

/* ../file.h has the first two for a state. No write transaction may be open for them. */
[[nodiscard]] int cfs_export_open(struct cfs_db *db, struct cfs_export **ret_export);
/*
 * Appends changed keys until @records has @until_bytes, or none is pending. -EUCLEAN: the records
 * now make a whole state, but one that does not match the digest.
 */
[[nodiscard]] int cfs_export_changes(struct cfs_export *e, struct cfs_records *records,
				     size_t until_bytes);
/* Right after opening, for a caller that has the last commit already. */
void cfs_export_skip_scan(struct cfs_export *e);
/* Accepts NULL. */
void cfs_export_close(struct cfs_export *e);
/* Before each write. */
void cfs_export_note_write(struct cfs_tx *t, const struct cfs_key *key);

/* Appends the next keys until @records has @until_bytes, or the scan is over. */
[[nodiscard]] int cfs_export_scan(struct cfs_export *e, struct cfs_records *records,
				  size_t until_bytes);
struct cfs_export_status cfs_export_status(const struct cfs_export *e);

/* import.c makes a state in the empty directory @path. */
[[nodiscard]] int cfs_import_open(const char *path, struct cfs_import **ret_import);
/* @bytes are untrusted: -EBADMSG unless they are whole records. */
[[nodiscard]] int cfs_import_apply(struct cfs_import *import, const uint8_t *bytes, size_t len);
/* The same for any environment. No transaction may be open in it. */
[[nodiscard]] int cfs_import_into(struct MDB_env *env, const uint8_t *bytes, size_t len);
/* Accepts NULL. */
void cfs_import_close(struct cfs_import *import);

#define CFS_RECORD_HEAD_BYTES 6u /* le16 length of the key, le32 length of the value */
#define CFS_RECORD_DELETED UINT32_MAX

#endif
