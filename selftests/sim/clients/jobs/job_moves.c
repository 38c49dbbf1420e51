// SPDX-License-Identifier: MIT
/* job_moves.c - a job writes new files, and then destroys an old one. No crash may take both. */
#include "client/data/data.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define COPIES_MAX 3u

enum destruction { BY_UNLINK, BY_RENAME, BY_ERASING, BY_WRITING, DESTRUCTIONS };

struct move {
	struct handle old, copies[COPIES_MAX];
	unsigned n_copies;
};

static bool create_full(struct process *p, uint64_t dir, struct handle *ret_handle)
{
	if (!file_create(p, dir, FILE_TEMPORARY, CELLS_MAX >> (2 + pick(5)), ret_handle))
		return false;
	if (file_write(ret_handle, 0, ret_handle->file->n_cells))
		return true;
	file_close(ret_handle);
	return false;
}

static bool write_copies(struct process *p, struct move *move)
{
	for (unsigned n = 1 + pick(COPIES_MAX); move->n_copies < n;) {
		struct handle *copy = &move->copies[move->n_copies];

		p->in_child = one_in(2);
		if (!create_full(p, tree.dirs[pick(DIRS)], copy))
			return false;
		move->n_copies++;
		if (!file_close(copy))
			return false;
	}
	return true;
}

static bool replace(struct process *p, const struct handle *old)
{
	const struct file *file = old->file;
	struct handle empty;

	if (!file_create(p, file->dir, FILE_TEMPORARY, 1, &empty) || !file_close(&empty))
		return false;
	return file_succeeded(old,
			      sys_rename(p, file->dir, empty.file->name, file->dir, file->name, 0));
}

static bool destroy(struct process *p, const struct handle *old)
{
	const struct file *file = old->file;
	const unsigned first = pick(file->n_cells), n = 1 + pick(file->n_cells - first);

	switch ((enum destruction)pick(DESTRUCTIONS)) {
	case BY_UNLINK:
		return file_succeeded(old, sys_remove(p, file->dir, file->name, false));
	case BY_RENAME:
		return replace(p, old);
	case BY_ERASING:
		return (uses(USE_TRUNCATION) ? file_erase : file_write)(old, first, n);
	default:
		return file_write(old, first, n);
	}
}

static bool is_dirty(const struct process *p, const struct file *file)
{
	struct cfs_data *d = cfs_data_find(p->mount->client, file->ino);
	const bool dirty = d && cfs_data_unsaved(d);

	cfs_data_put(d);
	return dirty;
}

static void destroy_and_check(struct process *p, const struct move *move)
{
	const uint64_t begin_ns = move->old.opened_ns, asked_ns = now();
	const bool was_dirty = is_dirty(p, move->copies[0].file);

	if (!destroy(p, &move->old) || has_lacked_room(begin_ns) || may_lose_intents(begin_ns))
		return;
	if (p->mount->cache_is_damaged) /* It has reported the copies that it has lost. */
		return;
	if (was_dirty)
		reach(SAW_ORDERED_REMOVAL);
	for (unsigned i = 0; i < move->n_copies; i++)
		file_stored(move->copies[i].file, 0, asked_ns);
}

/* It removes nothing if it was killed, or if its mount has lost the name. */
static void clean_up(struct process *p, const struct handle *h)
{
	const int err = p->dying ? 0 : sys_remove(p, h->file->dir, h->file->name, false);

	if (err != ENOENT)
		file_succeeded(h, err);
}

void job_move(struct process *p)
{
	struct move move = { .n_copies = 0 };

	if (!create_full(p, tree.dirs[pick(DIRS)], &move.old))
		return;
	if (file_sync(&move.old) && write_copies(p, &move) && think(p)) {
		p->in_child = one_in(2);
		destroy_and_check(p, &move);
	}
	p->in_child = false;
	file_close(&move.old);
	clean_up(p, &move.old);
	while (move.n_copies)
		clean_up(p, &move.copies[--move.n_copies]);
}
