/* SPDX-License-Identifier: MIT */
/* data_sync.h - write-back of a whole mount, for syncfs(2), remount and unmount. Thread-safe. */
#ifndef CFS_CLIENT_DATA_SYNC_H
#define CFS_CLIENT_DATA_SYNC_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_data;

/**
 * cfs_data_sync_all() - store everything that was written before the call; waits as fsync does.
 * @seen: the caller's position in the mount's sequence of losses, 0 at first. Each loss is
 *        reported once per position, as with the kernel's errseq_t.
 * Return: 0, or the -errno of a failed write-back or of a loss.
 */
int cfs_data_sync_all(struct cfs_client *c, uint32_t *seen);

/*
 * cfs_data_flush() before the server reads or replaces @len bytes at @off. Of a backing file, only
 * that range is scanned for overwrites.
 */
int cfs_data_flush_range(struct cfs_data *d, uint64_t off, uint64_t len);

/* The login session @login (fs/login.h) has closed the file, which it could write. */
void cfs_data_note_closed(struct cfs_data *d, uint32_t login);
/* A mapping can outlive its descriptor, so its pages count as written before that close. */
void cfs_data_note_mapped_write(struct cfs_data *d);
/* False if no such file is dirty. Takes no lock. */
bool cfs_data_any_closed(struct cfs_client *c);

struct cfs_closed_set {
	uint32_t login;
	uint64_t except; /* an inode, or 0 */
};

/*
 * A write or a truncation that is not applied yet. The kernel may keep a page of the write locked,
 * and writes no page back during the truncation.
 */
struct cfs_waiting_change {
	struct cfs_data *d;
	bool truncates;
	uint64_t off, end; /* of a write */
	unsigned how;
};

/**
 * cfs_data_store_closed() - store the files that a login session has closed; waits as fsync does.
 * @change: waits for this call, so recalls go around it meanwhile. It may be NULL.
 * Return: 0, also if the cluster refuses a file or its data was lost; otherwise -errno.
 */
int cfs_data_store_closed(struct cfs_client *c, struct cfs_closed_set files,
			  const struct cfs_waiting_change *change);

/* Whether the cluster may have bytes of the file from @off on. True if no lease says. */
bool cfs_data_may_have_stored(struct cfs_data *d, uint64_t off);

/* Makes cfs_data_sync_all() report a loss of something other than file data. @err: -errno */
void cfs_data_count_loss(struct cfs_client *c, int err);

/* The mount's current position in its sequence of losses. */
uint32_t cfs_data_loss_seq(struct cfs_client *c);

/* Let the flushers store what is dirty now. False after stall_ms without progress. */
bool cfs_data_drain(struct cfs_client *c, uint32_t stall_ms);

struct cfs_unstored {
	uint64_t ino;
	const char *path; /* relative to the mount's root; may hold any byte but NUL */
	uint64_t bytes;
	int err; /* positive errno of the last attempt; 0: none has failed */
	bool lost; /* given up; otherwise still dirty */
	bool saved; /* lost, and the recovery directory has data of it */
};

/* Call cb for each dirty file, and for each loss that no fsync has reported. Makes no request. */
void cfs_data_unstored(struct cfs_client *c, void (*cb)(void *arg, const struct cfs_unstored *file),
		       void *arg);

/*
 * Takes the leases again for the dirty data that is stranded, so that the leader can recall it.
 * Fails only if it is given up; other errors are reported for their files.
 */
int cfs_data_reclaim_stranded(struct cfs_client *c);

/* How many files cfs_data_stop() has moved to the recovery directory. */
uint64_t cfs_data_saved_files(struct cfs_client *c);
/* The cache directory, which holds the recovery directory. */
const char *cfs_data_cache_path(struct cfs_client *c);

/* Charges the file's write-back to the calling thread's payer from now on. */
void cfs_data_adopt_payer(struct cfs_data *d);

/* Schedule the file's write-back now. Does not block. */
void cfs_data_start_writeback(struct cfs_data *d);

#endif
