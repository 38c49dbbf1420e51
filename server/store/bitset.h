/* SPDX-License-Identifier: MIT */
/* bitset.h - a set of numbers up to 2^24, in which each operation touches at most eight words. */
#ifndef CFS_SERVER_STORE_BITSET_H
#define CFS_SERVER_STORE_BITSET_H

#include "base/base.h"

#define CFS_BITSET_LEVELS 4u
#define CFS_BITSET_NONE UINT32_MAX

struct cfs_bitset {
	uint32_t count;
	uint32_t n_words[CFS_BITSET_LEVELS];
	uint64_t *words[CFS_BITSET_LEVELS]; /* a bit for each nonzero word of the level below */
};

/* For the numbers below @size. Return: 0 or -ENOMEM. */
[[nodiscard]] int cfs_bitset_init(struct cfs_bitset *set, uint32_t size);
void cfs_bitset_exit(struct cfs_bitset *set);
void cfs_bitset_add(struct cfs_bitset *set, uint32_t number);
void cfs_bitset_remove(struct cfs_bitset *set, uint32_t number);
/* The first member from @from on, or else the first of all. CFS_BITSET_NONE if it is empty. */
uint32_t cfs_bitset_next(const struct cfs_bitset *set, uint32_t from);

#endif
