// SPDX-License-Identifier: MIT
/* liveness.c - see liveness.h. */
#include "client/core/liveness.h"

#include "client/core/client.h"

#define PROBE_MS 500u
#define SILENT_NS (5 * CFS_NSEC_PER_SEC) /* outlasts an election and the map's verdict */
#define SILENT_PATIENCE_MS 150u
#define ELECTION_NS (5 * CFS_NSEC_PER_SEC)
#define ELECTION_BACKOFF_MS 60u
#define OUTAGE_BACKOFF_MS 500u
#define SLOW_RATIO 10u
#define SLOW_READ_NS CFS_NSEC_PER_SEC
#define SLOW_WRITE_NS (2 * CFS_NSEC_PER_SEC)
#define SLOW_S3_READ_NS (4 * CFS_NSEC_PER_SEC) /* the node may be waiting for the bucket */
#define MEAN_WEIGHT 8u

uint64_t cfs_node_silent_until_ns(const struct cfs_client *c, uint32_t node)
{
	return __atomic_load_n(&c->nodes.liveness[node].silent_until_ns, __ATOMIC_RELAXED);
}

bool cfs_node_silent(const struct cfs_client *c, uint32_t node)
{
	const uint64_t until_ns = cfs_node_silent_until_ns(c, node);

	return until_ns && cfs_boot_ns() < until_ns;
}

static void mark_silent(struct cfs_client *c, uint32_t node)
{
	__atomic_store_n(&c->nodes.liveness[node].silent_until_ns, cfs_boot_ns() + SILENT_NS,
			 __ATOMIC_RELAXED);
	cfs_node_doubt(c, node);
}

/* The full queue of a narrow path makes a node look silent, so the path's width is checked too. */
void cfs_node_timed_out(struct cfs_client *c, uint32_t node)
{
	cfs_node_mark_slow(c, node);
	mark_silent(c, node);
}

void cfs_node_doubt(struct cfs_client *c, uint32_t node)
{
	const uint64_t now_ns = cfs_boot_ns();

	__atomic_store_n(&c->nodes.liveness[node].doubted_ns, now_ns, __ATOMIC_RELAXED);
	__atomic_store_n(&c->nodes.doubted_ns, now_ns, __ATOMIC_RELAXED);
}

void cfs_node_answered(struct cfs_client *c, uint32_t node)
{
	struct cfs_liveness *l = &c->nodes.liveness[node];

	if (__atomic_load_n(&l->silent_until_ns, __ATOMIC_RELAXED))
		__atomic_store_n(&l->silent_until_ns, 0, __ATOMIC_RELAXED);
	cfs_reach_clear(c, node);
}

uint32_t cfs_node_patience_ms(const struct cfs_client *c, uint32_t node, uint32_t usual_ms)
{
	return cfs_node_silent(c, node) ? SILENT_PATIENCE_MS : usual_ms;
}

uint32_t cfs_backoff_max_ms(uint64_t since_ns)
{
	return cfs_boot_ns() - since_ns < ELECTION_NS ? ELECTION_BACKOFF_MS : OUTAGE_BACKOFF_MS;
}

static int say_hello(struct cfs_client *c, uint32_t node)
{
	uint64_t by_ns = cfs_boot_ns() + PROBE_MS * CFS_NSEC_PER_MSEC;
	struct cfs_rpc_conn *conn = NULL;
	struct cfs_hello_rep rep;
	int rc = cfs_rpc_connect(c->nodes.addr[node], &c->o.link, PROBE_MS, &conn);

	if (!rc)
		rc = cfs_rpc_hello(conn, CFS_ROLE_WORKER, 0, NULL, &rep, -1, by_ns);
	cfs_reach_note(c, node, conn, rc);
	cfs_rpc_close(conn);
	return rc;
}

/* Any reply counts, also a refusal. A local error proves nothing about the node. */
static void judge_hello(struct cfs_client *c, uint32_t node, int rc)
{
	if (rc == -ETIMEDOUT)
		cfs_node_timed_out(c, node);
	else if (rc == -ECONNREFUSED || rc == -EHOSTUNREACH || rc == -ENETUNREACH)
		mark_silent(c, node);
}

void cfs_node_probe(struct cfs_client *c, uint32_t node)
{
	struct cfs_liveness *l = &c->nodes.liveness[node];
	uint64_t due_ns = __atomic_load_n(&l->next_probe_ns, __ATOMIC_RELAXED);
	uint64_t now_ns = cfs_boot_ns();

	if (now_ns < due_ns || cfs_node_silent(c, node) ||
	    !__atomic_compare_exchange_n(&l->next_probe_ns, &due_ns,
					 now_ns + PROBE_MS * CFS_NSEC_PER_MSEC, false,
					 __ATOMIC_RELAXED, __ATOMIC_RELAXED))
		return;
	judge_hello(c, node, say_hello(c, node));
}

/* ---- slow nodes ---- */

static uint64_t *usual_of(struct cfs_client *c, uint32_t node, uint16_t opcode)
{
	return &c->nodes.liveness[node].usual_ns[opcode != CFS_OP_OBJ_READ];
}

void cfs_node_served(struct cfs_client *c, uint32_t node, uint16_t opcode, uint64_t waited_ns)
{
	uint64_t *usual = usual_of(c, node, opcode);
	const uint64_t mean_ns = __atomic_load_n(usual, __ATOMIC_RELAXED);

	__atomic_store_n(usual,
			 1 + (mean_ns ? mean_ns - mean_ns / MEAN_WEIGHT + waited_ns / MEAN_WEIGHT :
					waited_ns),
			 __ATOMIC_RELAXED);
}

enum cfs_node_pace cfs_node_pace(struct cfs_client *c, uint32_t node, uint16_t opcode,
				 uint64_t waited_ns)
{
	const uint32_t n_nodes = __atomic_load_n(&c->nodes.n, __ATOMIC_ACQUIRE);
	uint64_t sum_ns = 0, count = 0;

	if (waited_ns < (opcode != CFS_OP_OBJ_READ	      ? SLOW_WRITE_NS :
			 cfs_client_features(c) & CFS_FEAT_S3 ? SLOW_S3_READ_NS :
								SLOW_READ_NS))
		return CFS_PACE_USUAL;
	if (__atomic_load_n(&c->nodes.liveness[node].has_faulty_path, __ATOMIC_RELAXED))
		return CFS_PACE_SLOW;
	for (uint32_t i = 0; i < n_nodes; i++) {
		const uint64_t usual_ns =
			i == node ? 0 : __atomic_load_n(usual_of(c, i, opcode), __ATOMIC_RELAXED);

		sum_ns += usual_ns;
		count += usual_ns != 0;
	}
	if (count)
		return waited_ns > SLOW_RATIO * (sum_ns / count) ? CFS_PACE_SLOW : CFS_PACE_USUAL;
	/* Without a comparison only a read gives way, because it wastes little. */
	return opcode == CFS_OP_OBJ_READ ? CFS_PACE_SLOW : CFS_PACE_SUSPECT;
}

void cfs_node_mark_slow(struct cfs_client *c, uint32_t node)
{
	__atomic_store_n(&c->nodes.liveness[node].slow_ns, cfs_boot_ns(), __ATOMIC_RELAXED);
	cfs_node_doubt(c, node);
}
