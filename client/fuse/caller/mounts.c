// SPDX-License-Identifier: MIT
/* mounts.c - see mounts.h. */
#include "client/fuse/caller/mounts.h"

#include "base/mount_table.h"
#include "client/core/client.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/kernel.h"

#include <stdio.h>
#include <sys/sysmacros.h>

#define MINORS (1u << 20)

static bool is_ours(const struct cfs_client *c, const struct cfs_mount_info *mount)
{
	const uint32_t number = __atomic_load_n(&c->kernel->device, __ATOMIC_RELAXED);

	return mount->device == makedev(number / MINORS, number % MINORS);
}

static int read_table_of(uint32_t tid, struct cfs_mount_table **ret_table)
{
	char path[40];

	snprintf(path, sizeof(path), "/proc/%u/mountinfo", tid);
	return cfs_mount_table_read(path, ret_table);
}

bool cfs_mounts_walk(const struct cfs_client *c, cfs_mounts_fn fn, void *arg)
{
	struct cfs_mount_table *table;
	bool stop = false;

	if (cfs_mount_table_read(CFS_MOUNTINFO, &table))
		return false;
	for (size_t i = 0; i < table->n && !stop; i++)
		if (is_ours(c, &table->mounts[i]))
			stop = fn(arg, table->mounts[i].root, table->mounts[i].target);
	cfs_mount_table_free(table);
	return stop;
}

bool cfs_mounts_read_only(const struct cfs_client *c, uint32_t tid)
{
	struct cfs_mount_table *table;
	bool found = false, writable = false;

	if (tid ? read_table_of(tid, &table) : cfs_mount_table_read(CFS_MOUNTINFO, &table))
		return false;
	for (size_t i = 0; i < table->n; i++) {
		if (!is_ours(c, &table->mounts[i]))
			continue;
		found = true;
		writable |= !table->mounts[i].read_only;
	}
	cfs_mount_table_free(table);
	return found && !writable;
}

/* Of the mount @id, or of all if there is no such mount. */
static unsigned flags_of(const struct cfs_client *c, const struct cfs_mount_table *table, long id)
{
	unsigned all = 0;

	for (size_t i = 0; i < table->n; i++) {
		const struct cfs_mount_info *mount = &table->mounts[i];
		const unsigned flags =
			(mount->read_only || mount->super_read_only ? CFS_MOUNT_READ_ONLY : 0) |
			(mount->id_mapped ? CFS_MOUNT_ID_MAPPED : 0);

		if (!is_ours(c, mount))
			continue;
		if (mount->id == id)
			return flags;
		all |= flags;
	}
	return all;
}

bool cfs_mounts_id_mapped(const struct cfs_client *c, uint32_t tid)
{
	struct cfs_mount_table *table;
	bool mapped;

	if (read_table_of(tid, &table))
		return true;
	mapped = flags_of(c, table, -1) & CFS_MOUNT_ID_MAPPED;
	cfs_mount_table_free(table);
	return mapped;
}

unsigned cfs_mounts_ioctl_flags(const struct cfs_client *c, uint32_t tid, uint64_t ino)
{
	struct cfs_mount_table *table;
	unsigned flags;

	if (read_table_of(tid, &table))
		return CFS_MOUNT_READ_ONLY | CFS_MOUNT_ID_MAPPED;
	flags = flags_of(c, table, -1);
	if (flags)
		flags = flags_of(c, table, cfs_caller_ioctl_mount(tid, ino));
	cfs_mount_table_free(table);
	return flags;
}
