// SPDX-License-Identifier: MIT
/*
 * orphans.c - inodes that we asked the server to keep although they lose their last name.
 *
 * When we say in the answer to a BRK_UNLINK that a file is open here, the mutation is still to be carried out, or may fail; and the
 * file may be closed before it is. So the inode is watched until its links are known: none, then it is released at its
 * last close, or now if that is over; or some, for longer than any mutation takes. So is one whose release the server did not
 * answer, until it does. The list and `running` are under the lock; one job at a time looks after it. Each shard has its own.
 */
#include "client/core/client.h"

#include "base/backoff.h"
#include "client/fs/orphans.h"

#include "base/limit.h"
#include "base/log.h"
#include "client/data/data.h"
#include "client/fs/op.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define WATCH_LEASES	16u	/* lease times after which an unlink that was announced is over in any case */
#define LOOK_MIN_MS	5
#define LOOK_MAX_MS	500
#define HELD_MAX	4096u
CFS_LIMIT(BACKLOG_MAX, 1024u, 1);
#define THROTTLE_MS	10

struct watched {
	struct cfs_list link;
	uint64_t ino, until_ns;
	bool held;
};

struct cfs_orphans {
	pthread_mutex_t lock;
	struct cfs_list list;
	bool running;
	unsigned n_held, n_others;	/* atomic */
};

int cfs_orphans_create(struct cfs_client *c, struct cfs_orphans **ret_o)
{
	struct cfs_orphans *o = calloc(CFS_SHARDS_MAX, sizeof(*o));

	(void)c;
	if (!o)
		return -ENOMEM;
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		pthread_mutex_init(&o[shard].lock, NULL);
		cfs_list_init(&o[shard].list);
	}
	*ret_o = o;
	return 0;
}

static void destroy_one(struct cfs_orphans *o)
{
	while (!cfs_list_empty(&o->list)) { /* the session's end releases them */
		struct watched *w = cfs_list_first(&o->list, struct watched, link);

		cfs_list_del(&w->link);
		free(w);
	}
	pthread_mutex_destroy(&o->lock);
}

void cfs_orphans_destroy(struct cfs_orphans *o)
{
	for (uint32_t shard = 0; o && shard < CFS_SHARDS_MAX; shard++)
		destroy_one(&o[shard]);
	free(o);
}

static int links_of(struct cfs_client *c, uint64_t ino, uint32_t *ret_links)
{
	struct cfs_ino_req body = { .ino = cfs_cpu_to_le64(ino) };
	struct iovec iov = { &body, sizeof(body) };
	struct cfs_attr_rep rep;
	struct cfs_call call = { .opcode = CFS_OP_GETATTR, .body = &iov, .n_body = 1, .rep = &rep, .rep_max = sizeof(rep) };
	int rc = cfs_call(c, &call);

	if (!rc && call.rep_len != sizeof(rep))
		rc = -EPROTO;
	if (!rc)
		*ret_links = cfs_le32_to_cpu(rep.attr.nlink);
	return rc;
}

static bool in_use(struct cfs_client *c, uint64_t ino)
{
	return cfs_inode_is_open(c, ino) || cfs_front(c)->refs.in_use(c, ino);
}

/* true: nothing is left to watch */
static bool look_at(struct cfs_client *c, const struct watched *w)
{
	uint32_t links = 0;
	int rc;

	if (w->held && in_use(c, w->ino))
		return false;
	cfs_victim_begin(c, w->ino); /* who opens it just now waits */
	rc = links_of(c, w->ino, &links);
	if (!rc && !links && !cfs_inode_set_orphan(c, w->ino))
		cfs_op_release_orphan(c, w->ino, false);
	cfs_victim_end(c, w->ino);
	if (rc < 0) /* no answer (timeo=, an interrupt): ask again */
		return rc == -ESHUTDOWN;
	return rc || !links || cfs_boot_ns() >= w->until_ns;
}

void cfs_orphan_inherited(struct cfs_client *c, uint64_t ino)
{
	uint32_t links = 0;
	int rc;

	cfs_victim_begin(c, ino); /* who opens it just now waits */
	rc = links_of(c, ino, &links);
	if (!rc && !links && !cfs_inode_set_orphan(c, ino))
		cfs_op_release_orphan(c, ino, false);
	cfs_victim_end(c, ino);
	/* no answer; or the one before may have said that it is open here to a mutation that is still to come */
	if (rc < 0 ? rc != -ESHUTDOWN : !rc && links)
		cfs_orphan_watch(c, ino);
}

static void watch_job(struct cfs_client *c, void *arg)
{
	struct cfs_orphans *o = arg;
	int nap_ms = LOOK_MIN_MS;

	for (;;) {
		struct cfs_list round = CFS_LIST_INIT(round);
		bool any = false;

		poll(NULL, 0, nap_ms);
		nap_ms = (int)cfs_backoff_next(nap_ms, LOOK_MIN_MS, LOOK_MAX_MS);
		pthread_mutex_lock(&o->lock);
		while (!cfs_list_empty(&o->list)) {
			struct cfs_list *first = o->list.next;

			cfs_list_del(first);
			cfs_list_add_tail(&round, first);
		}
		o->running = !cfs_list_empty(&round);
		any = o->running;
		pthread_mutex_unlock(&o->lock);
		if (!any)
			return;
		while (!cfs_list_empty(&round)) {
			struct watched *w = cfs_list_first(&round, struct watched, link);

			cfs_list_del(&w->link);
			if (__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE) || look_at(c, w)) {
				__atomic_sub_fetch(w->held ? &o->n_held : &o->n_others, 1, __ATOMIC_RELAXED);
				free(w);
				nap_ms = LOOK_MIN_MS;
				continue;
			}
			pthread_mutex_lock(&o->lock);
			cfs_list_add_tail(&o->list, &w->link);
			pthread_mutex_unlock(&o->lock);
		}
	}
}

static void watch(struct cfs_client *c, uint64_t ino, bool hold)
{
	struct watched *w = calloc(1, sizeof(*w));
	struct cfs_orphans *o = &c->fs->orphans[cfs_shard_of(ino)];
	bool start;

	CFS_ASSERT(w != NULL);
	w->ino = ino;
	w->until_ns = cfs_boot_ns() + (uint64_t)WATCH_LEASES * __atomic_load_n(&c->lease_ms, __ATOMIC_RELAXED) * CFS_NSEC_PER_MSEC;
	pthread_mutex_lock(&o->lock);
	cfs_list_add_tail(&o->list, &w->link);
	w->held = hold && __atomic_load_n(&o->n_held, __ATOMIC_RELAXED) < HELD_MAX;
	__atomic_add_fetch(w->held ? &o->n_held : &o->n_others, 1, __ATOMIC_RELAXED);
	start = !o->running;
	o->running = true;
	pthread_mutex_unlock(&o->lock);
	if (start && cfs_jobs_submit(cfs_mds_of(c, ino)->jobs, watch_job, o)) {
		cfs_warn("inode %llu stays with the server until the end of the session", (unsigned long long)ino);
		pthread_mutex_lock(&o->lock);
		o->running = false;
		pthread_mutex_unlock(&o->lock);
	}
}

void cfs_orphan_watch(struct cfs_client *c, uint64_t ino)
{
	watch(c, ino, false);
}

void cfs_orphan_hold(struct cfs_client *c, uint64_t ino)
{
	watch(c, ino, true);
}

void cfs_orphans_throttle(const struct cfs_client *c, uint64_t dir)
{
	if (__atomic_load_n(&c->fs->orphans[cfs_shard_of(dir)].n_others, __ATOMIC_RELAXED) > BACKLOG_MAX)
		poll(NULL, 0, THROTTLE_MS);
}

void cfs_op_release_orphan(struct cfs_client *c, uint64_t ino, bool discard)
{
	struct {
		struct cfs_release_req req;
		cfs_le64 ino;
	} body = { .req.n = cfs_cpu_to_le32(1), .ino = cfs_cpu_to_le64(ino) };
	struct iovec iov = { &body, sizeof(body) };
	struct cfs_call call = { .opcode = CFS_OP_RELEASE, .mutating = true, .body = &iov, .n_body = 1 };
	struct cfs_data *d = cfs_has_data(c) ? cfs_data_find(c, ino) : NULL;
	int rc;

	cfs_debug("inode %llu: the last close of an orphan", (unsigned long long)ino);
	if (d && !cfs_data_is_missed(d) && (!discard || cfs_data_goes_to_trash(d)) &&
	    cfs_data_flush(d))
		cfs_debug("inode %llu: could not be saved at its last close", (unsigned long long)ino);
	/* First, or a write-back during the wait for the reply would report the file as lost. */
	if (d) {
		cfs_data_forget(d);
		cfs_data_put(d);
	}
	rc = cfs_call(c, &call);
	/* a lost session has lost its orphans, and one that ends gives them up */
	if (rc < 0 && rc != -ESHUTDOWN)
		cfs_orphan_watch(c, ino);
	else if (rc > 0 && rc != CFS_E_BADSESSION && rc != ENOENT)
		cfs_warn("inode %llu: the server was not told of its last close: %s", (unsigned long long)ino,
			 strerror(cfs_op_errno(rc)));
}
