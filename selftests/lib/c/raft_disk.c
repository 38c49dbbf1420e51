// SPDX-License-Identifier: MIT
/* raft_disk.c - see raft_disk.h. */
#include "selftests/lib/c/raft_disk.h"

#include "base/base.h"

#include <stdlib.h>
#include <string.h>

void cfs_raft_disk_clear(struct cfs_raft_disk *disk)
{
	free(disk->terms);
	*disk = (struct cfs_raft_disk){ 0 };
}

void cfs_raft_disk_append(struct cfs_raft_disk *disk, struct cfs_log_position entry)
{
	CFS_ASSERT(entry.index == disk->snapshot.index + disk->count + 1);
	if (disk->count == disk->capacity) {
		const uint64_t capacity = 2 * disk->capacity + 64;
		uint64_t *terms = realloc(disk->terms, capacity * sizeof(*terms));

		CFS_ASSERT(terms);
		disk->terms = terms;
		disk->capacity = capacity;
	}
	disk->terms[disk->count++] = entry.term;
}

void cfs_raft_disk_truncate(struct cfs_raft_disk *disk, uint64_t index)
{
	CFS_ASSERT(index > disk->snapshot.index);
	disk->count = cfs_min(disk->count, index - disk->snapshot.index - 1);
}

void cfs_raft_disk_snapshot(struct cfs_raft_disk *disk, struct cfs_log_position snapshot)
{
	const uint64_t dropped = cfs_min(disk->count, snapshot.index - disk->snapshot.index);

	CFS_ASSERT(snapshot.index >= disk->snapshot.index);
	disk->snapshot = snapshot;
	disk->count -= dropped;
	if (disk->count)
		memmove(disk->terms, disk->terms + dropped, disk->count * sizeof(*disk->terms));
}

struct cfs_log_position cfs_raft_disk_up_to(const struct cfs_raft_disk *disk, uint64_t index)
{
	const uint64_t base = disk->snapshot.index;
	const uint64_t count = index > base ? cfs_min(disk->count, index - base) : 0;

	return count ? (struct cfs_log_position){ base + count, disk->terms[count - 1] } :
		       disk->snapshot;
}

struct cfs_log_position cfs_raft_disk_last(const struct cfs_raft_disk *disk)
{
	return cfs_raft_disk_up_to(disk, UINT64_MAX);
}

bool cfs_raft_disk_holds(const struct cfs_raft_disk *disk, struct cfs_log_position entry)
{
	const struct cfs_log_position found = cfs_raft_disk_up_to(disk, entry.index);

	return entry.index <= disk->snapshot.index ||
	       (found.index == entry.index && found.term == entry.term);
}
