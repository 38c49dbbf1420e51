// SPDX-License-Identifier: MIT
/* open_table.c - see open_table.h. */
#include "client/cache/open_table.h"

#include "base/base.h"

#include <pthread.h>
#include <stdlib.h>

struct offer {
	cfs_le64 gen;
	cfs_le32 mode, uid, gid;
};

struct cfs_open_table {
	struct cfs_bpf_open *elements;
	uint32_t n_sets;
	pthread_mutex_t lock; /* a leaf, to take a free element, and for the offers */
	struct offer offers[]; /* beside the elements */
};

struct cfs_open_table *cfs_open_table_new(struct cfs_bpf_open_set *sets, uint32_t n_sets)
{
	struct cfs_open_table *t =
		calloc(1, sizeof(*t) + (size_t)n_sets * CFS_BPF_OPEN_WAYS * sizeof(t->offers[0]));

	if (!t)
		return NULL;
	t->elements = (struct cfs_bpf_open *)sets;
	t->n_sets = n_sets;
	pthread_mutex_init(&t->lock, NULL);
	return t;
}

void cfs_open_table_free(struct cfs_open_table *t)
{
	if (t)
		pthread_mutex_destroy(&t->lock);
	free(t);
}

static struct cfs_bpf_open *set_of(const struct cfs_open_table *t, uint64_t ino)
{
	return t->elements + (size_t)cfs_bpf_open_set_of(ino, t->n_sets) * CFS_BPF_OPEN_WAYS;
}

/* An element, and the state in which it was found. */
struct found {
	struct cfs_bpf_open *element;
	uint64_t state;
};

static bool find(const struct cfs_open_table *t, uint64_t ino, struct found *ret)
{
	struct cfs_bpf_open *set = t ? set_of(t, ino) : NULL;

	for (unsigned i = 0; set && i < CFS_BPF_OPEN_WAYS; i++) {
		*ret = (struct found){ &set[i], __atomic_load_n(&set[i].state, __ATOMIC_SEQ_CST) };
		if (cfs_open_is_live(ret->state) &&
		    __atomic_load_n(&set[i].ino, __ATOMIC_SEQ_CST) == ino)
			return true;
	}
	*ret = (struct found){ 0 };
	return false;
}

static bool swap(struct found f, uint64_t next)
{
	return __atomic_compare_exchange_n(&f.element->state, &f.state, next, false,
					   __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
}

uint64_t cfs_open_table_state(struct cfs_open_table *t, uint64_t ino)
{
	struct found f;

	find(t, ino, &f);
	return f.state;
}

void cfs_open_table_walk(struct cfs_open_table *t, void (*fn)(void *arg, uint64_t ino), void *arg)
{
	for (size_t i = 0; t && i < (size_t)t->n_sets * CFS_BPF_OPEN_WAYS; i++)
		if (cfs_open_is_live(__atomic_load_n(&t->elements[i].state, __ATOMIC_SEQ_CST)))
			fn(arg, __atomic_load_n(&t->elements[i].ino, __ATOMIC_SEQ_CST));
}

/* ---- offers ---- */

/* Nobody else changes a free element. */
static struct cfs_bpf_open *take_free(const struct cfs_open_table *t, uint64_t ino)
{
	struct cfs_bpf_open *set = set_of(t, ino);

	for (struct cfs_bpf_open *e = set; e < set + CFS_BPF_OPEN_WAYS; e++) {
		const uint64_t state = __atomic_load_n(&e->state, __ATOMIC_SEQ_CST);
		const uint64_t serial = (state + CFS_OPEN_SERIAL) & ~(CFS_OPEN_SERIAL - 1);

		if (cfs_open_is_live(state))
			continue;
		__atomic_store_n(&e->ino, ino, __ATOMIC_SEQ_CST);
		__atomic_store_n(&e->state, serial | CFS_OPEN_OFFERED, __ATOMIC_SEQ_CST);
		return e;
	}
	return NULL;
}

bool cfs_open_table_offer(struct cfs_open_table *t, const struct cfs_attr *attr)
{
	const uint64_t ino = cfs_le64_to_cpu(attr->ino);
	struct found f;

	if (!t)
		return false;
	pthread_mutex_lock(&t->lock);
	while (find(t, ino, &f) && !swap(f, f.state | CFS_OPEN_OFFERED))
		;
	if (!f.element)
		f.element = take_free(t, ino);
	if (f.element)
		t->offers[f.element - t->elements] =
			(struct offer){ attr->gen, attr->mode, attr->uid, attr->gid };
	pthread_mutex_unlock(&t->lock);
	return f.element;
}

uint32_t cfs_open_table_withdraw(struct cfs_open_table *t, uint64_t ino)
{
	struct found f;

	while (find(t, ino, &f) && !swap(f, f.state & ~CFS_OPEN_OFFERED))
		;
	return f.state & CFS_OPEN_COUNT;
}

bool cfs_open_table_withdraw_closed(struct cfs_open_table *t, uint64_t ino)
{
	struct found f;

	while (find(t, ino, &f) && !(f.state & CFS_OPEN_COUNT) &&
	       !swap(f, f.state & ~CFS_OPEN_OFFERED))
		;
	return !(f.state & CFS_OPEN_COUNT);
}

bool cfs_open_table_was_used(struct cfs_open_table *t, uint64_t ino)
{
	struct found f;

	while (find(t, ino, &f) && f.state & CFS_OPEN_USED && !swap(f, f.state & ~CFS_OPEN_USED))
		;
	return f.state & (CFS_OPEN_USED | CFS_OPEN_COUNT);
}

/* ---- descriptors ---- */

bool cfs_open_table_adopt(struct cfs_open_table *t, uint64_t ino, uint64_t flags,
			  struct cfs_attr *ret_attr)
{
	struct offer offer;
	struct found f;

	do {
		if (!find(t, ino, &f) || !(f.state & CFS_OPEN_COUNT))
			return false;
	} while (!swap(f, f.state | CFS_OPEN_ADOPTED | flags));
	pthread_mutex_lock(&t->lock);
	offer = t->offers[f.element - t->elements];
	pthread_mutex_unlock(&t->lock);
	*ret_attr = (struct cfs_attr){ .ino = cfs_cpu_to_le64(ino),
				       .gen = offer.gen,
				       .mode = offer.mode,
				       .uid = offer.uid,
				       .gid = offer.gid };
	return true;
}

bool cfs_open_table_release_plain(struct cfs_open_table *t, uint64_t ino)
{
	struct found f;

	while (find(t, ino, &f) && cfs_open_release_is_plain(f.state))
		if (swap(f, f.state - 1))
			return true;
	return false;
}

bool cfs_open_table_release(struct cfs_open_table *t, uint64_t ino)
{
	struct found f;

	while (find(t, ino, &f) && f.state & CFS_OPEN_COUNT) {
		const bool last = (f.state & CFS_OPEN_COUNT) == 1;

		if (swap(f, (f.state - 1) & ~(last ? CFS_OPEN_ADOPTED | CFS_OPEN_LOCKED : 0)))
			return last;
	}
	return false;
}
