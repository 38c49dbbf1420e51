// SPDX-License-Identifier: MIT
/* stages.c - see stages.h. */
#include "tools/mirror-agent/stages.h"

#include <errno.h>
#include <sys/mman.h>

/* Beyond this many in the process, a round gets only one worker. */
enum { SHARED_WORKERS = 48 };

static atomic_uint all_workers;

static bool fetch(struct cfs_stages *s, struct cfs_page_job *job, uint64_t *ret_turn)
{
	bool fetched;

	pthread_mutex_lock(&s->fetch_lock);
	fetched = s->tunnel->state == CFS_TUNNEL_OPEN && s->cursor.phase != CFS_DIFF_END &&
		  !s->fetch(s->arg, job);
	if (fetched) {
		s->cursor = job->page.span.to;
		*ret_turn = s->n_fetched++;
	}
	pthread_mutex_unlock(&s->fetch_lock);
	return fetched;
}

static void deliver(struct cfs_stages *s, struct cfs_page_job *job, uint64_t turn)
{
	pthread_mutex_lock(&s->deliver_lock);
	while (s->n_delivered != turn)
		pthread_cond_wait(&s->delivered, &s->deliver_lock);
	s->deliver(s->arg, job);
	s->n_delivered++;
	pthread_cond_broadcast(&s->delivered);
	pthread_mutex_unlock(&s->deliver_lock);
}

/* Mapped, because malloc would keep the memory between rounds. */
static void *worker_main(void *arg)
{
	uint8_t *buffers = mmap(NULL, 2 * CFS_PARCEL_MAX, PROT_READ | PROT_WRITE,
				MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	struct cfs_page_job job = { .plain = buffers };
	struct cfs_stages *s = arg;
	uint64_t turn = 0;

	if (buffers == MAP_FAILED) {
		cfs_tunnel_fail(s->tunnel, "the agent is out of memory");
		return NULL;
	}
	job.spare = buffers + CFS_PARCEL_MAX;
	while (fetch(s, &job, &turn)) {
		s->process(s->arg, &job);
		deliver(s, &job, turn);
	}
	ZSTD_freeCCtx(job.zstd);
	munmap(buffers, 2 * CFS_PARCEL_MAX);
	return NULL;
}

void cfs_stages_start(struct cfs_stages *s)
{
	pthread_mutex_init(&s->fetch_lock, NULL);
	pthread_mutex_init(&s->deliver_lock, NULL);
	pthread_cond_init(&s->delivered, NULL);
	while (s->n_workers < CFS_STAGES_WORKERS_MAX &&
	       !pthread_create(&s->workers[s->n_workers], NULL, worker_main, s)) {
		s->n_workers++;
		if (++all_workers >= SHARED_WORKERS)
			break;
	}
	if (!s->n_workers)
		cfs_tunnel_fail(s->tunnel, "the agent cannot start a thread");
}

int cfs_stages_finish(struct cfs_stages *s)
{
	for (unsigned i = 0; i < s->n_workers; i++)
		pthread_join(s->workers[i], NULL);
	all_workers -= s->n_workers;
	pthread_cond_destroy(&s->delivered);
	return s->tunnel->state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}
