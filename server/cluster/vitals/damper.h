/* SPDX-License-Identifier: MIT */
/* damper.h - turns noisy observations of a part into a verdict that does not flap. */
#ifndef CFS_SERVER_CLUSTER_VITALS_DAMPER_H
#define CFS_SERVER_CLUSTER_VITALS_DAMPER_H

#include "base/base.h"

#define CFS_DAMPER_RAISE_NS (5 * CFS_NSEC_PER_SEC)

/* It starts zeroed. */
struct cfs_damper {
	bool raised;
	unsigned run; /* consecutive observations that contradict the verdict */
	uint64_t run_ns; /* the first of them */
	uint64_t hold_ns; /* how long a good run must last; it doubles with each relapse */
	uint64_t lowered_ns;
};

/* A verdict changes after three contrary observations in a row, over at least @raise_ns or the hold. */
void cfs_damper_note(struct cfs_damper *d, bool bad, uint64_t now_ns, uint64_t raise_ns);
/* For evidence that needs no repetition. */
void cfs_damper_raise(struct cfs_damper *d, uint64_t now_ns);
/* Whether it is as good as new, and may be dropped. */
bool cfs_damper_is_idle(const struct cfs_damper *d, uint64_t now_ns);

#endif
