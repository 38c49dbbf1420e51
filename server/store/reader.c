// SPDX-License-Identifier: MIT
/* reader.c - see reader.h. A reader is a struct cfs_store with only what read.c needs. */
#include "server/store/reader.h"

#include "server/store/store_i.h"

#include <stdlib.h>

struct cfs_store *cfs_store_reader_open(struct cfs_store *store, const struct cfs_store_params *p)
{
	struct cfs_store *reader = calloc(1, sizeof(*reader));

	if (!reader)
		return NULL;
	reader->origin = store;
	reader->dev = p->dev;
	reader->clock = p->clock;
	cfs_gauge_init(&reader->gauge, p->clock);
	reader->cache_bytes = p->cache_bytes ? p->cache_bytes : CFS_STORE_CACHE_DEFAULT;
	reader->seg_base = store->seg_base;
	reader->seg_stride = store->seg_stride;
	cfs_list_init(&reader->later);
	reader->later_timer.fn = cfs_store_later_run;
	cfs_read_init(reader);
	return reader;
}

void cfs_store_reader_close(struct cfs_store *reader)
{
	if (!reader)
		return;
	cfs_timer_cancel(reader->clock, &reader->later_timer);
	cfs_read_exit(reader);
	free(reader);
}

/* A segment keeps its identity while the index has an object in it. */
bool cfs_object_find(struct cfs_store *st, const struct cfs_oid *oid, struct cfs_loc *ret_loc,
		     struct cfs_seg_id *ret_id)
{
	struct cfs_store *owner = st->origin ? st->origin : st;
	bool found;

	if (st->origin)
		pthread_mutex_lock(&owner->index_lock);
	found = cfs_index_get(owner->index, oid, ret_loc);
	if (found)
		*ret_id = cfs_seg_ident(owner, ret_loc->seg);
	if (st->origin)
		pthread_mutex_unlock(&owner->index_lock);
	return found;
}
