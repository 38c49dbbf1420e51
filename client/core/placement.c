// SPDX-License-Identifier: MIT
/*
 * placement.c - the client's cluster map: which nodes hold which targets, and names for new objects.
 *
 * The map is immutable once installed, except for avoid_until_ns. Readers hold map_lock for reading.
 */
#include "client/core/client.h"

#include "base/hash.h"
#include "base/log.h"
#include "placement/map.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define MAP_MS 10000u
#define MAP_ASK_MS 2000u
#define AVOID_NS (30 * CFS_NSEC_PER_SEC)

/* the cluster map, and what this client knows about each of its targets */
struct cfs_cmap {
	struct cfs_map *placement;
	struct route {
		uint32_t node;
		uint64_t avoid_until_ns; /* atomic */
	} routes[]; /* in the order of placement->targets */
};

static void map_free(struct cfs_cmap *m)
{
	if (!m)
		return;
	cfs_map_free(m->placement);
	free(m);
}

/* NULL: the map is not known, or has no such target */
static struct route *route_of(struct cfs_cmap *m, uint32_t target)
{
	const struct cfs_map_target *t = m ? cfs_map_target(m->placement, target) : NULL;

	return t ? &m->routes[t - m->placement->targets] : NULL;
}

static bool is_avoided(const struct cfs_cmap *m, const struct cfs_map_target *t, uint64_t now_ns)
{
	return __atomic_load_n(&m->routes[t - m->placement->targets].avoid_until_ns,
			       __ATOMIC_RELAXED) > now_ns;
}

void cfs_client_map_free(struct cfs_client *c)
{
	map_free(c->map);
	c->map = NULL;
}

uint64_t cfs_client_map_epoch(struct cfs_client *c)
{
	uint64_t epoch;

	pthread_rwlock_rdlock(&c->map_lock);
	epoch = c->map ? c->map->placement->epoch : 0;
	pthread_rwlock_unlock(&c->map_lock);
	return epoch;
}

static int map_decode(struct cfs_client *c, const void *body, uint32_t len,
		      struct cfs_cmap **ret_map)
{
	struct cfs_map *placement;
	struct cfs_cmap *m;
	const char *why;
	int rc = cfs_map_decode(body, len, &placement, &why);

	if (rc == -EPROTO)
		cfs_warn("the server sent a malformed cluster map: %s", why);
	if (rc)
		return rc;
	m = calloc(1, sizeof(*m) + placement->n_targets * sizeof(m->routes[0]));
	if (!m) {
		cfs_map_free(placement);
		return -ENOMEM;
	}
	m->placement = placement;
	for (uint32_t i = 0; i < placement->n_targets; i++) {
		int node = cfs_client_node(c, placement->targets[i].addr);

		if (node < 0) {
			map_free(m);
			return node;
		}
		m->routes[i].node = (uint32_t)node;
	}
	*ret_map = m;
	return 0;
}

static int map_take(struct cfs_client *c, const void *body, uint32_t len)
{
	struct cfs_cmap *fresh = NULL, *old;
	int rc = map_decode(c, body, len, &fresh);

	if (rc)
		return rc;
	pthread_rwlock_wrlock(&c->map_lock);
	if (!c->map || c->map->placement->epoch <= fresh->placement->epoch) {
		old = c->map;
		c->map = fresh;
	} else {
		old = fresh;
	}
	pthread_rwlock_unlock(&c->map_lock);
	map_free(old);
	return 0;
}

int cfs_client_map_refresh(struct cfs_client *c)
{
	struct cfs_call call = { .opcode = CFS_OP_MAP,
				 .rep_max = CFS_BODY_MAX,
				 .timeout_ms = MAP_MS };
	int rc;

	call.rep = malloc(CFS_BODY_MAX);
	if (!call.rep)
		return -ENOMEM;
	rc = cfs_call(c, &call);
	if (!rc)
		rc = map_take(c, call.rep, call.rep_len);
	free(call.rep);
	return rc;
}

int cfs_client_map_ask(struct cfs_client *c, struct cfs_rpc_conn *conn)
{
	struct cfs_rpc_reply r = { .body_max = CFS_BODY_MAX };
	struct cfs_msg_hdr hdr;
	int rc;

	r.body = malloc(CFS_BODY_MAX);
	if (!r.body)
		return -ENOMEM;
	cfs_hdr_init(&hdr, CFS_OP_MAP);
	hdr.tag = cfs_cpu_to_le64(UINT64_MAX); /* others count up from 1 */
	rc = cfs_rpc_call(conn, &hdr, NULL, 0, NULL, 0, &r, -1,
			  cfs_boot_ns() + MAP_ASK_MS * CFS_NSEC_PER_MSEC);
	if (!rc)
		rc = (int)cfs_le32_to_cpu(r.hdr.status);
	if (!rc)
		rc = map_take(c, r.body, r.body_len);
	free(r.body);
	return rc;
}

/* does it have targets? map_lock is held */
static bool in_map(const struct cfs_client *c, uint32_t node)
{
	for (uint32_t i = 0; c->map && i < c->map->placement->n_targets; i++)
		if (c->map->routes[i].node == node)
			return true;
	return false;
}

void cfs_client_next_leader(struct cfs_client *c, uint32_t failed)
{
	uint32_t n = __atomic_load_n(&c->nodes.n, __ATOMIC_ACQUIRE), next = failed;

	/* not those that have left: who has been mounted for long may know many of them */
	pthread_rwlock_rdlock(&c->map_lock);
	for (uint32_t i = 1; i <= n; i++) {
		next = (failed + i) % n;
		if (next < c->nodes.n_servers || in_map(c, next))
			break;
	}
	pthread_rwlock_unlock(&c->map_lock);
	__atomic_compare_exchange_n(&c->nodes.leader, &failed, next, false, __ATOMIC_SEQ_CST,
				    __ATOMIC_SEQ_CST);
}

int cfs_client_route(struct cfs_client *c, uint32_t target, struct cfs_route *ret_route)
{
	const struct route *route;

	pthread_rwlock_rdlock(&c->map_lock);
	route = route_of(c->map, target);
	*ret_route = (struct cfs_route){ 0 };
	if (c->map) {
		ret_route->epoch = c->map->placement->epoch;
		ret_route->has_peers = c->map->placement->n_targets > 1;
	}
	if (route) {
		ret_route->node = route->node;
		ret_route->up = cfs_map_is_up(cfs_map_target(c->map->placement, target));
	}
	pthread_rwlock_unlock(&c->map_lock);
	return route ? 0 : -ENODEV;
}

/* ---- object names ---------------------------------------------------------------------- */
enum pg_state { PG_DOWN, PG_AVOIDED, PG_GOOD };

static enum pg_state pg_state(const struct cfs_cmap *m, uint32_t pg, uint64_t now_ns)
{
	const struct cfs_map *map = m->placement;
	enum pg_state state = PG_GOOD;

	for (uint32_t r = 0; r < map->replicas; r++) {
		const struct cfs_map_target *t =
			cfs_map_target(map, map->pgs[pg * map->replicas + r]);

		if (!cfs_map_is_up(t))
			return PG_DOWN;
		if (is_avoided(m, t, now_ns))
			state = PG_AVOIDED;
	}
	return state;
}

/* from `first` on, the next good one; else one that is up; when there is none, the caller finds out and comes again */
static uint32_t choose_pg(const struct cfs_cmap *m, uint32_t first)
{
	uint64_t now_ns = cfs_boot_ns();
	enum pg_state best = PG_DOWN;
	uint32_t ret = first;

	for (uint32_t i = 0; i < m->placement->n_pgs && best != PG_GOOD; i++) {
		uint32_t pg = (first + i) % m->placement->n_pgs;
		enum pg_state state = pg_state(m, pg, now_ns);

		if (state > best) {
			best = state;
			ret = pg;
		}
	}
	return ret;
}

bool cfs_client_target_good(struct cfs_client *c, uint32_t target)
{
	uint64_t now_ns = cfs_boot_ns();
	const struct cfs_map_target *t;
	bool good;

	pthread_rwlock_rdlock(&c->map_lock);
	t = c->map ? cfs_map_target(c->map->placement, target) : NULL;
	good = t && cfs_map_is_up(t) && !cfs_map_is_leaving(t) && !is_avoided(c->map, t, now_ns);
	pthread_rwlock_unlock(&c->map_lock);
	return good;
}

void cfs_client_avoid_target(struct cfs_client *c, uint32_t target)
{
	uint64_t until_ns = cfs_boot_ns() + AVOID_NS;
	struct route *route;

	pthread_rwlock_rdlock(&c->map_lock);
	route = route_of(c->map, target);
	if (route)
		__atomic_store_n(&route->avoid_until_ns, until_ns, __ATOMIC_RELAXED);
	pthread_rwlock_unlock(&c->map_lock);
}

struct cfs_oid cfs_client_new_oid(struct cfs_client *c)
{
	uint64_t seq = __atomic_add_fetch(c->oid_seq, 1, __ATOMIC_RELAXED);
	uint64_t session = cfs_client_session(c);
	uint32_t pg = 0;

	CFS_ASSERT(seq < 1ull << CFS_OID_PG_SHIFT);
	pthread_rwlock_rdlock(&c->map_lock);
	if (c->map)
		pg = choose_pg(c->map, (uint32_t)(cfs_hash_u64(seq ^ cfs_hash_u64(session)) %
						  c->map->placement->n_pgs));
	pthread_rwlock_unlock(&c->map_lock);
	return (struct cfs_oid){ .owner = cfs_cpu_to_le64(session),
				 .seq = cfs_cpu_to_le64(seq | (uint64_t)pg << CFS_OID_PG_SHIFT) };
}

static unsigned pg_targets(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets,
			   unsigned max)
{
	const uint32_t *group;
	unsigned n = 0;

	pthread_rwlock_rdlock(&c->map_lock);
	group = c->map ? cfs_map_pg(c->map->placement, oid) : NULL;
	for (; group && n < c->map->placement->replicas && n < max; n++)
		targets[n] = group[n];
	pthread_rwlock_unlock(&c->map_lock);
	return n;
}

unsigned cfs_client_pg_targets(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets,
			       unsigned max)
{
	unsigned n = pg_targets(c, oid, targets, max);

	if (!n && !cfs_client_map_refresh(c))
		n = pg_targets(c, oid, targets, max);
	return n;
}

unsigned cfs_client_copies(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets,
			   unsigned max)
{
	unsigned n = cfs_client_pg_targets(c, oid, targets, max);

	pthread_rwlock_rdlock(&c->map_lock);
	for (uint32_t i = 0; c->map && i < c->map->placement->n_targets && n < max; i++) {
		const struct cfs_map_target *t = &c->map->placement->targets[i];

		if (cfs_map_is_leaving(t) && cfs_map_is_up(t))
			targets[n++] = cfs_le32_to_cpu(t->id);
	}
	pthread_rwlock_unlock(&c->map_lock);
	return n;
}
