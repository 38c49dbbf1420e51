// SPDX-License-Identifier: MIT
/* inode.c - see inode.h. A hash table in shards; chains are short because only what is open is in it. */
#include "client/fs/inode.h"

#include "client/cache/open_table.h"
#include "client/core/persist.h"
#include "client/data/data.h"
#include "client/fs/front.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/parts.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>

#define CLOSE_NS (200 * CFS_NSEC_PER_MSEC) /* a RELEASE that has not come by then will not: others have the file open, too */

#define SHARDS	64u

struct inode_shard {
	pthread_mutex_t lock;
	struct cfs_htable inodes;
};

#define REMOVED_MAX 256u

struct cfs_inodes {
	uint64_t n;			/* atomic */
	struct cfs_lockstate *lockstate;
	pthread_mutex_t removed_lock;
	struct cfs_attr removed[REMOVED_MAX];
	unsigned next_removed;
	struct inode_shard shards[SHARDS];
};

static struct inode_shard *shard_of(struct cfs_client *c, uint64_t ino)
{
	return &c->fs->inodes->shards[cfs_htable_shard(ino, SHARDS)];
}

int cfs_inodes_create(struct cfs_client *c, struct cfs_inodes **ret_t)
{
	struct cfs_inodes *t = calloc(1, sizeof(*t));

	(void)c;
	if (!t || cfs_lockstate_create(&t->lockstate)) {
		free(t);
		return -ENOMEM;
	}
	pthread_mutex_init(&t->removed_lock, NULL);
	for (unsigned i = 0; i < SHARDS; i++)
		pthread_mutex_init(&t->shards[i].lock, NULL);
	*ret_t = t;
	return 0;
}

static void inode_free(struct cfs_inode *i)
{
	if (i->data)
		cfs_data_put(i->data);
	pthread_mutex_destroy(&i->lock);
	free(i->owners);
	free(i);
}

void cfs_inodes_destroy(struct cfs_inodes *t)
{
	if (!t)
		return;
	for (unsigned s = 0; s < SHARDS; s++) {
		CFS_ASSERT(!t->shards[s].inodes.n);
		cfs_htable_free(&t->shards[s].inodes);
	}
	cfs_lockstate_destroy(t->lockstate);
	free(t);
}

struct cfs_lockstate *cfs_inodes_lockstate(struct cfs_client *c)
{
	return c->fs->inodes->lockstate;
}

static struct cfs_inode *find_or_make(struct cfs_client *c, uint64_t ino, bool make)
{
	struct cfs_inode *i;
	struct inode_shard *s;

	/* This replaces the lock: a recall finds the inode, or its maker finds the recall. */
	if (!make && !__atomic_load_n(&c->fs->inodes->n, __ATOMIC_SEQ_CST))
		return NULL;
	s = shard_of(c, ino);
	pthread_mutex_lock(&s->lock);
	i = cfs_htable_find(&s->inodes, ino, struct cfs_inode, node);
	if (!i && make) {
		i = calloc(1, cfs_front(c)->inode_size);
		if (i) {
			i->ino = ino;
			pthread_mutex_init(&i->lock, NULL);
			cfs_htable_add(&s->inodes, &i->node, ino);
			__atomic_add_fetch(&c->fs->inodes->n, 1, __ATOMIC_SEQ_CST);
		}
	}
	if (i)
		i->refs++;
	pthread_mutex_unlock(&s->lock);
	return i;
}

struct cfs_inode *cfs_inode_get(struct cfs_client *c, uint64_t ino)
{
	return find_or_make(c, ino, true);
}

struct cfs_inode *cfs_inode_find(struct cfs_client *c, uint64_t ino)
{
	return find_or_make(c, ino, false);
}

void cfs_inode_put(struct cfs_client *c, struct cfs_inode *i)
{
	struct inode_shard *s;
	bool last;

	if (!i)
		return;
	s = shard_of(c, i->ino);
	pthread_mutex_lock(&s->lock);
	CFS_ASSERT(i->refs > 0);
	last = !--i->refs;
	if (last) {
		cfs_htable_del(&s->inodes, &i->node);
		__atomic_sub_fetch(&c->fs->inodes->n, 1, __ATOMIC_RELAXED);
	}
	pthread_mutex_unlock(&s->lock);
	if (last)
		inode_free(i);
}

static bool is_open(struct cfs_client *c, uint64_t ino, bool orphan)
{
	struct cfs_inode *i = cfs_inode_find(c, ino);
	bool open = false;

	if (!i && cfs_open_table_withdraw(cfs_client_opens(c), ino)) {
		i = cfs_inode_get(c, ino);
		CFS_ASSERT(i != NULL);
	}
	if (i) {
		pthread_mutex_lock(&i->lock);
		cfs_front(c)->refs.adopt(c, i);
		open = i->n_open > 0;
		i->orphan |= orphan && open;
		pthread_mutex_unlock(&i->lock);
	}
	cfs_inode_put(c, i);
	return open;
}

bool cfs_inode_is_open(struct cfs_client *c, uint64_t ino)
{
	return is_open(c, ino, false);
}

bool cfs_inode_set_orphan(struct cfs_client *c, uint64_t ino)
{
	return is_open(c, ino, true);
}

void cfs_inode_remember(struct cfs_client *c, const struct cfs_attr *attr)
{
	struct cfs_inode *i = cfs_inode_find(c, cfs_attr_ino(attr));

	if (!i)
		return;
	pthread_mutex_lock(&i->lock);
	if (i->attr_set)
		i->attr = *attr;
	pthread_mutex_unlock(&i->lock);
	cfs_inode_put(c, i);
}

void cfs_removed_add(struct cfs_client *c, const struct cfs_attr *attr)
{
	struct cfs_inodes *t = c->fs->inodes;

	if (S_ISREG(cfs_le32_to_cpu(attr->mode)))
		return;
	pthread_mutex_lock(&t->removed_lock);
	t->removed[t->next_removed] = *attr;
	t->removed[t->next_removed].nlink = 0;
	t->next_removed = (t->next_removed + 1) % REMOVED_MAX;
	pthread_mutex_unlock(&t->removed_lock);
}

void cfs_removed_change(struct cfs_client *c, const struct cfs_attr *attr)
{
	struct cfs_inodes *t = c->fs->inodes;

	pthread_mutex_lock(&t->removed_lock);
	for (unsigned i = 0; i < REMOVED_MAX; i++)
		if (t->removed[i].ino == attr->ino)
			t->removed[i] = *attr;
	pthread_mutex_unlock(&t->removed_lock);
}

bool cfs_removed_find(struct cfs_client *c, uint64_t ino, struct cfs_attr *ret_attr)
{
	struct cfs_inodes *t = c->fs->inodes;
	bool found = false;

	pthread_mutex_lock(&t->removed_lock);
	for (unsigned i = 0; i < REMOVED_MAX && !found; i++) {
		found = cfs_attr_ino(&t->removed[i]) == ino;
		if (found)
			*ret_attr = t->removed[i];
	}
	pthread_mutex_unlock(&t->removed_lock);
	return found;
}

void cfs_inodes_walk(struct cfs_client *c, void (*fn)(void *arg, uint64_t ino), void *arg)
{
	for (unsigned s = 0; s < SHARDS; s++) {
		struct inode_shard *sh = &c->fs->inodes->shards[s];
		uint64_t *inos;
		size_t n = 0;

		pthread_mutex_lock(&sh->lock);
		inos = cfs_htable_keys(&sh->inodes, &n);
		pthread_mutex_unlock(&sh->lock);
		for (size_t k = 0; k < n; k++)
			fn(arg, inos[k]);
		free(inos);
	}
}

/* the lock is held: room for one more; ENOLCK */
static int owner_room(struct cfs_inode *i)
{
	unsigned cap = i->n_owners ? 2 * i->n_owners : 4;
	void *v;

	if (i->n_owners < i->cap_owners)
		return 0;
	v = i->n_owners < CFS_LOCK_OWNERS_MAX ? realloc(i->owners, cap * sizeof(*i->owners)) : NULL;
	if (!v)
		return ENOLCK;
	i->owners = v;
	i->cap_owners = cap;
	return 0;
}

int cfs_inode_owner_add(struct cfs_inode *i, uint64_t owner, const void *fh, struct cfs_persist *p, uint64_t fh_id)
{
	uint32_t record = 0;
	int err = 0;
	unsigned k;

	pthread_mutex_lock(&i->lock);
	for (k = 0; k < i->n_owners; k++)
		if (i->owners[k].owner == owner && i->owners[k].fh == fh)
			goto out;
	err = owner_room(i);
	if (!err && p) {
		record = cfs_persist_owner_add(p, owner, fh_id);
		err = record ? 0 : ENOLCK;
	}
	if (!err)
		i->owners[i->n_owners++] = (struct cfs_lock_owner){ owner, fh, record };
out:
	pthread_mutex_unlock(&i->lock);
	return err;
}

int cfs_inode_owner_restore(struct cfs_inode *i, const struct cfs_lock_owner *owner)
{
	int err;

	pthread_mutex_lock(&i->lock);
	err = owner_room(i);
	if (!err)
		i->owners[i->n_owners++] = *owner;
	pthread_mutex_unlock(&i->lock);
	return err;
}

bool cfs_inode_owner_take(struct cfs_inode *i, uint64_t owner, struct cfs_lock_owners *ret_taken)
{
	struct cfs_lock_owners taken = { NULL, 0 };
	bool have = false;

	pthread_mutex_lock(&i->lock);
	for (unsigned k = 0; k < i->n_owners;) {
		if (i->owners[k].owner != owner) {
			k++;
			continue;
		}
		/* without memory its record stays: one needless unlock by who takes over */
		if (i->owners[k].record && !taken.v)
			taken.v = malloc(i->n_owners * sizeof(*taken.v));
		if (i->owners[k].record && taken.v)
			taken.v[taken.n++] = i->owners[k];
		i->owners[k] = i->owners[--i->n_owners];
		have = true;
	}
	pthread_mutex_unlock(&i->lock);
	*ret_taken = taken;
	return have;
}

void cfs_inode_owner_gone(struct cfs_persist *p, struct cfs_lock_owners *taken)
{
	for (unsigned k = 0; k < taken->n; k++)
		cfs_persist_owner_del(p, taken->v[k].record);
	free(taken->v);
}

bool cfs_inode_owner_of_fh(struct cfs_inode *i, const void *fh, uint64_t *ret_owner)
{
	bool have = false;

	pthread_mutex_lock(&i->lock);
	for (unsigned k = 0; k < i->n_owners && !have; k++) {
		have = i->owners[k].fh == fh;
		if (have)
			*ret_owner = i->owners[k].owner;
	}
	pthread_mutex_unlock(&i->lock);
	return have;
}

bool cfs_inode_await_release(struct cfs_inode *i, unsigned released, uint64_t until_ns)
{
	bool more, wait;

	for (;; poll(NULL, 0, 1)) {
		uint64_t now = cfs_boot_ns();

		pthread_mutex_lock(&i->lock);
		more = i->released != released;
		wait = i->releasing || (i->closing && now < i->closed_ns + CLOSE_NS);
		pthread_mutex_unlock(&i->lock);
		if (now > until_ns)
			return false;
		if (more || !wait)
			return more;
	}
}

void cfs_inode_await_releases(struct cfs_client *c, uint64_t ino)
{
	struct cfs_inode *i = cfs_inode_find(c, ino);
	uint64_t until_ns = cfs_boot_ns() + CLOSE_NS;

	while (i && cfs_inode_await_release(i, __atomic_load_n(&i->released, __ATOMIC_ACQUIRE), until_ns))
		;
	cfs_inode_put(c, i);
}
