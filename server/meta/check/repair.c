// SPDX-License-Identifier: MIT
/* repair.c - see repair.h. */
#include "server/meta/check/repair.h"

#include "server/meta/rewrite_i.h"

/* The tier's `changed_index` stays, or a state that is behind its bucket could pass the fence. */
static int set_applied(struct cfs_tx *t, void *index)
{
	t->m->st.applied = *(const uint64_t *)index;
	return 0;
}

int cfs_meta_skip_to(struct cfs_meta *m, uint64_t index)
{
	CFS_ASSERT(index > m->st.applied);
	return cfs_ms_transact(m, set_applied, &index);
}
