// SPDX-License-Identifier: MIT
/* pages_state.c - changes of the pages' state that drop nothing. */
#include "client/data/pages/pages.h"

/* A takeover counts as a drop: a read may overtake a write that was under way (data_order.c). */
void cfs_pages_inherit(struct cfs_data *d)
{
	d->pages.inherited = true;
	d->pages.dropped = true;
}

void cfs_pages_free(struct cfs_data *d)
{
	cfs_folios_free(d);
	cfs_rangeset_clear(&d->pages.inval.set);
	cfs_rangeset_clear(&d->pages.due);
	cfs_rangeset_clear(&d->pages.served);
	cfs_rangeset_clear(&d->pages.reread);
	cfs_rangeset_clear(&d->pages.dropping);
	cfs_rangeset_clear(&d->pages.answering);
}

bool cfs_data_inherited(struct cfs_data *d)
{
	bool inherited;

	CFS_DATA_LOCKED(d);
	inherited = d->pages.inherited;
	d->pages.inherited = false;
	return inherited;
}

bool cfs_data_has_locked_pages(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return cfs_pages_have_writers(d) || d->pages.locked_reads.n ||
	       __atomic_load_n(&d->pages.n_arrived, __ATOMIC_SEQ_CST);
}

struct cfs_page_events cfs_data_page_events(const struct cfs_data *d)
{
	return (struct cfs_page_events){
		.writes = __atomic_load_n(&d->pages.writes_begun, __ATOMIC_SEQ_CST),
		.drops_begun = __atomic_load_n(&d->pages.drops_begun, __ATOMIC_SEQ_CST),
		.drops_ended = __atomic_load_n(&d->pages.drops_ended, __ATOMIC_SEQ_CST),
	};
}

void cfs_pages_lapse(struct cfs_data *d)
{
	if (cfs_lease_mode(d) != CFS_LEASE_NONE && d->pages.state == CFS_PAGES_CURRENT)
		d->pages.state = CFS_PAGES_LAPSED;
}

void cfs_pages_note_grant(struct cfs_data *d, const struct cfs_attr *attr)
{
	if (d->pages.state == CFS_PAGES_LAPSED && !cfs_attrs_is_unchanged(d, attr))
		d->pages.state = CFS_PAGES_OUTDATED;
}

void cfs_pages_join(const struct cfs_data *d, struct cfs_page_users *users, uint64_t off,
		    uint64_t end)
{
	if (!users->n)
		*users = (struct cfs_page_users){ .off = UINT64_MAX };
	users->n++;
	users->off = cfs_min(users->off, cfs_align_down(off, d->g->page_bytes));
	users->end = cfs_max(users->end, cfs_pages_end(d, end));
}
