/* SPDX-License-Identifier: MIT */
/* verdicts.h - for each conclusion that was drawn from the state, the pass that must confirm it. */
#ifndef CFS_SERVER_META_DB_VERDICTS_H
#define CFS_SERVER_META_DB_VERDICTS_H

#include <stdbool.h>
#include <stdint.h>

/* Starts zeroed. It has at most 65,536 entries, in 1 MiB. */
struct cfs_verdicts {
	struct cfs_noted_verdict *entries;
};

struct cfs_pass_counts {
	uint32_t begun, passed;
};

/*
 * Whether a pass has succeeded that began after the first call with @hash. An entry that nobody has
 * asked for again gives way to others after a day.
 */
bool cfs_verdicts_confirm(struct cfs_verdicts *v, uint64_t hash, struct cfs_pass_counts passes,
			  uint64_t now_s);
void cfs_verdicts_free(struct cfs_verdicts *v);

#endif
