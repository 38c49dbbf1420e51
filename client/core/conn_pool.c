// SPDX-License-Identifier: MIT
/* conn_pool.c - see conn_pool.h. Connections are opened and closed without the pool's lock. */
#include "client/core/conn_pool.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "base/cond.h"
#include "base/limit.h"
#include "client/core/client.h"
#include "client/core/mux.h"
#include "client/core/spawn.h"

#define SPARE_OPEN_NS (500 * CFS_NSEC_PER_MSEC) /* its caller could be sharing instead */
#define SPARE_RETRY_NS (5 * CFS_NSEC_PER_SEC)
#define SPARE_IDLE_NS (2 * CFS_NSEC_PER_SEC)
#define LAST_IDLE_NS (10 * CFS_NSEC_PER_SEC)
#define TLS_IDLE_FACTOR 30u
#define SWEEP_MS 1000u
CFS_LIMIT(META_CONNS, 3u, 1);

/* A connection that a thread is opening. */
struct opening {
	struct cfs_list link;
	struct cfs_node_conn nc; /* only what cfs_node_conn_serves() reads */
};

struct choice {
	struct cfs_mux *best; /* has a free credit; or NULL */
	unsigned count;
	bool opening;
};

static struct cfs_mux *mux_of(struct cfs_list *link)
{
	return cfs_list_entry(link, struct cfs_mux, link);
}

static unsigned orphans_of(const struct cfs_mux *m)
{
	return __atomic_load_n(&m->orphans, __ATOMIC_RELAXED);
}

static bool is_usable(const struct cfs_mux *m, const struct cfs_conn_key *key)
{
	return !__atomic_load_n(&m->retired, __ATOMIC_RELAXED) &&
	       cfs_node_conn_serves(&m->nc, key) && cfs_node_conn_current(&m->nc, key->session);
}

static bool has_credit(const struct cfs_mux *m)
{
	return m->users + orphans_of(m) < m->nc.credits;
}

static void destroy(struct cfs_mux *m)
{
	cfs_mux_fini(m);
	free(m);
}

/* ---- closing ---- */

static bool is_spent(const struct cfs_mux *m)
{
	return __atomic_load_n(&m->retired, __ATOMIC_RELAXED) || orphans_of(m) > m->nc.credits / 2;
}

static bool has_hung_up(const struct cfs_mux *m)
{
	return poll(&(struct pollfd){ .fd = m->fds[0], .events = POLLRDHUP }, 1, 0) > 0;
}

static bool is_spare(const struct cfs_conn_pool *pool, const struct cfs_mux *m)
{
	const struct cfs_conn_key key = { m->nc.node, m->nc.kind, m->nc.session };

	for (struct cfs_list *pos = pool->conns.next; pos != &m->link; pos = pos->next)
		if (is_usable(mux_of(pos), &key))
			return true;
	return false;
}

/* Of a connection without users. @urgent: the process is short of descriptors. */
static bool is_expendable(const struct cfs_conn_pool *pool, const struct cfs_mux *m, bool urgent)
{
	const struct cfs_mds *mds = cfs_mds_of(m->nc.c, m->nc.session);
	const uint64_t idle_ns = urgent ? UINT64_MAX : cfs_boot_ns() - m->idle_since_ns;
	const uint64_t factor = m->nc.c->o.link.creds ? TLS_IDLE_FACTOR : 1;

	if (is_spent(m) || !cfs_node_conn_current(&m->nc, cfs_mds_session(mds)) || has_hung_up(m))
		return true;
	if (is_spare(pool, m))
		return idle_ns >= factor * SPARE_IDLE_NS;
	return idle_ns >= factor * LAST_IDLE_NS &&
	       (m->nc.kind != cfs_leader_key(m->nc.node, m->nc.session).kind ||
		m->nc.node != __atomic_load_n(&mds->leader, __ATOMIC_ACQUIRE));
}

static void destroy_all(struct cfs_list *conns)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, conns)
		destroy(mux_of(pos));
	cfs_list_init(conns);
}

static void sweep(struct cfs_client *c, bool urgent)
{
	const uint32_t n_nodes = __atomic_load_n(&c->nodes.n, __ATOMIC_ACQUIRE);
	struct cfs_list expired = CFS_LIST_INIT(expired), *pos, *next;

	for (struct cfs_conn_pool *pool = c->nodes.pools; pool < c->nodes.pools + n_nodes; pool++) {
		pthread_mutex_lock(&pool->lock);
		cfs_list_for_each_safe(pos, next, &pool->conns) {
			if (mux_of(pos)->users || !is_expendable(pool, mux_of(pos), urgent))
				continue;
			cfs_list_del(pos);
			cfs_list_add_tail(&expired, pos);
		}
		pthread_mutex_unlock(&pool->lock);
	}
	destroy_all(&expired);
}

static void *reaper_main(void *arg)
{
	struct cfs_client *c = arg;
	struct cfs_conn_reaper *reaper = &c->nodes.reaper;

	pthread_mutex_lock(&reaper->lock);
	while (!reaper->stop) {
		cfs_cond_wait_ms(&reaper->cond, &reaper->lock, SWEEP_MS);
		pthread_mutex_unlock(&reaper->lock);
		sweep(c, false);
		pthread_mutex_lock(&reaper->lock);
	}
	pthread_mutex_unlock(&reaper->lock);
	return NULL;
}

/* If the thread cannot start, the next new connection tries again. */
static void need_reaper(struct cfs_client *c)
{
	struct cfs_conn_reaper *reaper = &c->nodes.reaper;

	pthread_mutex_lock(&reaper->lock);
	if (!reaper->running)
		reaper->running = !cfs_spawn(reaper_main, c, &reaper->thread);
	pthread_mutex_unlock(&reaper->lock);
}

void cfs_conn_pools_close(struct cfs_client *c)
{
	struct cfs_conn_reaper *reaper = &c->nodes.reaper;

	pthread_mutex_lock(&reaper->lock);
	reaper->stop = true;
	pthread_cond_signal(&reaper->cond);
	pthread_mutex_unlock(&reaper->lock);
	if (reaper->running)
		pthread_join(reaper->thread, NULL);
	pthread_cond_destroy(&reaper->cond);
	for (uint32_t node = 0; node < c->nodes.n; node++) {
		destroy_all(&c->nodes.pools[node].conns);
		pthread_cond_destroy(&c->nodes.pools[node].opened);
	}
}

/* ---- opening ---- */

static bool short_of_descriptors(const struct cfs_client *c)
{
	struct rlimit limit;

	if (c->sizing.sockets)
		return cfs_conns_in_process() >= c->sizing.sockets;
	return !getrlimit(RLIMIT_NOFILE, &limit) &&
	       __atomic_load_n(&c->nodes.n_conns, __ATOMIC_RELAXED) >= limit.rlim_cur / 2;
}

static int create(struct cfs_client *c, const struct cfs_conn_key *key, bool spare, uint64_t by_ns,
		  struct cfs_mux **ret_mux)
{
	struct cfs_mux *m;
	int rc;

	if (short_of_descriptors(c)) {
		if (spare)
			return -EMFILE;
		sweep(c, true);
	}
	m = calloc(1, sizeof(*m));
	rc = m ? cfs_node_conn_open_needed(c, &m->nc, key, spare, by_ns) : -ENOMEM;
	if (rc) {
		free(m);
		return rc;
	}
	cfs_mux_init(m);
	need_reaper(c);
	*ret_mux = m;
	return 0;
}

/* Drops the pool's lock meanwhile. */
static int add(struct cfs_client *c, const struct cfs_conn_key *key, bool spare, uint64_t by_ns,
	       struct cfs_mux **ret_mux)
{
	struct cfs_conn_pool *pool = &c->nodes.pools[key->node];
	struct opening opening = {
		.nc = { .node = key->node, .kind = key->kind, .session = key->session }
	};
	int rc;

	cfs_list_add_tail(&pool->opening, &opening.link);
	pthread_mutex_unlock(&pool->lock);
	rc = create(c, key, spare, by_ns, ret_mux);
	pthread_mutex_lock(&pool->lock);
	cfs_list_del(&opening.link);
	if (!rc)
		cfs_list_add_tail(&pool->conns, &(*ret_mux)->link);
	else if (spare)
		pool->no_spare_until_ns = cfs_boot_ns() + SPARE_RETRY_NS;
	pthread_cond_broadcast(&pool->opened);
	return rc;
}

/* ---- choosing ---- */

/* Of equals it takes the oldest, so that the others become idle. */
static struct choice choose(const struct cfs_conn_pool *pool, const struct cfs_conn_key *key)
{
	struct choice choice = { 0 };
	struct cfs_list *pos;

	cfs_list_for_each(pos, &pool->conns) {
		struct cfs_mux *m = mux_of(pos);

		if (!is_usable(m, key))
			continue;
		choice.count++;
		if (has_credit(m) && (!choice.best || m->users < choice.best->users))
			choice.best = m;
	}
	cfs_list_for_each(pos, &pool->opening)
		choice.opening |=
			cfs_node_conn_serves(&cfs_list_entry(pos, struct opening, link)->nc, key);
	return choice;
}

static bool wants_spare(const struct cfs_client *c, const struct cfs_conn_key *key,
			const struct choice *choice)
{
	const unsigned limit = key->kind == CFS_CONN_DATA ? c->sizing.data_conns : META_CONNS;

	return choice->best->users && !choice->opening && choice->count < limit &&
	       cfs_boot_ns() >= c->nodes.pools[key->node].no_spare_until_ns;
}

/* With the pool's lock held. *ret_mux stays NULL if the caller is to try again. */
static int try_get(struct cfs_client *c, const struct cfs_conn_key *key, uint64_t by_ns,
		   struct cfs_mux **ret_mux)
{
	struct cfs_conn_pool *pool = &c->nodes.pools[key->node];
	const struct choice choice = choose(pool, key);
	uint64_t now_ns;

	if (choice.best && !wants_spare(c, key, &choice)) {
		*ret_mux = choice.best;
		return 0;
	}
	now_ns = cfs_boot_ns();
	if (choice.best) {
		(void)add(c, key, true, cfs_min(by_ns, now_ns + SPARE_OPEN_NS), ret_mux);
		return 0;
	}
	if (now_ns >= by_ns)
		return -ETIMEDOUT;
	if (!choice.opening)
		return add(c, key, false, by_ns, ret_mux);
	cfs_cond_wait_ms(&pool->opened, &pool->lock, (by_ns - now_ns) / CFS_NSEC_PER_MSEC + 1);
	return 0;
}

int cfs_conn_pool_get(struct cfs_client *c, const struct cfs_conn_key *key, uint64_t by_ns,
		      struct cfs_mux **ret_mux)
{
	const uint64_t limit_ns = cfs_boot_ns() + CFS_CONN_OPEN_MS * CFS_NSEC_PER_MSEC;
	struct cfs_conn_pool *pool = &c->nodes.pools[key->node];
	struct cfs_mux *m = NULL;
	int rc = 0;

	pthread_mutex_lock(&pool->lock);
	while (!rc && !m)
		rc = try_get(c, key, cfs_min(by_ns, limit_ns), &m);
	if (m) {
		m->users++;
		*ret_mux = m;
	}
	pthread_mutex_unlock(&pool->lock);
	return rc;
}

bool cfs_conn_pool_get_more(struct cfs_mux *m, const struct cfs_conn_key *key)
{
	struct cfs_conn_pool *pool = &m->nc.c->nodes.pools[m->nc.node];
	bool got;

	if (!is_usable(m, key))
		return false;
	pthread_mutex_lock(&pool->lock);
	got = has_credit(m);
	m->users += got;
	pthread_mutex_unlock(&pool->lock);
	return got;
}

void cfs_conn_pool_put(struct cfs_mux *m)
{
	struct cfs_conn_pool *pool = &m->nc.c->nodes.pools[m->nc.node];
	bool last;

	pthread_mutex_lock(&pool->lock);
	m->idle_since_ns = cfs_boot_ns();
	last = !--m->users && is_spent(m);
	if (last)
		cfs_list_del(&m->link);
	pthread_mutex_unlock(&pool->lock);
	if (last)
		destroy(m);
}

void cfs_conn_pool_init(struct cfs_conn_pool *pool)
{
	pthread_mutex_init(&pool->lock, NULL);
	cfs_cond_init(&pool->opened);
	cfs_list_init(&pool->conns);
	cfs_list_init(&pool->opening);
}

void cfs_conn_reaper_init(struct cfs_conn_reaper *reaper)
{
	pthread_mutex_init(&reaper->lock, NULL);
	cfs_cond_init(&reaper->cond);
}
