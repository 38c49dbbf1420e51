// SPDX-License-Identifier: MIT
/*
 * job_growth.c - each mount empties a file and writes it again from its start, while the others
 * look at it. Such a file has no holes, and each write changes its size.
 */
#include "client/data/writeback/job_i.h"
#include "selftests/sim/clients/programs.h"

#define PAUSE_MAX_NS (8 * SECOND) /* It lets the writer get its lease again. */
#define WRITES_MAX 8u
#define WRITE_CELLS_MAX 8u

static struct file *growing[SEATS_MAX];

WRAP(void, cfs_data_job_commit, struct cfs_data_job *job, bool last)
{
	if (!last && job->pos > cfs_stored(job->d)->size)
		reach(SAW_PARTIAL_COMMIT);
	__real_cfs_data_job_commit(job, last);
}

void set_up_growth(struct process *p)
{
	for (unsigned i = 0; uses(USE_GROWTH) && i < n_seats; i++) {
		growing[i] =
			add_file(p, tree.dirs[i % DIRS], FILE_OWNED, WRITES_MAX * WRITE_CELLS_MAX);
		growing[i]->is_dense = true;
	}
}

static void grow(const struct handle *h)
{
	struct file *file = h->file;
	unsigned end = 0;
	bool ok;

	/* After a crash the file has two writers, so an outage may cost the start of its data. */
	file->is_dense &= file->users == 1u << current->mount->id;
	ok = file_erase(h, 0, file->n_cells);
	for (unsigned n = 1 + pick(WRITES_MAX); ok && n && !h->open.process->dying; n--) {
		const unsigned n_cells = 1 + pick(WRITE_CELLS_MAX);

		ok = file_write(h, end, n_cells);
		task_wake(file);
		if (one_in(2)) /* A full cache would evict the attributes too. */
			cfs_dcache_drop_attr(current->mount->client->dcache, file->ino);
		ok = ok && file_stat(h);
		end += n_cells;
	}
	/* The call of a killed process may take effect after later ones. */
	file->is_dense &= !h->open.process->dying;
}

void job_growth(struct process *p)
{
	const unsigned seat = one_in(2) ? p->mount->seat : pick(n_seats);
	const bool writes = seat == p->mount->seat;
	struct handle h;

	/* A reader follows a write at once, so that its recall races with the writer's next call. */
	if (writes)
		task_sleep(between(0, PAUSE_MAX_NS));
	else
		task_wait(growing[seat], task_clock() + PAUSE_MAX_NS);
	if (!file_open(p, growing[seat], writes ? O_RDWR : O_RDONLY, &h))
		return;
	if (writes)
		grow(&h);
	else
		file_use(&h);
	file_close(&h);
}
