// SPDX-License-Identifier: MIT
/* queue.c - see queue.h. */
#include "client/fs/atime/queue.h"

#include "base/htable.h"
#include "base/limit.h"
#include "base/log.h"
#include "client/fs/parts.h"

#include <errno.h>
#include <string.h>
#include <time.h>

#define QUEUED_MAX 262144u /* 22 MiB */
#define TIMEOUT_MS 5000u
/* So many batches go at once between two heartbeats. Each further one collects for a while. */
CFS_LIMIT(PROMPT_BATCHES, 8u, 1);
#define COLLECT_NS (50 * CFS_NSEC_PER_MSEC)

struct access {
	struct cfs_hnode node;
	struct cfs_list link;
	struct cfs_atime_item item;
};

struct queue {
	struct cfs_list accesses; /* oldest first */
	unsigned length;
	unsigned n_batches; /* since the last heartbeat */
	bool has_job;
	bool stalled; /* atomic: a drain has failed since the last heartbeat */
};

struct cfs_atime_queues {
	pthread_mutex_t lock; /* a leaf */
	struct cfs_htable by_inode;
	struct queue shards[CFS_SHARDS_MAX];
	uint64_t dropped, reported;
};

struct batch {
	unsigned n;
	struct cfs_atime_item seen[CFS_ATIME_ITEMS_MAX], stored[CFS_ATIME_ITEMS_MAX];
};

int cfs_atime_queues_create(struct cfs_atime_queues **ret_queues)
{
	struct cfs_atime_queues *queues = calloc(1, sizeof(*queues));

	if (!queues)
		return -ENOMEM;
	pthread_mutex_init(&queues->lock, NULL);
	for (unsigned i = 0; i < CFS_SHARDS_MAX; i++)
		cfs_list_init(&queues->shards[i].accesses);
	*ret_queues = queues;
	return 0;
}

void cfs_atime_queues_destroy(struct cfs_atime_queues *queues)
{
	struct access *access;

	if (!queues)
		return;
	if (queues->by_inode.n)
		cfs_warn("the accesses to %zu files were not reported", queues->by_inode.n);
	cfs_htable_for_each(access, &queues->by_inode, node)
		free(access);
	cfs_htable_free(&queues->by_inode);
	pthread_mutex_destroy(&queues->lock);
	free(queues);
}

/* ---- with the lock held ---- */

static struct access *find(const struct cfs_atime_queues *queues, uint64_t ino)
{
	return cfs_htable_find(&queues->by_inode, ino, struct access, node);
}

static struct access *add(struct cfs_atime_queues *queues, uint64_t ino)
{
	struct access *access = queues->by_inode.n < QUEUED_MAX ? malloc(sizeof(*access)) : NULL;
	struct queue *queue = &queues->shards[cfs_shard_of(ino)];

	if (!access) {
		queues->dropped++;
		return NULL;
	}
	cfs_htable_add(&queues->by_inode, &access->node, ino);
	cfs_list_add_tail(&queue->accesses, &access->link);
	queue->length++;
	return access;
}

static void discard(struct cfs_atime_queues *queues, struct access *access)
{
	queues->shards[cfs_shard_of(access->node.key)].length--;
	cfs_htable_del(&queues->by_inode, &access->node);
	cfs_list_del(&access->link);
	free(access);
}

/* ---- sending ---- */

/* Accesses from before the first heartbeat were queued without knowing the leader's time. */
static void fill_batch(const struct cfs_mds *m, struct batch *batch)
{
	struct cfs_atime_queues *queues = m->c->fs->atimes;
	struct cfs_list *pos, *next;

	batch->n = 0;
	pthread_mutex_lock(&queues->lock);
	cfs_list_for_each_safe(pos, next, &queues->shards[m->shard].accesses) {
		struct access *access = cfs_list_entry(pos, struct access, link);

		if (cfs_mds_atime_is_recent(m, access->item.atime))
			discard(queues, access);
		else
			batch->seen[batch->n++] = access->item;
		if (batch->n == CFS_ATIME_ITEMS_MAX)
			break;
	}
	pthread_mutex_unlock(&queues->lock);
}

/* A file that has been changed and read again meanwhile stays queued. */
static void complete_batch(struct cfs_atime_queues *queues, const struct batch *batch)
{
	pthread_mutex_lock(&queues->lock);
	queues->reported += batch->n;
	for (unsigned i = 0; i < batch->n; i++) {
		struct access *access = find(queues, cfs_le64_to_cpu(batch->seen[i].ino));

		if (access && access->item.change == batch->seen[i].change)
			discard(queues, access);
	}
	pthread_mutex_unlock(&queues->lock);
}

/* False if the leader has not answered. A refusal is final, as is that of a removed shard. */
static bool report(struct cfs_client *c, struct batch *batch, uint32_t timeout_ms)
{
	const struct iovec body = { batch->seen, batch->n * sizeof(batch->seen[0]) };
	struct cfs_call call = { .opcode = CFS_OP_ATIMES,
				 .body = &body,
				 .n_body = 1,
				 .rep = batch->stored,
				 .rep_max = sizeof(batch->stored),
				 .timeout_ms = timeout_ms };
	int rc = cfs_call_again(c, &call);

	if (!rc && !call.rep_len)
		rc = cfs_call_again(c, &call);
	if (rc < 0 || rc == CFS_E_BADSESSION || rc == ENOMEM)
		return false;
	for (size_t i = 0; !rc && i < call.rep_len / sizeof(batch->stored[0]); i++)
		if (cfs_dcache_update_atime(c->dcache, &batch->stored[i]))
			cfs_front(c)->cache.inval_attr(c, cfs_le64_to_cpu(batch->stored[i].ino));
	complete_batch(c->fs->atimes, batch);
	return true;
}

static bool send_batch(const struct cfs_mds *m, uint32_t timeout_ms)
{
	struct batch *batch = malloc(sizeof(*batch));
	bool sent;

	if (!batch)
		return false;
	fill_batch(m, batch);
	sent = !batch->n || report(m->c, batch, timeout_ms);
	free(batch);
	return sent;
}

static void collect(struct cfs_atime_queues *queues, struct queue *queue)
{
	bool waits;

	pthread_mutex_lock(&queues->lock);
	waits = queue->n_batches++ >= PROMPT_BATCHES && queue->length < CFS_ATIME_ITEMS_MAX;
	pthread_mutex_unlock(&queues->lock);
	if (waits)
		nanosleep(&(struct timespec){ .tv_nsec = COLLECT_NS }, NULL);
}

static void send_job(struct cfs_client *c, void *mds)
{
	const struct cfs_mds *m = mds;
	struct cfs_atime_queues *queues = c->fs->atimes;
	struct queue *queue = &queues->shards[m->shard];
	bool more = true;

	while (more) {
		collect(queues, queue);
		more = send_batch(m, TIMEOUT_MS);
		pthread_mutex_lock(&queues->lock);
		more = more && queue->length;
		queue->has_job = more;
		pthread_mutex_unlock(&queues->lock);
	}
}

static void start_job_if_due(struct cfs_mds *m)
{
	struct cfs_atime_queues *queues = m->c->fs->atimes;
	struct queue *queue = &queues->shards[m->shard];
	bool starts;

	pthread_mutex_lock(&queues->lock);
	starts = !queue->has_job && queue->length;
	queue->has_job |= starts;
	pthread_mutex_unlock(&queues->lock);
	if (starts && cfs_jobs_submit(m->jobs, send_job, m)) {
		pthread_mutex_lock(&queues->lock);
		queue->has_job = false;
		pthread_mutex_unlock(&queues->lock);
	}
}

void cfs_atime_send_due(struct cfs_mds *m)
{
	struct cfs_atime_queues *queues = m->c->fs->atimes;

	__atomic_store_n(&queues->shards[m->shard].stalled, false, __ATOMIC_RELAXED);
	pthread_mutex_lock(&queues->lock);
	queues->shards[m->shard].n_batches = 0;
	pthread_mutex_unlock(&queues->lock);
	start_job_if_due(m);
}

/* A job may send the same accesses meanwhile, which does no harm. */
static bool send_all(const struct cfs_mds *m, uint32_t timeout_ms)
{
	struct cfs_atime_queues *queues = m->c->fs->atimes;
	unsigned length;

	pthread_mutex_lock(&queues->lock);
	length = queues->shards[m->shard].length;
	pthread_mutex_unlock(&queues->lock);
	for (unsigned sent = 0; sent < length; sent += CFS_ATIME_ITEMS_MAX)
		if (!send_batch(m, timeout_ms))
			return false;
	return true;
}

void cfs_atime_flush(struct cfs_client *c)
{
	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m))
		if (cfs_mds_responsive(m))
			send_all(m, TIMEOUT_MS);
}

void cfs_atime_drain(struct cfs_client *c)
{
	bool has_waited = false;

	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m)) {
		bool *stalled = &c->fs->atimes->shards[m->shard].stalled;
		const bool skips = __atomic_load_n(stalled, __ATOMIC_RELAXED) ||
				   (has_waited && !cfs_mds_responsive(m));

		if (skips || !send_all(m, c->o.umount_timeo_ms)) {
			__atomic_store_n(stalled, true, __ATOMIC_RELAXED);
			has_waited = true;
		}
	}
}

/* ---- single files ---- */

void cfs_atime_enqueue(struct cfs_client *c, const struct cfs_atime_item *item)
{
	const uint64_t ino = cfs_le64_to_cpu(item->ino);
	struct cfs_atime_queues *queues = c->fs->atimes;
	struct cfs_mds *m = cfs_mds_of(c, ino);
	struct access *access;

	pthread_mutex_lock(&queues->lock);
	access = find(queues, ino) ?: add(queues, ino);
	if (access)
		access->item = *item;
	pthread_mutex_unlock(&queues->lock);
	/* Before the first heartbeat, this machine's clock decides whether a request is worth it. */
	if (cfs_mds_atimes_since_s(m) || cfs_atime_is_stale(item->atime, time(NULL)))
		start_job_if_due(m);
}

bool cfs_atime_is_queued(struct cfs_client *c, uint64_t ino)
{
	struct cfs_atime_queues *queues = c->fs->atimes;
	bool queued;

	pthread_mutex_lock(&queues->lock);
	queued = find(queues, ino);
	pthread_mutex_unlock(&queues->lock);
	return queued;
}

void cfs_atime_cancel(struct cfs_client *c, uint64_t ino)
{
	struct cfs_atime_queues *queues = c->fs->atimes;
	struct access *access;

	pthread_mutex_lock(&queues->lock);
	access = find(queues, ino);
	if (access)
		discard(queues, access);
	pthread_mutex_unlock(&queues->lock);
}

struct cfs_atime_counts cfs_atime_count(const struct cfs_client *c)
{
	struct cfs_atime_queues *queues = c->fs->atimes;
	struct cfs_atime_counts counts;

	pthread_mutex_lock(&queues->lock);
	counts = (struct cfs_atime_counts){ queues->by_inode.n, queues->dropped, queues->reported };
	pthread_mutex_unlock(&queues->lock);
	return counts;
}
