/* SPDX-License-Identifier: MIT */
/*
 * contents.h - the contract for the bytes and the size of one file, with the exceptions for races.
 *
 * A file consists of cells, which a write fills with its stamp. A call must show, for each cell, a
 * change that no other one had replaced before the call began. A hole has the stamp 0.
 */
#ifndef CFS_CLIENTSIM_RACES_CONTENTS_H
#define CFS_CLIENTSIM_RACES_CONTENTS_H

#include "selftests/sim/clients/linux/linux.h"

constexpr unsigned RACE_CELL_BYTES = 512;
constexpr unsigned RACE_PAGE_CELLS = LX_PAGE_BYTES / RACE_CELL_BYTES;
constexpr unsigned RACE_CELLS = LX_PAGES * RACE_PAGE_CELLS;

enum edit_kind : uint8_t {
	EDIT_WRITE,
	EDIT_STORE, /* through a mapping; it ends with msync or close */
	EDIT_APPEND, /* its place is unknown, so `first` is 0 */
	EDIT_TRUNCATE, /* from `first` on */
	EDIT_EXTEND, /* up to `end` */
	EDIT_PUNCH,
	EDIT_CHMOD,
};

struct edit {
	struct edit *older;
	enum edit_kind kind;
	unsigned first, end; /* cells */
	unsigned refused; /* the write has failed from this cell on; otherwise `end` */
	uint32_t stamp;
	const struct mount *mount;
	uint64_t begin_ns, end_ns; /* the latter is NEVER until the call has returned */
	bool may_resize, bypasses_cache;
	bool began_alone; /* All older ones had ended. */
};

struct contents {
	const char *name;
	struct edit *newest; /* in the order of their beginnings */
};

/* What a call of the current task has shown, which began at `begin_ns` and has just returned. */
struct sight {
	const char *call;
	uint64_t begin_ns;
	unsigned first, end; /* the cells that it has returned */
	bool at_eof; /* the file ends there, or before if there are none */
	uint32_t stamps[RACE_CELLS]; /* by cell */
};

void contents_init(struct contents *contents, const char *name);
/* Before the call. A store begins before its program has fetched the size. */
struct edit *contents_edit(struct contents *contents, enum edit_kind kind, unsigned first,
			   unsigned end);
void edit_fill(const struct edit *edit, uint8_t *bytes);
/* Decodes the @size bytes of a read from `first` on. */
void sight_decode(struct sight *sight, const uint8_t *bytes, size_t size);

/* These fail the seed unless the contract allows the result. */
void contents_check_read(const struct contents *contents, const struct sight *sight);
void contents_check_size(const struct contents *contents, const char *call, uint64_t begin_ns,
			 uint64_t size);
CFS_NORETURN void contents_fail(const struct contents *contents, const char *call,
				uint64_t begin_ns, const char *problem, unsigned cell);

/* The beginning of the earliest such edit since @begin_ns, or NEVER. @others: of another mount. */
uint64_t contents_race(const struct contents *contents, enum edit_kind kind, uint64_t begin_ns,
		       bool others);
/* The same for all edits that may change the size. */
uint64_t contents_resize_race(const struct contents *contents, uint64_t begin_ns, bool others);
/* The time from which a read may show old bytes because a thread has stalled with a locked page. */
uint64_t contents_stall_race(uint64_t begin_ns);

/* appends.c: the same for a file whose only edits are appends, and truncations to 0 between them. */
struct append_order {
	uint32_t stamps[RACE_CELLS]; /* as calls without a race have shown them */
};

unsigned appends_count_cells(const struct contents *contents, uint64_t ended_before_ns);
void appends_check_read(const struct contents *contents, struct append_order *order,
			const struct sight *sight);
void appends_check_size(const struct contents *contents, const char *call, uint64_t begin_ns,
			uint64_t size);

#endif
