/* SPDX-License-Identifier: MIT */
/*
 * prefetch.h - fetches the entries of a directory before a program asks for them. Operations report
 * events, from any thread and outside of guards. Nothing here checks permissions or reports errors.
 */
#ifndef CFS_CLIENT_PREFETCH_H
#define CFS_CLIENT_PREFETCH_H

#include "base/limit.h"
#include "client/core/client.h"

/* Fewer entries without attributes are not worth a scan. */
CFS_LIMIT(CFS_PREFETCH_ATTRS_MIN, 8u, 1);

struct cfs_prefetch;

int cfs_prefetch_create(struct cfs_prefetch **ret_prefetch);
/* After the client's jobs have ended. Accepts NULL. */
void cfs_prefetch_destroy(struct cfs_prefetch *prefetch);

/* Enables the next two events, which fetch up to @entries_max entries in the background. */
void cfs_prefetch_allow_whole(struct cfs_client *c, uint32_t entries_max);
void cfs_prefetch_dir_opened(struct cfs_client *c, uint64_t dir);
void cfs_prefetch_name_missed(struct cfs_client *c, uint64_t dir);

/*
 * A name in @dir is not cached. True if the directory is small and has now been listed for that. May
 * block, and overwrite the thread's buffer.
 */
bool cfs_prefetch_small_dir(struct cfs_client *c, uint64_t dir);

/* The entries of @dir after @cookie are being listed, some of them without attributes. */
void cfs_prefetch_listed(struct cfs_client *c, uint64_t dir, uint64_t cookie);
/* Has the program examined entries since then? */
bool cfs_prefetch_attrs_used(struct cfs_client *c, uint64_t dir);
/* Cacheable attributes in @dir had to be fetched. May block, and overwrite the thread's buffer. */
void cfs_prefetch_attr_missed(struct cfs_client *c, uint64_t dir);

/* This file is being opened for reading, and has no lease. Never blocks. */
void cfs_prefetch_cold_open(struct cfs_client *c, const struct cfs_attr *attr, bool noatime);
/* This file is being opened for the first time, and its data has been fetched ahead. */
void cfs_prefetch_used(struct cfs_client *c, const struct cfs_attr *attr);

/* A listing of @dir has reached its first regular file, in the page that begins at @start. */
void cfs_prefetch_first_listed(struct cfs_client *c, uint64_t dir, uint64_t start, uint64_t ino);
/* This file is about to be opened for reading. May block, and overwrite the thread's buffer. */
void cfs_prefetch_open(struct cfs_client *c, const struct cfs_attr *attr, bool noatime);

#endif
