// SPDX-License-Identifier: MIT
/* tally.c - keeps the tallies in step with the object table; see tally.h. */
#include "server/meta/tier/tally_i.h"

#include <stdlib.h>

/* In the order of the object table. */
static bool is_after(const struct cfs_oid *a, const struct cfs_oid *b)
{
	return a->owner != b->owner ? cfs_le64_to_cpu(a->owner) > cfs_le64_to_cpu(b->owner) :
				      cfs_le64_to_cpu(a->seq) > cfs_le64_to_cpu(b->seq);
}

void cfs_ms_tally_change(struct cfs_meta *m, const struct cfs_tier_object *was,
			 const struct cfs_tier_object *is)
{
	const uint32_t name = cfs_oid_pg(&is->oid);
	struct cfs_tally *tally = m->tallies && name < NAMES ? m->tallies[name] : NULL;

	if (tally && (tally->complete || !is_after(&is->oid, &tally->cursor)))
		*count_of(tally, &is->oid) += (uint32_t)(is_on_flash(is) - is_on_flash(was));
}

void cfs_ms_tally_forget(struct cfs_meta *m)
{
	for (uint32_t name = 0; m->tallies && name < NAMES; name++)
		free(m->tallies[name]);
	free((void *)m->tallies);
	m->tallies = NULL;
}
