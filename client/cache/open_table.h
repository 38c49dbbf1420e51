/* SPDX-License-Identifier: MIT */
/*
 * open_table.h - the client's side of the map `opens` (claudefs/bpf_opens.h). Thread-safe, but calls of
 * cfs_open_table_offer() for one inode must not overlap. A NULL table has no element and no room.
 */
#ifndef CFS_CLIENT_CACHE_OPEN_TABLE_H
#define CFS_CLIENT_CACHE_OPEN_TABLE_H

#include <claudefs/bpf_opens.h>
#include <claudefs/types.h>
#include <stdbool.h>

struct cfs_open_table;

/* Borrows @sets, which are zeroed. NULL if out of memory. */
struct cfs_open_table *cfs_open_table_new(struct cfs_bpf_open_set *sets, uint32_t n_sets);
void cfs_open_table_free(struct cfs_open_table *t);

/* The state of the inode's element, or 0. */
uint64_t cfs_open_table_state(struct cfs_open_table *t, uint64_t ino);
/* Calls @fn for each file that is offered or has descriptors. */
void cfs_open_table_walk(struct cfs_open_table *t, void (*fn)(void *arg, uint64_t ino), void *arg);
/* Lets the program open the file. False if its set is full. */
bool cfs_open_table_offer(struct cfs_open_table *t, const struct cfs_attr *attr);
/* The program opens no more. Return: the descriptors that remain. */
uint32_t cfs_open_table_withdraw(struct cfs_open_table *t, uint64_t ino);
/* The same, but only if none would remain. */
bool cfs_open_table_withdraw_closed(struct cfs_open_table *t, uint64_t ino);
/* Whether the file has descriptors, or has been opened since the last call. */
bool cfs_open_table_was_used(struct cfs_open_table *t, uint64_t ino);

/*
 * If the file has descriptors, sets CFS_OPEN_ADOPTED and @flags, and returns true. @ret_attr then has
 * the inode number, generation, mode and owner of the last offer.
 */
bool cfs_open_table_adopt(struct cfs_open_table *t, uint64_t ino, uint64_t flags,
			  struct cfs_attr *ret_attr);
/* Counts a RELEASE if that is all there is to do. */
bool cfs_open_table_release_plain(struct cfs_open_table *t, uint64_t ino);
/* Counts any RELEASE. True for the last one, which ends the adoption. */
bool cfs_open_table_release(struct cfs_open_table *t, uint64_t ino);

#endif
