// SPDX-License-Identifier: MIT
/* wal_index.c - see wal_index.h. */
#include "client/fs/lock/wal_index.h"

#include "base/escape.h"
#include "base/hash.h"
#include "base/log.h"
#include "client/cache/paths.h"
#include "client/fs/listing.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/op.h"

#include <claudefs/wire_proxy.h>
#include <limits.h>

#define GUARD_BYTE 128u
#define SUFFIX "-shm"
#define LOGGED_REFUSAL 8u /* in a row. A user that only races with a local close gets fewer. */
#define LOGGED_NAME_MAX 512u
#define THIS_MACHINE 0u

static bool has_suffix(const char *name)
{
	const size_t len = strlen(name);

	return len >= strlen(SUFFIX) && !strcmp(name + len - strlen(SUFFIX), SUFFIX);
}

/* Returns 0, -ENOENT or another negative errno. */
static int find_entry(struct cfs_op *op, uint64_t dir, uint64_t ino,
		      char ret_name[CFS_NAME_MAX + 1])
{
	struct cfs_dir_page page = { .dir = dir, .bytes = cfs_thread_buf(op->t) };

	for (; !page.eof; page.start = page.last) {
		const int rc = cfs_page_fetch(op->c, &page, 0, 0);
		struct cfs_cursor cur;

		if (rc)
			return -cfs_op_errno(rc);
		cur = cfs_page_entries(&page);
		for (uint32_t i = 0; i < page.n_entries; i++) {
			struct cfs_dirent entry;
			struct cfs_attr attr;

			if (cfs_dirent_take(&cur, false, page.start, &entry, &attr, ret_name) &&
			    cfs_le64_to_cpu(entry.ino) == ino)
				return 0;
		}
	}
	return -ENOENT;
}

/* The mount may have forgotten the name, and a gateway may never have seen it. */
static int is_index(struct cfs_op *op, uint64_t ino, bool *ret_is_index)
{
	struct cfs_paths *paths = cfs_dcache_paths(op->c->dcache);
	struct cfs_path_entry entry;
	struct cfs_attr attr;
	int rc;

	if (cfs_paths_get(paths, ino, &entry)) {
		*ret_is_index = has_suffix(entry.name);
		return 0;
	}
	rc = -cfs_op_getattr(op, ino, &attr);
	if (rc)
		return rc;
	entry.parent = cfs_le64_to_cpu(attr.parent);
	rc = entry.parent ? find_entry(op, entry.parent, ino, entry.name) : -ENOENT;
	if (rc && rc != -ENOENT)
		return rc;
	if (!rc)
		cfs_paths_put(paths, entry.parent, entry.name, strlen(entry.name), &attr);
	/* A file with several links has no directory to search, and a refusal loses nothing. */
	*ret_is_index = rc ? attr.nlink != 0 : has_suffix(entry.name);
	return 0;
}

static bool locks_guard_byte(const struct cfs_lock_req *lock)
{
	return lock->space == CFS_LOCK_POSIX && lock->kind != CFS_LOCK_UNLOCK &&
	       cfs_le64_to_cpu(lock->start) == GUARD_BYTE &&
	       cfs_le64_to_cpu(lock->end) == GUARD_BYTE;
}

static bool takes_guard(const struct cfs_fh *fh, const struct cfs_lock_req *lock)
{
	return locks_guard_byte(lock) && __atomic_load_n(&fh->i->is_wal_index, __ATOMIC_RELAXED);
}

int cfs_wal_index_examine(struct cfs_op *op, const struct cfs_fh *fh,
			  const struct cfs_lock_req *lock, bool *ret_takes_guard)
{
	bool found = false;

	if (locks_guard_byte(lock)) {
		const int rc = is_index(op, fh->i->ino, &found);

		if (rc)
			return rc;
		__atomic_store_n(&fh->i->is_wal_index, found, __ATOMIC_RELAXED);
	}
	*ret_takes_guard = found;
	return 0;
}

/*
 * Each client of a gateway has its own page cache. Where the gateway does not name its client,
 * each lock owner counts as a machine.
 */
static uint64_t machine_of(const struct cfs_lock_req *lock)
{
	const uint32_t pid = cfs_le32_to_cpu(lock->pid);

	if (cfs_pid_is_proxy(pid) && pid != CFS_PID_PROXY)
		return pid;
	if (pid == CFS_PID_PROXY || pid == CFS_PID_KNFSD)
		return cfs_hash_u64(cfs_le64_to_cpu(lock->owner)) | 1;
	return THIS_MACHINE;
}

static uint32_t refusals; /* atomic */

static void log_refusal(struct cfs_client *c, uint64_t ino)
{
	char path[PATH_MAX], name[LOGGED_NAME_MAX];

	if (__atomic_add_fetch(&refusals, 1, __ATOMIC_RELAXED) != LOGGED_REFUSAL)
		return;
	cfs_paths_format(cfs_dcache_paths(c->dcache), ino, path, sizeof(path));
	cfs_warn("%s: a lock is refused, because another machine has this SQLite database open in "
		 "WAL mode: close it there, or use journal_mode=DELETE",
		 cfs_escape(path, name, sizeof(name)));
}

bool cfs_wal_index_admits(struct cfs_op *op, const struct cfs_fh *fh,
			  const struct cfs_lock_req *lock)
{
	if (!takes_guard(fh, lock) || lock->kind == CFS_LOCK_WRITE || cfs_lock_is_reclaim(lock))
		return true;
	if (cfs_lockstate_is_held(op->c, fh->i->ino, GUARD_BYTE) &&
	    __atomic_load_n(&fh->i->wal_machine, __ATOMIC_ACQUIRE) == machine_of(lock))
		return true;
	log_refusal(op->c, fh->i->ino);
	return false;
}

void cfs_wal_index_granted(const struct cfs_fh *fh, const struct cfs_lock_req *lock)
{
	if (!takes_guard(fh, lock))
		return;
	__atomic_store_n(&fh->i->wal_machine, machine_of(lock), __ATOMIC_RELEASE);
	__atomic_store_n(&refusals, 0, __ATOMIC_RELAXED);
}
