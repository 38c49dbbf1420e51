/* SPDX-License-Identifier: MIT */
/*
 * checksum.h - the checksums of a state's records (docs/internals/deletion.md). Format level 6.
 *
 * A stored value ends with the le32 CRC32C of its key and its other bytes. db.c adds and removes
 * that, so the state machine never sees one. The singletons, whose key is one byte below
 * CFS_KEY_INODE, have none: every release must be able to read the state's version.
 *
 * Each member adds the checksums to its older records by itself, in the order of their keys. The
 * CHECKSUMS record has the first key that it has yet to reach, or the byte 0xff at the end.
 */
#ifndef CFS_SERVER_META_DB_CHECKSUM_H
#define CFS_SERVER_META_DB_CHECKSUM_H

#include "server/meta/db/db.h"

#define CFS_CHECKSUM_BYTES 4u
#define CFS_CHECKED_VALUE_MAX (2u << 20) /* a longer one has a damaged length */

cfs_le32 cfs_checksum_of(const MDB_val *key, const MDB_val *value);
/* Whether the record of @key has one. @end is the value of CHECKSUMS, or empty. */
bool cfs_checksum_covers(const struct cfs_key *end, const MDB_val *key);
bool cfs_checksums_are_complete(const struct cfs_key *end);
/* Removes the checksum from a stored value, if it has one. False: the record is damaged. */
bool cfs_checksum_strip(const struct cfs_key *end, const MDB_val *key, MDB_val *value);

/* Reads CHECKSUMS into @t and its database. */
[[nodiscard]] int cfs_checksums_load(struct cfs_tx *t);
/* Gives the next 1,024 records, or 256 KiB of them, their checksums. Returns 0 or -errno. */
[[nodiscard]] int cfs_checksums_extend(struct cfs_tx *t);

#endif
