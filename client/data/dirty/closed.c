// SPDX-License-Identifier: MIT
/*
 * closed.c - the dirty files that each login session has closed. Only dirty files are listed, so
 * the limit of dirty data bounds the lists. A file that several sessions have closed counts for all.
 */
#include "client/data/dirty/dirty_i.h"

#define SEVERAL UINT32_MAX

static struct cfs_list *list_of(struct cfs_data_ctx *g, uint32_t login)
{
	return &g->dirty.closed[login == SEVERAL ? CFS_CLOSED_LISTS : login % CFS_CLOSED_LISTS];
}

static void enlist(struct cfs_data *d, uint32_t login)
{
	struct cfs_data_ctx *g = d->g;

	if (!cfs_dirty_pending(d))
		return;
	CFS_LOCKED(&g->dirty.lock);
	d->dirty.closed.last = ++g->dirty.n_closes;
	if (d->dirty.closed.first) {
		cfs_list_del(&d->dirty.closed.link);
		d->dirty.closed.login = d->dirty.closed.login == login ? login : SEVERAL;
	} else {
		cfs_data_ref(d);
		__atomic_add_fetch(&g->dirty.n_closed, 1, __ATOMIC_SEQ_CST);
		d->dirty.closed.first = d->dirty.closed.last;
		d->dirty.closed.login = login;
	}
	cfs_list_add_tail(list_of(g, d->dirty.closed.login), &d->dirty.closed.link);
}

void cfs_data_note_closed(struct cfs_data *d, uint32_t login)
{
	CFS_DATA_LOCKED(d);
	if (d->n_mappers)
		d->dirty.mapper = login + 1;
	enlist(d, login);
}

void cfs_data_note_mapped_write(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	if (d->dirty.mapper)
		enlist(d, d->dirty.mapper - 1);
}

void cfs_dirty_unmapped(struct cfs_data *d)
{
	d->dirty.mapper = 0;
}

bool cfs_data_any_closed(struct cfs_client *c)
{
	const struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	return g && __atomic_load_n(&g->dirty.n_closed, __ATOMIC_SEQ_CST);
}

/* Zeros take no space in a packed inode. */
static void unlist(struct cfs_data *d)
{
	cfs_list_del(&d->dirty.closed.link);
	memset(&d->dirty.closed, 0, sizeof(d->dirty.closed));
	__atomic_sub_fetch(&d->g->dirty.n_closed, 1, __ATOMIC_SEQ_CST);
	cfs_data_put(d);
}

void cfs_dirty_closed_stored(struct cfs_data *d, uint64_t number)
{
	if (!d->dirty.closed.first)
		return;
	CFS_LOCKED(&d->g->dirty.lock);
	if (d->dirty.closed.last <= number)
		unlist(d);
	else
		d->dirty.closed.first = cfs_max(d->dirty.closed.first, number + 1);
}

void cfs_dirty_closed_if_clean(struct cfs_data *d)
{
	if (!cfs_dirty_pending(d))
		cfs_dirty_closed_stored(d, UINT64_MAX);
}

static bool is_wanted(const struct cfs_data *d, const struct cfs_closed_search *search)
{
	return d->dirty.closed.first <= search->limit && d->ino != search->wanted.except &&
	       (d->dirty.closed.login == search->wanted.login || d->dirty.closed.login == SEVERAL);
}

unsigned cfs_dirty_find_closed(struct cfs_data_ctx *g, struct cfs_closed_search *search,
			       struct cfs_data **ret_files, unsigned max)
{
	const struct cfs_list *lists[] = { list_of(g, search->wanted.login), list_of(g, SEVERAL) };
	unsigned n = 0;

	CFS_LOCKED(&g->dirty.lock);
	search->found_at = g->dirty.n_closes;
	if (!search->limit)
		search->limit = g->dirty.n_closes;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(lists); i++) {
		for (struct cfs_list *pos = lists[i]->next; pos != lists[i] && n < max;
		     pos = pos->next) {
			struct cfs_data *d =
				cfs_list_entry(pos, struct cfs_data, dirty.closed.link);

			if (!is_wanted(d, search))
				continue;
			cfs_data_ref(d);
			ret_files[n++] = d;
		}
	}
	return n;
}

void cfs_dirty_closed_start(struct cfs_data_ctx *g)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(g->dirty.closed); i++)
		cfs_list_init(&g->dirty.closed[i]);
}

void cfs_dirty_closed_stop(struct cfs_data_ctx *g)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(g->dirty.closed); i++)
		while (!cfs_list_empty(&g->dirty.closed[i]))
			unlist(cfs_list_first(&g->dirty.closed[i], struct cfs_data,
					      dirty.closed.link));
}
