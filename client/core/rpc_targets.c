// SPDX-License-Identifier: MIT
/*
 * rpc_targets.c - requests to the nodes that hold targets, the cluster map that says which those are, names for
 * new objects. The map is immutable once installed, but for avoid_until_ns; readers hold map_lock for reading while they look.
 */
#include "client/core/client.h"
#include "client/core/interrupt.h"

#include "base/hash.h"
#include "base/log.h"
#include "placement/map.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define MAP_MS		10000u
#define MAP_ASK_MS	2000u
#define TARGET_PATIENCE_MS 3000u	/* for a target of several: another one may have the same bytes */
#define AVOID_NS	(30 * CFS_NSEC_PER_SEC)

/* the cluster map, and what this client knows about each of its targets */
struct cfs_cmap {
	struct cfs_map *placement;
	struct route {
		uint32_t node;
		uint64_t avoid_until_ns;	/* atomic */
	} routes[];				/* in the order of placement->targets */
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
	return __atomic_load_n(&m->routes[t - m->placement->targets].avoid_until_ns, __ATOMIC_RELAXED) > now_ns;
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

static int map_decode(struct cfs_client *c, const void *body, uint32_t len, struct cfs_cmap **ret_map)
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
	struct cfs_call call = { .opcode = CFS_OP_MAP, .rep_max = CFS_BODY_MAX, .timeout_ms = MAP_MS };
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
	rc = cfs_rpc_call(conn, &hdr, NULL, 0, NULL, 0, &r, -1, cfs_boot_ns() + MAP_ASK_MS * CFS_NSEC_PER_MSEC);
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
	__atomic_compare_exchange_n(&c->nodes.leader, &failed, next, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
}

/* the node of a target; -ENODEV. ret_patience_ms: how long to insist, 0: as the mount's options say */
static int target_node(struct cfs_client *c, uint32_t target, uint32_t *ret_patience_ms)
{
	const struct route *route;
	int node;

	pthread_rwlock_rdlock(&c->map_lock);
	route = route_of(c->map, target);
	node = route ? (int)route->node : -ENODEV;
	if (c->map)
		*ret_patience_ms = c->map->placement->n_targets > 1 ? TARGET_PATIENCE_MS : 0;
	pthread_rwlock_unlock(&c->map_lock);
	return node;
}

/* ---- object names ---------------------------------------------------------------------- */
enum pg_state { PG_DOWN, PG_AVOIDED, PG_GOOD };

static enum pg_state pg_state(const struct cfs_cmap *m, uint32_t pg, uint64_t now_ns)
{
	const struct cfs_map *map = m->placement;
	enum pg_state state = PG_GOOD;

	for (uint32_t r = 0; r < map->replicas; r++) {
		const struct cfs_map_target *t = cfs_map_target(map, map->pgs[pg * map->replicas + r]);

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
		pg = choose_pg(c->map, (uint32_t)(cfs_hash_u64(seq ^ cfs_hash_u64(session)) % c->map->placement->n_pgs));
	pthread_rwlock_unlock(&c->map_lock);
	return (struct cfs_oid){ .owner = cfs_cpu_to_le64(session),
				 .seq = cfs_cpu_to_le64(seq | (uint64_t)pg << CFS_OID_PG_SHIFT) };
}

static unsigned pg_targets(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets, unsigned max)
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

unsigned cfs_client_pg_targets(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets, unsigned max)
{
	unsigned n = pg_targets(c, oid, targets, max);

	if (!n && !cfs_client_map_refresh(c))
		n = pg_targets(c, oid, targets, max);
	return n;
}

unsigned cfs_client_copies(struct cfs_client *c, const struct cfs_oid *oid, uint32_t *targets, unsigned max)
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

/* ---- requests ----------------------------------------------------------------------------- */
static void pick_flight(struct cfs_rpc_reply *r)
{
	struct cfs_flight *f = r->user;
	uint64_t tag = cfs_le64_to_cpu(r->hdr.tag);

	r->drop = true;
	for (unsigned i = 0; i < f->n; i++) {
		if (!f->nc[i] || f->tag[i] != tag)
			continue;
		r->drop = false;
		r->body = f->calls[i].rep;
		r->body_max = f->calls[i].rep_max;
		r->payload = f->calls[i].rep_payload;
		r->payload_max = f->calls[i].rep_payload_max;
		return;
	}
}

static void land(struct cfs_flight *f, struct cfs_rpc_reply *r)
{
	uint64_t tag = cfs_le64_to_cpu(r->hdr.tag);

	for (unsigned i = 0; i < f->n; i++) {
		if (!f->nc[i] || f->tag[i] != tag)
			continue;
		f->nc[i] = NULL;
		f->calls[i].rep_len = r->body_len;
		f->calls[i].rep_payload_len = r->payload_len;
		f->rc[i] = (int)cfs_le32_to_cpu(r->hdr.status);
		return;
	}
}

/* the connection broke, or nobody answers on it: everything on it is lost */
static void crash(struct cfs_flight *f, struct cfs_node_conn *nc, int rc)
{
	for (unsigned i = 0; i < f->n; i++)
		if (f->nc[i] == nc) {
			f->nc[i] = NULL;
			f->rc[i] = rc;
		}
	cfs_node_conn_close(nc);
}

static unsigned in_flight(const struct cfs_flight *f, const struct cfs_node_conn *nc)
{
	unsigned n = 0;

	for (unsigned i = 0; i < f->n; i++)
		n += f->nc[i] == nc;
	return n;
}

/* take replies until at most `left` requests are on their way on this connection */
static void collect(struct cfs_flight *f, struct cfs_node_conn *nc, unsigned left)
{
	while (in_flight(f, nc) > left) {
		struct cfs_rpc_reply r = { .pick = pick_flight, .user = f };
		int rc = cfs_rpc_recv(nc->conn, &r, -1, f->deadline);

		if (!rc && !r.drop) {
			cfs_client_heard(f->t);
			land(f, &r);
		}
		if (rc)
			crash(f, nc, rc);
	}
}

static void launch(struct cfs_flight *f, unsigned i)
{
	uint64_t session = cfs_client_session(f->c);
	struct cfs_client *c = f->c;
	struct cfs_call *call = &f->calls[i];
	struct cfs_node_conn *nc = NULL;
	struct cfs_msg_hdr hdr;
	uint32_t patience;
	int node = target_node(c, f->target[i], &patience), rc;

	f->rc[i] = node < 0 ? node : cfs_node_conn(c, f->t, (uint32_t)node, session, f->deadline, &nc);
	if (f->rc[i])
		return;
	collect(f, nc, nc->credits - 1);
	if (!nc->conn) {
		f->rc[i] = -ECONNRESET;
		return;
	}
	cfs_count(c, rpc[call->opcode % CFS_RPC_OPS_MAX]);
	call->rep_len = call->rep_payload_len = 0;
	cfs_hdr_init(&hdr, call->opcode);
	f->tag[i] = ++f->t->tag;
	hdr.tag = cfs_cpu_to_le64(f->tag[i]);
	hdr.session = cfs_cpu_to_le64(session);
	pthread_rwlock_rdlock(&c->map_lock);
	hdr.map_epoch = cfs_cpu_to_le64(c->map ? c->map->placement->epoch : 0);
	pthread_rwlock_unlock(&c->map_lock);
	if (call->payload_file)
		rc = cfs_rpc_send_file(nc->conn, &hdr, call->body, call->n_body, call->payload_file, f->deadline);
	else
		rc = cfs_rpc_send(nc->conn, &hdr, call->body, call->n_body, call->payload, call->payload_len, f->deadline);
	f->nc[i] = nc;
	if (rc == -EMSGSIZE) {
		f->nc[i] = NULL;
		f->rc[i] = rc;
	} else if (rc) {
		crash(f, nc, rc);
	}
}

#define FLIGHT_MS 15000u	/* since the last send: 64 objects of 4 MiB through a slow link still fit */

void cfs_flight_init(struct cfs_flight *f, struct cfs_client *c, struct cfs_call *calls, int *rc)
{
	f->c = c;
	f->t = cfs_thread_self(c);
	f->calls = calls;
	f->rc = rc;
	f->n = 0;
}

void cfs_flight_send(struct cfs_flight *f, uint32_t target)
{
	unsigned i = f->n++;

	CFS_ASSERT(i < CFS_FLIGHT_MAX);
	f->deadline = cfs_boot_ns() + FLIGHT_MS * CFS_NSEC_PER_MSEC;
	f->target[i] = target;
	f->nc[i] = NULL;
	launch(f, i);
}

static void land_all(struct cfs_flight *f)
{
	for (unsigned i = 0; i < f->n; i++)
		if (f->nc[i])
			collect(f, f->nc[i], 0);
}

int cfs_flight_wait(struct cfs_flight *f, unsigned i)
{
	CFS_ASSERT(i < f->n);
	while (f->nc[i])
		collect(f, f->nc[i], in_flight(f, f->nc[i]) - 1);
	return f->rc[i];
}

/* what may be better next time */
static bool transient(struct cfs_client *c, int rc)
{
	switch (rc) {
	case CFS_E_BADSESSION:
		return false;
	case CFS_E_MAPEPOCH:
	case -ENODEV: /* perhaps a target newer than our map */
		cfs_client_map_refresh(c);
		return true;
	case CFS_E_GRACE:
	case CFS_E_NOTLEADER:
		return true;
	default:
		return rc < 0 && rc != -EMSGSIZE && rc != -EPROTO;
	}
}

/* the target of call i has stayed out of reach: the later calls that missed it do not wait for it again */
static void share_failure(struct cfs_flight *f, unsigned i, bool *settled)
{
	for (unsigned k = i + 1; k < f->n; k++)
		if (f->target[k] == f->target[i] && f->rc[k] < 0) {
			f->rc[k] = f->rc[i];
			settled[k] = true;
		}
}

void cfs_flight_finish(struct cfs_flight *f)
{
	bool settled[CFS_FLIGHT_MAX] = { false };
	int over = 0;

	land_all(f);
	for (unsigned i = 0; i < f->n; i++) {
		if (!f->rc[i] || settled[i] || !transient(f->c, f->rc[i]))
			continue;
		f->rc[i] = over ? over : cfs_call_target(f->c, f->target[i], &f->calls[i]);
		if (cfs_given_up(f->rc[i]))
			over = f->rc[i];
		else if (f->rc[i] < 0 && transient(f->c, f->rc[i]))
			share_failure(f, i, settled);
	}
	f->n = 0;
}

int cfs_call_targets(struct cfs_client *c, const uint32_t *targets, struct cfs_call *calls, int *rc, unsigned n)
{
	struct cfs_flight f;

	for (unsigned at = 0; at < n;) {
		unsigned end = cfs_min(n, at + CFS_FLIGHT_MAX);

		cfs_flight_init(&f, c, calls + at, rc + at);
		while (at < end)
			cfs_flight_send(&f, targets[at++]);
		cfs_flight_finish(&f);
	}
	return 0;
}

static int insist(struct cfs_client *c, struct cfs_thread *t, uint32_t target, struct cfs_call *call)
{
	uint64_t start = cfs_boot_ns(), gen = __atomic_load_n(&c->session_gen, __ATOMIC_ACQUIRE);
	uint32_t patience = 0, pause = 10;
	struct cfs_flight f;
	bool interrupted = false;
	int rc;

	for (;;) {
		uint64_t spent_ms;

		if (__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE))
			return -ESHUTDOWN;
		if (cfs_client_state(c) == CFS_SESS_LOST || gen != __atomic_load_n(&c->session_gen, __ATOMIC_ACQUIRE))
			return CFS_E_BADSESSION;
		cfs_flight_init(&f, c, call, &rc);
		cfs_flight_send(&f, target);
		land_all(&f);
		if (rc == CFS_E_BADSESSION)
			cfs_session_report_lost(c, cfs_client_session(c));
		if (!rc || !transient(c, rc))
			return rc;
		target_node(c, target, &patience);
		if (call->timeout_ms)
			patience = call->timeout_ms;
		spent_ms = (cfs_boot_ns() - start) / CFS_NSEC_PER_MSEC;
		if (c->o.softerr && spent_ms >= c->o.timeo_ms)
			return -ETIMEDOUT;
		if (patience && spent_ms >= patience)
			return rc < 0 && !cfs_given_up(rc) ? rc : -EHOSTUNREACH;
		if (interrupted && spent_ms >= CFS_SILENT_MS)
			return -EINTR;
		if (cfs_pause_ms(t, pause))
			interrupted = true;
		pause = cfs_min(pause * 2, 500u);
	}
}

int cfs_call_target(struct cfs_client *c, uint32_t target, struct cfs_call *call)
{
	struct cfs_thread *t = cfs_thread_self(c);
	int rc = insist(c, t, target, call);

	cfs_interrupt_again(t);
	return rc;
}
