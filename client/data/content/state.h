/* SPDX-License-Identifier: MIT */
/* state.h - the cached bytes of an inode and of the mount. Only this folder names the state. */
#ifndef CFS_CLIENT_DATA_CONTENT_STATE_H
#define CFS_CLIENT_DATA_CONTENT_STATE_H

#include "client/core/poller.h"
#include "client/data/cachefile/cache_record.h"
#include "client/data/cachefile/cachefile.h"
#include "client/data/extents/extcache.h"

/* What was cached under a lease that has ended. */
struct cfs_data_old {
	struct cfs_rangeset valid; /* in the cache file, and not in cfs_data_cache.valid */
	struct cfs_extcache ext; /* the extents that those bytes came from */
	struct cfs_cache_key key; /* if @keyed: @valid is right while the file has this key */
	bool keyed;
	bool unverified; /* from an earlier mount, and not yet compared with @checksum */
	uint64_t checksum;
};

/* Admitted bytes on their way to the disk. */
struct cfs_backlog {
	struct cfs_list pieces; /* the job has the first one */
	unsigned n;
	uint64_t cancellations;
};

/* The last consecutive writes. */
struct cfs_write_run {
	uint64_t off, end;
	uint64_t until_ms; /* a later write starts another run */
};

/* How the kernel reaches the bytes without a request (medium.h). */
enum cfs_medium_reach {
	CFS_REACH_NONE,
	CFS_REACH_LOCAL, /* they are only the kernel's, and never go to the cluster */
	CFS_REACH_LEASED, /* until the medium is shut */
	CFS_REACH_EXPOSED, /* at any time, so they are never evicted, only refreshed */
	CFS_REACH_TRACKED, /* it can write them too, so they are merged in whole blocks */
};

struct cfs_data_content {
	const struct cfs_medium *medium; /* NULL on the plain path */
	enum cfs_medium_reach reach;
	uint64_t heat; /* bytes that requests have read and written since the content came */
	uint64_t exempt_bytes; /* its share of the mount's */
	struct cfs_cachefile file;
	struct cfs_draft_copier *copiers; /* store.c: the writes that are copying without the lock */
	struct cfs_rangeset valid; /* empty without a lease; includes all that is dirty */
	struct cfs_rangeset holes; /* valid zeros that take no space in the file */
	struct cfs_data_old *old; /* NULL, or not empty */
	struct cfs_cache_key saved_key; /* of the file's record, if file.recorded */
	struct cfs_write_run write_run;
	struct cfs_backlog *backlog; /* backlog.c; or NULL */
	char *rescued_pages; /* salvage.c: their entry in the recovery directory; or NULL */
	unsigned n_io; /* reads without the lock */
	unsigned n_filling; /* threads that evict other files for this one */
	bool drop_later; /* lost while in use: cfs_content_io_end() drops the content */
	bool verifying; /* a thread is in cfs_content_verify_restored() */
};

struct cfs_mount_content {
	uint64_t cached_bytes; /* atomic: valid and old bytes, without holes */
	uint64_t exempt_bytes; /* atomic: of tracked files, which do not count towards the limit */
	uint64_t disk_full_ms; /* atomic: no eviction for a full disk before this time */
	struct cfs_read_history *history;
	uint32_t evict_shard; /* atomic: the hand of the eviction clock */
	uint64_t oldest_use_ms; /* atomic: no search for files that are unused since before it */
	struct cfs_jobs *admitters;
	uint64_t backlog_bytes; /* atomic */
	struct {
		struct cfs_poller poller;
		bool unsupported; /* atomic: the cache directory has no extended attributes */
		uint64_t until_ms; /* atomic: recording ends then */
	} saver;
};

#endif
