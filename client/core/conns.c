// SPDX-License-Identifier: MIT
/* conns.c - see conns.h. */
#include "client/core/conns.h"

#include <string.h>
#include <sys/resource.h>

#include "client/core/client.h"

#define CONNECT_MS 2000u
#define HELLO_MS 3000u
#define IDLE_NS (60 * CFS_NSEC_PER_SEC)

_Static_assert(CFS_THREAD_CONNS > CFS_FLIGHT_MAX + 1,
	       "a flight and the leader leave a slot to evict");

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

static bool serves_shard(const struct cfs_node_conn *nc, uint32_t shard)
{
	return is_shared(nc) ? shard != 0 : cfs_shard_of(nc->session) == shard;
}

bool cfs_node_conn_current(const struct cfs_node_conn *nc, uint64_t session)
{
	const uint64_t gen =
		__atomic_load_n(&cfs_mds_of(nc->c, session)->conn_gen, __ATOMIC_ACQUIRE);

	return is_shared(nc) || (nc->session == session && nc->gen == gen);
}

struct cfs_node_conn *cfs_conns_find(struct cfs_thread *t, uint32_t node, enum cfs_conn_kind kind,
				     uint64_t session)
{
	for (struct cfs_node_conn *nc = t->nodes; nc < t->nodes + t->n_slots; nc++) {
		if (!nc->conn || nc->node != node || nc->kind != kind ||
		    !serves_shard(nc, cfs_shard_of(session)))
			continue;
		if (!cfs_rpc_broken(nc->conn) && cfs_node_conn_current(nc, session)) {
			if (cfs_link_entry_due(nc->entry))
				cfs_link_entry_update(nc->entry, cfs_rpc_describe(nc->conn));
			return nc;
		}
		/* The flight still collects its replies from an outdated connection. */
		if (!nc->in_flight)
			cfs_node_conn_close(nc);
	}
	return NULL;
}

static bool short_of_descriptors(const struct cfs_client *c)
{
	struct rlimit limit;

	return !getrlimit(RLIMIT_NOFILE, &limit) &&
	       __atomic_load_n(&c->nodes.n_conns, __ATOMIC_RELAXED) >= limit.rlim_cur / 2;
}

static struct cfs_node_conn *free_slot(struct cfs_thread *t, uint64_t now_ns)
{
	uint32_t leader = __atomic_load_n(&t->c->mds[0].leader, __ATOMIC_ACQUIRE);
	struct cfs_node_conn *slot = NULL, *oldest = NULL;

	for (struct cfs_node_conn *nc = t->nodes; nc < t->nodes + CFS_THREAD_CONNS; nc++) {
		if (nc->in_flight || (nc->conn && nc->node == leader &&
				      nc->kind == CFS_CONN_CONTROL && !is_shared(nc)))
			continue;
		if (now_ns - nc->used_ns > IDLE_NS)
			cfs_node_conn_retire(nc);
		if (!nc->conn && !slot)
			slot = nc;
		if (nc->conn && (!oldest || nc->used_ns < oldest->used_ns))
			oldest = nc;
	}
	if (oldest && (!slot || short_of_descriptors(t->c))) {
		cfs_node_conn_retire(oldest);
		slot = oldest;
	}
	CFS_ASSERT(slot);
	t->n_slots = cfs_max(t->n_slots, (unsigned)(slot - t->nodes) + 1);
	return slot;
}

uint32_t cfs_client_hello_flags(const struct cfs_client *c, uint32_t shard)
{
	return CFS_HELLO_VOLUMES | CFS_HELLO_SHARDS | shard << CFS_HELLO_SHARD_SHIFT |
	       (c->o.cache_cto ? CFS_HELLO_COLLECTS : 0);
}

int cfs_node_conn_open(struct cfs_client *c, struct cfs_node_conn *slot, uint32_t node,
		       enum cfs_conn_kind kind, uint64_t session, uint64_t by_ns)
{
	static const uint8_t any[sizeof(c->cluster)];
	const uint32_t shard = kind == CFS_CONN_SHARD ? cfs_shard_of(session) : 0;
	const struct cfs_rpc_hello hello = {
		.role = CFS_ROLE_WORKER,
		.flags = kind == CFS_CONN_DATA ? CFS_HELLO_DATA : cfs_client_hello_flags(c, shard),
		.session = session,
		.cluster = memcmp(c->cluster, any, sizeof(any)) != 0 ? c->cluster : NULL,
	};
	struct cfs_node_conn fresh = {
		.c = c,
		.node = node,
		.kind = kind,
		.session = session,
		.gen = __atomic_load_n(&cfs_mds_of(c, session)->conn_gen, __ATOMIC_ACQUIRE),
		.used_ns = cfs_boot_ns(),
	};
	struct cfs_hello_rep rep;
	uint64_t left_ms;
	int rc;

	CFS_ASSERT(node < CFS_NODES_MAX);
	if (fresh.used_ns >= by_ns)
		return -ETIMEDOUT;
	left_ms = (by_ns - fresh.used_ns) / CFS_NSEC_PER_MSEC + 1;
	rc = cfs_rpc_connect(c->nodes.addr[node], cfs_client_link(c),
			     (uint32_t)cfs_min(CONNECT_MS, left_ms), &fresh.conn);
	if (rc)
		return rc;
	fresh.id = cfs_count(c, reconnects);
	rc = cfs_rpc_hello_with(fresh.conn, &hello, &rep, -1,
				cfs_min(by_ns, cfs_boot_ns() + HELLO_MS * CFS_NSEC_PER_MSEC));
	if (rc) {
		cfs_rpc_close(fresh.conn);
		return rc;
	}
	cfs_node_answered(c, node);
	__atomic_add_fetch(&c->nodes.n_conns, 1, __ATOMIC_RELAXED);
	fresh.credits = cfs_max(1u, cfs_le32_to_cpu(rep.credits));
	fresh.entry = cfs_conns_publish(c, fresh.conn, kind == CFS_CONN_DATA ? "data" : "control");
	*slot = fresh;
	cfs_list_init(&slot->queued);
	cfs_list_init(&slot->sent);
	return 0;
}

int cfs_conns_open(struct cfs_thread *t, uint32_t node, enum cfs_conn_kind kind, uint64_t session,
		   uint64_t by_ns, struct cfs_node_conn **ret_nc)
{
	struct cfs_node_conn *slot = free_slot(t, cfs_boot_ns());
	const int rc = cfs_node_conn_open(t->c, slot, node, kind, session, by_ns);

	if (rc)
		return rc;
	slot->last_tag = &t->tag;
	*ret_nc = slot;
	return 0;
}

int cfs_node_conn(struct cfs_client *c, struct cfs_thread *t, uint32_t node, uint64_t session,
		  uint64_t by_ns, struct cfs_node_conn **ret_nc)
{
	const enum cfs_conn_kind kind = cfs_shard_of(session) ? CFS_CONN_SHARD : CFS_CONN_CONTROL;
	struct cfs_node_conn *nc = cfs_conns_find(t, node, kind, session);
	uint64_t patience_ns;

	if (nc) {
		if (kind == CFS_CONN_SHARD)
			nc->used_ns = cfs_boot_ns();
		*ret_nc = nc;
		return 0;
	}
	patience_ns = cfs_node_patience_ms(c, node, CONNECT_MS + HELLO_MS) * CFS_NSEC_PER_MSEC;
	return cfs_conns_open(t, node, kind, session, cfs_min(by_ns, cfs_boot_ns() + patience_ns),
			      ret_nc);
}
