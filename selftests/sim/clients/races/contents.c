// SPDX-License-Identifier: MIT
/* contents.c - see contents.h. Quotations are from the exceptions in docs/reference/semantics.md. */
#include "selftests/sim/clients/races/contents.h"

constexpr unsigned EDITS_SHOWN = 14;
constexpr uint32_t STAMP_TORN = UINT32_MAX; /* no edit has these bytes */
constexpr uint64_t STAMP_MARK = 0xa5a5a5a5'00000000;

/* Each cell has these two values, which edits set independently. */
enum aspect : uint8_t { ASPECT_STAMP, ASPECT_EXISTS };

struct claim {
	unsigned cell;
	enum aspect aspect;
	uint32_t value;
};

/* ---- edits ---- */

/* Skips most of the edits that had ended before @since_ns. */
static struct edit *next_since(const struct edit *edit, uint64_t since_ns)
{
	return edit->began_alone && edit->begin_ns < since_ns ? nullptr : edit->older;
}

/* False if @edit leaves the value alone. */
static bool sets(const struct edit *edit, unsigned cell, enum aspect aspect, uint32_t *ret_value)
{
	const bool is_inside = cell >= edit->first && cell < edit->end;

	*ret_value = aspect == ASPECT_STAMP ? edit->stamp : 1;
	switch (edit->kind) {
	case EDIT_WRITE:
		return aspect == ASPECT_STAMP ? is_inside : cell < edit->end;
	case EDIT_STORE:
	case EDIT_PUNCH:
		return aspect == ASPECT_STAMP && is_inside;
	case EDIT_TRUNCATE:
		*ret_value = aspect == ASPECT_EXISTS && cell < edit->first;
		return aspect == ASPECT_EXISTS || is_inside;
	case EDIT_EXTEND:
		return aspect == ASPECT_EXISTS && cell < edit->end;
	default:
		return false;
	}
}

static bool overlap(const struct edit *a, const struct edit *b)
{
	return a->begin_ns <= b->end_ns && b->begin_ns <= a->end_ns;
}

static bool touches_page_of(const struct edit *edit, unsigned cell)
{
	const unsigned first = cell - cell % RACE_PAGE_CELLS;

	return edit->kind != EDIT_CHMOD && edit->first < first + RACE_PAGE_CELLS &&
	       first < edit->end;
}

static bool is_refused(const struct edit *edit, const struct claim *claim)
{
	return edit->refused < edit->end &&
	       (claim->cell >= edit->refused || edit->refused == edit->first);
}

/* A store that races with a truncation may lie beyond the end, where it has no defined effect. */
static bool is_certain(const struct contents *contents, const struct edit *edit,
		       const struct claim *claim)
{
	for (const struct edit *e = contents->newest; edit->kind == EDIT_STORE && e;
	     e = next_since(e, edit->begin_ns))
		if (e->kind == EDIT_TRUNCATE && overlap(e, edit))
			return false;
	return !is_refused(edit, claim);
}

/* Edits that had ended by the result were replaced before @begin_ns. */
static uint64_t replaced_until(const struct contents *contents, const struct claim *claim,
			       uint64_t begin_ns)
{
	uint32_t value;

	for (const struct edit *e = contents->newest; e; e = e->older)
		if (e->end_ns < begin_ns && sets(e, claim->cell, claim->aspect, &value) &&
		    is_certain(contents, e, claim))
			return e->begin_ns;
	return 0;
}

/* ---- stores through mappings ---- */

static bool meets_foreign_store(const struct contents *contents, const struct edit *store)
{
	for (const struct edit *e = contents->newest; e; e = next_since(e, store->begin_ns))
		if (e->kind == EDIT_STORE && e->mount != store->mount && overlap(e, store))
			return true;
	return false;
}

/*
 * "Several mounts store through shared mappings", or "before Linux 6.16, a mount has an unsynced
 * store in a page that another mount writes".
 */
static bool may_undo_changes(const struct contents *contents, const struct edit *store)
{
	if (meets_foreign_store(contents, store))
		return true;
	if (!lx_version_of(store->mount)->copies_writeback)
		return false;
	for (const struct edit *e = contents->newest; e; e = next_since(e, store->begin_ns))
		if (e->mount != store->mount && overlap(e, store) &&
		    touches_page_of(e, store->first))
			return true;
	return false;
}

/* "A store races with a direct write, a punched hole or `O_TRUNC` on the same mount", in its page or folio. */
static bool may_undo_bypass(const struct contents *contents, const struct edit *store,
			    unsigned cell)
{
	if (!touches_page_of(store, cell) && !lx_version_of(store->mount)->has_large_folios)
		return false;
	for (const struct edit *e = contents->newest; e; e = next_since(e, store->begin_ns))
		if (e->bypasses_cache && e->mount == store->mount && overlap(e, store) &&
		    touches_page_of(e, cell))
			return true;
	return false;
}

/* The mount's pages can be as old as the earliest of its stores that overlap @store. */
static uint64_t dirty_since(const struct contents *contents, const struct edit *store)
{
	uint64_t since_ns = store->begin_ns;

	for (const struct edit *e = contents->newest; e; e = next_since(e, since_ns))
		if (e->kind == EDIT_STORE && e->mount == store->mount && e->end_ns >= since_ns)
			since_ns = cfs_min(since_ns, e->begin_ns);
	return since_ns;
}

/* "Its whole page is then written, over other mounts' changes, and also beyond their truncations." */
static bool may_restore(const struct contents *contents, const struct edit *store,
			const struct claim *claim)
{
	const unsigned last = store->first | (RACE_PAGE_CELLS - 1);
	uint32_t value;

	if (store->kind != EDIT_STORE || sets(store, claim->cell, claim->aspect, &value))
		return false;
	if (claim->aspect == ASPECT_EXISTS)
		return claim->value && claim->cell <= last &&
		       (may_undo_changes(contents, store) ||
			may_undo_bypass(contents, store, store->first));
	return (touches_page_of(store, claim->cell) && may_undo_changes(contents, store)) ||
	       may_undo_bypass(contents, store, claim->cell);
}

/* As replaced_until(), but a store may have brought an older value back, and so on. */
static uint64_t restorable_since(const struct contents *contents, const struct claim *claim,
				 uint64_t replaced_ns)
{
	for (const struct edit *e = contents->newest; e; e = next_since(e, replaced_ns))
		if (e->end_ns >= replaced_ns && may_restore(contents, e, claim))
			replaced_ns =
				cfs_min(replaced_ns,
					replaced_until(contents, claim, dirty_since(contents, e)));
	return replaced_ns;
}

/* ---- the contract ---- */

static bool was_set_since(const struct contents *contents, const struct claim *claim,
			  uint64_t replaced_ns, uint64_t begin_ns)
{
	uint32_t value;

	for (const struct edit *e = contents->newest; e; e = next_since(e, replaced_ns)) {
		/* The kernel shows a write's bytes before the client can refuse them. */
		const uint64_t visible_ns = is_refused(e, claim) ? begin_ns : replaced_ns;

		if (e->end_ns < visible_ns || !sets(e, claim->cell, claim->aspect, &value))
			continue;
		/* With large folios, only the bytes that such a store has changed may be written. */
		if (value == claim->value || (claim->value == STAMP_TORN && e->kind == EDIT_STORE &&
					      may_undo_changes(contents, e)))
			return true;
	}
	return false;
}

static bool allows(const struct contents *contents, struct claim claim, uint64_t begin_ns)
{
	const uint64_t replaced_ns = replaced_until(contents, &claim, begin_ns);

	return was_set_since(contents, &claim, replaced_ns, begin_ns) ||
	       was_set_since(contents, &claim, restorable_since(contents, &claim, replaced_ns),
			     begin_ns);
}

uint64_t contents_race(const struct contents *contents, enum edit_kind kind, uint64_t begin_ns,
		       bool others)
{
	uint64_t since_ns = NEVER;

	for (const struct edit *e = contents->newest; e; e = next_since(e, begin_ns))
		if (e->kind == kind && e->end_ns >= begin_ns &&
		    (!others || e->mount != current->mount))
			since_ns = e->begin_ns;
	return since_ns;
}

uint64_t contents_resize_race(const struct contents *contents, uint64_t begin_ns, bool others)
{
	uint64_t since_ns = NEVER;

	for (const struct edit *e = contents->newest; e; e = next_since(e, begin_ns))
		if (e->may_resize && e->end_ns >= begin_ns &&
		    (!others || e->mount != current->mount))
			since_ns = e->begin_ns;
	return since_ns;
}

uint64_t contents_stall_race(uint64_t begin_ns)
{
	const struct lx_stall stall = lx_latest_stall();

	return stall.end_ns >= begin_ns ? stall.begin_ns : NEVER;
}

/*
 * "A read races with a change of the same page", or "a mount with unsynced stores can keep old pages
 * until they are written back".
 */
static uint64_t page_race(const struct contents *contents, unsigned cell, uint64_t begin_ns)
{
	uint64_t since_ns = NEVER;

	for (const struct edit *e = contents->newest; e; e = next_since(e, begin_ns)) {
		if (e->end_ns < begin_ns)
			continue;
		if (touches_page_of(e, cell) ||
		    (e->kind == EDIT_STORE && e->mount == current->mount &&
		     meets_foreign_store(contents, e)))
			since_ns = e->begin_ns;
	}
	return since_ns;
}

/* Gives the time whose bytes the read may show in @cell, and whether it may show zeros instead. */
static uint64_t excuse(const struct contents *contents, const struct sight *sight, unsigned cell,
		       bool *ret_races)
{
	const uint64_t race_ns = cfs_min(contents_resize_race(contents, sight->begin_ns, false),
					 page_race(contents, cell, sight->begin_ns));
	const uint64_t since_ns = cfs_min(race_ns, contents_stall_race(sight->begin_ns));

	*ret_races = race_ns != NEVER;
	reach(since_ns == NEVER ? SAW_EXACT_CELL : SAW_RACING_CELL);
	return cfs_min(since_ns, sight->begin_ns);
}

void contents_check_read(const struct contents *contents, const struct sight *sight)
{
	bool races;

	for (unsigned cell = sight->first; cell < sight->end; cell++) {
		const uint64_t since_ns = excuse(contents, sight, cell, &races);
		const uint32_t stamp = sight->stamps[cell];

		cfs_sim_trace_add(world.sim, stamp);
		if (races && !stamp)
			continue;
		if (!allows(contents, (struct claim){ cell, ASPECT_STAMP, stamp }, since_ns)) {
			note("the cell has the stamp %u", stamp);
			contents_fail(contents, sight->call, sight->begin_ns,
				      stamp ? "shows outdated bytes" : "shows zeros", cell);
		}
		if (!stamp && !allows(contents, (struct claim){ cell, ASPECT_EXISTS, 1 }, since_ns))
			contents_fail(contents, sight->call, sight->begin_ns,
				      "shows zeros beyond the end", cell);
	}
	if (sight->at_eof && !allows(contents, (struct claim){ sight->end, ASPECT_EXISTS, 0 },
				     excuse(contents, sight, sight->end, &races)))
		contents_fail(contents, sight->call, sight->begin_ns, "ends early", sight->end);
}

void contents_check_size(const struct contents *contents, const char *call, uint64_t begin_ns,
			 uint64_t size)
{
	const unsigned end = (unsigned)(size / RACE_CELL_BYTES);

	cfs_sim_trace_add(world.sim, size);
	if (size % RACE_CELL_BYTES ||
	    (end && !allows(contents, (struct claim){ end - 1, ASPECT_EXISTS, 1 }, begin_ns)))
		contents_fail(contents, call, begin_ns, "shows too large a size", end);
	if (!allows(contents, (struct claim){ end, ASPECT_EXISTS, 0 }, begin_ns))
		contents_fail(contents, call, begin_ns, "shows too small a size", end);
}

void contents_fail(const struct contents *contents, const char *call, uint64_t begin_ns,
		   const char *problem, unsigned cell)
{
	static const char *const verbs[] = {
		[EDIT_WRITE] = "wrote",	       [EDIT_STORE] = "stored",
		[EDIT_APPEND] = "appended",    [EDIT_TRUNCATE] = "truncated",
		[EDIT_EXTEND] = "extended",    [EDIT_PUNCH] = "punched",
		[EDIT_CHMOD] = "set the mode",
	};
	const struct edit *e = contents->newest;

	for (unsigned n = 0; e && n < EDITS_SHOWN; n++, e = e->older)
		note("history: m%u %s cells %u to %u, stamp %u, from %.6f to %.6f%s", e->mount->id,
		     verbs[e->kind], e->first, e->end, e->stamp, in_seconds(e->begin_ns),
		     in_seconds(e->end_ns), e->refused < e->end ? ", with an error" : "");
	fail("%s of %s at %.6f on Linux %s %s at cell %u", call, contents->name,
	     in_seconds(begin_ns), lx_version_of(current->mount)->name, problem, cell);
}

/* ---- recording ---- */

struct edit *contents_edit(struct contents *contents, enum edit_kind kind, unsigned first,
			   unsigned end)
{
	static uint32_t last_stamp;
	const bool has_bytes = kind == EDIT_WRITE || kind == EDIT_STORE || kind == EDIT_APPEND;
	struct edit *edit = zeroed(sizeof(*edit));

	last_stamp += has_bytes;
	*edit = (struct edit){ .older = contents->newest,
			       .kind = kind,
			       .first = first,
			       .end = end,
			       .refused = end,
			       .stamp = has_bytes ? last_stamp : 0,
			       .mount = current->mount,
			       .begin_ns = now(),
			       .end_ns = NEVER,
			       .may_resize = kind == EDIT_TRUNCATE || kind == EDIT_APPEND };
	if (kind == EDIT_WRITE || kind == EDIT_EXTEND)
		edit->may_resize =
			allows(contents, (struct claim){ end - 1, ASPECT_EXISTS, 0 }, now());
	edit->began_alone = true;
	for (struct edit *e = contents->newest; e; e = next_since(e, now())) {
		if (e->end_ns != NEVER)
			continue;
		edit->began_alone = false;
		/* It may have to extend the file again. */
		e->may_resize |= kind == EDIT_TRUNCATE && e->end > first &&
				 (e->kind == EDIT_WRITE || e->kind == EDIT_EXTEND);
	}
	contents->newest = edit;
	return edit;
}

void contents_init(struct contents *contents, const char *name)
{
	*contents = (struct contents){ .name = name };
	contents_edit(contents, EDIT_TRUNCATE, 0, RACE_CELLS)->end_ns = now();
}

void edit_fill(const struct edit *edit, uint8_t *bytes)
{
	const uint64_t word = STAMP_MARK | edit->stamp;

	for (size_t at = 0; at < (size_t)(edit->end - edit->first) * RACE_CELL_BYTES;
	     at += sizeof(word))
		memcpy(bytes + at, &word, sizeof(word));
}

void sight_decode(struct sight *sight, const uint8_t *bytes, size_t size)
{
	sight->end = sight->first + (unsigned)(size / RACE_CELL_BYTES);
	if (sight->end > RACE_CELLS)
		fail("%s returns %zu bytes from cell %u on", sight->call, size, sight->first);
	for (unsigned cell = sight->first; cell < sight->end; cell++, bytes += RACE_CELL_BYTES) {
		uint64_t word;

		memcpy(&word, bytes, sizeof(word));
		sight->stamps[cell] = (uint32_t)word;
		if ((word && word != (STAMP_MARK | (uint32_t)word)) ||
		    memcmp(bytes, bytes + sizeof(word), RACE_CELL_BYTES - sizeof(word)) != 0)
			sight->stamps[cell] = STAMP_TORN;
	}
}
