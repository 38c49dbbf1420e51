// SPDX-License-Identifier: MIT
/* lease.c - see lease.h. */
#include "client/data/lease/lease.h"

#define IN(state) (1u << CFS_LS_##state)
#define STABLE (IN(NONE) | IN(SHARED) | IN(EXCL))
#define RECALLED (IN(NONE_RECALLED) | IN(SHARED_RECALLED) | IN(EXCL_RECALLED))
#define LOWERING (~(STABLE | RECALLED))
#define LOWERING_SHARED (IN(SHARED_DROPPING) | IN(SHARED_HOLDING))
#define LOWERING_EXCL (IN(EXCL_DROPPING) | IN(EXCL_SAVING))
#define ON(event) (1u << CFS_LE_##event)

static const struct transition {
	unsigned states, events;
	enum cfs_lease_state next;
} transitions[] = {
	{ IN(NONE), ON(GRANT_SHARED), CFS_LS_SHARED },
	{ IN(NONE) | IN(SHARED), ON(GRANT_EXCL), CFS_LS_EXCL },

	{ IN(NONE), ON(RECALL), CFS_LS_NONE_RECALLED },
	{ IN(SHARED), ON(RECALL), CFS_LS_SHARED_RECALLED },
	{ IN(EXCL), ON(RECALL), CFS_LS_EXCL_RECALLED },

	/* A recall can overtake the grant that it is for. */
	{ IN(NONE_RECALLED), ON(GRANT_SHARED), CFS_LS_SHARED_RECALLED },
	{ IN(NONE_RECALLED) | IN(SHARED_RECALLED), ON(GRANT_EXCL), CFS_LS_EXCL_RECALLED },

	{ IN(SHARED_RECALLED) | IN(SHARED_LOWERED) | LOWERING_SHARED, ON(DROP),
	  CFS_LS_SHARED_DROPPING },
	{ LOWERING_SHARED, ON(HOLD), CFS_LS_SHARED_HOLDING },
	{ IN(EXCL_RECALLED) | LOWERING_EXCL, ON(DROP), CFS_LS_EXCL_DROPPING },
	{ LOWERING_EXCL, ON(SAVE), CFS_LS_EXCL_SAVING },
	{ LOWERING_EXCL, ON(TO_SHARED), CFS_LS_SHARED_LOWERED },

	{ STABLE, ON(LOSE), CFS_LS_NONE },
	{ RECALLED, ON(TO_NONE) | ON(LOSE), CFS_LS_NONE_RECALLED },
	{ LOWERING, ON(TO_NONE) | ON(LOSE), CFS_LS_NONE_LOWERED },

	/* The pages are from the previous daemon's lease, or the recall has yet to see a loss. */
	{ IN(NONE_RECALLED), ON(DROP) | ON(HOLD), CFS_LS_NONE_RECALLED },
	{ IN(NONE_LOWERED), ON(DROP) | ON(HOLD) | ON(SAVE), CFS_LS_NONE_LOWERED },

	{ IN(NONE_RECALLED) | IN(NONE_LOWERED), ON(END), CFS_LS_NONE },
	{ IN(SHARED_RECALLED) | IN(SHARED_LOWERED), ON(END), CFS_LS_SHARED },
	{ LOWERING_SHARED, ON(END), CFS_LS_SHARED }, /* the recall is declined */
	{ IN(EXCL_RECALLED), ON(END), CFS_LS_EXCL },
};

void cfs_lease_step(struct cfs_data *d, enum cfs_lease_event event)
{
	const struct transition *t = transitions;

	for (; !(t->states >> d->lease.state & 1) || !(t->events >> event & 1); t++)
		CFS_ASSERT(t + 1 < transitions + CFS_ARRAY_SIZE(transitions));
	if (event == CFS_LE_LOSE) {
		d->lease.break_seq++;
		d->lease.lost_seq++;
	}
	__atomic_store_n(&d->lease.state, (uint8_t)t->next, __ATOMIC_SEQ_CST);
	cfs_data_wake(d);
}

void cfs_lease_void_grants(struct cfs_data *d)
{
	d->lease.break_seq++;
}

bool cfs_lease_is_recalled(const struct cfs_data *d)
{
	return !(STABLE >> cfs_lease_state(d) & 1);
}

bool cfs_lease_is_lowering(const struct cfs_data *d)
{
	return LOWERING >> d->lease.state & 1;
}
