// SPDX-License-Identifier: MIT
/* file_calls.c - calls on a file that all programs share. */
#include <fcntl.h>

#include "selftests/sim/clients/races/races.h"

constexpr uint32_t FIRST_MODE = 0600;
constexpr unsigned MODES = 01000;
constexpr unsigned APPEND_CELLS_MAX = 3;
constexpr unsigned REFUSALS_MAX = 8;
constexpr unsigned NEAR_CELLS = 5;
constexpr unsigned LOG_CELLS_MAX = RACE_CELLS / 2; /* the kernel's offset can be too high too */

struct cells {
	unsigned first, end;
};

int64_t race_expect(int64_t result, const char *call, const char *name)
{
	if (result < 0)
		fail("%s of %s fails: %s", call, name, strerror((int)-result));
	return result;
}

static uint64_t in_bytes(unsigned cells)
{
	return (uint64_t)cells * RACE_CELL_BYTES;
}

static bool is_log(const struct race_handle *h)
{
	return h->file->sharing == SHARING_LOG;
}

static bool is_locked(const struct race_handle *h)
{
	return h->file->sharing == SHARING_FLOCK || h->file->sharing == SHARING_FCNTL;
}

/* Programs work at the end of a file more often than anywhere else. */
static unsigned draw_cell(const struct race_file *file)
{
	const unsigned near_end = file->recent_end + pick(2 * NEAR_CELLS + 1);

	if (one_in(3))
		return pick(file->n_cells);
	return cfs_min(near_end - cfs_min(near_end, NEAR_CELLS), file->n_cells - 1);
}

static struct cells draw_cells(const struct race_file *file)
{
	struct cells cells = { .first = draw_cell(file) };

	cells.end = cells.first + 1 + pick(one_in(4) ? file->n_cells : 3);
	if (one_in(4)) {
		cells.first -= cells.first % RACE_PAGE_CELLS;
		cells.end = (unsigned)cfs_align_up(cells.end, RACE_PAGE_CELLS);
	}
	cells.end = cfs_min(cells.end, file->n_cells);
	return cells;
}

static struct edit *begin_edit(const struct race_handle *h, const char *call, enum edit_kind kind,
			       struct cells cells)
{
	struct edit *edit = contents_edit(&h->file->contents, kind, cells.first, cells.end);

	edit->bypasses_cache =
		kind == EDIT_PUNCH ||
		(kind == EDIT_WRITE && (h->flags & O_DIRECT || lx_bypasses_cache(h->open)));
	trace("%s of %s, cells %u to %u, stamp %u, flags %#o", call, h->file->name, cells.first,
	      cells.end, edit->stamp, (unsigned)h->flags);
	return edit;
}

static void end_edit(const struct race_handle *h, const char *call, struct edit *edit, int err)
{
	race_expect(err, call, h->file->name);
	trace("%s returns", call);
	edit->end_ns = now();
	if (edit->kind == EDIT_TRUNCATE)
		h->file->recent_end = edit->first;
	else if (edit->kind != EDIT_PUNCH)
		h->file->recent_end = cfs_max(h->file->recent_end, edit->end);
}

/* ---- opening ---- */

void race_file_create(struct race_file *file)
{
	uint64_t ino;

	race_expect(lx_create(file->name, &ino), "create", file->name);
	contents_init(&file->contents, file->name);
	file->created_ns = now();
}

static void end_stores(struct race_handle *h)
{
	while (h->n_stores)
		h->stores[--h->n_stores]->end_ns = now();
}

void race_close(struct race_handle *h)
{
	if (!h->open)
		return;
	trace("closes %s", h->file->name);
	race_expect(lx_close(h->open), "close", h->file->name);
	h->open = nullptr;
	end_stores(h);
}

static void reopen(struct race_handle *h, int flags)
{
	struct edit *edit = nullptr;
	int err;

	race_close(h);
	h->flags = flags;
	trace("opens %s with the flags %#o", h->file->name, (unsigned)flags);
	if (flags & O_TRUNC) {
		edit = begin_edit(h, "open", EDIT_TRUNCATE, (struct cells){ 0, RACE_CELLS });
		edit->bypasses_cache = true;
	}
	err = lx_open(h->file->name, flags, &h->open);
	race_expect(err, "open", h->file->name);
	if (edit)
		end_edit(h, "open", edit, err);
}

static void open_for(struct race_handle *h, int access)
{
	int flags = one_in(3) ? access : O_RDWR;

	if (uses(USE_DIRECT) && one_in(3))
		flags |= O_DIRECT;
	if (is_log(h) && flags != O_RDONLY && !one_in(3))
		flags |= O_APPEND;
	reopen(h, flags);
}

static void ensure_open(struct race_handle *h, int access)
{
	const int has = h->flags & O_ACCMODE;

	if (!h->open || (has != O_RDWR && has != access))
		open_for(h, access);
}

static void sync_file(struct race_handle *h)
{
	trace("syncs %s", h->file->name);
	race_expect(lx_fsync(h->open), "fsync", h->file->name);
	end_stores(h);
}

void race_sync_stores(struct race_handle *h)
{
	if (h->n_stores)
		sync_file(h);
}

/* ---- attributes ---- */

static void check_size(const struct race_handle *h, const char *call, uint64_t begin_ns,
		       uint64_t size)
{
	trace("%s of %s gives the size %" PRIu64, call, h->file->name, size);
	(is_log(h) ? appends_check_size : contents_check_size)(&h->file->contents, call, begin_ns,
							       size);
}

static void check_mode(const struct race_file *file, uint64_t begin_ns, uint32_t mode)
{
	history_check(&file->mode, &(struct observation){ begin_ns, now(), SEEN_LIVE },
		      (mode & 0777) ^ FIRST_MODE, "the mode", 0);
}

/* Returns the size in cells. */
static unsigned stat_file(const struct race_handle *h, bool by_name)
{
	const char *call = by_name ? "stat" : "fstat";
	const uint64_t begin_ns = now();
	struct fuse_attr attr;

	race_expect(by_name ? lx_stat(h->file->name, &attr) : lx_fstat(h->open, &attr), call,
		    h->file->name);
	check_size(h, call, begin_ns, attr.size);
	check_mode(h->file, begin_ns, attr.mode);
	return (unsigned)(attr.size / RACE_CELL_BYTES);
}

/* "The change applies late on a client that is not root, or if one call holds the file for over 2 s." */
static void check_access(const struct race_file *file)
{
	const uint64_t begin_ns = now();
	uint32_t mode;

	race_expect(lx_access(file->name, &mode), "access", file->name);
	trace("access of %s uses the mode %#o", file->name, mode);
	if (lx_daemon_is_root() && !lx_setattr_was_late(begin_ns))
		check_mode(file, begin_ns, mode);
}

static void change_mode(const struct race_handle *h)
{
	const uint32_t bits = ++h->file->n_chmods % MODES;
	struct change *change = history_add(&h->file->mode, bits, false);
	struct edit *edit = begin_edit(h, "chmod", EDIT_CHMOD, (struct cells){});

	end_edit(h, "chmod", edit, lx_chmod(h->file->name, FIRST_MODE ^ bits));
	change_end(change, 0, false);
}

/* ---- reading ---- */

typedef int64_t read_fn(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off);

/* "Beside fallocate or a change of the size, after a truncation, it can fail with EIO." */
static bool may_fail(const struct race_handle *h, uint64_t begin_ns)
{
	const struct contents *contents = &h->file->contents;
	const uint64_t first_ns = h->file->created_ns + 1;

	return contents_race(contents, EDIT_TRUNCATE, first_ns, false) != NEVER &&
	       (contents_resize_race(contents, begin_ns, false) != NEVER ||
		contents_race(contents, EDIT_EXTEND, begin_ns, false) != NEVER);
}

static bool has_met_resize(const struct race_handle *h, uint64_t begin_ns)
{
	return contents_resize_race(&h->file->contents, begin_ns, false) != NEVER;
}

static void read_cells(const struct race_handle *h, const char *call, read_fn *fn,
		       struct cells cells, uint64_t begin_ns)
{
	struct sight sight = { .call = call, .begin_ns = begin_ns, .first = cells.first };
	uint8_t bytes[LX_FILE_BYTES];
	int64_t n;

	trace("%s of %s, cells %u to %u", call, h->file->name, cells.first, cells.end);
	n = fn(h->open, bytes, in_bytes(cells.end - cells.first), in_bytes(cells.first));
	trace("%s returns %" PRId64, call, n);
	if ((n == -EIO && may_fail(h, begin_ns)) || (n == -EFAULT && has_met_resize(h, begin_ns)))
		return;
	sight_decode(&sight, bytes, (size_t)race_expect(n, call, h->file->name));
	sight.at_eof = sight.end < cells.end;
	/* "Lock if the changes continue." A read can also be cut short between two of its steps. */
	if (has_met_resize(h, begin_ns) && (fn == lx_sendfile || n % RACE_CELL_BYTES))
		sight.at_eof = false;
	else if (n % RACE_CELL_BYTES)
		contents_fail(&h->file->contents, call, begin_ns, "ends within a cell", sight.end);
	if (is_log(h))
		appends_check_read(&h->file->contents, &h->file->order, &sight);
	else
		contents_check_read(&h->file->contents, &sight);
}

static struct cells draw_read(const struct race_handle *h)
{
	return is_log(h) || one_in(5) ? (struct cells){ 0, RACE_CELLS } : draw_cells(h->file);
}

/* "Call fstat first, and lock if the changes continue." */
static void seek_end(const struct race_handle *h)
{
	const uint64_t begin_ns = now();
	int64_t size;

	stat_file(h, false);
	size = race_expect(lx_seek_end(h->open), "lseek", h->file->name);
	if (!has_met_resize(h, begin_ns))
		check_size(h, "lseek", begin_ns, (uint64_t)size);
}

static void send_file(const struct race_handle *h)
{
	const uint64_t begin_ns = now();

	if (!lx_can_map(h->open))
		return;
	if (!is_locked(h))
		stat_file(h, false);
	read_cells(h, "sendfile", lx_sendfile, draw_read(h), begin_ns);
}

/* ---- mappings ---- */

static struct cells draw_within_page(const struct race_file *file)
{
	struct cells cells = draw_cells(file);

	cells.end = cfs_min(cells.end, (cells.first | (RACE_PAGE_CELLS - 1)) + 1);
	return cells;
}

static int64_t load_bytes(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off)
{
	return lx_load(file, bytes, size, off) ?: (int64_t)size;
}

static void load(const struct race_handle *h)
{
	const struct cells cells = draw_within_page(h->file);
	const uint64_t begin_ns = now();

	if (!is_log(h) && lx_can_map(h->open) && stat_file(h, false) >= cells.end)
		read_cells(h, "a load", load_bytes, cells, begin_ns);
}

static void store(struct race_handle *h)
{
	const struct cells cells = draw_within_page(h->file);
	uint8_t bytes[LX_PAGE_BYTES];
	struct edit *edit;
	int err = -EFAULT;

	if (!lx_can_map(h->open) || h->n_stores == RACE_STORES_MAX)
		return;
	edit = begin_edit(h, "a store", EDIT_STORE, cells);
	edit_fill(edit, bytes);
	if (stat_file(h, false) >= cells.end) {
		err = lx_store(h->open, bytes, in_bytes(cells.end - cells.first),
			       in_bytes(cells.first));
		if (!has_met_resize(h, edit->begin_ns))
			race_expect(err, "a store", h->file->name);
	}
	trace("the store gives %d", err);
	if (err)
		*edit = (struct edit){ .older = edit->older,
				       .kind = EDIT_PUNCH,
				       .mount = edit->mount,
				       .begin_ns = edit->begin_ns,
				       .began_alone = edit->began_alone,
				       .end_ns = now() };
	else
		h->stores[h->n_stores++] = edit;
}

/* ---- writing ---- */

/* "A buffered write races with another mount's change of the size, mode or owner." */
static bool has_met_change(const struct race_handle *h, uint64_t begin_ns)
{
	const struct contents *contents = &h->file->contents;

	return contents_resize_race(contents, begin_ns, true) != NEVER ||
	       contents_race(contents, EDIT_CHMOD, begin_ns, true) != NEVER;
}

static const struct edit *write_once(const struct race_handle *h, enum edit_kind kind,
				     struct cells cells, int rwf)
{
	const int64_t size = (int64_t)in_bytes(cells.end - cells.first);
	struct edit *edit = begin_edit(h, "write", kind, cells);
	uint8_t bytes[LX_FILE_BYTES];
	int64_t n;

	edit_fill(edit, bytes);
	n = lx_pwrite(h->open, bytes, (size_t)size, in_bytes(cells.first), rwf);
	if (n != size && (n >= 0 || n == -EINTR)) {
		reach(SAW_REFUSED_PAGE_WRITE);
		edit->refused = cells.first + (unsigned)(cfs_max(n, (int64_t)0) / RACE_CELL_BYTES);
		n = 0;
	}
	end_edit(h, "write", edit, (int)cfs_min(n, (int64_t)0));
	return edit;
}

/* "From outside the client's PID namespace, so can a later write." Its repetition must succeed. */
static void write_cells(const struct race_handle *h, enum edit_kind kind, struct cells cells,
			int rwf)
{
	const bool is_buffered = !(h->flags & O_DIRECT) && !lx_bypasses_cache(h->open);

	for (unsigned refusals = 0;; refusals++) {
		const struct edit *edit = write_once(h, kind, cells, rwf);

		if (edit->refused == edit->end ||
		    (is_buffered && has_met_change(h, edit->begin_ns)))
			return;
		if (!is_buffered || !lx_is_hidden() || !has_met_change(h, 0) ||
		    refusals == REFUSALS_MAX)
			contents_fail(&h->file->contents, "write", edit->begin_ns, "is refused",
				      edit->refused);
	}
}

/* The kernel splits a buffered append at a page, and does not say that it is one. */
static void append_to_log(struct race_handle *h)
{
	const bool has_flag = h->flags & O_APPEND;

	if (appends_count_cells(&h->file->contents, NEVER) >= LOG_CELLS_MAX)
		return;
	if (has_flag || !lx_is_hidden())
		write_cells(h, EDIT_APPEND,
			    (struct cells){ 0, has_flag ? 1 + pick(APPEND_CELLS_MAX) : 1 },
			    has_flag ? 0 : RWF_APPEND);
}

/* It writes at the end that fstat has shown, or a little beyond. */
static void write_at_end(const struct race_handle *h)
{
	const unsigned first = stat_file(h, false) + (one_in(4) ? pick(RACE_PAGE_CELLS) : 0);
	const unsigned end = cfs_min(first + 1 + pick(APPEND_CELLS_MAX), h->file->n_cells);

	if (first < end)
		write_cells(h, EDIT_WRITE, (struct cells){ first, end }, 0);
}

static void truncate_file(const struct race_handle *h, unsigned cells)
{
	struct edit *edit =
		begin_edit(h, "ftruncate", EDIT_TRUNCATE, (struct cells){ cells, RACE_CELLS });

	end_edit(h, "ftruncate", edit, lx_ftruncate(h->open, in_bytes(cells)));
}

static void allocate(const struct race_handle *h)
{
	const bool punches = one_in(2);
	const struct cells cells = draw_cells(h->file);
	struct edit *edit = begin_edit(h, "fallocate", punches ? EDIT_PUNCH : EDIT_EXTEND, cells);

	end_edit(h, "fallocate", edit,
		 lx_fallocate(h->open, punches ? FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE : 0,
			      in_bytes(cells.first), in_bytes(cells.end - cells.first)));
}

void race_rotate(struct race_handle *h)
{
	if (!is_log(h) || appends_count_cells(&h->file->contents, NEVER) < LOG_CELLS_MAX)
		return;
	ensure_open(h, O_WRONLY);
	truncate_file(h, 0);
	h->file->order = (struct append_order){};
}

/* ---- calls on the data ---- */

static void change_data(struct race_handle *h, enum race_call call)
{
	if (call == RACE_FSYNC)
		sync_file(h);
	else if (is_log(h))
		append_to_log(h);
	else if (call == RACE_WRITE)
		write_cells(h, EDIT_WRITE, draw_cells(h->file), 0);
	else if (call == RACE_APPEND)
		write_at_end(h);
	else if (call == RACE_STORE)
		store(h);
	else if (call == RACE_FALLOCATE)
		allocate(h);
	else if (!is_locked(h) && one_in(6))
		reopen(h, O_RDWR | O_TRUNC);
	else
		truncate_file(h, draw_cell(h->file));
}

static void read_data(const struct race_handle *h, enum race_call call)
{
	if (call == RACE_LOAD)
		load(h);
	else if (call == RACE_SEEK_END)
		seek_end(h);
	else if (call == RACE_SENDFILE)
		send_file(h);
	else
		read_cells(h, "read", lx_pread, draw_read(h), now());
}

static void lock(const struct race_handle *h, bool exclusive)
{
	struct race_file *file = h->file;

	if (!is_locked(h))
		return;
	race_expect(lx_lock(h->open, file->sharing == SHARING_FLOCK, exclusive ? F_WRLCK : F_RDLCK),
		    "lock", file->name);
	trace("has locked %s", file->name);
	if (file->n_writers || (exclusive && file->n_readers))
		fail("two programs hold conflicting locks of %s", file->name);
	(*(exclusive ? &file->n_writers : &file->n_readers))++;
}

static void unlock(struct race_handle *h, bool exclusive)
{
	struct race_file *file = h->file;

	if (!is_locked(h))
		return;
	race_sync_stores(h);
	(*(exclusive ? &file->n_writers : &file->n_readers))--;
	race_expect(lx_lock(h->open, file->sharing == SHARING_FLOCK, F_UNLCK), "unlock",
		    file->name);
}

void race_read_all(struct race_handle *h)
{
	ensure_open(h, O_RDONLY);
	lock(h, false);
	read_cells(h, "read", lx_pread, (struct cells){ 0, RACE_CELLS }, now());
	unlock(h, false);
}

static void use_data(struct race_handle *h, enum race_call call)
{
	const bool changes = call >= RACE_WRITE;

	ensure_open(h, changes ? O_WRONLY : O_RDONLY);
	lock(h, changes);
	if (changes)
		change_data(h, call);
	else
		read_data(h, call);
	unlock(h, changes);
}

void race_file_call(struct race_handle *h, enum race_call call)
{
	switch (call) {
	case RACE_STAT:
	case RACE_FSTAT:
		stat_file(h, call == RACE_STAT || !h->open);
		break;
	case RACE_ACCESS:
		check_access(h->file);
		break;
	case RACE_REOPEN:
		race_close(h);
		break;
	case RACE_FLUSHER:
		if (h->open)
			lx_start_writeback(h->open);
		break;
	case RACE_CHMOD:
		change_mode(h);
		break;
	default:
		use_data(h, call);
	}
}
