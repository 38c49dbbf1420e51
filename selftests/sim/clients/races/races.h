/* SPDX-License-Identifier: MIT */
/* races.h - programs that use the same few files on the model of Linux, with every result checked. */
#ifndef CFS_CLIENTSIM_RACES_RACES_H
#define CFS_CLIENTSIM_RACES_RACES_H

#include "selftests/sim/clients/history.h"
#include "selftests/sim/clients/linux/syscalls.h"
#include "selftests/sim/clients/races/contents.h"

constexpr unsigned RACE_FILES_MAX = 2;
constexpr unsigned RACE_STORES_MAX = 8;

enum sharing : uint8_t {
	SHARING_FREE,
	SHARING_FLOCK, /* Each call on the data is made under a lock. */
	SHARING_FCNTL,
	SHARING_LOG,
	SHARINGS,
};

struct race_file {
	char name[LX_NAME_BYTES];
	enum sharing sharing;
	unsigned n_cells; /* that programs use */
	uint64_t created_ns;
	unsigned recent_end; /* roughly its size */
	struct contents contents;
	struct append_order order;
	struct history mode; /* as a difference from the first one */
	unsigned n_chmods;
	unsigned n_readers, n_writers; /* that hold its lock */
};

/* A program's use of a file. */
struct race_handle {
	struct race_file *file;
	struct lx_file *open; /* nullptr: it is closed */
	int flags;
	struct edit *stores[RACE_STORES_MAX]; /* that are not synced */
	unsigned n_stores;
};

enum race_call : uint8_t {
	/* These change nothing, and need no lock. */
	RACE_STAT,
	RACE_FSTAT,
	RACE_ACCESS,
	RACE_LIST,
	RACE_STAT_NAME,
	RACE_RECLAIM,
	RACE_REOPEN,
	RACE_FLUSHER,
	/* These read the data. */
	RACE_READ,
	RACE_LOAD,
	RACE_SEEK_END,
	RACE_SENDFILE,
	/* These change it. */
	RACE_WRITE,
	RACE_APPEND,
	RACE_STORE,
	RACE_TRUNCATE,
	RACE_FALLOCATE,
	RACE_FSYNC,
	/* These change something else. */
	RACE_CHMOD,
	RACE_CHANGE_NAME,
	RACE_CALLS,
};

/* ---- rounds.c ---- */

/* Runs the programs of a seed with USE_KERNEL, on mounts that are starting. */
void races_run(void);

/* ---- file_calls.c ---- */

void race_file_create(struct race_file *file);
/* Makes a call on the file with random arguments, and takes the lock if the file has one. */
void race_file_call(struct race_handle *handle, enum race_call call);
void race_read_all(struct race_handle *handle);
void race_sync_stores(struct race_handle *handle);
void race_close(struct race_handle *handle);
/* While no other program runs: empties a log that is nearly full. */
void race_rotate(struct race_handle *handle);
/* Fails the seed if @result is an error, and otherwise returns it. */
int64_t race_expect(int64_t result, const char *call, const char *name);

/* ---- name_calls.c ---- */

void race_stat_name(void);
/* Creates or removes a name that no other program is changing. */
void race_change_name(void);
/* Returns the inode number under which the listing has @name, or 0. */
uint64_t race_list(const char *name);

#endif
