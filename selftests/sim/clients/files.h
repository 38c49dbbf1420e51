/* SPDX-License-Identifier: MIT */
/*
 * files.h - calls on files, with every result checked.
 *
 * A file consists of cells. Each write fills its cells with a pattern that no other write has, and
 * each cell has a history. The functions return false after an error that the faults allow, and
 * fail the seed after any other.
 */
#ifndef CFS_CLIENTSIM_FILES_H
#define CFS_CLIENTSIM_FILES_H

#include "selftests/sim/clients/calls.h"
#include "selftests/sim/clients/history.h"

#define CELL_BYTES 1024u
#define CELLS_MAX (FILE_PAGES * PAGE_BYTES / CELL_BYTES)

enum file_kind {
	FILE_OWNED, /* one mount writes it */
	FILE_SHARED,
	FILE_LOG, /* it is only appended to, and `cells` says whether each record is present */
	FILE_LOCKED,
	FILE_TEMPORARY,
};

struct file {
	char name[NAME_BYTES];
	enum file_kind kind;
	const struct mount *creator;
	uint64_t dir, ino;
	unsigned n_cells, n_records;
	uint32_t users; /* a bit for each mount that has tried to change or lock it */
	uint64_t removed_ns; /* when another mount began to remove it; 0: none has */
	bool is_dense; /* No call can have left a hole in it. */
	bool has_tight_quota; /* Any write may fail with EDQUOT. */
	uint64_t audited[CELLS_MAX]; /* The servers had these values after its latest COMMIT. */
	struct history cells[CELLS_MAX];
};

struct handle {
	struct file *file;
	struct open_file open;
	uint64_t opened_ns;
	uint64_t locked_ns; /* when it asked for the lock that it holds; 0: none */
};

/* Creates a file with a new name, and leaves it open. */
bool file_create(struct process *p, uint64_t dir, enum file_kind kind, unsigned n_cells,
		 struct handle *ret_handle);
bool file_open(struct process *p, struct file *file, int flags, struct handle *ret_handle);
bool file_close(const struct handle *h);
/* Judges the result of any call that depends on @h. */
bool file_succeeded(const struct handle *h, int err);

/* Checks the size that fstat shows. */
bool file_stat(const struct handle *h);
/* @ret_values has room for @n values, or is NULL. A log must be read whole. */
bool file_read(const struct handle *h, unsigned first, unsigned n, uint64_t *ret_values);
bool file_write(const struct handle *h, unsigned first, unsigned n);
bool file_append(const struct handle *h);
/* Truncates the file if the range reaches its last cell, and punches or zeroes it otherwise. */
bool file_erase(const struct handle *h, unsigned first, unsigned n);
/* Copies up to @n cells with copy_file_range(2). The ranges must not overlap. */
bool file_copy(const struct handle *from, unsigned from_first, const struct handle *to,
	       unsigned to_first, unsigned n);
bool file_sync(const struct handle *h);
/* One random call that the handle's access mode allows. */
bool file_use(const struct handle *h);
/* Reads all of @file as the directory @dir shows it. */
void file_check_copy(struct process *p, const struct file *file, uint64_t dir,
		     const struct observation *seen);
/* Checks what a crash of all clients would leave of the file, which has just been committed. */
void file_audit(uint64_t ino);

/* Whether the faults allow the current mount to have lost dirty data of @file. */
bool file_may_be_lost(const struct file *file);
/* The current mount's changes between these times are durable, so the servers must have them. */
void file_stored(const struct file *file, uint64_t from_ns, uint64_t to_ns);

#endif
