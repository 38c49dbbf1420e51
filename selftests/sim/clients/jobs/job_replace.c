// SPDX-License-Identifier: MIT
/*
 * job_replace.c - one mount writes a file without syncing it, and any mount renames it over an old
 * one. Either the rename fails, or the servers have the new data.
 */
#include "client/data/data.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define PAUSE_MAX_NS (6 * SECOND)

/* Each seat has one at a time. */
static struct offer {
	struct file *old, *new; /* NULL: there is none */
	uint64_t begin_ns;
} offers[SEATS_MAX];

static struct file *write_file(struct process *p, uint64_t dir, unsigned n_cells)
{
	struct handle h;
	bool ok;

	if (!file_create(p, dir, FILE_TEMPORARY, cfs_max(n_cells, 1u), &h))
		return NULL;
	ok = !n_cells || file_write(&h, 0, n_cells);
	return file_close(&h) && ok ? h.file : NULL;
}

static void prepare(struct process *p, struct offer *ret_offer)
{
	const uint64_t dir = tree.dirs[pick(DIRS)];
	struct offer offer = { .begin_ns = now() };

	offer.old = write_file(p, dir, 0);
	offer.new = offer.old ? write_file(p, dir, 1 + pick(16)) : NULL;
	*ret_offer = offer;
	task_wake_one(offers);
}

static bool exists(struct process *p, const struct file *file)
{
	uint64_t ino;

	return succeeded(p, sys_lookup(p, file->dir, file->name, &ino), file->name) && ino;
}

/* The writer has reported it, and has the data in its recovery directory. */
static bool may_be_lost(const struct offer *offer)
{
	const struct mount *writer = offer->new->creator;
	struct cfs_data_stat stat = {};

	if (writer->client && was_exposed(writer, EXPOSED_DIRTY, offer->begin_ns))
		cfs_data_stat(writer->client, &stat);
	return stat.files_lost;
}

static void replace(struct process *p, struct offer offer)
{
	const struct file *new = offer.new;
	const struct mount *writer = new->creator;
	int err;

	if (!exists(p, new) || !exists(p, offer.old) ||
	    (!was_cut_off(writer, offer.begin_ns) && may_be_lost(&offer)))
		return;
	err = sys_rename(p, new->dir, new->name, new->dir, offer.old->name, 0);
	if (was_cut_off(writer, offer.begin_ns) || may_lose_intents(offer.begin_ns))
		return;
	/* An unmount gives up data that cannot be stored, and reports that itself. */
	if (writer->unmounting && was_exposed(writer, EXPOSED_DIRTY, offer.begin_ns))
		return;
	if (err == EIO && was_exposed(writer, EXPOSED_DIRTY, offer.begin_ns)) {
		reach(SAW_REFUSED_REPLACEMENT);
		return;
	}
	if (!succeeded(p, err, new->name) || writer->cache_is_damaged)
		return;
	if (writer != p->mount)
		reach(SAW_FOREIGN_REPLACEMENT);
	for (unsigned i = 0; i < new->n_cells; i++)
		new->cells[i].newest->stored_ns = now();
	file_stored(new, 0, 0);
	if (!p->mount->nowsync)
		succeeded(p, sys_remove(p, new->dir, offer.old->name, false), new->name);
}

void job_replace(struct process *p)
{
	struct offer *own = &offers[p->mount->seat];

	for (struct offer *offer = offers; offer < offers + n_seats && !p->dying; offer++) {
		const struct offer taken = *offer;

		if (!taken.new || (offer == own && !one_in(3)))
			continue;
		offer->new = NULL;
		replace(p, taken);
	}
	if (!own->new && one_in(2) && think(p))
		prepare(p, own);
	if (!world.ending)
		task_wait(offers, task_clock() + between(0, PAUSE_MAX_NS));
}
