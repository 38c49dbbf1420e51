/* SPDX-License-Identifier: MIT */
/* raft_disk.h - a model of the log in one Raft member's journal, for raft_check.c. */
#ifndef CFS_SELFTESTS_LIB_RAFT_DISK_H
#define CFS_SELFTESTS_LIB_RAFT_DISK_H

#include <stdbool.h>
#include <stdint.h>

/* By Raft's log matching property, it names an entry and all entries before it. */
struct cfs_log_position {
	uint64_t index, term;
};

/* All zeros are an empty log. */
struct cfs_raft_disk {
	struct cfs_log_position snapshot;
	uint64_t *terms; /* of the entries behind the snapshot */
	uint64_t count, capacity;
};

void cfs_raft_disk_clear(struct cfs_raft_disk *disk);
/* @entry follows the last one. */
void cfs_raft_disk_append(struct cfs_raft_disk *disk, struct cfs_log_position entry);
/* Drops the entries from @index on. */
void cfs_raft_disk_truncate(struct cfs_raft_disk *disk, uint64_t index);
void cfs_raft_disk_snapshot(struct cfs_raft_disk *disk, struct cfs_log_position snapshot);
/* The last entry with at most that index, or else the snapshot. */
struct cfs_log_position cfs_raft_disk_up_to(const struct cfs_raft_disk *disk, uint64_t index);
struct cfs_log_position cfs_raft_disk_last(const struct cfs_raft_disk *disk);
/* A snapshot has only committed entries, so their terms are not compared. */
bool cfs_raft_disk_holds(const struct cfs_raft_disk *disk, struct cfs_log_position entry);

#endif
