// SPDX-License-Identifier: MIT
/* rpc_targets.c - requests to the nodes that hold targets. */
#include "base/backoff.h"
#include "client/core/client.h"
#include "client/core/failover.h"
#include "client/core/interrupt.h"
#include "client/core/route.h"
#include "net/direct.h"

#include <claudefs/wire_s3.h>
#include <errno.h>

#define TARGET_PATIENCE_MS 3000u	/* for a target of several: another one may have the same bytes */
#define ABORTS_MAX 4u		/* failures in other threads' hands that do not count against a call */
#define OPEN_MS		1200u		/* for a new connection if others can serve; covers one lost SYN */

/* ---- failing over ---- */
static void note_stall(struct cfs_client *c, const struct cfs_call *call)
{
	if (call->opcode == CFS_OP_OBJ_READ || call->opcode == CFS_OP_OBJ_WRITE)
		cfs_stall_note(c, call->opcode == CFS_OP_OBJ_READ ? CFS_STALL_READ : CFS_STALL_WRITE);
}

/* The call's target has failed. Without another one, the call stalls. */
static bool fails_over(struct cfs_client *c, const struct cfs_call *call, uint32_t node)
{
	if (cfs_can_fail_over(c, call, node))
		return true;
	note_stall(c, call);
	return false;
}

/* is the target not worth waiting for? */
static bool abandons(struct cfs_client *c, const struct cfs_call *call, const struct cfs_route *route)
{
	return route->has_peers && (!route->up || cfs_node_silent(c, route->node)) &&
	       fails_over(c, call, route->node);
}

static uint64_t ms_since(uint64_t start_ns)
{
	return (cfs_boot_ns() - start_ns) / CFS_NSEC_PER_MSEC;
}

void cfs_fetch_yields_to(struct cfs_client *c, cfs_is_recalled_fn *is_recalled, uint64_t ino)
{
	struct cfs_thread *t = cfs_thread_self(c);

	t->holds_up_recall = is_recalled;
	t->fetched_ino = ino;
}

/* Such a read waits only briefly for a target that does not answer. It goes on after the recall. */
static bool holds_up_recall(const struct cfs_flight *f)
{
	return f->t->holds_up_recall && f->t->holds_up_recall(f->c, f->t->fetched_ino);
}

struct flight_watch {
	struct cfs_direct_watch watch;
	const struct cfs_flight *f;
	const struct cfs_mux *mux;
	unsigned index; /* of the request that is waited for */
	uint64_t since_ns;
};

static enum cfs_node_pace pace_of(const struct flight_watch *w)
{
	const struct cfs_flight *f = w->f;

	return cfs_node_pace(f->c, w->mux->nc.node, f->calls[w->index].opcode,
			     f->waited_ns[w->index] + cfs_boot_ns() - w->since_ns);
}

/* Giving way closes the connection. One that MPTCP is moving off a dead link must survive. */
static bool gives_way(const struct flight_watch *w)
{
	const struct cfs_flight *f = w->f;
	const struct cfs_call *call = &f->calls[w->index];

	return call->gives_way && !f->c->o.link.mptcp && cfs_can_fail_over(f->c, call, w->mux->nc.node);
}

/* the socket is polled once more between a probe and its consequence */
static int flight_quiet(struct cfs_direct_watch *watch, uint64_t quiet_ns)
{
	const struct flight_watch *w = cfs_container_of(watch, struct flight_watch, watch);
	const struct cfs_flight *f = w->f;
	bool has_peers = false;
	enum cfs_node_pace pace;

	if (cfs_call_interrupted(f->c, quiet_ns / CFS_NSEC_PER_MSEC))
		return -EINTR;
	for (unsigned i = 0; i < f->n; i++) {
		struct cfs_route route;

		if (f->mux[i] != w->mux || cfs_client_route(f->c, f->target[i], &route))
			continue;
		if (abandons(f->c, &f->calls[i], &route))
			return -EHOSTDOWN;
		has_peers = route.has_peers;
	}
	if (quiet_ns >= CFS_DOUBT_MS * CFS_NSEC_PER_MSEC)
		cfs_node_doubt(f->c, w->mux->nc.node);
	if (has_peers && quiet_ns >= CFS_DOUBT_MS * CFS_NSEC_PER_MSEC && cfs_node_silent(f->c, w->mux->nc.node) && holds_up_recall(f))
		return -ETIMEDOUT;
	pace = has_peers ? pace_of(w) : CFS_PACE_USUAL;
	if (pace != CFS_PACE_USUAL)
		cfs_node_mark_slow(f->c, w->mux->nc.node);
	if (pace == CFS_PACE_SLOW && gives_way(w))
		return -ETIME;
	if (quiet_ns >= CFS_QUIET_MS * CFS_NSEC_PER_MSEC && cfs_stall_count(f->c, quiet_ns / CFS_NSEC_PER_MSEC))
		return -ETIMEDOUT;
	if (has_peers && quiet_ns >= CFS_QUIET_MS * CFS_NSEC_PER_MSEC)
		cfs_node_probe(f->c, w->mux->nc.node);
	return 0;
}

static enum cfs_conn_kind kind_of(const struct cfs_call *call)
{
	uint32_t bytes = call->payload_file ? call->payload_file->len : call->payload_len;

	return call->opcode == CFS_OP_OBJ_READ || bytes >= CFS_CONN_DATA_MIN_BYTES ? CFS_CONN_DATA : CFS_CONN_CONTROL;
}

/* The requests of a flight to one node stay together, to leave in one system call. */
static struct cfs_mux *connection_in_use(const struct cfs_flight *f, const struct cfs_conn_key *key)
{
	for (unsigned i = f->n; i--;)
		if (f->mux[i] && cfs_conn_pool_get_more(f->mux[i], key))
			return f->mux[i];
	return NULL;
}

/* Waits until @by_ns, or until softerr ends the call. */
static int open_connection(struct cfs_client *c, const struct cfs_conn_key *key, uint64_t by_ns, struct cfs_mux **ret_mux)
{
	const uint64_t start_ns = cfs_boot_ns();
	const int rc = cfs_conn_pool_get(c, key, cfs_min(by_ns, start_ns + cfs_stall_left_ms(c) * CFS_NSEC_PER_MSEC), ret_mux);

	if (rc)
		cfs_stall_count(c, ms_since(start_ns));
	return rc;
}

static int connection(struct cfs_flight *f, const struct cfs_call *call, const struct cfs_route *route,
		      uint64_t session, struct cfs_mux **ret_mux)
{
	const struct cfs_conn_key key = { route->node, kind_of(call), session };
	int rc;

	if (!cfs_stall_left_ms(f->c))
		return -ETIMEDOUT;
	if (abandons(f->c, call, route))
		return -EHOSTDOWN;
	*ret_mux = connection_in_use(f, &key);
	if (*ret_mux)
		return 0;
	rc = open_connection(f->c, &key, route->has_peers ? cfs_boot_ns() + OPEN_MS * CFS_NSEC_PER_MSEC : f->deadline, ret_mux);
	if (!route->has_peers || (rc != -ETIMEDOUT && rc != -ECONNREFUSED && rc != -EHOSTUNREACH && rc != -ENETUNREACH))
		return rc;
	if (!cfs_stall_left_ms(f->c) || !fails_over(f->c, call, route->node))
		return rc == -ETIMEDOUT && !holds_up_recall(f) ? open_connection(f->c, &key, f->deadline, ret_mux) : rc;
	if (rc == -ETIMEDOUT)
		cfs_node_timed_out(f->c, route->node);
	return -EHOSTDOWN;
}

/* ---- flights ---- */
static void land(struct cfs_flight *f, unsigned i)
{
	const uint16_t opcode = f->calls[i].opcode;

	f->rc[i] = f->request[i].rc;
	if (!f->rc[i] && (opcode == CFS_OP_OBJ_READ || opcode == CFS_OP_OBJ_WRITE))
		cfs_node_served(f->c, f->mux[i]->nc.node, opcode, f->waited_ns[i]);
	if (f->rc[i] == -ETIME) /* at once, so that other threads do not wait as long */
		cfs_client_avoid_target(f->c, f->target[i]);
	if (f->rc[i] >= 0) {
		cfs_node_answered(f->c, f->mux[i]->nc.node);
		cfs_client_heard(f->t);
	}
	cfs_conn_pool_put(f->mux[i]);
	f->mux[i] = NULL;
}

/* If it gives up, so do the flight's other requests on that connection. */
static void attend(struct cfs_flight *f, unsigned i, bool to_the_end)
{
	struct cfs_mux *mux = f->mux[i];
	struct flight_watch w = { { flight_quiet }, f, mux, i, cfs_boot_ns() };
	const struct cfs_mux_wait how = { &w.watch, CFS_DIRECT_WATCH_MS, f->deadline };
	int rc;

	if (!mux)
		return;
	rc = to_the_end ? cfs_mux_await(mux, &f->request[i], &how) : cfs_mux_launch(mux, &f->request[i], &how);
	f->waited_ns[i] += cfs_boot_ns() - w.since_ns;
	if (rc)
		cfs_mux_abandon(mux);
	for (unsigned k = 0; rc && k < f->n; k++)
		if (k != i && f->mux[k] == mux) {
			cfs_mux_cancel(mux, &f->request[k], rc);
			land(f, k);
		}
	if (rc || to_the_end)
		land(f, i);
}

#define FLIGHT_MS 15000u	/* since the last send: 64 objects of 4 MiB through a slow link still fit */
#define MPTCP_STALL_MS 15000u	/* the kernel may leave data on a dead subflow until it gives that up */

void cfs_flight_init(struct cfs_flight *f, struct cfs_client *c, struct cfs_call *calls, int *rc)
{
	f->c = c;
	f->t = cfs_thread_self(c);
	f->calls = calls;
	f->rc = rc;
	f->n = 0;
}

static void enqueue(struct cfs_flight *f, uint32_t target)
{
	const unsigned i = f->n++;
	const uint64_t session = cfs_mds_session(cfs_call_mds(f->c, &f->calls[i]));
	struct cfs_route route;

	CFS_ASSERT(i < CFS_FLIGHT_MAX);
	f->deadline = cfs_boot_ns() + (FLIGHT_MS + (f->c->o.link.mptcp ? MPTCP_STALL_MS : 0)) * CFS_NSEC_PER_MSEC;
	f->target[i] = target;
	f->waited_ns[i] = 0;
	f->mux[i] = NULL;
	f->rc[i] = cfs_client_route(f->c, target, &route);
	if (!f->rc[i])
		f->rc[i] = connection(f, &f->calls[i], &route, session, &f->mux[i]);
	if (f->rc[i] == -EHOSTDOWN && route.up)
		cfs_node_doubt(f->c, route.node);
	if (f->rc[i])
		return;
	f->request[i] = (struct cfs_mux_request){ .transfer = { .call = &f->calls[i], .session = session, .map_epoch = route.epoch } };
	cfs_count(f->c, rpc[f->calls[i].opcode % CFS_RPC_OPS_MAX]);
	cfs_mux_queue(f->mux[i], &f->request[i]);
}

void cfs_flight_send(struct cfs_flight *f, uint32_t target)
{
	enqueue(f, target);
	attend(f, f->n - 1, false);
}

static void land_all(struct cfs_flight *f)
{
	for (unsigned i = 0; i < f->n; i++)
		attend(f, i, true);
}

int cfs_flight_wait(struct cfs_flight *f, unsigned i)
{
	CFS_ASSERT(i < f->n);
	attend(f, i, true);
	return f->rc[i];
}

/* what may be better next time */
static bool transient(struct cfs_client *c, const struct cfs_call *call, int rc)
{
	switch (rc) {
	case -ETIME:
		return !call->gives_way;
	case -EINTR:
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
		if (!f->rc[i] || settled[i] || !transient(f->c, &f->calls[i], f->rc[i]))
			continue;
		f->rc[i] = over ? over : cfs_call_target(f->c, f->target[i], &f->calls[i]);
		if (cfs_given_up(f->rc[i]))
			over = f->rc[i];
		else if (f->rc[i] < 0 && f->rc[i] != -EHOSTDOWN && transient(f->c, &f->calls[i], f->rc[i]))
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
		/* requests without a payload wait for each other, to leave together */
		for (; at < end; at++)
			if (calls[at].payload_len || calls[at].payload_file)
				cfs_flight_send(&f, targets[at]);
			else
				enqueue(&f, targets[at]);
		for (unsigned i = 0; i < f.n; i++)
			attend(&f, i, false);
		cfs_flight_finish(&f);
	}
	return 0;
}

/*
 * A write is refused and seems to have nowhere else to go. In a rolling restart that is because the
 * previous server is still avoided; a map taken anew starts without such marks.
 */
static void review_map(struct cfs_mds *m, struct cfs_thread *t, uint32_t refusing_node)
{
	uint32_t leader = __atomic_load_n(&m->leader, __ATOMIC_ACQUIRE);
	struct cfs_node_conn *nc;

	if (leader != refusing_node &&
	    !cfs_node_conn(m->c, t, leader, cfs_mds_session(m), cfs_boot_ns() + OPEN_MS * CFS_NSEC_PER_MSEC, &nc)) {
		cfs_client_map_ask(m->c, nc->conn);
		cfs_node_conn_retire(nc);
	}
}

static int insist(struct cfs_client *c, struct cfs_thread *t, uint32_t target, struct cfs_call *call)
{
	struct cfs_mds *m = cfs_call_mds(c, call);
	uint64_t start = cfs_boot_ns(), gen = __atomic_load_n(&m->session_gen, __ATOMIC_ACQUIRE);
	uint64_t waited_ms = 0;	/* until the server last said that the read waits for S3 */
	uint32_t patience = 0, pause = 0, aborts = 0;
	struct cfs_flight f;
	bool interrupted = false;
	int rc;

	for (;;) {
		struct cfs_route route;
		uint64_t spent_ms;

		if (__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE))
			return -ESHUTDOWN;
		if (cfs_mds_state(m) == CFS_SESS_LOST || gen != __atomic_load_n(&m->session_gen, __ATOMIC_ACQUIRE))
			return CFS_E_BADSESSION;
		cfs_flight_init(&f, c, call, &rc);
		cfs_flight_send(&f, target);
		land_all(&f);
		if (rc == CFS_E_BADSESSION)
			cfs_session_report_lost(m, cfs_mds_session(m));
		if (!rc || !transient(c, call, rc))
			return rc;
		if (rc == -ECONNABORTED && aborts++ < ABORTS_MAX)
			continue;
		if (!cfs_client_route(c, target, &route) && rc == -EHOSTDOWN && cfs_can_fail_over(c, call, route.node))
			return rc;
		/* The map is right. The reader waits for the next one, where a recall can end the wait. */
		if (rc < 0 && !cfs_given_up(rc) && call->opcode == CFS_OP_OBJ_READ && route.has_peers && !route.up)
			return rc;
		if (rc == -ECONNREFUSED && call->opcode == CFS_OP_OBJ_WRITE && route.has_peers)
			review_map(m, t, route.node);
		patience = route.has_peers ? TARGET_PATIENCE_MS : 0;
		/* The client itself may be cut off, and nothing can be committed meanwhile. */
		if (call->opcode == CFS_OP_OBJ_WRITE && !cfs_mds_responsive(m))
			patience = 0;
		if (call->timeout_ms)
			patience = call->timeout_ms;
		spent_ms = ms_since(start);
		if (rc < 0 && spent_ms >= CFS_DOUBT_MS)
			note_stall(c, call);
		if (cfs_stall_count(c, spent_ms))
			return -ETIMEDOUT;
		if (call->opcode == CFS_OP_OBJ_READ && rc > 0 && cfs_obj_read_is_waiting((uint32_t)rc, call->rep_len))
			waited_ms = spent_ms;
		if (patience && (spent_ms - waited_ms >= patience || (rc == -ETIMEDOUT && holds_up_recall(&f))))
			return rc < 0 && !cfs_given_up(rc) ? rc : -EHOSTUNREACH;
		if (interrupted && spent_ms >= CFS_SILENT_MS)
			return -EINTR;
		pause = cfs_backoff_next(pause, 10, 500);
		if (cfs_pause_ms(t, pause))
			interrupted = true;
	}
}

int cfs_call_target(struct cfs_client *c, uint32_t target, struct cfs_call *call)
{
	struct cfs_thread *t = cfs_thread_self(c);
	int rc = insist(c, t, target, call);

	cfs_interrupt_again(t);
	return rc;
}
