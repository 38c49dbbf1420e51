// SPDX-License-Identifier: MIT
/* pages_state.c - begins and ends the life of struct cfs_data_pages. */
#include "client/data/data_i.h"

/* A takeover counts as a drop: a read may overtake a write that was under way (data_order.c). */
void cfs_data_pages_inherit(struct cfs_data *d)
{
	d->pages.dropped_ms = d->g->inherited_ms;
}

void cfs_data_pages_free(struct cfs_data *d)
{
	cfs_rangeset_clear(&d->pages.inval.set);
	cfs_rangeset_clear(&d->pages.reread);
	cfs_rangeset_clear(&d->pages.dropping);
}
