// SPDX-License-Identifier: MIT
/* files.c - see files.h. */
#include "selftests/sim/clients/files.h"

#include "client/data/attrs/attrs.h"
#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/data/dirty/dirty.h"
#include "client/data/lease/lease.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"
#include "selftests/sim/clients/shards.h"
#include "selftests/sim/clients/stored.h"

#define CELL_WORDS (CELL_BYTES / sizeof(uint64_t))
#define CALL_CELLS_MAX 12u

struct cell {
	uint64_t words[CELL_WORDS];
};

static uint64_t last_value = CELLS_MAX;

static void encode(struct cell *cell, uint64_t value)
{
	for (size_t i = 0; i < CELL_WORDS; i++)
		cell->words[i] = value * (2 * i + 1);
}

static uint64_t decode(const struct file *file, const struct cell *cell)
{
	struct cell expected;

	encode(&expected, cell->words[0]);
	if (memcmp(cell, &expected, sizeof(expected)))
		fail("%s has bytes that no program wrote", file->name);
	return cell->words[0];
}

/* ---- errors ---- */

static bool has_rivals(const struct file *file)
{
	return file->users & ~(1u << current->mount->id);
}

bool file_may_be_lost(const struct file *file)
{
	const bool needs_session = file->kind == FILE_LOCKED || file->kind == FILE_TEMPORARY;
	/* A leader recalls every lease when a state is in doubt, just as for another writer. */
	const bool may_meet_recall = uses(USE_WRONG_STATES) && uses(USE_LONG_REFUSALS);

	if (current->mount->cache_is_damaged || may_mistake_own_change(current->mount, 0))
		return true;
	if (needs_session && was_exposed(current->mount, EXPOSED_SESSION, 0))
		return true;
	return (has_rivals(file) || may_meet_recall) &&
	       was_exposed(current->mount, EXPOSED_DIRTY, 0);
}

/* A write does so when the cache is full, or to replace bytes under a range lease. */
static bool writes_back(const char *call)
{
	return !strcmp(call, "write") || !strcmp(call, "fsync") || !strcmp(call, "close") ||
	       !strcmp(call, "fallocate") || !strcmp(call, "copy") || !strcmp(call, "seek");
}

static bool may_fail_writes(void)
{
	struct cfs_data_stat stat;

	cfs_data_stat(current->mount->client, &stat);
	return stat.files_lost || stat.writes_in_ranges;
}

static bool may_fail(const struct handle *h, int err)
{
	const struct mount *mount = current->mount;
	const bool syncs = !strcmp(h->open.process->call, "fsync") ||
			   (!strcmp(h->open.process->call, "write") && h->open.flags & O_DSYNC);

	/* Lost `nowsync` operations are reported by the next fsync of any file. */
	if (err == EIO && syncs && may_lose_intents(0))
		return true;
	if (h->file->removed_ns && h->file->removed_ns < mount->unknown_until_ns)
		return true;
	if (h->file->kind == FILE_TEMPORARY)
		return was_exposed(mount, EXPOSED_SESSION, h->opened_ns) ||
		       may_lose_intents(h->opened_ns);
	/* Data that has lost its lease must fit again. */
	if (err == EDQUOT && h->file->has_tight_quota)
		return was_exposed(mount, EXPOSED_DIRTY, 0);
	if (err != EIO)
		return false;
	if (h->locked_ns &&
	    was_exposed(mount, has_rivals(h->file) ? EXPOSED_LOCKS : EXPOSED_SESSION, h->locked_ns))
		return true;
	if (!strcmp(h->open.process->call, "write") && !syncs && !may_fail_writes())
		return false;
	return writes_back(h->open.process->call) && file_may_be_lost(h->file);
}

static void check_lease(const struct handle *h)
{
	const struct cfs_data *data = h->open.fh->i->data;

	shards_check_file_lease(current->mount, data->ino, cfs_lease_mode(data),
				cfs_dirty_ranges(data)->n);
}

bool file_succeeded(const struct handle *h, int err)
{
	const struct process *p = h->open.process;

	if (!err && h->file->kind != FILE_TEMPORARY && strcmp(p->call, "close") != 0)
		check_lease(h);
	if (!err)
		return true;
	if (err == EDQUOT && h->file->has_tight_quota && !strcmp(p->call, "write")) {
		reach(SAW_REFUSED_RECORD);
		return false;
	}
	if (!may_fail(h, err))
		return succeeded(p, err, h->file->name);
	note("%s of %s reports: %s", p->call, h->file->name, strerror(err));
	for (unsigned i = 0; file_may_be_lost(h->file) && i < h->file->n_cells; i++)
		history_lost(&h->file->cells[i]);
	return false;
}

/* ---- opening and closing ---- */

bool file_create(struct process *p, uint64_t dir, enum file_kind kind, unsigned n_cells,
		 struct handle *ret_handle)
{
	static const char *const kinds[] = { "owned", "shared", "log", "locked", "temporary" };
	static unsigned n_files;
	struct file *file = zeroed(sizeof(*file));

	snprintf(file->name, sizeof(file->name), "%s%u", kinds[kind], n_files++);
	file->kind = kind;
	file->creator = p->mount;
	file->dir = dir;
	file->n_cells = n_cells;
	*ret_handle = (struct handle){ .file = file, .open.process = p, .opened_ns = now() };
	if (!succeeded(p, sys_create(p, dir, file->name, &ret_handle->open), file->name)) {
		free(file);
		return false;
	}
	file->ino = ret_handle->open.inode->ino;
	trace("%s is inode %" PRIu64, file->name, file->ino);
	return true;
}

static struct change *begin_change(struct file *file, unsigned cell, uint64_t value)
{
	return history_add(&file->cells[cell], value, file->kind != FILE_OWNED);
}

static int open_file(struct process *p, struct file *file, int flags, struct open_file *ret_open)
{
	const unsigned n_erased = flags & O_TRUNC ? file->n_cells : 0;
	struct change *changes[CELLS_MAX];
	int err;

	for (unsigned i = 0; i < n_erased; i++)
		changes[i] = begin_change(file, i, 0);
	err = sys_open(p, file->ino, flags, ret_open);
	for (unsigned i = 0; i < n_erased; i++)
		change_end(changes[i], err, p->dying);
	return err;
}

bool file_open(struct process *p, struct file *file, int flags, struct handle *ret_handle)
{
	uint64_t ino;

	if (!succeeded(p, sys_lookup(p, file->dir, file->name, &ino), file->name))
		return false;
	if (ino != file->ino)
		fail("%s has become inode %" PRIu64, file->name, ino);
	if ((flags & O_ACCMODE) != O_RDONLY)
		file->users |= 1u << p->mount->id;
	*ret_handle = (struct handle){ .file = file };
	if (!succeeded(p, open_file(p, file, flags, &ret_handle->open), file->name))
		return false;
	ret_handle->opened_ns = now();
	return true;
}

bool file_close(const struct handle *h)
{
	return file_succeeded(h, sys_close(&h->open));
}

/* ---- reading ---- */

static void check_log(const struct file *file, const struct observation *seen,
		      const struct cell *cells)
{
	bool present[CELLS_MAX + 1] = { false };

	for (unsigned i = 0; i < file->n_cells; i++) {
		const uint64_t record = decode(file, &cells[i]);

		if (record > file->n_records || (record && present[record]))
			fail("%s has a surplus record %" PRIu64, file->name, record);
		present[record] = true;
	}
	for (unsigned i = 0; i < file->n_records; i++)
		history_check(&file->cells[i], seen, present[i + 1], file->name, i);
}

static void check_cells(const struct file *file, const struct observation *seen,
			const struct cell *cells, unsigned first, unsigned n)
{
	if (file->kind == FILE_LOG) {
		check_log(file, seen, cells);
		return;
	}
	for (unsigned i = 0; i < n; i++)
		history_check(&file->cells[first + i], seen, decode(file, &cells[i]), file->name,
			      first + i);
}

bool file_stat(const struct handle *h)
{
	struct observation seen = { .begin_ns = now() };
	const struct file *file = h->file;
	const struct cfs_data *data = h->open.fh->i->data;
	const bool has_grown = cfs_lease_mode(data) == CFS_LEASE_EXCL &&
			       cfs_attrs_size(data) > cfs_stored(data)->size;
	uint64_t size;

	if (!file_succeeded(h, sys_fstat(&h->open, &size)))
		return false;
	seen.end_ns = now();
	if (has_grown && cfs_lease_mode(data) != CFS_LEASE_EXCL)
		reach(SAW_RECALLED_STAT);
	trace("%s has %" PRIu64 " cells", file->name, size / CELL_BYTES);
	if (size % CELL_BYTES || size > file->n_cells * CELL_BYTES)
		fail("%s has the size %" PRIu64, file->name, size);
	for (unsigned i = size / CELL_BYTES; file->kind != FILE_LOG && i < file->n_cells; i++)
		history_check(&file->cells[i], &seen, 0, file->name, i);
	return true;
}

bool file_read(const struct handle *h, unsigned first, unsigned n, uint64_t *ret_values)
{
	struct observation seen = { .begin_ns = now() };
	struct cell cells[CELLS_MAX];

	/* In an outage, a waiting call keeps old pages readable. fstat is the remedy. */
	if (h->open.inode->n_dropping && was_exposed(current->mount, EXPOSED_CLEAN, now()) &&
	    !file_stat(h))
		return false;
	trace("reads %s[%u+%u]", h->file->name, first, n);
	if (!file_succeeded(h, sys_read(&h->open, cells, n * CELL_BYTES, first * CELL_BYTES)))
		return false;
	seen.end_ns = now();
	check_cells(h->file, &seen, cells, first, n);
	for (unsigned i = 0; ret_values && i < n; i++)
		ret_values[i] = cells[i].words[0];
	return true;
}

void file_check_copy(struct process *p, const struct file *file, uint64_t dir,
		     const struct observation *seen)
{
	const int direct = uses(USE_PACKING) && !one_in(4) ? 0 : O_DIRECT; /* It caches no packs. */
	struct cell cells[CELLS_MAX];
	struct open_file copy;
	uint64_t ino;

	if (!succeeded(p, sys_lookup(p, dir, file->name, &ino), file->name))
		return;
	if (!ino)
		fail("%s is missing", file->name);
	if (!succeeded(p, sys_open(p, ino, O_RDONLY | direct, &copy), file->name))
		return;
	if (succeeded(p, sys_read(&copy, cells, file->n_cells * CELL_BYTES, 0), file->name))
		check_cells(file, seen, cells, 0, file->n_cells);
	succeeded(p, sys_close(&copy), file->name);
}

/* Asks no client, so it recalls nothing. */
static void check_servers(const struct file *file)
{
	const struct observation seen = { now(), now(), SEEN_ON_SERVERS };
	static struct cell cells[CELLS_MAX];
	const int err = stored_read(file->ino, cells, file->n_cells * CELL_BYTES);

	if (err == EAGAIN || (err == ENOENT && file->kind == FILE_TEMPORARY))
		return;
	if (err)
		fail("the servers cannot read %s after its sync: %s", file->name, strerror(err));
	reach(SAW_SYNC_CHECKED);
	check_cells(file, &seen, cells, 0, file->n_cells);
}

static void audit(struct file *file)
{
	const struct observation seen = { now(), now(), SEEN_ON_SERVERS };
	static struct cell cells[CELLS_MAX];
	struct cfs_attr attr;

	if (stored_read(file->ino, cells, file->n_cells * CELL_BYTES) ||
	    cfs_meta_getattr(shards_newest_state(cfs_shard_of(file->ino)), file->ino, &attr))
		fail("the servers cannot read %s after its COMMIT", file->name);
	reach(SAW_AUDITED_COMMIT);
	for (unsigned i = 0; i < file->n_cells; i++) {
		const uint64_t value = cells[i].words[0];

		if (file->is_dense && !value && i < cfs_le64_to_cpu(attr.size) / CELL_BYTES)
			fail("the size of %s is committed before its cell %u", file->name, i);
		if (value == file->audited[i])
			continue;
		history_check(&file->cells[i], &seen, value, file->name, i);
		history_audited(&file->cells[i], value);
		file->audited[i] = value;
	}
}

void file_audit(uint64_t ino)
{
	handover_see_commit(ino);
	for (unsigned i = 0; i < tree.n_files; i++) {
		if (tree.files[i]->ino == ino && tree.files[i]->kind != FILE_LOG) {
			audit(tree.files[i]);
			return;
		}
	}
	stored_see_commit(ino);
}

/* ---- changing ---- */

static bool end_changes(const struct handle *h, struct change *const *changes, unsigned n, int err)
{
	for (unsigned i = 0; i < n; i++)
		change_end(changes[i], err, h->open.process->dying);
	return file_succeeded(h, err);
}

static bool end_write(const struct handle *h, struct change *const *changes, unsigned n, int err)
{
	if (!end_changes(h, changes, n, err))
		return false;
	if (h->open.flags & O_DSYNC) {
		for (unsigned i = 0; i < n; i++)
			changes[i]->stored_ns = now();
		check_servers(h->file);
	}
	return true;
}

bool file_write(const struct handle *h, unsigned first, unsigned n)
{
	struct change *changes[CELLS_MAX];
	struct cell cells[CELLS_MAX];

	cells[0] = (struct cell){ 0 }; /* gcc cannot tell that @n is positive */
	trace("writes %" PRIu64 " and up to %s[%u+%u]", last_value + 1, h->file->name, first, n);
	for (unsigned i = 0; i < n; i++) {
		last_value++;
		encode(&cells[i], last_value);
		changes[i] = begin_change(h->file, first + i, last_value);
	}
	return end_write(h, changes, n,
			 sys_write(&h->open, cells, n * CELL_BYTES, first * CELL_BYTES));
}

bool file_append(const struct handle *h)
{
	struct file *file = h->file;
	struct change *change;
	struct cell cell;

	if (file->n_records == file->n_cells)
		return true;
	trace("appends %s[%u]", file->name, file->n_records);
	change = begin_change(file, file->n_records, true);
	file->n_records++;
	encode(&cell, file->n_records);
	return end_write(h, &change, 1, sys_write(&h->open, &cell, sizeof(cell), 0));
}

static bool may_reserve(const struct file *file)
{
	return uses(USE_RARE_CALLS) && file->kind != FILE_LOG && !file->is_dense &&
	       !file->has_tight_quota;
}

bool file_erase(const struct handle *h, unsigned first, unsigned n)
{
	int mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
	struct change *changes[CELLS_MAX];
	int err;

	trace("erases %s[%u+%u]", h->file->name, first, n);
	for (unsigned i = 0; i < n; i++)
		changes[i] = begin_change(h->file, first + i, 0);
	if (may_reserve(h->file) && one_in(3))
		mode = FALLOC_FL_ZERO_RANGE | (one_in(2) ? FALLOC_FL_KEEP_SIZE : 0);
	if (first + n == h->file->n_cells)
		err = sys_truncate(&h->open, first * CELL_BYTES);
	else
		err = sys_fallocate(&h->open, mode, first * CELL_BYTES, n * CELL_BYTES);
	return end_changes(h, changes, n, err);
}

bool file_copy(const struct handle *from, unsigned from_first, const struct handle *to,
	       unsigned to_first, unsigned n)
{
	const bool was_dirty = cfs_data_unsaved(from->open.fh->i->data);
	struct observation seen = { .begin_ns = now() };
	struct change *changes[CELLS_MAX] = { NULL };
	unsigned n_copied;
	uint64_t size = 0;
	bool declined;
	int err;

	CFS_ASSERT(n);
	trace("copies %s[%u+%u] to %s[%u]", from->file->name, from_first, n, to->file->name,
	      to_first);
	for (unsigned i = 0; i < n; i++) {
		changes[i] = begin_change(to->file, to_first + i, 0);
		changes[i]->source = &from->file->cells[from_first + i];
	}
	err = sys_copy(&from->open, from_first * CELL_BYTES, &to->open, to_first * CELL_BYTES,
		       n * CELL_BYTES, &size);
	seen.end_ns = now();
	if (size % CELL_BYTES || size > n * CELL_BYTES)
		fail("a copy of %u cells returns %" PRIu64, n, size);
	/* The kernel would go on with reads and writes. */
	declined = err == EOPNOTSUPP || err == EXDEV;
	n_copied = err && !declined ? n : size / CELL_BYTES;
	for (unsigned i = n_copied; i < n; i++)
		change_cancel(changes[i]);
	if (declined)
		return true;
	if (!err && !size) /* the source ends before the range */
		history_check(changes[0]->source, &seen, 0, from->file->name, from_first);
	if (size)
		reach(from->file == to->file ? SAW_COPY_WITHIN : SAW_COPY);
	if (size && was_dirty)
		reach(SAW_COPY_OF_DIRTY);
	return end_changes(err && may_fail(from, err) ? from : to, changes, n_copied, err);
}

void file_stored(const struct file *file, uint64_t from_ns, uint64_t to_ns)
{
	for (unsigned i = 0; i < file->n_cells; i++)
		history_stored(&file->cells[i], from_ns, to_ns);
	check_servers(file);
}

bool file_sync(const struct handle *h)
{
	const uint64_t begin_ns = now();
	const bool unlocked = uses(USE_SYNCS) && one_in(2);

	if (!file_succeeded(h, unlocked ? sys_fsync_unlocked(&h->open) : sys_fsync(&h->open)))
		return false;
	file_stored(h->file, file_may_be_lost(h->file) ? h->opened_ns : 0, begin_ns);
	return true;
}

/* ---- rare calls ---- */

/* A file system may call zeros data, so only the holes are checked. */
static bool seek(const struct handle *h, unsigned first)
{
	const int whence = one_in(2) ? SEEK_DATA : SEEK_HOLE;
	const struct file *file = h->file;
	struct observation seen = { .begin_ns = now() };
	uint64_t found = file->n_cells * CELL_BYTES;
	const int err = sys_seek(&h->open, first * CELL_BYTES, whence, &found);
	const bool skips_zeros = whence == SEEK_DATA || err == ENXIO;
	unsigned from, end;

	if (err != ENXIO && !file_succeeded(h, err))
		return false;
	seen.end_ns = now();
	if (whence == SEEK_DATA)
		found -= found % CELL_BYTES;
	if (found % CELL_BYTES || found < first * CELL_BYTES || found > file->n_cells * CELL_BYTES)
		fail("a seek from %s[%u] returns %" PRIu64, file->name, first, found);
	from = skips_zeros ? first : found / CELL_BYTES;
	end = skips_zeros ? found / CELL_BYTES : cfs_min(from + 1, file->n_cells);
	for (unsigned i = from; i < end; i++)
		history_check(&file->cells[i], &seen, 0, file->name, i);
	reach(SAW_SEEK);
	return true;
}

/* Forward or backward, with or without gaps, so that the client reads ahead. */
static bool read_in_steps(const struct handle *h)
{
	const unsigned size = PAGE_BYTES / CELL_BYTES, step = size << pick(3);
	const unsigned n = h->file->n_cells / step;
	const bool backward = one_in(3);

	sys_drop_pages(&h->open);
	for (unsigned i = 0; i < n; i++)
		if (!file_read(h, (backward ? n - 1 - i : i) * step, size, NULL))
			return false;
	return true;
}

static bool warm(const struct handle *h, unsigned first, unsigned n)
{
	const int err = sys_warm(&h->open, first * CELL_BYTES, (first + n) * CELL_BYTES);

	return err == ENOSPC || err == EBUSY || file_succeeded(h, err);
}

static bool use_rarely(const struct handle *h, unsigned first, unsigned n)
{
	const bool writes = (h->open.flags & O_ACCMODE) != O_RDONLY;

	if (writes && may_reserve(h->file) && one_in(3))
		return file_succeeded(h,
				      sys_fallocate(&h->open, one_in(2) ? FALLOC_FL_KEEP_SIZE : 0,
						    first * CELL_BYTES, n * CELL_BYTES));
	if (one_in(8))
		return file_succeeded(h, sys_file_info(&h->open));
	if (one_in(4))
		return warm(h, first, n);
	return one_in(2) ? seek(h, first) : read_in_steps(h);
}

bool file_use(const struct handle *h)
{
	const unsigned n_cells = h->file->n_cells, first = pick(n_cells);
	const unsigned n =
		1 + pick(cfs_min(n_cells - first, one_in(8) ? CELLS_MAX : CALL_CELLS_MAX));
	const bool is_log = h->file->kind == FILE_LOG;

	if (uses(USE_RARE_CALLS) && !is_log && one_in(8))
		return use_rarely(h, first, n);
	if (one_in(8))
		return file_stat(h);
	if ((h->open.flags & O_ACCMODE) == O_RDONLY || one_in(3))
		return is_log ? file_read(h, 0, n_cells, NULL) : file_read(h, first, n, NULL);
	if (one_in(uses(USE_SYNCS) ? 3 : 8))
		return file_sync(h);
	if (is_log)
		return file_append(h);
	if (uses(USE_TRUNCATION) && one_in(5))
		return file_erase(h, first, one_in(3) ? n : n_cells - first);
	return file_write(h, first, n);
}
