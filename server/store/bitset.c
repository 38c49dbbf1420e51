// SPDX-License-Identifier: MIT
/* bitset.c - see bitset.h. */
#include "server/store/bitset.h"

#include <errno.h>
#include <stdlib.h>

#define WORD_BITS 64u

int cfs_bitset_init(struct cfs_bitset *set, uint32_t size)
{
	size_t total = 0;

	*set = (struct cfs_bitset){ .count = 0 };
	for (unsigned level = 0; level < CFS_BITSET_LEVELS; level++) {
		size = (size + WORD_BITS - 1) / WORD_BITS;
		set->n_words[level] = size;
		total += size;
	}
	CFS_ASSERT(size == 1);
	set->words[0] = calloc(total, sizeof(uint64_t));
	if (!set->words[0])
		return -ENOMEM;
	for (unsigned level = 1; level < CFS_BITSET_LEVELS; level++)
		set->words[level] = set->words[level - 1] + set->n_words[level - 1];
	return 0;
}

void cfs_bitset_exit(struct cfs_bitset *set)
{
	free(set->words[0]);
}

static bool has(const struct cfs_bitset *set, uint32_t number)
{
	return set->words[0][number / WORD_BITS] >> number % WORD_BITS & 1;
}

void cfs_bitset_add(struct cfs_bitset *set, uint32_t number)
{
	set->count += !has(set, number);
	for (unsigned level = 0; level < CFS_BITSET_LEVELS; level++, number /= WORD_BITS)
		set->words[level][number / WORD_BITS] |= 1ull << number % WORD_BITS;
}

void cfs_bitset_remove(struct cfs_bitset *set, uint32_t number)
{
	set->count -= has(set, number);
	for (unsigned level = 0; level < CFS_BITSET_LEVELS; level++, number /= WORD_BITS) {
		uint64_t *word = &set->words[level][number / WORD_BITS];

		*word &= ~(1ull << number % WORD_BITS);
		if (*word)
			break;
	}
}

static uint32_t find_from(const struct cfs_bitset *set, uint32_t at)
{
	unsigned level = 0;
	uint64_t rest;

	for (;; level++, at = at / WORD_BITS + 1) {
		if (level == CFS_BITSET_LEVELS || at / WORD_BITS >= set->n_words[level])
			return CFS_BITSET_NONE;
		rest = set->words[level][at / WORD_BITS] >> at % WORD_BITS;
		if (rest)
			break;
	}
	at += (uint32_t)__builtin_ctzll(rest);
	while (level-- > 0)
		at = at * WORD_BITS + (uint32_t)__builtin_ctzll(set->words[level][at]);
	return at;
}

uint32_t cfs_bitset_next(const struct cfs_bitset *set, uint32_t from)
{
	const uint32_t found = find_from(set, from);

	return found == CFS_BITSET_NONE ? find_from(set, 0) : found;
}
