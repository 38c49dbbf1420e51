// SPDX-License-Identifier: MIT
/* client.c - see client.h: what all parts of a mount note and mark, and the servers that are known */
#include "client/core/client.h"
#include "client/core/persist.h"

#include "base/cond.h"
#include "base/hash.h"
#include "base/limit.h"
#include "base/log.h"
#include "client/core/usage/accounts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static int init_shards(struct cfs_client *c)
{
	int rc = 0;

	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		struct cfs_mds *m = &c->mds[shard];

		m->c = c;
		m->shard = m->slots.shard = shard;
		m->state = shard ? CFS_SESS_UNUSED : CFS_SESS_OPENING;
		m->lease_ms = shard ? 0 : c->lease_ms;
		cfs_slots_init(&m->slots);
		if (!rc)
			rc = cfs_jobs_create(c, &m->jobs);
		if (!rc)
			rc = cfs_jobs_create(c, &m->data_recalls);
	}
	return rc;
}

int cfs_client_new(const struct cfs_client_opts *o, struct cfs_bpf_gate *gate, struct cfs_client **ret_c)
{
	struct cfs_client *c = calloc(1, sizeof(*c));

	if (!c)
		return -ENOMEM;
	if (cfs_threads_init(c)) {
		free(c);
		return -EAGAIN;
	}
	c->o = *o;
	snprintf(c->name, sizeof(c->name), "%s", o->name ? o->name : "client");
	pthread_mutex_init(&c->nodes.lock, NULL);
	c->sizing = o->guest ? cfs_sizing_guest(cfs_resources_here()) : cfs_sizing_here();
	cfs_conn_reaper_init(&c->nodes.reaper);
	cfs_link_table_init(&c->nodes.links);
	pthread_mutex_init(&c->lock, NULL);
	pthread_mutex_init(&c->breaks_lock, NULL);
	pthread_mutex_init(&c->threads.places_lock, NULL);
	pthread_cond_init(&c->threads.places_left, NULL);
	pthread_rwlock_init(&c->map_lock, NULL);
	cfs_cond_init(&c->cond);
	c->oid_seq = &c->oid_seq_own;
	for (unsigned i = 0; i < o->n_servers; i++)
		cfs_client_node(c, o->servers[i]);
	c->nodes.n_servers = c->nodes.n;
	CFS_ASSERT(c->nodes.n_servers > 0);
	c->lease_ms = 10000;
	c->gate = gate;
	c->accounts = cfs_accounts_new(o->job);
	if (init_shards(c) || !c->accounts ||
	    cfs_dcache_create(o->cache_entries, &c->breaks, &c->dcache)) {
		cfs_client_free(c);
		return -ENOMEM;
	}
	cfs_dcache_gate(c->dcache, gate);
	*ret_c = c;
	return 0;
}

void cfs_client_free(struct cfs_client *c)
{
	for (struct cfs_mds *m = c->mds; m < c->mds + CFS_SHARDS_MAX; m++) {
		cfs_jobs_destroy(m->data_recalls);
		cfs_jobs_destroy(m->jobs);
		cfs_slots_destroy(&m->slots);
	}
	cfs_thread_drop(c);
	cfs_conn_pools_close(c);
	CFS_ASSERT(cfs_list_empty(&c->threads.all));
	cfs_dcache_destroy(c->dcache);
	cfs_accounts_free(c->accounts);
	cfs_client_map_free(c);
	pthread_key_delete(c->threads.key);
	pthread_cond_destroy(&c->cond);
	pthread_cond_destroy(&c->threads.places_left);
	pthread_rwlock_destroy(&c->map_lock);
	cfs_link_table_destroy(&c->nodes.links);
	free(c);
}

/* ---- notes ------------------------------------------------------------------------------------ */
uint64_t cfs_client_note(struct cfs_client *c, uint32_t flags, uint64_t dir, uint64_t ino, const char *name, size_t len)
{
	uint64_t gen;

	pthread_mutex_lock(&c->breaks_lock);
	gen = cfs_breaks_note(&c->breaks, flags, dir, ino, name, len);
	pthread_mutex_unlock(&c->breaks_lock);
	return gen;
}

bool cfs_client_note_attr(struct cfs_client *c, uint64_t *since, uint64_t ino, uint64_t governor)
{
	bool touched;

	pthread_mutex_lock(&c->breaks_lock);
	touched = cfs_breaks_attr(&c->breaks, *since, ino, governor);
	*since = cfs_breaks_note(&c->breaks, CFS_BRK_ATTR, 0, ino, NULL, 0);
	pthread_mutex_unlock(&c->breaks_lock);
	return !touched;
}

bool cfs_client_note_name(struct cfs_client *c, uint64_t *since, uint64_t dir, const char *name,
			  size_t len)
{
	bool touched;

	pthread_mutex_lock(&c->breaks_lock);
	touched = cfs_breaks_name(&c->breaks, *since, dir, name, len);
	*since = cfs_breaks_note(&c->breaks, CFS_BRK_NAME, dir, 0, name, len);
	pthread_mutex_unlock(&c->breaks_lock);
	return !touched;
}

void cfs_client_changed(struct cfs_client *c, uint64_t ino)
{
	cfs_client_note(c, CFS_BRK_ATTR | CFS_BRK_DATA, 0, ino, NULL, 0);
	cfs_dcache_drop_attr(c->dcache, ino);
}

uint64_t cfs_client_features(struct cfs_client *c)
{
	uint64_t unwanted = (c->o.no_through ? CFS_FEAT_THROUGH : 0) | (c->o.no_locklease ? CFS_FEAT_LOCK_LEASE : 0);

	/*
	 * an append whose place the server chooses could not be recognised when the next process is sent it again; and locks have to be where
	 * they outlive this one
	 */
	if (c->persist)
		unwanted |= CFS_FEAT_THROUGH | CFS_FEAT_LOCK_LEASE;
	return __atomic_load_n(&c->features, __ATOMIC_RELAXED) & ~unwanted;
}

uint64_t cfs_client_break_gen(struct cfs_client *c)
{
	return cfs_breaks_gen(&c->breaks);
}

bool cfs_client_broken_since(struct cfs_client *c, uint64_t ino, uint64_t break_gen)
{
	return cfs_breaks_data(&c->breaks, break_gen, ino);
}

bool cfs_client_was_cut_off(struct cfs_client *c, uint64_t ino, uint64_t since_ns)
{
	const struct cfs_mds *m = cfs_mds_of(c, ino);

	return !cfs_client_stopping(c) &&
	       (!cfs_mds_responsive(m) || __atomic_load_n(&m->connected_ns, __ATOMIC_RELAXED) > since_ns);
}

bool cfs_client_live(struct cfs_client *c, uint64_t ino)
{
	return cfs_mds_live(cfs_mds_of(c, ino));
}

uint64_t cfs_client_session(struct cfs_client *c, uint64_t ino)
{
	return cfs_mds_session(cfs_mds_of(c, ino));
}

uint64_t cfs_client_heard_ns(struct cfs_client *c)
{
	if (cfs_stall_any(c))
		return 0;
	for (struct cfs_mds *m = c->mds; m && cfs_client_sharded(c); m = cfs_mds_next(m))
		if (cfs_mds_state(m) != CFS_SESS_UNUSED && !cfs_mds_responsive(m))
			return 0;
	return __atomic_load_n(&c->heard_ns, __ATOMIC_RELAXED);
}

/* A counter holds the running mutations in its low half, and the completed ones in its high half. */
CFS_LIMIT(HINTS_USED, CFS_HINTS, 1);
#define BUSY_COMPLETED (1u << 16)

static uint32_t *busy_counter(struct cfs_client *c, uint64_t dir)
{
	return &c->gate->busy[cfs_bpf_hash(dir) % CFS_BPF_BUSY];
}

void cfs_busy_begin(struct cfs_client *c, uint64_t dir)
{
	__atomic_add_fetch(busy_counter(c, dir), 1, __ATOMIC_SEQ_CST);
}

bool cfs_busy_try(struct cfs_client *c, uint64_t dir)
{
	uint32_t *counter = busy_counter(c, dir);
	uint32_t seen = __atomic_load_n(counter, __ATOMIC_SEQ_CST);

	while (!(seen % BUSY_COMPLETED))
		if (__atomic_compare_exchange_n(counter, &seen, seen + 1, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
			return true;
	return false;
}

bool cfs_busy_shared(uint64_t a, uint64_t b)
{
	return cfs_bpf_hash(a) % CFS_BPF_BUSY == cfs_bpf_hash(b) % CFS_BPF_BUSY;
}

void cfs_busy_end(struct cfs_client *c, uint64_t dir)
{
	CFS_ASSERT(__atomic_fetch_sub(busy_counter(c, dir), 1, __ATOMIC_SEQ_CST) > 0);
}

void cfs_busy_end_later(struct cfs_client *c, uint64_t dir)
{
	struct cfs_thread *t = cfs_thread_self(c);

	if (t->n_busy == CFS_BUSY_LATER)	/* repeated attempts: all but the last were refused */
		cfs_busy_end_now(t);
	t->busy[t->n_busy++] = dir;
}

void cfs_busy_completed(struct cfs_thread *t)
{
	while (t->n_completed < t->n_busy)
		__atomic_add_fetch(busy_counter(t->c, t->busy[t->n_completed++]), BUSY_COMPLETED - 1, __ATOMIC_SEQ_CST);
}

void cfs_busy_end_now(struct cfs_thread *t)
{
	while (t->n_busy > t->n_completed)
		cfs_busy_end(t->c, t->busy[--t->n_busy]);
	for (t->n_completed = 0; t->n_busy;)
		__atomic_sub_fetch(busy_counter(t->c, t->busy[--t->n_busy]), BUSY_COMPLETED, __ATOMIC_SEQ_CST);
}

static uint64_t hint_key(uint64_t dir, const char *name, size_t len)
{
	return cfs_hash64(name, len, cfs_hash_u64(dir));
}

void cfs_hint_put(struct cfs_client *c, uint64_t dir, const char *name, size_t len, uint64_t ino)
{
	uint64_t key = hint_key(dir, name, len);

	__atomic_store_n(&c->hints[key % HINTS_USED].ino, ino, __ATOMIC_RELAXED);
	__atomic_store_n(&c->hints[key % HINTS_USED].key, key, __ATOMIC_RELAXED);
}

uint64_t cfs_hint_get(struct cfs_client *c, uint64_t dir, const char *name, size_t len)
{
	uint64_t key = hint_key(dir, name, len);

	if (__atomic_load_n(&c->hints[key % HINTS_USED].key, __ATOMIC_RELAXED) != key)
		return 0;
	return __atomic_load_n(&c->hints[key % HINTS_USED].ino, __ATOMIC_RELAXED);
}

static uint32_t *victim_counter(struct cfs_client *c, uint64_t ino)
{
	return &cfs_mds_of(c, ino)->victims[cfs_hash_u64(ino) % CFS_VICTIM_COUNTERS];
}

void cfs_victim_begin(struct cfs_client *c, uint64_t ino)
{
	__atomic_add_fetch(victim_counter(c, ino), 1, __ATOMIC_SEQ_CST);
}

void cfs_victim_end(struct cfs_client *c, uint64_t ino)
{
	CFS_ASSERT(__atomic_fetch_sub(victim_counter(c, ino), 1, __ATOMIC_SEQ_CST) > 0);
}

int cfs_victim_wait(struct cfs_client *c, uint64_t ino)
{
	const uint32_t *counter = victim_counter(c, ino);
	uint64_t start = 0;

	while (__atomic_load_n(counter, __ATOMIC_SEQ_CST) &&
	       !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE)) {
		start = start ? start : cfs_boot_ns();
		nanosleep(&(struct timespec){ .tv_nsec = 100000 }, NULL);
		if (cfs_call_interrupted(c, (cfs_boot_ns() - start) / CFS_NSEC_PER_MSEC))
			return -EINTR;
	}
	return 0;
}

bool cfs_busy(struct cfs_client *c, uint64_t dir)
{
	return __atomic_load_n(busy_counter(c, dir), __ATOMIC_SEQ_CST) > 0;
}

/* ---- nodes -------------------------------------------------------------------------------------- */
int cfs_client_node(struct cfs_client *c, const char *addr)
{
	int found = -ENOSPC;

	pthread_mutex_lock(&c->nodes.lock);
	for (uint32_t i = 0; i < c->nodes.n && found < 0; i++)
		if (!strcmp(c->nodes.addr[i], addr))
			found = (int)i;
	if (found < 0 && c->nodes.n < CFS_NODES_MAX) {
		found = (int)c->nodes.n;
		cfs_conn_pool_init(&c->nodes.pools[found]);
		snprintf(c->nodes.addr[found], sizeof(c->nodes.addr[found]), "%s", addr);
		__atomic_store_n(&c->nodes.n, c->nodes.n + 1, __ATOMIC_RELEASE);
	}
	pthread_mutex_unlock(&c->nodes.lock);
	return found;
}

const struct cfs_link_opts *cfs_client_link(struct cfs_client *c)
{
	char why[CFS_CREDS_WHY_MAX];

	if (c->o.link.creds && cfs_creds_reload(c->o.link.creds, why) < 0)
		cfs_warn("going on with the old credentials: %s", why);
	return &c->o.link;
}

uint32_t cfs_client_entry_max_ms(const struct cfs_client *c)
{
	uint64_t short_ns = __atomic_load_n(&c->short_entries_ns, __ATOMIC_SEQ_CST);
	uint32_t max_ms = cfs_persist_entry_max_ms(c);

	if (short_ns && cfs_boot_ns() < short_ns && (!max_ms || max_ms > CFS_SHORT_ENTRY_MS))
		return CFS_SHORT_ENTRY_MS;
	return max_ms;
}

struct cfs_data_ctx **cfs_client_data(struct cfs_client *c)
{
	return &c->data;
}
