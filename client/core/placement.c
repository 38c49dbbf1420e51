// SPDX-License-Identifier: MIT
/*
 * placement.c - the client's cluster map: which nodes hold which targets, and names for new objects.
 *
 * The map is immutable once installed, except for its atomic members. Readers hold map_lock for reading.
 */
#include "client/core/placement.h"
#include "client/core/client.h"

#include "base/hash.h"
#include "base/log.h"
#include "placement/map_feed.h"
#include "placement/racks.h"

#include <claudefs/ioctl_layout.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define MAP_MS 10000u
#define MAP_ASK_MS 2000u
#define AVOID_NS (30 * CFS_NSEC_PER_SEC)
#define AWAITED_NS (30 * CFS_NSEC_PER_SEC) /* outlasts a read's attempt at a hung server */

/* the cluster map, and what this client knows about each of its targets */
struct cfs_cmap {
	struct cfs_map *placement;
	uint64_t starts; /* see cfs_client_starts() */
	bool writes_wait; /* see cfs_client_writes_wait() */
	struct route {
		uint32_t node;
		uint64_t rack;
		uint64_t changed_ns; /* when this client learned that the target is up, or down */
		uint64_t avoid_until_ns; /* atomic */
		uint64_t awaited_ns; /* atomic: when a read last found it down */
	} routes[]; /* in the order of placement->targets */
};

static void map_free(struct cfs_cmap *m)
{
	if (!m)
		return;
	cfs_map_put(m->placement);
	free(m);
}

/* NULL: the map is not known, or has no such target */
static struct route *route_of(struct cfs_cmap *m, uint32_t target)
{
	const struct cfs_target *t = m ? cfs_map_target(m->placement, target) : NULL;

	return t ? &m->routes[t - m->placement->targets] : NULL;
}

static bool is_avoided(const struct cfs_cmap *m, const struct cfs_target *t, uint64_t now_ns)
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

uint64_t cfs_client_starts(struct cfs_client *c)
{
	uint64_t starts;

	pthread_rwlock_rdlock(&c->map_lock);
	starts = c->map ? c->map->starts : 0;
	pthread_rwlock_unlock(&c->map_lock);
	return starts;
}

/* Takes @placement. */
static int map_route(struct cfs_client *c, struct cfs_map *placement, struct cfs_cmap **ret_map)
{
	struct cfs_cmap *m;

	m = calloc(1, sizeof(*m) + placement->n_targets * sizeof(m->routes[0]));
	if (!m) {
		cfs_map_put(placement);
		return -ENOMEM;
	}
	m->placement = placement;
	m->writes_wait = cfs_map_writes_wait(placement);
	for (uint32_t i = 0; i < placement->n_targets; i++) {
		const char *rack = placement->nodes[placement->targets[i].node].rack;
		const bool same = i && placement->targets[i].node == placement->targets[i - 1].node;
		const int node = same ? (int)m->routes[i - 1].node :
					cfs_client_node(c, cfs_map_addr(placement, i));

		if (node < 0) {
			map_free(m);
			return node;
		}
		m->routes[i].node = (uint32_t)node;
		m->routes[i].rack = *rack ? cfs_hash64(rack, strlen(rack), 0) : 0;
		m->starts = cfs_hash_u64(m->starts ^ placement->targets[i].incarnation);
	}
	*ret_map = m;
	return 0;
}

/* @old may be NULL. */
static void date_changes(struct cfs_cmap *fresh, const struct cfs_cmap *old)
{
	const uint64_t now_ns = cfs_boot_ns();

	for (uint32_t i = 0; i < fresh->placement->n_targets; i++) {
		const struct cfs_target *t = &fresh->placement->targets[i];
		const struct cfs_target *was = old ? cfs_map_target(old->placement, t->id) : NULL;

		if (was && was->up == t->up)
			fresh->routes[i].changed_ns =
				old->routes[was - old->placement->targets].changed_ns;
		else
			fresh->routes[i].changed_ns = now_ns;
	}
}

static int map_fetch(struct cfs_client *c, cfs_map_call_fn *call, void *arg)
{
	struct cfs_map *known, *placement = NULL;
	struct cfs_cmap *fresh = NULL, *old;
	const char *why = NULL;
	int rc;

	pthread_rwlock_rdlock(&c->map_lock);
	known = cfs_map_get(c->map ? c->map->placement : NULL);
	pthread_rwlock_unlock(&c->map_lock);
	rc = cfs_map_fetch(known, call, arg, &placement, &why);
	cfs_map_put(known);
	if (rc == -EPROTO && why)
		cfs_warn("the server sent a malformed cluster map: %s", why);
	if (!rc)
		rc = map_route(c, placement, &fresh);
	if (rc)
		return rc;
	pthread_rwlock_wrlock(&c->map_lock);
	if (!c->map || c->map->placement->epoch <= fresh->placement->epoch) {
		old = c->map;
		date_changes(fresh, old);
		c->map = fresh;
	} else {
		old = fresh;
	}
	pthread_rwlock_unlock(&c->map_lock);
	map_free(old);
	return 0;
}

static int call_leader(void *mds, const void *request, uint32_t len, void *reply, uint32_t *ret_len)
{
	const struct cfs_mds *m = mds;
	const struct iovec body = { (void *)request, len };
	struct cfs_call call = { .opcode = CFS_OP_MAP,
				 .shard = m->shard,
				 .body = &body,
				 .n_body = 1,
				 .rep = reply,
				 .rep_max = CFS_BODY_MAX,
				 .timeout_ms = MAP_MS };
	const int rc = cfs_call(m->c, &call);

	*ret_len = call.rep_len;
	return rc;
}

int cfs_mds_map_refresh(const struct cfs_mds *m)
{
	return map_fetch(m->c, call_leader, (void *)m);
}

/* Shard 0 has the newest map, but I/O on other shards must not wait for it. */
int cfs_client_map_refresh(struct cfs_client *c)
{
	struct cfs_mds *m = c->mds;

	while (m && !cfs_mds_responsive(m))
		m = cfs_mds_next(m);
	return cfs_mds_map_refresh(m ? m : c->mds);
}

static int call_conn(void *conn, const void *request, uint32_t len, void *reply, uint32_t *ret_len)
{
	const struct iovec body = { (void *)request, len };
	struct cfs_rpc_reply r = { .body = reply, .body_max = CFS_BODY_MAX };
	struct cfs_msg_hdr hdr;
	int rc;

	cfs_hdr_init(&hdr, CFS_OP_MAP);
	hdr.tag = cfs_cpu_to_le64(UINT64_MAX); /* others count up from 1 */
	rc = cfs_rpc_call(conn, &hdr, &body, 1, NULL, 0, &r, -1,
			  cfs_boot_ns() + MAP_ASK_MS * CFS_NSEC_PER_MSEC);
	*ret_len = r.body_len;
	return rc ? rc : (int)cfs_le32_to_cpu(r.hdr.status);
}

int cfs_client_map_ask(struct cfs_client *c, struct cfs_rpc_conn *conn)
{
	return map_fetch(c, call_conn, conn);
}

/* Whether the map has it as a metadata server. map_lock is held. */
static bool may_lead(const struct cfs_client *c, uint32_t node)
{
	for (uint32_t i = 0; c->map && i < c->map->placement->n_targets; i++)
		if (c->map->routes[i].node == node)
			return c->map->placement->nodes[c->map->placement->targets[i].node].metadata;
	return false;
}

uint32_t cfs_client_next_server(struct cfs_client *c, uint32_t failed)
{
	uint32_t n = __atomic_load_n(&c->nodes.n, __ATOMIC_ACQUIRE), next = failed;

	/* not those that have left: who has been mounted for long may know many of them */
	pthread_rwlock_rdlock(&c->map_lock);
	for (uint32_t i = 1; i <= n; i++) {
		next = (failed + i) % n;
		if (next < c->nodes.n_servers || may_lead(c, next))
			break;
	}
	pthread_rwlock_unlock(&c->map_lock);
	return next;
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
		ret_route->rack = route->rack;
		ret_route->up = cfs_map_target(c->map->placement, target)->up;
	}
	pthread_rwlock_unlock(&c->map_lock);
	return route ? 0 : -ENODEV;
}

unsigned cfs_client_serving_nodes(struct cfs_client *c, struct cfs_serving_node *ret, unsigned max)
{
	bool listed[CFS_MAP_NODES_MAX] = { false };
	unsigned count = 0;

	pthread_rwlock_rdlock(&c->map_lock);
	for (uint32_t i = 0; c->map && i < c->map->placement->n_targets && count < max; i++) {
		const struct cfs_target *t = &c->map->placement->targets[i];

		if (!t->up || listed[t->node])
			continue;
		listed[t->node] = true;
		ret[count++] = (struct cfs_serving_node){
			.node = c->map->routes[i].node,
			.target = t->id,
			.metadata = c->map->placement->nodes[t->node].metadata
		};
	}
	pthread_rwlock_unlock(&c->map_lock);
	return count;
}

/* ---- object names ---------------------------------------------------------------------- */
enum pg_state { PG_DOWN, PG_AVOIDED, PG_GOOD };

/* A new map forgets which targets have failed, but a write to a silent node is still abandoned. */
static uint64_t avoided_until_ns(const struct cfs_client *c, const struct route *route)
{
	return cfs_max(__atomic_load_n(&route->avoid_until_ns, __ATOMIC_RELAXED),
		       cfs_node_silent_until_ns(c, route->node));
}

/* @ret_until_ns: when the last of its targets ceases to be avoided */
static enum pg_state pg_state(const struct cfs_client *c, uint32_t pg, uint64_t now_ns,
			      uint64_t *ret_until_ns)
{
	const struct cfs_cmap *m = c->map;
	struct cfs_placement group;

	*ret_until_ns = 0;
	if (cfs_map_access(m->placement, pg) == CFS_GROUP_UNWRITABLE ||
	    !cfs_map_locate(m->placement, pg, &group))
		return PG_DOWN;
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.width; h++)
		if (h->up)
			*ret_until_ns =
				cfs_max(*ret_until_ns, avoided_until_ns(c, &m->routes[h->index]));
	return *ret_until_ns > now_ns ? PG_AVOIDED : PG_GOOD;
}

static struct cfs_oid in_group(const struct cfs_oid *unnamed, uint32_t pg)
{
	return (struct cfs_oid){ .owner = unnamed->owner,
				 .seq = unnamed->seq |
					cfs_cpu_to_le64((uint64_t)pg << CFS_OID_PG_SHIFT) };
}

/*
 * The first good group of a pool from a random one on. Otherwise the writable one that failed
 * longest ago, so that the retries of a write go to different targets, or any.
 */
static enum pg_state choose_pg(const struct cfs_client *c, enum cfs_pool_id pool, uint64_t hash,
			       const struct cfs_oid *unnamed, uint32_t *ret_pg)
{
	const struct cfs_cmap *m = c->map;
	const uint32_t n_pgs = cfs_pool_names(&m->placement->pools[pool]);
	const uint64_t now_ns = cfs_boot_ns();
	enum pg_state best = PG_DOWN;
	uint64_t best_until_ns = 0, until_ns;

	for (uint32_t i = 0; i < n_pgs && best != PG_GOOD; i++) {
		const uint32_t pg = cfs_pg_make(pool, (uint32_t)((hash % n_pgs + i) % n_pgs));
		const struct cfs_oid oid = in_group(unnamed, pg);
		const enum pg_state state =
			pg_state(c, cfs_map_group(m->placement, &oid), now_ns, &until_ns);

		if (state > best || (state == best && until_ns < best_until_ns) || !i) {
			best_until_ns = until_ns;
			best = state;
			*ret_pg = pg;
		}
	}
	return best;
}

bool cfs_client_target_good(struct cfs_client *c, uint32_t target)
{
	uint64_t now_ns = cfs_boot_ns();
	const struct cfs_target *t;
	bool good;

	pthread_rwlock_rdlock(&c->map_lock);
	t = c->map ? cfs_map_target(c->map->placement, target) : NULL;
	good = t && t->up && !is_avoided(c->map, t, now_ns);
	pthread_rwlock_unlock(&c->map_lock);
	return good;
}

bool cfs_client_any_target(struct cfs_client *c, uint64_t hash, uint32_t *ret_target)
{
	const uint64_t now_ns = cfs_boot_ns();
	const struct cfs_map *map;
	bool found = false, good = false;

	pthread_rwlock_rdlock(&c->map_lock);
	map = c->map ? c->map->placement : NULL;
	for (uint32_t i = 0; map && i < map->n_targets && !good; i++) {
		const struct cfs_target *t =
			&map->targets[(hash % map->n_targets + i) % map->n_targets];

		good = t->up && !is_avoided(c->map, t, now_ns);
		if (good || (t->up && !found))
			*ret_target = t->id;
		found |= t->up;
	}
	pthread_rwlock_unlock(&c->map_lock);
	return found;
}

static void avoid_node(struct cfs_cmap *m, uint32_t node, uint64_t until_ns)
{
	for (uint32_t i = 0; i < m->placement->n_targets; i++)
		if (m->routes[i].node == node)
			__atomic_store_n(&m->routes[i].avoid_until_ns, until_ns, __ATOMIC_RELAXED);
}

void cfs_client_avoid_target(struct cfs_client *c, uint32_t target)
{
	uint64_t until_ns = cfs_boot_ns() + AVOID_NS;
	struct route *route;

	pthread_rwlock_rdlock(&c->map_lock);
	route = route_of(c->map, target);
	if (route &&
	    __atomic_load_n(&c->nodes.liveness[route->node].has_faulty_path, __ATOMIC_RELAXED))
		avoid_node(c->map, route->node, until_ns); /* its targets share that path */
	else if (route)
		__atomic_store_n(&route->avoid_until_ns, until_ns, __ATOMIC_RELAXED);
	pthread_rwlock_unlock(&c->map_lock);
}

void cfs_client_readmit_node(struct cfs_client *c, uint32_t node)
{
	pthread_rwlock_rdlock(&c->map_lock);
	if (c->map)
		avoid_node(c->map, node, 0);
	pthread_rwlock_unlock(&c->map_lock);
}

bool cfs_client_new_oid_in(struct cfs_client *c, uint64_t ino, enum cfs_pool_id pool,
			   struct cfs_oid *ret_oid)
{
	const uint64_t seq = __atomic_add_fetch(c->oid_seq, 1, __ATOMIC_RELAXED);
	const uint64_t session = cfs_client_session(c, ino);
	const struct cfs_oid unnamed = { cfs_cpu_to_le64(session), cfs_cpu_to_le64(seq) };
	enum pg_state state = PG_DOWN;
	uint32_t pg = 0;

	CFS_ASSERT(seq < 1ull << CFS_OID_FRAGMENT_SHIFT);
	pthread_rwlock_rdlock(&c->map_lock);
	if (c->map)
		state = choose_pg(c, pool, cfs_hash_u64(seq ^ cfs_hash_u64(session)), &unnamed,
				  &pg);
	pthread_rwlock_unlock(&c->map_lock);
	*ret_oid = in_group(&unnamed, pg);
	return state != PG_DOWN;
}

/* If no group is writable, the write fails and comes again. */
struct cfs_oid cfs_client_new_oid(struct cfs_client *c, uint64_t ino)
{
	struct cfs_oid oid;

	(void)cfs_client_new_oid_in(c, ino, CFS_POOL_REPLICATED, &oid);
	return oid;
}

static bool locate(struct cfs_client *c, const struct cfs_oid *oid, struct cfs_location *ret)
{
	bool found;

	pthread_rwlock_rdlock(&c->map_lock);
	found = c->map && cfs_map_locate(c->map->placement, cfs_map_group(c->map->placement, oid),
					 &ret->group);
	if (found)
		ret->access =
			cfs_map_access(c->map->placement, cfs_map_group(c->map->placement, oid));
	pthread_rwlock_unlock(&c->map_lock);
	return found;
}

bool cfs_client_locate(struct cfs_client *c, const struct cfs_oid *oid, struct cfs_location *ret)
{
	return locate(c, oid, ret) || (!cfs_client_map_refresh(c) && locate(c, oid, ret));
}

enum cfs_absence cfs_client_absence(struct cfs_client *c, const struct cfs_oid *oid,
				    uint64_t tried_ns)
{
	bool found, ongoing = false, ended = false;
	struct cfs_placement group;

	pthread_rwlock_rdlock(&c->map_lock);
	found = c->map &&
		cfs_map_locate(c->map->placement, cfs_map_group(c->map->placement, oid), &group);
	for (uint32_t i = 0; found && i < group.n_holders; i++) {
		const struct cfs_target *t = &c->map->placement->targets[group.holders[i].index];
		struct route *route = &c->map->routes[group.holders[i].index];

		ended |= t->up && route->changed_ns > tried_ns;
		ongoing |= cfs_target_is_awaited(t);
		if (cfs_target_is_awaited(t))
			__atomic_store_n(&route->awaited_ns, cfs_boot_ns(), __ATOMIC_RELAXED);
	}
	pthread_rwlock_unlock(&c->map_lock);
	if (ended)
		return CFS_ABSENCE_ENDED;
	return ongoing ? CFS_ABSENCE_ONGOING : CFS_ABSENCE_NONE;
}

bool cfs_client_writes_wait(struct cfs_client *c)
{
	bool wait;

	pthread_rwlock_rdlock(&c->map_lock);
	wait = c->map && c->map->writes_wait;
	pthread_rwlock_unlock(&c->map_lock);
	return wait;
}

static bool is_awaited(const struct cfs_cmap *m, uint32_t index)
{
	const uint64_t awaited_ns = __atomic_load_n(&m->routes[index].awaited_ns, __ATOMIC_RELAXED);

	return cfs_target_is_awaited(&m->placement->targets[index]) &&
	       (m->writes_wait || (awaited_ns && cfs_boot_ns() < awaited_ns + AWAITED_NS));
}

unsigned cfs_client_awaited_targets(struct cfs_client *c, struct cfs_awaited_target *ret,
				    unsigned max)
{
	unsigned count = 0;

	pthread_rwlock_rdlock(&c->map_lock);
	for (uint32_t i = 0; c->map && i < c->map->placement->n_targets; i++) {
		if (!is_awaited(c->map, i))
			continue;
		if (count < max)
			ret[count] = (struct cfs_awaited_target){ c->map->placement->targets[i].id,
								  c->map->routes[i].node };
		count++;
	}
	pthread_rwlock_unlock(&c->map_lock);
	return count;
}

void cfs_client_need_pool(struct cfs_client *c, enum cfs_pool_id pool)
{
	bool known;

	if (pool == CFS_POOL_REPLICATED)
		return;
	pthread_rwlock_rdlock(&c->map_lock);
	known = c->map && c->map->placement->pools[pool].n_pgs;
	pthread_rwlock_unlock(&c->map_lock);
	if (!known)
		(void)cfs_client_map_refresh(c);
}

bool cfs_client_pool_possible(struct cfs_client *c, enum cfs_pool_id pool)
{
	bool possible;

	(void)cfs_client_map_refresh(c);
	pthread_rwlock_rdlock(&c->map_lock);
	possible = c->map && cfs_map_pool_possible(c->map->placement, pool);
	pthread_rwlock_unlock(&c->map_lock);
	return possible;
}

static void describe_layouts(const struct cfs_map *map, struct cfs_ioc_layouts *ret)
{
	struct cfs_racks racks;

	_Static_assert(CFS_IOC_LAYOUTS == CFS_POOLS, "each pool has an entry");
	cfs_racks_find(map, &racks);
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		const struct cfs_code code = cfs_pool_code(id);
		const uint32_t spare =
			id == CFS_POOL_REPLICATED ? cfs_map_replicas(map) - 1 : code.parity;

		ret->of[id] = (struct cfs_ioc_layout){
			.possible = cfs_map_pool_possible(map, id),
			.has_racks = racks.named,
			.nodes = (uint8_t)spare,
			.racks = (uint8_t)(spare / cfs_racks_limit(map, &racks, code.data + spare)),
		};
	}
}

void cfs_client_layouts(struct cfs_client *c, struct cfs_ioc_layouts *ret)
{
	*ret = (struct cfs_ioc_layouts){ 0 };
	(void)cfs_client_map_refresh(c);
	pthread_rwlock_rdlock(&c->map_lock);
	if (c->map)
		describe_layouts(c->map->placement, ret);
	pthread_rwlock_unlock(&c->map_lock);
}

uint32_t cfs_client_metadata_servers(struct cfs_client *c, uint64_t ino)
{
	const struct cfs_mds *m = cfs_mds_of(c, ino);
	uint32_t servers = 0;

	pthread_rwlock_rdlock(&c->map_lock);
	for (uint32_t i = 0; c->map && i < c->map->placement->n_nodes; i++)
		servers += c->map->placement->nodes[i].metadata;
	pthread_rwlock_unlock(&c->map_lock);
	pthread_mutex_lock(&c->nodes.lock);
	if (m->shard && m->n_members)
		servers = cfs_min(servers, m->n_members);
	pthread_mutex_unlock(&c->nodes.lock);
	return servers;
}

unsigned cfs_client_pg_targets(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets,
			       unsigned max)
{
	struct cfs_location at;
	unsigned n = 0;

	if (!cfs_client_locate(c, oid, &at))
		return 0;
	for (uint32_t slot = 0; slot < at.group.width && n < max; slot++)
		if (cfs_location_writes(&at, slot))
			targets[n++] = at.group.holders[slot].target;
	return n;
}

unsigned cfs_client_copies(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets,
			   unsigned max)
{
	struct cfs_location at;
	unsigned n = 0;

	if (!cfs_client_locate(c, oid, &at))
		return 0;
	for (uint32_t i = 0; i < at.group.n_holders && n < max; i++)
		if (i < at.group.width || at.group.holders[i].up)
			targets[n++] = at.group.holders[i].target;
	return n;
}
