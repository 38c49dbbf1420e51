/* SPDX-License-Identifier: MIT */
/*
 * proof.h - whether a state directory is known to be whole.
 *
 * LMDB has no checksums and the state is not synced, so it is trusted in two cases only. After a
 * clean close it has a seal (seal.c). After the process has died, every page is still in the page
 * cache if the file is on the same mount, in the same boot, and unchanged since the last commit.
 */
#ifndef CFS_SERVER_META_PROOF_H
#define CFS_SERVER_META_PROOF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Removes the files of the closed state at @path, if there are any. The directory stays. */
[[nodiscard]] int cfs_meta_discard(const char *path);
/* NULL if the closed state at @path is absent or can be opened; otherwise why not, as static text. */
const char *cfs_meta_doubt(const char *path);
/* Whether that doubt comes from a power loss alone, and so is no sign of damage. */
bool cfs_meta_doubt_is_power_loss(const char *doubt);
/* Empties @path. The LMDB file is kept under another name, if there is space to rebuild beside it. */
[[nodiscard]] int cfs_meta_set_aside(const char *path);
/* The state has been rebuilt. */
void cfs_meta_drop_set_aside(const char *path);

struct cfs_db;

/* For env.c. Without a proof, a state gets neither another one nor a seal. */
struct cfs_proof {
	int fd; /* of the file `live`; -1: the state was in doubt when it was opened */
	uint32_t crashes;
	int64_t opened_s;
};
/* Before `live` is written for this run. */
bool cfs_db_proof_inherit(struct cfs_db *db);
void cfs_db_proof_open(struct cfs_db *db);
/* After each commit. */
void cfs_db_proof_renew(struct cfs_db *db);
/* @void_it: the state may have been damaged in this run. */
void cfs_db_proof_close(struct cfs_db *db, bool void_it);

#endif
