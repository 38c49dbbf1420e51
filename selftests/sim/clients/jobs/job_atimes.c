// SPDX-License-Identifier: MIT
/*
 * job_atimes.c - accesses to old files outlast every fault but a crash. Neither an earlier access
 * nor the write-back of earlier data undoes utimes(2).
 */
#include "client/fs/atime/queue.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define OLD_FILES_MAX 64u
#define OLD_S 1000u /* the first of the access times that the job sets */
#define LARGE_BYTES (2 * CFS_MIB) /* No client leases such a file ahead, which is an access. */

static struct old_file {
	const struct mount *reader; /* NULL unless the job has completed */
	uint64_t ino, set_s;
	bool accessed, is_large;
} old_files[OLD_FILES_MAX];
static unsigned n_old_files;

static bool access_file(struct process *p, struct old_file *old)
{
	const int flags = one_in(4) ? O_RDONLY | O_NOATIME : O_RDONLY;
	struct open_file file;

	if (!succeeded(p, sys_open(p, old->ino, flags, &file), "an old file"))
		return false;
	sys_close(&file);
	old->accessed |= flags == O_RDONLY;
	return true;
}

static bool backdate(struct process *p, struct old_file *old)
{
	old->accessed = false;
	return succeeded(p, sys_utimes(p, old->ino, ++old->set_s), "an old file");
}

void job_atime(struct process *p)
{
	char name[NAME_BYTES];
	struct open_file file;
	struct old_file *old;
	bool ok;

	/* With nowsync, an outage may undo any of these steps. */
	if (n_old_files == OLD_FILES_MAX || p->mount->nowsync)
		return;
	snprintf(name, sizeof(name), "old%u", n_old_files);
	old = &old_files[n_old_files++];
	if (!succeeded(p, sys_create(p, tree.dirs[pick(DIRS)], name, &file), name))
		return;
	*old = (struct old_file){ .ino = file.inode->ino, .set_s = OLD_S };
	(void)sys_write(&file, name, strlen(name), 0); /* other jobs check the data */
	old->is_large = !one_in(4) && !sys_truncate(&file, LARGE_BYTES);
	sys_close(&file);
	ok = backdate(p, old);
	for (unsigned n = 1 + pick(4); ok && n && think(p); n--)
		ok = one_in(3) ? backdate(p, old) : access_file(p, old);
	if (ok)
		old->reader = p->mount;
}

/* The size may have been dirty when its lease was lost. Others then saw a small file. */
static bool stayed_large(const struct old_file *old)
{
	return old->is_large && !was_exposed(old->reader, EXPOSED_DIRTY, 0);
}

void check_atimes(struct process *p)
{
	cfs_atime_drain(p->mount->client);
	for (const struct old_file *old = old_files; old < old_files + n_old_files; old++) {
		struct cfs_attr attr;
		uint64_t atime_s;

		if (old->reader != p->mount ||
		    !succeeded(p, sys_stored_attr(p, old->ino, &attr), "an old file"))
			continue;
		if (cfs_le64_to_cpu(attr.mtime.sec) != old->set_s && !has_lacked_room(0) &&
		    !was_exposed(p->mount, EXPOSED_DIRTY, 0))
			fail("inode %" PRIu64 " has lost the mtime that was set", old->ino);
		atime_s = cfs_le64_to_cpu(attr.atime.sec);
		if (old->accessed ? atime_s == old->set_s :
				    atime_s != old->set_s && stayed_large(old))
			fail("inode %" PRIu64 " was last %s, but has the access time %" PRIu64,
			     old->ino, old->accessed ? "read" : "backdated", atime_s);
		if (old->accessed)
			reach(SAW_ACCESS);
	}
}
