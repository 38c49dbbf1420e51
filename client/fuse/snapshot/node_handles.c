// SPDX-License-Identifier: MIT
/* node_handles.c - see node_handles.h. A set-associative table; each set replaces its oldest. */
#include "client/fuse/snapshot/node_handles.h"

#include "base/cond.h"
#include "base/hash.h"
#include "client/fs/fs.h"

#include <stdlib.h>

enum { SETS = 128, WAYS = 8, IDLE_MS = 5000 };

struct way {
	struct cfs_fh *fh; /* a reference, or NULL */
	uint64_t used_ns; /* 0 if free */
};

struct set {
	pthread_mutex_t lock;
	struct way ways[WAYS];
};

struct cfs_node_handles {
	unsigned count; /* atomic */
	struct set sets[SETS];
};

int cfs_node_handles_create(struct cfs_node_handles **ret_table)
{
	struct cfs_node_handles *table = calloc(1, sizeof(*table));

	if (!table)
		return -ENOMEM;
	for (unsigned i = 0; i < SETS; i++)
		pthread_mutex_init(&table->sets[i].lock, NULL);
	*ret_table = table;
	return 0;
}

void cfs_node_handles_destroy(struct cfs_node_handles *table)
{
	for (unsigned i = 0; table && i < SETS; i++)
		pthread_mutex_destroy(&table->sets[i].lock);
	free(table);
}

static struct set *set_of(struct cfs_node_handles *table, uint64_t ino)
{
	return &table->sets[cfs_hash_u64(ino) % SETS];
}

/* With the set's lock held. */
static struct cfs_fh *get_from(struct set *set, uint64_t ino, bool is_dir)
{
	for (struct way *way = set->ways; way < set->ways + WAYS; way++) {
		if (!way->fh || way->fh->i->ino != ino || (way->fh->dir != NULL) != is_dir)
			continue;
		way->used_ns = cfs_boot_ns();
		__atomic_add_fetch(&way->fh->users, 1, __ATOMIC_RELAXED);
		return way->fh;
	}
	return NULL;
}

struct cfs_fh *cfs_node_handles_get(struct cfs_node_handles *table, uint64_t ino, bool is_dir)
{
	struct set *set = set_of(table, ino);

	CFS_LOCKED(&set->lock);
	return get_from(set, ino, is_dir);
}

/* Takes @opened, and returns a reference to it, or to the handle of a thread that was faster. */
static struct cfs_fh *insert(struct cfs_node_handles *table, struct cfs_client *c,
			     struct cfs_fh *opened)
{
	struct set *set = set_of(table, opened->i->ino);
	struct cfs_fh *fh, *surplus = opened;

	pthread_mutex_lock(&set->lock);
	fh = get_from(set, opened->i->ino, opened->dir != NULL);
	if (!fh) {
		struct way *oldest = set->ways;

		for (struct way *way = set->ways; way < set->ways + WAYS; way++)
			if (way->used_ns < oldest->used_ns)
				oldest = way;
		surplus = oldest->fh;
		*oldest = (struct way){ opened, cfs_boot_ns() };
		fh = opened;
		__atomic_add_fetch(&fh->users, 1, __ATOMIC_RELAXED);
		__atomic_add_fetch(&table->count, !surplus, __ATOMIC_RELAXED);
	}
	pthread_mutex_unlock(&set->lock);
	if (surplus)
		cfs_fh_put(c, surplus);
	return fh;
}

int cfs_node_handles_use(struct cfs_node_handles *table, struct cfs_op *op, uint64_t ino, int flags,
			 struct cfs_fh **ret_fh)
{
	struct cfs_fh *fh = cfs_node_handles_get(table, ino, flags & O_DIRECTORY);
	int err;

	if (!fh) {
		struct cfs_open open = { .flags = O_RDONLY | flags };

		err = flags & O_DIRECTORY ? cfs_fs_opendir(op, ino, open.flags, &open.fh) :
					    cfs_fs_open(op, ino, &open);
		if (err)
			return err;
		open.fh->opener = (struct cfs_payer){ 0 }; /* all readers share the handle */
		fh = insert(table, op->c, open.fh);
	}
	err = cfs_op_use(op, fh);
	if (!err)
		*ret_fh = fh;
	cfs_fh_put(op->c, fh);
	return err;
}

static void close_older(struct cfs_node_handles *table, struct cfs_client *c, uint64_t idle_ns)
{
	for (struct set *set = table->sets; set < table->sets + SETS; set++) {
		struct cfs_fh *idle[WAYS];
		unsigned n = 0;

		pthread_mutex_lock(&set->lock);
		for (struct way *way = set->ways; way < set->ways + WAYS; way++) {
			if (!way->fh || cfs_boot_ns() - way->used_ns < idle_ns)
				continue;
			idle[n++] = way->fh;
			*way = (struct way){ NULL, 0 };
		}
		pthread_mutex_unlock(&set->lock);
		__atomic_sub_fetch(&table->count, n, __ATOMIC_RELAXED);
		while (n)
			cfs_fh_put(c, idle[--n]);
	}
}

void cfs_node_handles_close_idle(struct cfs_node_handles *table, struct cfs_client *c)
{
	close_older(table, c, IDLE_MS * CFS_NSEC_PER_MSEC);
}

void cfs_node_handles_close_all(struct cfs_node_handles *table, struct cfs_client *c)
{
	close_older(table, c, 0);
}

unsigned cfs_node_handles_count(const struct cfs_node_handles *table)
{
	return __atomic_load_n(&table->count, __ATOMIC_RELAXED);
}
