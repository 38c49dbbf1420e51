// SPDX-License-Identifier: MIT
/* job_files.c - jobs that read and write files without locks. */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define SHARED_FILES 2u
#define LOGS 3u
#define CALLS_MAX 16u

static struct file *owned[SEATS_MAX], *shared[SHARED_FILES], *logs[LOGS], *strided;
static struct file *to_remove; /* an open temporary file that any mount may unlink */

struct file *add_file(struct process *p, uint64_t dir, enum file_kind kind, unsigned n_cells)
{
	struct handle h;

	CFS_ASSERT(tree.n_files < FILES_MAX);
	CFS_ASSERT(file_create(p, dir, kind, n_cells, &h) && file_sync(&h) && file_close(&h));
	tree.files[tree.n_files++] = h.file;
	return h.file;
}

/* From a file that stays inline to one that needs a cache file. */
static unsigned random_cells(void)
{
	return CELLS_MAX >> pick(7);
}

void set_up_files(struct process *p)
{
	for (unsigned i = 0; i < n_seats; i++)
		owned[i] = add_file(p, tree.dirs[i % DIRS], FILE_OWNED, random_cells());
	for (unsigned i = 0; i < SHARED_FILES; i++)
		shared[i] = add_file(p, tree.dirs[i % DIRS], FILE_SHARED, random_cells());
	for (unsigned i = 0; uses(USE_APPENDS) && i < LOGS; i++)
		logs[i] = add_file(p, tree.dirs[i % DIRS], FILE_LOG, CELLS_MAX);
	strided = add_file(p, tree.dirs[pick(DIRS)], FILE_SHARED, CELLS_MAX);
}

static bool use_for_a_while(const struct handle *h)
{
	for (unsigned n = 1 + pick(CALLS_MAX); n && think(h->open.process); n--)
		if (!file_use(h))
			return false;
	return true;
}

static void open_and_use(struct process *p, struct file *file, int flags)
{
	struct handle h;

	if (uses(USE_SYNCS) && one_in(5))
		flags |= O_DSYNC;
	if (uses(USE_RARE_CALLS) && uses(USE_TRUNCATION) && (flags & O_ACCMODE) != O_RDONLY &&
	    file->kind != FILE_LOG && one_in(6))
		flags |= O_TRUNC;
	if (!file_open(p, file, flags, &h))
		return;
	use_for_a_while(&h);
	file_close(&h);
}

void job_file(struct process *p)
{
	const int direct = one_in(5) ? O_DIRECT : 0;

	if (one_in(3))
		open_and_use(p, shared[pick(SHARED_FILES)], O_RDWR | direct);
	else if (one_in(2))
		open_and_use(p, owned[p->mount->seat], O_RDWR | direct);
	else
		open_and_use(p, owned[pick(n_seats)], O_RDONLY | direct);
}

static void read_in_epochs(struct process *p, struct file *file)
{
	struct handle h;

	if (!file_open(p, file, O_RDONLY, &h))
		return;
	for (unsigned n = 1 + pick(3); n && !p->dying && file_read(&h, 0, file->n_cells, NULL); n--)
		sys_drop_pages(&h.open);
	file_close(&h);
}

/* Reads files in the order of their listing, so that they are prefetched and enter the cache. */
void job_scan(struct process *p)
{
	struct listed listed;

	if (!succeeded(p, sys_list(p, tree.dirs[pick(DIRS)], &listed), "a directory"))
		return;
	for (unsigned i = 0; i < listed.n; i++)
		for (struct file **file = tree.files; file < tree.files + tree.n_files; file++)
			if ((*file)->ino == listed.entries[i].ino && (*file)->kind <= FILE_LOG &&
			    think(p))
				read_in_epochs(p, *file);
}

void job_append(struct process *p)
{
	unsigned i = 0;

	while (i < LOGS - 1 && logs[i]->n_records == logs[i]->n_cells)
		i++;
	open_and_use(p, logs[i], one_in(4) ? O_RDONLY : O_RDWR | O_APPEND);
}

/* Each mount writes its own records of one file, which earns it a range lease. */
void job_strides(struct process *p)
{
	const unsigned record = 1 + world.seed % 4;
	struct handle h;
	bool ok = true;

	if (one_in(6)) {
		open_and_use(p, strided, O_RDONLY);
		return;
	}
	if (!file_open(p, strided, one_in(2) ? O_WRONLY | O_DIRECT : O_RDWR, &h))
		return;
	for (unsigned at = p->mount->seat * record; ok && at + record <= CELLS_MAX;
	     at += n_seats * record)
		ok = file_write(&h, at, record) && (!one_in(3) || think(p));
	if (ok && one_in(2))
		file_sync(&h);
	file_close(&h);
}

static void remove_for_another(struct process *p)
{
	struct file *file = to_remove;

	to_remove = NULL;
	if (file->creator != p->mount)
		file->removed_ns = now();
	if (succeeded(p, sys_remove(p, file->dir, file->name, false), file->name))
		reach(SAW_REMOTE_REMOVAL);
}

/* Uses a file that loses its name while it is open, or just after its close. */
void job_temporary(struct process *p)
{
	const uint64_t dir = tree.dirs[pick(DIRS)];
	struct handle h;
	bool ok;

	if (to_remove)
		remove_for_another(p);
	if (!file_create(p, dir, FILE_TEMPORARY, random_cells(), &h))
		return;
	ok = file_use(&h);
	if (ok && one_in(4)) {
		file_close(&h);
		task_sleep(between(0, MS));
		file_succeeded(&h, sys_remove(p, dir, h.file->name, false));
		return;
	}
	if (ok && one_in(3)) {
		ok = file_sync(&h);
		to_remove = ok ? h.file : NULL;
	} else if (ok) {
		ok = file_succeeded(&h, sys_remove(p, dir, h.file->name, false));
	}
	if (ok && use_for_a_while(&h))
		file_read(&h, 0, h.file->n_cells, NULL);
	file_close(&h);
}

/* Afterwards every accepted write is durable, unless its mount has reported a loss. */
void sync_files(struct process *p)
{
	int err;

	do /* A write-back may have begun with the short timeout. */
		err = sys_syncfs(p);
	while (err == ETIMEDOUT && p->mount->timeout_ms);
	if (err && !was_exposed(p->mount, EXPOSED_DIRTY, 0) && !succeeded(p, err, "the mount"))
		return;
	if (err && has_lacked_room(p->asked_ns))
		return;
	for (unsigned i = 0; i < tree.n_files; i++)
		if (!err || !file_may_be_lost(tree.files[i]))
			file_stored(tree.files[i], 0, now());
}

void check_files(struct process *p)
{
	for (unsigned i = 0; i < tree.n_files; i++) {
		struct handle h;

		CFS_ASSERT(file_open(p, tree.files[i], O_RDONLY, &h));
		CFS_ASSERT(file_read(&h, 0, h.file->n_cells, NULL));
		file_close(&h);
	}
}
