// SPDX-License-Identifier: MIT
/* rdma_mem.c - see rdma_mem.h. */
#include "net/rdma/rdma_mem.h"

#include <pthread.h>
#include <search.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/list.h"
#include "net/rdma/rdma_verbs.h"

struct buffer {
	uint8_t *base;
	size_t len;
	uint64_t serial;
	struct cfs_list link;
	struct ibv_mr *_Atomic mr[CFS_RDMA_DEVICES_MAX]; /* indexed as `domains` */
};

static pthread_rwlock_t lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
static uint64_t last_serial;
static struct cfs_list buffers = CFS_LIST_INIT(buffers);
static void *by_address;
static struct {
	struct ibv_pd *pd;
	unsigned users;
} domains[CFS_RDMA_DEVICES_MAX];

/* Overlapping ranges compare equal. */
static int compare(const void *left, const void *right)
{
	const struct buffer *a = left, *b = right;

	if ((uintptr_t)a->base + a->len <= (uintptr_t)b->base)
		return -1;
	return (uintptr_t)b->base + b->len <= (uintptr_t)a->base;
}

static struct buffer *buffer_at(const void *ptr)
{
	const struct buffer key = { .base = (uint8_t *)ptr, .len = 1 };
	struct buffer *const *node = tfind(&key, &by_address, compare);

	return node ? *node : NULL;
}

static void deregister(struct buffer *b, unsigned domain)
{
	if (b->mr[domain])
		cfs_verbs.ibv_dereg_mr(b->mr[domain]);
	b->mr[domain] = NULL;
}

/* The parent's buffers and devices are of no use, and another thread may have held the lock. */
static void reset_in_child(void)
{
	lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
	cfs_list_init(&buffers);
	by_address = NULL;
	memset(domains, 0, sizeof(domains));
}

static void watch_forks(void)
{
	pthread_atfork(NULL, NULL, reset_in_child);
}

void cfs_rdma_mem_add(void *base, size_t len)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	struct buffer *b = calloc(1, sizeof(*b)), **node;

	if (!b)
		return;
	b->base = base;
	b->len = len;
	pthread_once(&once, watch_forks);
	pthread_rwlock_wrlock(&lock);
	b->serial = ++last_serial;
	node = tsearch(b, &by_address, compare);
	CFS_ASSERT(!node || *node == b);
	if (node)
		cfs_list_add_tail(&buffers, &b->link);
	else
		free(b);
	pthread_rwlock_unlock(&lock);
}

void cfs_rdma_mem_del(void *base)
{
	struct buffer *b;

	pthread_rwlock_wrlock(&lock);
	b = buffer_at(base);
	if (b) {
		for (unsigned i = 0; i < CFS_RDMA_DEVICES_MAX; i++)
			deregister(b, i);
		tdelete(b, &by_address, compare);
		cfs_list_del(&b->link);
		free(b);
	}
	pthread_rwlock_unlock(&lock);
}

/* Returns CFS_RDMA_DEVICES_MAX if there is none. A NULL @device finds a free entry. */
static unsigned domain_of(const struct ibv_context *device)
{
	unsigned i = 0;

	while (i < CFS_RDMA_DEVICES_MAX &&
	       (domains[i].pd ? domains[i].pd->context : NULL) != device)
		i++;
	return i;
}

struct ibv_pd *cfs_rdma_domain_get(struct ibv_context *device)
{
	struct ibv_pd *pd = NULL;
	unsigned i;

	pthread_rwlock_wrlock(&lock);
	i = domain_of(device);
	if (i == CFS_RDMA_DEVICES_MAX)
		i = domain_of(NULL);
	if (i < CFS_RDMA_DEVICES_MAX) {
		if (!domains[i].pd)
			domains[i].pd = cfs_verbs.ibv_alloc_pd(device);
		pd = domains[i].pd;
		domains[i].users += pd != NULL;
	}
	pthread_rwlock_unlock(&lock);
	return pd;
}

void cfs_rdma_domain_put(struct ibv_pd *pd)
{
	struct cfs_list *pos;
	unsigned i;

	pthread_rwlock_wrlock(&lock);
	i = domain_of(pd->context);
	CFS_ASSERT(i < CFS_RDMA_DEVICES_MAX);
	if (!--domains[i].users) {
		cfs_list_for_each(pos, &buffers)
			deregister(cfs_list_entry(pos, struct buffer, link), i);
		cfs_verbs.ibv_dealloc_pd(pd);
		domains[i].pd = NULL;
	}
	pthread_rwlock_unlock(&lock);
}

static struct buffer *buffer_around(const void *ptr, size_t len)
{
	struct buffer *b = buffer_at(ptr);

	return b && len <= b->len - (size_t)((const uint8_t *)ptr - b->base) ? b : NULL;
}

bool cfs_rdma_mem_find(const void *ptr, size_t len, struct cfs_rdma_buffer *ret_buffer)
{
	const struct buffer *b;

	pthread_rwlock_rdlock(&lock);
	b = buffer_around(ptr, len);
	if (b)
		*ret_buffer = (struct cfs_rdma_buffer){ b->base, b->len, b->serial };
	pthread_rwlock_unlock(&lock);
	return b;
}

/* The caller's transfer keeps the buffer, and its link the domain, so this needs no lock. */
static const struct ibv_mr *register_once(struct buffer *b, struct ibv_pd *pd, unsigned domain)
{
	struct ibv_mr *known = b->mr[domain];
	struct ibv_mr *mr =
		known ?: cfs_verbs_register(pd, b->base, b->len, IBV_ACCESS_LOCAL_WRITE);

	if (known || !mr || atomic_compare_exchange_strong(&b->mr[domain], &known, mr))
		return mr;
	cfs_verbs.ibv_dereg_mr(mr);
	return known;
}

bool cfs_rdma_mem_key(struct ibv_pd *pd, const void *ptr, size_t len, uint32_t *ret_key)
{
	const struct ibv_mr *mr;
	struct buffer *b;
	unsigned i;

	pthread_rwlock_rdlock(&lock);
	i = domain_of(pd->context);
	b = buffer_around(ptr, len);
	pthread_rwlock_unlock(&lock);
	CFS_ASSERT(i < CFS_RDMA_DEVICES_MAX);
	mr = b ? register_once(b, pd, i) : NULL;
	if (mr)
		*ret_key = mr->lkey;
	return mr;
}
