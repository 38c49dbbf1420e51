// SPDX-License-Identifier: MIT
/* session_start.c - starts and stops the session threads, one for each shard in use. */
#include "client/core/session/session_i.h"

#include "client/core/persist.h"
#include "client/core/spawn.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <unistd.h>

enum { REST_POLL_MS = 1 };

static void session_free(struct cfs_session *s)
{
	if (!s)
		return;
	cfs_session_drop_answers(s);
	if (s->wake_fd >= 0)
		close(s->wake_fd);
	pthread_mutex_destroy(&s->answers_lock);
	cfs_grant_destroy(&s->grant);
	free(s->clean);
	free(s->rx);
	free(s);
}

/* With the client's lock held, or before any thread runs. */
static int session_create(struct cfs_mds *m)
{
	struct cfs_session *s = calloc(1, sizeof(*s));
	int rc;

	if (!s)
		return -ENOMEM;
	s->c = m->c;
	s->m = m;
	s->chores_running = m->c->resting;
	cfs_grant_init(&s->grant);
	cfs_list_init(&s->answers);
	pthread_mutex_init(&s->answers_lock, NULL);
	s->rx = malloc(CFS_BODY_MAX);
	s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	rc = s->wake_fd < 0 ? -errno : cfs_persist_attach(m);
	if (rc || !s->rx) {
		session_free(s);
		return rc ? rc : -ENOMEM;
	}
	__atomic_store_n(&m->sess, s, __ATOMIC_RELEASE);
	__atomic_or_fetch(&m->c->shards_used, 1ULL << m->shard, __ATOMIC_SEQ_CST);
	return 0;
}

static int session_run(struct cfs_session *s)
{
	const int rc = s->running ? 0 : cfs_spawn(cfs_session_main, s, &s->thread);

	s->running = !rc;
	return rc;
}

static int use_locked(struct cfs_mds *m, uint32_t absences)
{
	int rc;

	if (cfs_client_stopping(m->c))
		return -ESHUTDOWN;
	if (__atomic_load_n(&m->absences, __ATOMIC_SEQ_CST) != absences)
		return -ESTALE;
	if (cfs_mds_state(m) != CFS_SESS_UNUSED)
		return 0;
	rc = m->sess ? 0 : session_create(m);
	if (!rc)
		rc = session_run(m->sess);
	if (rc)
		return rc;
	__atomic_store_n(&m->state, CFS_SESS_OPENING, __ATOMIC_RELEASE);
	cfs_session_kick(m);
	return 0;
}

int cfs_session_use(struct cfs_mds *m, uint32_t absences)
{
	int rc;

	pthread_mutex_lock(&m->c->lock);
	rc = use_locked(m, absences);
	pthread_mutex_unlock(&m->c->lock);
	return rc;
}

/* For shard 0, and for each session of the previous daemon. */
static int create_initial(struct cfs_client *c)
{
	int rc = 0;

	if (getrandom(c->nonce_tail, sizeof(c->nonce_tail), 0) != sizeof(c->nonce_tail))
		return -EIO;
	cfs_persist_nonce_tail(c);
	if (!c->takeover)
		return session_create(&c->mds[0]);
	memcpy(c->cluster, c->persist->head->cluster, sizeof(c->cluster));
	c->writer_dir = *cfs_persist_writer_dir(c->persist);
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX && !rc; shard++) {
		if (shard && !cfs_persist_saved(c->persist, shard).session)
			continue;
		rc = session_create(&c->mds[shard]);
		if (!rc)
			cfs_session_inherit(&c->mds[shard]);
	}
	return rc;
}

static int run_initial(struct cfs_client *c)
{
	int rc = 0;

	pthread_mutex_lock(&c->lock);
	for (struct cfs_mds *m = c->mds; m && !rc; m = cfs_mds_next(m))
		rc = session_run(m->sess);
	pthread_mutex_unlock(&c->lock);
	return rc;
}

int cfs_session_start(struct cfs_client *c, char *err, size_t errlen)
{
	int rc = create_initial(c);

	if (rc) {
		snprintf(err, errlen, "cannot start: %s", strerror(-rc));
		return rc;
	}
	rc = c->takeover ? 0 : cfs_session_open_first(c, err, errlen);
	if (rc)
		return rc;
	rc = run_initial(c);
	if (rc) {
		snprintf(err, errlen, "cannot start a thread: %s", strerror(-rc));
		return rc;
	}
	/* A takeover must survive an outage, so mount.c fetches its map with retries. */
	rc = c->takeover ? 0 : cfs_client_map_refresh(c);
	if (rc)
		snprintf(err, errlen, "cannot fetch the cluster map from %s: %s",
			 c->nodes.addr[c->mds[0].leader], cfs_session_why(rc));
	return rc > 0 ? -EIO : rc;
}

void cfs_session_rest(struct cfs_client *c)
{
	struct cfs_session *sessions[CFS_SHARDS_MAX];
	unsigned n = 0;

	pthread_mutex_lock(&c->lock);
	c->resting = true;
	for (struct cfs_mds *m = c->mds; m && m->sess; m = cfs_mds_next(m))
		sessions[n++] = m->sess;
	pthread_mutex_unlock(&c->lock);
	for (unsigned i = 0; i < n; i++)
		while (__atomic_exchange_n(&sessions[i]->chores_running, true, __ATOMIC_ACQ_REL))
			poll(NULL, 0, REST_POLL_MS);
}

/* The sessions close in parallel. */
static void stop_threads(struct cfs_client *c)
{
	pthread_mutex_lock(&c->lock);
	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m))
		__atomic_store_n(&m->sess->stop, true, __ATOMIC_RELEASE);
	pthread_mutex_unlock(&c->lock);
	cfs_session_kick_all(c);
	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m)) {
		if (m->sess->running)
			pthread_join(m->sess->thread, NULL);
		cfs_session_set_state(m, CFS_SESS_CLOSED);
		__atomic_store_n(&m->deadline_ns, 0, __ATOMIC_SEQ_CST);
	}
	c->up->deadline(c);
}

void cfs_session_stop(struct cfs_client *c)
{
	CFS_ASSERT(cfs_client_stopping(c));
	if (c->mds[0].sess)
		stop_threads(c);
	/* Jobs may still queue answers. */
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		cfs_jobs_stop(c->mds[shard].data_recalls);
		cfs_jobs_stop(c->mds[shard].jobs);
	}
	for (struct cfs_mds *m = c->mds; m; m = cfs_mds_next(m))
		session_free(__atomic_exchange_n(&m->sess, NULL, __ATOMIC_ACQ_REL));
}
