// SPDX-License-Identifier: MIT
/* numbering.c - see numbering.h. */
#include "client/cache/numbering.h"

static enum cfs_numbering current; /* atomic */

void cfs_numbering_set(enum cfs_numbering numbering)
{
	__atomic_store_n(&current, numbering, __ATOMIC_SEQ_CST);
}

uint64_t cfs_reported_ino(uint64_t ino)
{
	return cfs_st_ino(__atomic_load_n(&current, __ATOMIC_SEQ_CST), ino);
}
