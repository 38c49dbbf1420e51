// SPDX-License-Identifier: MIT
/* reach.c - see reach.h. */
#include "client/core/paths/reach.h"

#include "base/log.h"
#include "base/obstacle.h"
#include "client/core/client.h"
#include "placement/map.h"
#include "rpc/connect_error.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define VALID_NS (60 * CFS_NSEC_PER_SEC)
#define DAMAGE_VALID_NS (10 * CFS_NSEC_PER_SEC) /* longer than any pause between retries */
#define LOG_SAME_NS (60 * CFS_NSEC_PER_SEC)
#define LOG_CHANGE_NS (10 * CFS_NSEC_PER_SEC)
#define SURVEY_NS (2 * CFS_NSEC_PER_SEC)
#define SURVEY_NODES 16u
#define ATTEMPT_MS 1200u /* covers one lost SYN */
#define LISTED_MAX 64u
#define REASON_BYTES 320u

static uint32_t count_nodes(const struct cfs_client *c)
{
	return __atomic_load_n(&c->nodes.n, __ATOMIC_ACQUIRE);
}

static uint64_t failure_age_ns(const struct cfs_client *c, uint32_t node)
{
	const uint64_t failed_ns =
		__atomic_load_n(&c->nodes.liveness[node].reach.failed_ns, __ATOMIC_RELAXED);

	return cfs_boot_ns() - failed_ns;
}

/* 0 if the node has no current failure. */
static int cause_of(const struct cfs_client *c, uint32_t node)
{
	const struct cfs_reach *r = &c->nodes.liveness[node].reach;
	const int cause = __atomic_load_n(&r->cause, __ATOMIC_RELAXED);

	if (cause && failure_age_ns(c, node) < VALID_NS)
		return cause;
	if (cfs_boot_ns() < __atomic_load_n(&r->damaged_until_ns, __ATOMIC_RELAXED))
		return -CFS_CONNECT_E_DAMAGED;
	return 0;
}

/* The user may never have seen an address that comes from the cluster map. */
static const char *explain(const struct cfs_client *c, uint32_t node, int cause,
			   char ret_reason[REASON_BYTES])
{
	snprintf(ret_reason, REASON_BYTES, "%s%s%s", cfs_connect_strerror(cause),
		 cfs_connect_hint(c->nodes.addr[node], cause),
		 node < c->nodes.n_servers ? "" :
					     " (the address is the server's 'advertise' setting)");
	return ret_reason;
}

static void log_failure(struct cfs_client *c, uint32_t node)
{
	struct cfs_reach *r = &c->nodes.liveness[node].reach;
	const int cause = cause_of(c, node);
	const bool same = cause == __atomic_load_n(&r->logged_cause, __ATOMIC_RELAXED);
	uint64_t logged_ns = __atomic_load_n(&r->logged_ns, __ATOMIC_RELAXED);
	const uint64_t now_ns = cfs_boot_ns();
	char reason[REASON_BYTES];

	if (!cause || (logged_ns && now_ns < logged_ns + (same ? LOG_SAME_NS : LOG_CHANGE_NS)))
		return;
	if (!__atomic_compare_exchange_n(&r->logged_ns, &logged_ns, now_ns, false, __ATOMIC_RELAXED,
					 __ATOMIC_RELAXED))
		return;
	__atomic_store_n(&r->logged_cause, cause, __ATOMIC_RELAXED);
	cfs_warn("cannot reach %s: %s", c->nodes.addr[node], explain(c, node, cause, reason));
}

void cfs_reach_clear(struct cfs_client *c, uint32_t node)
{
	struct cfs_reach *r = &c->nodes.liveness[node].reach;

	if (!__atomic_load_n(&r->cause, __ATOMIC_RELAXED))
		return;
	__atomic_store_n(&r->cause, 0, __ATOMIC_RELAXED);
	if (__atomic_exchange_n(&r->logged_cause, 0, __ATOMIC_RELAXED))
		cfs_info("%s answers again", c->nodes.addr[node]);
}

void cfs_reach_note(struct cfs_client *c, uint32_t node, const struct cfs_rpc_conn *conn, int rc)
{
	const int cause =
		conn ? cfs_greeting_cause(rc) : cfs_connect_cause(c->nodes.addr[node], rc);
	struct cfs_reach *r = &c->nodes.liveness[node].reach;

	if (cause == -EINTR)
		return;
	if (!cause) {
		cfs_reach_clear(c, node);
		return;
	}
	__atomic_store_n(&r->failed_ns, cfs_boot_ns(), __ATOMIC_RELAXED);
	__atomic_store_n(&r->cause, cause, __ATOMIC_RELAXED);
	/* Before the first session, the failure goes to the caller who opens it. */
	if (c->takeover || __atomic_load_n(&c->mds[0].session_gen, __ATOMIC_RELAXED))
		log_failure(c, node);
}

void cfs_reach_note_damage(struct cfs_client *c, uint32_t node)
{
	struct cfs_reach *r = &c->nodes.liveness[node].reach;
	const uint64_t now_ns = cfs_boot_ns();

	__atomic_store_n(&r->failed_ns, now_ns, __ATOMIC_RELAXED);
	__atomic_store_n(&r->damaged_until_ns, now_ns + DAMAGE_VALID_NS, __ATOMIC_RELAXED);
	log_failure(c, node);
}

static void try_node(struct cfs_client *c, uint32_t node)
{
	const uint64_t by_ns = cfs_boot_ns() + ATTEMPT_MS * CFS_NSEC_PER_MSEC;
	struct cfs_rpc_conn *conn = NULL;
	struct cfs_hello_rep rep;
	int rc = cfs_rpc_connect(c->nodes.addr[node], &c->o.link, ATTEMPT_MS, &conn);

	if (!rc)
		rc = cfs_rpc_hello(conn, CFS_ROLE_WORKER, 0, c->cluster, &rep, -1, by_ns);
	cfs_reach_note(c, node, conn, rc);
	cfs_rpc_close(conn);
}

void cfs_reach_survey(struct cfs_client *c)
{
	struct cfs_serving_node nodes[CFS_MAP_NODES_MAX];
	const unsigned count = cfs_client_serving_nodes(c, nodes, CFS_MAP_NODES_MAX);
	const uint32_t leader = __atomic_load_n(&c->mds[0].leader, __ATOMIC_ACQUIRE);
	const unsigned sample = cfs_min(count, SURVEY_NODES);
	const uint64_t began_ns = cfs_boot_ns();

	/* Clients that mount together begin with different nodes. */
	for (unsigned i = 0; i < sample && cfs_boot_ns() < began_ns + SURVEY_NS; i++) {
		const uint32_t node =
			nodes[(cfs_mds_session(c->mds) + i * count / sample) % count].node;

		if (node != leader && !cause_of(c, node))
			try_node(c, node);
		if (cause_of(c, node))
			cfs_node_doubt(c, node);
	}
	for (uint32_t node = 0; node < count_nodes(c); node++)
		log_failure(c, node);
}

bool cfs_reach_describe(const struct cfs_client *c, char *ret_line, size_t size)
{
	int previous = 0;
	size_t len = 0;

	for (uint32_t node = 0; node < count_nodes(c) && len < size; node++) {
		const int cause = cause_of(c, node);
		char reason[REASON_BYTES];

		if (!cause)
			continue;
		len += (size_t)snprintf(ret_line + len, size - len, "%s %s: %s",
					len ? ";" : "cannot reach", c->nodes.addr[node],
					cause == previous ? "the same" :
							    explain(c, node, cause, reason));
		previous = cause;
	}
	return len != 0;
}

json_t *cfs_reach_json(const struct cfs_client *c)
{
	json_t *rows = json_array();

	for (uint32_t node = 0; node < count_nodes(c) && json_array_size(rows) < LISTED_MAX;
	     node++) {
		const uint64_t age_ms = failure_age_ns(c, node) / CFS_NSEC_PER_MSEC;
		const int cause = cause_of(c, node);
		char reason[REASON_BYTES];

		if (cause)
			json_array_append_new(rows, json_pack("{s:s, s:s, s:I}", "address",
							      c->nodes.addr[node], "reason",
							      explain(c, node, cause, reason),
							      "tried_ms_ago", (json_int_t)age_ms));
	}
	return rows;
}
