// SPDX-License-Identifier: MIT
/*
 * job_handover.c - one mount writes a file without syncing it, and another moves it out of the
 * cluster. Unless the writer crashes, the data is stored before the removal, or reported as lost.
 */
#include "client/data/data.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"
#include "selftests/sim/clients/shards.h"

enum stage { IDLE, BUSY, OFFERED, MOVED };

/* Each seat has one at a time. It stays BUSY if the process that had it has crashed. */
static struct handover {
	enum stage stage;
	const struct file *file;
	uint64_t losses; /* of the writer, before its write */
	bool is_stored;
} handovers[SEATS_MAX];

static uint64_t losses_of(const struct process *p)
{
	struct cfs_data_stat stat;

	cfs_data_stat(p->mount->client, &stat);
	return stat.files_lost;
}

static enum stage produce(struct process *p, struct handover *handover)
{
	struct handle h;
	bool ok;

	if (!file_create(p, tree.dirs[pick(DIRS)], FILE_TEMPORARY, 1 + pick(8), &h))
		return IDLE;
	*handover = (struct handover){ .stage = BUSY, .file = h.file, .losses = losses_of(p) };
	ok = file_write(&h, 0, h.file->n_cells);
	return file_close(&h) && ok ? OFFERED : IDLE;
}

/* Like mv, it reads first, and so waits for a silent writer without the directory's lock. */
static enum stage consume(struct process *p, const struct file *file)
{
	struct open_file open;
	uint64_t ino;
	char byte;
	bool ok;

	if (!succeeded(p, sys_lookup(p, file->dir, file->name, &ino), file->name) || !ino ||
	    !succeeded(p, sys_open(p, ino, O_RDONLY, &open), file->name))
		return IDLE;
	ok = succeeded(p, sys_read(&open, &byte, 1, 0), file->name);
	ok &= succeeded(p, sys_close(&open), file->name);
	if (!ok || !succeeded(p, sys_remove(p, file->dir, file->name, false), file->name))
		return IDLE;
	return MOVED;
}

static bool has_dirty_data(const struct process *p, const struct file *file)
{
	struct cfs_data *d = cfs_data_find(p->mount->client, file->ino);
	const bool dirty = d && cfs_data_unsaved(d);

	cfs_data_put(d);
	return dirty;
}

static enum stage verify(const struct process *p, const struct handover *handover)
{
	if (handover->is_stored || handover->file->creator != p->mount)
		return IDLE;
	if (has_dirty_data(p, handover->file))
		return MOVED;
	if (losses_of(p) == handover->losses)
		fail("%s was moved without its data, and its writer reports no loss",
		     handover->file->name);
	reach(SAW_MOVED_DIRTY_FILE);
	return IDLE;
}

void job_handover(struct process *p)
{
	struct handover *own = &handovers[p->mount->seat], *any = &handovers[pick(n_seats)];

	if (any != own && any->stage == OFFERED) {
		any->stage = BUSY;
		any->stage = consume(p, any->file);
	} else if (own->stage == MOVED) {
		own->stage = BUSY;
		own->stage = verify(p, own);
	} else if (own->stage == IDLE) {
		own->stage = BUSY;
		own->stage = produce(p, own);
	}
}

void handover_see_commit(uint64_t ino)
{
	struct cfs_attr attr;

	for (struct handover *h = handovers; h < handovers + n_seats; h++)
		if (h->file && h->file->ino == ino &&
		    !cfs_meta_getattr(shards_newest_state(cfs_shard_of(ino)), ino, &attr))
			h->is_stored |= attr.nlink != 0;
}

void handover_miss_entry(void)
{
	for (struct handover *h = handovers; h < handovers + n_seats; h++)
		h->is_stored = true;
}
