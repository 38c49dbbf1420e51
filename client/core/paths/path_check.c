// SPDX-License-Identifier: MIT
/* path_check.c - see path_check.h. */
#include "client/core/paths/path_check.h"

#include "client/core/client.h"
#include "placement/map.h"
#include "rpc/codec.h"

#include <errno.h>
#include <stdlib.h>

#define STEP_MS 1000u /* to connect, and for a small round trip */
#define TRANSFER_MS 1500u
#define PROBE_BYTES (32u << 10) /* several jumbo frames */
/* How long a slow request is held against a node. Avoided targets are tried again after 30 s. */
#define SLOW_NS (45 * CFS_NSEC_PER_SEC)
#define SLOW_PATH_NS (20 * CFS_NSEC_PER_MSEC) /* of a probe's payload */
#define SLOW_LINK_NS (100 * CFS_NSEC_PER_MSEC)
/* A shaped path passes probes while it is idle, so it must not be readmitted each time. */
#define RELAPSE_NS (120 * CFS_NSEC_PER_SEC)
#define SLOW_PROBES 4u
#define ALIKE_RATIO 4u

struct check {
	struct cfs_client *c;
	uint64_t began_ns;
	unsigned n_nodes, n_paths;
	struct cfs_serving_node nodes[CFS_MAP_NODES_MAX];
	struct cfs_path paths[CFS_COMPLAINTS_MAX + 1];
	uint8_t payload[PROBE_BYTES];
};

static uint64_t after(uint32_t ms)
{
	return cfs_boot_ns() + ms * CFS_NSEC_PER_MSEC;
}

/* ---- one path ---- */

/* The caller closes the connection in any case. A refusal by the server is no fault of the path. */
static enum cfs_path_fault greet(struct cfs_client *c, uint32_t node, struct cfs_rpc_conn **conn)
{
	struct cfs_hello_rep rep;
	int rc = cfs_rpc_connect(c->nodes.addr[node], &c->o.link, STEP_MS, conn);

	if (!rc)
		rc = cfs_rpc_hello(*conn, CFS_ROLE_WORKER, 0, c->cluster, &rep, -1, after(STEP_MS));
	cfs_reach_note(c, node, *conn, rc);
	if (!*conn)
		return CFS_PATH_CUT;
	if (rc != -ETIMEDOUT)
		return CFS_PATH_OK;
	return c->o.link.creds ? CFS_PATH_NO_LARGE : CFS_PATH_CUT; /* a TLS handshake is large */
}

/* Returns how long it took, and notes a timeout in @path. */
static uint64_t round_trip(struct check *check, struct cfs_rpc_conn *conn, uint32_t bytes,
			   struct cfs_path *path)
{
	const uint64_t sent_ns = cfs_boot_ns();
	struct cfs_link_probe_rep rep;
	struct cfs_rpc_reply reply = { .body = &rep,
				       .body_max = sizeof(rep),
				       .payload = check->payload,
				       .payload_max = PROBE_BYTES };
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, CFS_OP_LINK_PROBE);
	if (!path->fault && cfs_rpc_call(conn, &hdr, NULL, 0, check->payload, bytes, &reply, -1,
					 after(bytes ? TRANSFER_MS : STEP_MS)) == -ETIMEDOUT)
		path->fault = bytes ? CFS_PATH_NO_LARGE : CFS_PATH_CUT;
	return cfs_boot_ns() - sent_ns;
}

static void probe(struct check *check, struct cfs_path *path)
{
	struct cfs_rpc_conn *conn = NULL;
	uint64_t empty_ns;

	path->fault = greet(check->c, path->node, &conn);
	empty_ns = round_trip(check, conn, 0, path);
	path->transfer_ns = round_trip(check, conn, PROBE_BYTES, path);
	/* On a long path, TCP's slow start has delayed the first transfer. */
	if (!path->fault && path->transfer_ns > empty_ns + SLOW_PATH_NS)
		path->transfer_ns = round_trip(check, conn, PROBE_BYTES, path);
	/* A queue that has drained since may have delayed the empty probe as much. */
	if (!path->fault && path->transfer_ns > SLOW_PATH_NS) {
		const uint64_t again_ns = round_trip(check, conn, 0, path);

		empty_ns = cfs_min(empty_ns, again_ns);
	}
	path->payload_ns = path->transfer_ns - cfs_min(path->transfer_ns, empty_ns);
	cfs_rpc_close(conn);
}

void cfs_paths_relay(struct cfs_client *c, uint32_t node, const struct cfs_client_vitals *vitals)
{
	struct cfs_client_vitals copy = *vitals;
	const struct iovec body = { &copy, sizeof(copy) };
	struct cfs_rpc_reply reply = { 0 };
	struct cfs_rpc_conn *conn = NULL;
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, CFS_OP_CLIENT_VITALS);
	if (!greet(c, node, &conn))
		(void)cfs_rpc_call(conn, &hdr, &body, 1, NULL, 0, &reply, -1, after(STEP_MS));
	cfs_rpc_close(conn);
}

/* ---- which paths ---- */

static bool is_recent(const struct check *check, const uint64_t *when_ns, uint64_t span_ns)
{
	const uint64_t ns = __atomic_load_n(when_ns, __ATOMIC_RELAXED);

	return ns && ns + span_ns > check->began_ns;
}

static bool is_doubted(const struct check *check, uint32_t node)
{
	return is_recent(check, &check->c->nodes.liveness[node].doubted_ns, CFS_DOUBT_NS);
}

static bool is_slow(const struct check *check, uint32_t node)
{
	return is_recent(check, &check->c->nodes.liveness[node].slow_ns, SLOW_NS);
}

static bool was_faulty(const struct cfs_path_findings *findings, uint32_t node)
{
	for (unsigned i = 0; i < findings->n_faulty; i++)
		if (findings->faulty[i].node == node)
			return true;
	return false;
}

/* The options may name a server otherwise than the map does. */
static bool doubts_alias(const struct check *check)
{
	for (uint32_t node = 0; node < check->c->nodes.n_servers; node++) {
		bool mapped = false;

		for (unsigned i = 0; i < check->n_nodes; i++)
			mapped |= check->nodes[i].node == node;
		if (!mapped && is_doubted(check, node))
			return true;
	}
	return false;
}

static void add_path(struct check *check, const struct cfs_serving_node *n)
{
	check->paths[check->n_paths++] = (struct cfs_path){ .node = n->node, .target = n->target };
}

static void choose(struct check *check, const struct cfs_path_findings *last)
{
	const bool all_servers = last->own_link || doubts_alias(check);
	const struct cfs_serving_node *other = NULL;

	/* The faulty paths come first, because one that is not probed would count as mended. */
	for (unsigned i = 0; i < check->n_nodes; i++)
		if (was_faulty(last, check->nodes[i].node))
			add_path(check, &check->nodes[i]);
	for (unsigned i = 0; i < check->n_nodes; i++) {
		const struct cfs_serving_node *n =
			&check->nodes[(check->began_ns / 1000 + i) % check->n_nodes];

		if (was_faulty(last, n->node))
			continue;
		if (!is_doubted(check, n->node) && !is_slow(check, n->node) &&
		    !(all_servers && n->metadata))
			other = n;
		else if (check->n_paths < CFS_COMPLAINTS_MAX)
			add_path(check, n);
	}
	if (other && check->n_paths)
		add_path(check, other);
}

/* A narrow path delays the payload every time. A queue or a busy processor delays any probe. */
static void confirm_slowness(struct check *check, struct cfs_path *path)
{
	for (unsigned i = 1; i < SLOW_PROBES && !path->fault && path->payload_ns > SLOW_PATH_NS &&
			     !cfs_client_stopping(check->c);
	     i++) {
		const uint64_t best_ns = path->payload_ns;

		probe(check, path);
		path->payload_ns = cfs_min(path->payload_ns, best_ns);
	}
}

static bool is_new_fault(const struct cfs_path *path, const struct cfs_path_findings *last)
{
	return path->fault && !was_faulty(last, path->node);
}

static bool still_works(struct check *check, const struct cfs_path *good)
{
	struct cfs_path again = *good;

	probe(check, &again);
	return !again.fault;
}

/*
 * A new fault has to show again between good probes of another path, and twice, because one brief
 * outage can fit there. False if an outage of this machine has begun or ended during the check.
 */
static bool confirm_faults(struct check *check, const struct cfs_path_findings *last)
{
	struct cfs_path *const end = check->paths + check->n_paths;
	const struct cfs_path *good = NULL;

	for (const struct cfs_path *p = check->paths; p < end; p++)
		good = p->fault ? good : p;
	if (!good && last->own_link)
		return true;
	for (struct cfs_path *p = check->paths; p < end && !cfs_client_stopping(check->c); p++) {
		if (!is_new_fault(p, last))
			continue;
		if (good && !still_works(check, good))
			return false;
		probe(check, p);
		if (!good && !p->fault)
			return false;
		if (good && p->fault && !still_works(check, good))
			return false;
		if (!good || !p->fault || cfs_client_stopping(check->c))
			continue;
		probe(check, p);
		if (p->fault && !still_works(check, good))
			return false;
	}
	return true;
}

/* ---- the result ---- */

static const struct cfs_path *best_path(const struct check *check)
{
	const struct cfs_path *best = check->paths;

	for (const struct cfs_path *p = check->paths; p < check->paths + check->n_paths; p++)
		if (p->fault < best->fault ||
		    (p->fault == best->fault && p->transfer_ns < best->transfer_ns))
			best = p;
	return best;
}

static struct cfs_path_findings conclude(const struct check *check)
{
	const struct cfs_path *best = best_path(check);
	struct cfs_path_findings f = { .own_link = check->n_paths > 1 ? best->fault : CFS_PATH_OK,
				       .has_relay = check->n_paths && best->fault != CFS_PATH_CUT,
				       .relay = best->node };

	for (unsigned i = 0; i < check->n_paths && f.own_link <= CFS_PATH_SLOW; i++) {
		struct cfs_path path = check->paths[i];

		if (!path.fault && is_slow(check, path.node) && path.payload_ns > SLOW_PATH_NS) {
			if (best->transfer_ns <= path.transfer_ns / ALIKE_RATIO)
				path.fault = CFS_PATH_SLOW;
			else if (check->n_paths > 1 && best->transfer_ns > SLOW_LINK_NS)
				f.own_link = CFS_PATH_SLOW;
		}
		if (path.fault && f.n_faulty < CFS_COMPLAINTS_MAX)
			f.faulty[f.n_faulty++] = path;
	}
	return f;
}

/* Otherwise a second fault would find all groups avoided, and writers would wait for it. */
static void readmit(const struct check *check, uint32_t node)
{
	uint64_t *const last_ns = &check->c->nodes.liveness[node].readmitted_ns;

	if (is_recent(check, last_ns, RELAPSE_NS))
		return;
	__atomic_store_n(last_ns, check->began_ns, __ATOMIC_RELAXED);
	cfs_client_readmit_node(check->c, node);
}

static void note_path(const struct check *check, uint32_t node, bool is_faulty)
{
	__atomic_store_n(&check->c->nodes.liveness[node].has_faulty_path, is_faulty,
			 __ATOMIC_RELAXED);
}

static void adopt(const struct check *check, struct cfs_path_findings *findings)
{
	const struct cfs_path_findings found = conclude(check);

	for (unsigned i = 0; i < findings->n_faulty; i++) {
		const uint32_t node = findings->faulty[i].node;

		if (was_faulty(&found, node))
			continue;
		note_path(check, node, false);
		if (!found.own_link)
			readmit(check, node);
	}
	for (unsigned i = 0; i < found.n_faulty; i++)
		note_path(check, found.faulty[i].node, true);
	*findings = found;
}

void cfs_paths_check(struct cfs_client *c, struct cfs_path_findings *findings)
{
	struct check *check = calloc(1, sizeof(*check));

	if (!check)
		return;
	check->c = c;
	check->began_ns = cfs_boot_ns();
	check->n_nodes = cfs_client_serving_nodes(c, check->nodes, CFS_MAP_NODES_MAX);
	choose(check, findings);
	for (struct cfs_path *p = check->paths; p < check->paths + check->n_paths; p++) {
		if (!cfs_client_stopping(c))
			probe(check, p);
		if (is_slow(check, p->node))
			confirm_slowness(check, p);
	}
	if (confirm_faults(check, findings))
		adopt(check, findings);
	free(check);
}
