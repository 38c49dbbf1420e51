/* SPDX-License-Identifier: MIT */
/*
 * env.h - the LMDB environment of a shard: its files and its transactions.
 *
 * It runs with NOSYNC, because it is a cache of the Raft log. Killing the process leaves it intact:
 * its pages are in the page cache, and LMDB never overwrites those of the last commit. Losing the
 * machine does not, and the `live` file tells (proof.h). All calls but cfs_db_copy() are on one
 * thread, and return 0 or a negative errno.
 */
#ifndef CFS_SERVER_META_DB_ENV_H
#define CFS_SERVER_META_DB_ENV_H

#include "server/meta/db/db.h"
#include "server/meta/db/digest.h"
#include "server/meta/db/proof.h"
#include "server/meta/db/ranges.h"

#include <pthread.h>
#include <sys/stat.h>

struct cfs_db { /* NOLINT(clang-analyzer-optin.performance.Padding): one per shard */
	MDB_env *env;
	MDB_dbi dbi;
	char *path;
	bool whole; /* it was not in doubt when it was opened */
	struct cfs_proof proof;
	uint64_t digest; /* of the last commit, if has_digest */
	struct cfs_digest_scan scan; /* of the running pass (../scrub.h); else zeros */
	struct cfs_ranges ranges; /* they include the open transaction */
	struct cfs_key checksums_end; /* of the last commit; see checksum.h */
	bool has_digest, scanning, damaged;
	void (*on_damage)(struct cfs_db *db); /* may be NULL; called inside a transaction */
	pthread_mutex_t map_lock; /* held to copy the map, and to move it */
	struct cfs_tx rd; /* the one read transaction; txn is NULL until it is first used */
	bool rd_fresh; /* it shows the last commit */
	struct cfs_copier *copier; /* holds map_lock; or NULL */
	struct cfs_export *exports; /* a list of the open ones */
	struct cfs_shrink *shrink; /* that is under way, or NULL */
	unsigned n_images; /* that are open */
	uint64_t room_end; /* bytes of the file that are reserved in the backing file system */
	bool room_low; /* no more can be reserved */
};

/* Creates the directory if it is absent. @errbuf gets a line if the errno alone would mislead. */
[[nodiscard]] int cfs_db_open(struct cfs_db *db, const char *path, uint64_t map_bytes, char *errbuf,
			      size_t errlen);
/* The caller has accepted the content. From now on commits renew the proof, and closing can seal. */
void cfs_db_trust(struct cfs_db *db);
/* The state is damaged: the next start rebuilds it. */
void cfs_db_distrust(struct cfs_db *db);
void cfs_db_close(struct cfs_db *db, bool seal);

[[nodiscard]] int cfs_db_begin(struct cfs_db *db, struct cfs_tx *t);
/* Reads the stored digest, if there is one. */
[[nodiscard]] int cfs_db_load_digest(struct cfs_db *db, struct cfs_tx *t);
/* Stores it, if it is known. This must be the transaction's last write. */
[[nodiscard]] int cfs_db_store_digest(const struct cfs_db *db, struct cfs_tx *t);
/* Ends the transaction, also if it fails. */
[[nodiscard]] int cfs_db_commit(struct cfs_db *db, struct cfs_tx *t);
void cfs_db_abort(struct cfs_tx *t);
/* Makes db->rd show the last commit. */
[[nodiscard]] int cfs_db_read(struct cfs_db *db);
/* Doubles the map after -CFS_EMAPFULL. No write transaction may be open. */
[[nodiscard]] int cfs_db_grow(struct cfs_db *db);
/* Writes a consistent copy of the file to @fd. */
[[nodiscard]] int cfs_db_copy(struct cfs_db *db, int fd);
/* Continues in @env, which has the same content. The caller closes the one that is returned. */
MDB_env *cfs_db_exchange(struct cfs_db *db, MDB_env *env);

/* ---- seal.c ---- */

/* Gives the closed state at @path its checksum. */
[[nodiscard]] int cfs_db_seal(const char *path);
/* Before it is opened. -EUCLEAN: it has changed since it was sealed. */
[[nodiscard]] int cfs_db_seal_check(const char *path);
[[nodiscard]] int cfs_db_seal_break(const char *path);

/* ---- room.c, shrink.c ---- */

/* Before LMDB opens its files in @path, or the lock file @file. */
[[nodiscard]] int cfs_db_room_prepare(const char *path);
[[nodiscard]] int cfs_db_room_for_lock(const char *file);
/* After a commit, which may have extended the file. */
void cfs_db_room_committed(struct cfs_db *db);
/* Whether space is reserved for a transaction with 8 MiB of new pages. */
bool cfs_db_room_sure(struct cfs_db *db);
/* See cfs_meta_room(). */
bool cfs_db_has_room(struct cfs_db *db);
/* Ends the shrink, if one is under way. */
void cfs_db_shrink_cancel(struct cfs_db *db);
/* Removes what a killed shrink has left. */
void cfs_db_shrink_tidy(const char *dir);

#endif
