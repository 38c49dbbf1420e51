/* SPDX-License-Identifier: MIT */
/* states.h - how a search tells selftests/choose_seeds.py which rare states it has reached. */
#ifndef CFS_SELFTESTS_LIB_STATES_H
#define CFS_SELFTESTS_LIB_STATES_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Appends a line to the file $T_STATES, if there is one. Spaces in @name become hyphens. */
static inline void cfs_state_reached(const char *name, uint64_t count)
{
	const char *path = getenv("T_STATES");
	FILE *file = path && count ? fopen(path, "ae") : NULL;

	if (!file)
		return;
	for (; *name; name++)
		fputc(*name == ' ' ? '-' : *name, file);
	fprintf(file, " %" PRIu64 "\n", count);
	fclose(file);
}

#endif
