// SPDX-License-Identifier: MIT
/* conns.c - see conns.h. */
#include "client/core/conns.h"

#include <claudefs/wire_conn.h>
#include <claudefs/wire_map_delta.h>
#include <claudefs/wire_silence.h>
#include <errno.h>
#include <string.h>

#include "client/core/client.h"

#define CONNECT_MS 2000u
#define HELLO_MS (CFS_CONN_OPEN_MS - CONNECT_MS)

static unsigned n_in_process; /* atomic */

unsigned cfs_conns_in_process(void)
{
	return __atomic_load_n(&n_in_process, __ATOMIC_RELAXED);
}

void cfs_conns_reset_in_child(void)
{
	n_in_process = 0;
}

struct cfs_link_entry *cfs_conns_publish(struct cfs_client *c, const struct cfs_rpc_conn *conn,
					 const char *use)
{
	return cfs_link_table_add(&c->nodes.links, cfs_link_desc(cfs_rpc_describe(conn), use,
								 cfs_rpc_peer(conn), NULL));
}

void cfs_node_conn_retire(struct cfs_node_conn *nc)
{
	if (!nc->conn)
		return;
	cfs_link_entry_free(nc->entry);
	cfs_rpc_close(nc->conn);
	__atomic_sub_fetch(&nc->c->nodes.n_conns, 1, __ATOMIC_RELAXED);
	__atomic_sub_fetch(&n_in_process, 1, __ATOMIC_RELAXED);
	*nc = (struct cfs_node_conn){ 0 };
}

void cfs_node_conn_close(struct cfs_node_conn *nc)
{
	if (nc->conn)
		cfs_count(nc->c, connections_lost);
	cfs_node_conn_retire(nc);
}

static bool is_shared(const struct cfs_node_conn *nc)
{
	return nc->kind != CFS_CONN_SHARD && cfs_shard_of(nc->session);
}

bool cfs_node_conn_serves(const struct cfs_node_conn *nc, const struct cfs_conn_key *key)
{
	const uint32_t shard = cfs_shard_of(key->session);

	return nc->node == key->node && nc->kind == key->kind &&
	       (is_shared(nc) ? shard != 0 : cfs_shard_of(nc->session) == shard);
}

bool cfs_node_conn_current(const struct cfs_node_conn *nc, uint64_t session)
{
	const uint64_t gen =
		__atomic_load_n(&cfs_mds_of(nc->c, session)->conn_gen, __ATOMIC_ACQUIRE);

	return is_shared(nc) || (nc->session == session && nc->gen == gen);
}

uint32_t cfs_client_hello_flags(const struct cfs_client *c, uint32_t shard)
{
	return CFS_HELLO_VOLUMES | CFS_HELLO_SHARDS | shard << CFS_HELLO_SHARD_SHIFT |
	       CFS_HELLO_LARGE_MAP | CFS_HELLO_RESUMES | (c->o.cache_cto ? CFS_HELLO_COLLECTS : 0) |
	       (cfs_client_reports_atimes(c) ? CFS_HELLO_ATIMES : 0);
}

int cfs_node_conn_open(struct cfs_client *c, struct cfs_node_conn *nc,
		       const struct cfs_conn_key *key, bool spare, uint64_t by_ns)
{
	if (c->sizing.sockets && cfs_conns_in_process() >= c->sizing.sockets / 2)
		return -EMFILE;
	return cfs_node_conn_open_needed(c, nc, key, spare, by_ns);
}

int cfs_node_conn_open_needed(struct cfs_client *c, struct cfs_node_conn *nc,
			      const struct cfs_conn_key *key, bool spare, uint64_t by_ns)
{
	static const uint8_t any[sizeof(c->cluster)];
	const uint32_t shard = key->kind == CFS_CONN_SHARD ? cfs_shard_of(key->session) : 0;
	const bool data = key->kind == CFS_CONN_DATA;
	const struct cfs_rpc_hello hello = {
		.role = CFS_ROLE_WORKER,
		.flags = (data ? CFS_HELLO_DATA : cfs_client_hello_flags(c, shard)) |
			 (spare ? CFS_HELLO_SPARE : 0),
		.session = key->session,
		.cluster = memcmp(c->cluster, any, sizeof(any)) != 0 ? c->cluster : NULL,
	};
	struct cfs_node_conn fresh = {
		.c = c,
		.node = key->node,
		.kind = key->kind,
		.session = key->session,
		.gen = __atomic_load_n(&cfs_mds_of(c, key->session)->conn_gen, __ATOMIC_ACQUIRE),
	};
	const uint64_t now_ns = cfs_boot_ns();
	struct cfs_hello_rep rep;
	uint64_t left_ms;
	int rc;

	CFS_ASSERT(key->node < CFS_NODES_MAX);
	if (now_ns >= by_ns)
		return -ETIMEDOUT;
	left_ms = (by_ns - now_ns) / CFS_NSEC_PER_MSEC + 1;
	rc = cfs_rpc_connect(c->nodes.addr[key->node], cfs_client_link(c),
			     (uint32_t)cfs_min(CONNECT_MS, left_ms), &fresh.conn);
	if (rc) {
		cfs_reach_note(c, key->node, NULL, rc);
		return rc;
	}
	fresh.id = cfs_count(c, reconnects);
	rc = cfs_rpc_hello_with(fresh.conn, &hello, &rep, -1,
				cfs_min(by_ns, cfs_boot_ns() + HELLO_MS * CFS_NSEC_PER_MSEC));
	if (rc != CFS_E_GRACE || !spare)
		cfs_reach_note(c, key->node, fresh.conn, rc);
	if (rc) {
		cfs_rpc_close(fresh.conn);
		/* A damaged reply says nothing about the next connection, so the caller retries. */
		return rc == -EPROTO ? -ECONNABORTED : rc;
	}
	cfs_node_answered(c, key->node);
	__atomic_add_fetch(&c->nodes.n_conns, 1, __ATOMIC_RELAXED);
	__atomic_add_fetch(&n_in_process, 1, __ATOMIC_RELAXED);
	fresh.credits = cfs_max(1u, cfs_le32_to_cpu(rep.credits));
	fresh.entry = cfs_conns_publish(c, fresh.conn, data ? "data" : "control");
	*nc = fresh;
	cfs_list_init(&nc->queued);
	cfs_list_init(&nc->sent);
	return 0;
}

uint64_t cfs_leader_deadline_ns(const struct cfs_client *c, uint32_t node, uint64_t by_ns)
{
	const uint64_t limit_ns =
		cfs_node_patience_ms(c, node, CFS_CONN_OPEN_MS) * CFS_NSEC_PER_MSEC;

	return cfs_min(by_ns, cfs_boot_ns() + limit_ns);
}

int cfs_node_conn(struct cfs_client *c, struct cfs_thread *t, uint32_t node, uint64_t session,
		  uint64_t by_ns, struct cfs_node_conn **ret_nc)
{
	const struct cfs_conn_key key = cfs_leader_key(node, session);
	struct cfs_node_conn *nc = &t->own;
	int rc = 0;

	if (nc->conn && (cfs_rpc_broken(nc->conn) || !cfs_node_conn_serves(nc, &key) ||
			 !cfs_node_conn_current(nc, session)))
		cfs_node_conn_close(nc);
	if (!nc->conn)
		rc = cfs_node_conn_open_needed(c, nc, &key, false,
					       cfs_leader_deadline_ns(c, node, by_ns));
	else if (cfs_link_entry_due(nc->entry))
		cfs_link_entry_update(nc->entry, cfs_rpc_describe(nc->conn));
	if (!rc)
		*ret_nc = nc;
	return rc;
}
