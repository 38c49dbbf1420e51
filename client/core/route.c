// SPDX-License-Identifier: MIT
/* route.c - see route.h. */
#include "client/core/route.h"

#include <string.h>

enum { ASK_MS = 1000, ASK_OTHERS = 2 };

/* The le64 at @off, which does not straddle two parts; 0 beyond the end. */
static uint64_t body_word(const struct cfs_call *call, size_t off)
{
	for (unsigned i = 0; i < call->n_body; off -= call->body[i++].iov_len) {
		if (off >= call->body[i].iov_len)
			continue;
		CFS_ASSERT(off + sizeof(cfs_le64) <= call->body[i].iov_len);
		return cfs_get_le64((const char *)call->body[i].iov_base + off);
	}
	return 0;
}

struct cfs_mds *cfs_call_mds(struct cfs_client *c, const struct cfs_call *call)
{
	switch (call->opcode) {
	case CFS_OP_SHARD_ROUTE:
		return &c->mds[0];
	case CFS_OP_MAP:
	case CFS_OP_OUTCOME:
	case CFS_OP_RESERVE:
	case CFS_OP_INTENTS:
		return &c->mds[call->shard];
	case CFS_OP_LEASE_RETURN:
		return cfs_mds_of(c, body_word(call, sizeof(struct cfs_lease_list)));
	case CFS_OP_COMMIT:
		return cfs_mds_of(c, body_word(call, sizeof(struct cfs_commit_req)));
	case CFS_OP_RELEASE:
		return cfs_mds_of(c, body_word(call, sizeof(struct cfs_release_req)));
	case CFS_OP_OBJ_DELETE:
		return cfs_mds_of(c, body_word(call, sizeof(struct cfs_obj_delete_req)));
	default:
		return cfs_mds_of(c, body_word(call, 0));
	}
}

/* With nodes.lock held. Returns n_members if @node is none of them. */
static uint32_t member_index(const struct cfs_mds *m, uint32_t node)
{
	uint32_t i = 0;

	while (i < m->n_members && m->members[i] != node)
		i++;
	return i;
}

static uint32_t next_member(const struct cfs_mds *m, uint32_t node)
{
	pthread_mutex_lock(&m->c->nodes.lock);
	if (m->n_members)
		node = m->members[(member_index(m, node) + 1) % m->n_members];
	pthread_mutex_unlock(&m->c->nodes.lock);
	return node;
}

void cfs_mds_next_leader(struct cfs_mds *m, uint32_t failed)
{
	const uint32_t next =
		m->shard ? next_member(m, failed) : cfs_client_next_server(m->c, failed);

	__atomic_compare_exchange_n(&m->leader, &failed, next, false, __ATOMIC_SEQ_CST,
				    __ATOMIC_SEQ_CST);
}

static int set_members(struct cfs_mds *m, const struct cfs_shard_route *route)
{
	const uint32_t n = cfs_le32_to_cpu(route->n);
	uint32_t members[CFS_SHARD_MEMBERS_MAX];

	if (!n || n > CFS_SHARD_MEMBERS_MAX)
		return -EPROTO;
	for (uint32_t i = 0; i < n; i++) {
		const char *addr = route->addrs[i];
		const int node =
			memchr(addr, 0, CFS_ADDR_BYTES) ? cfs_client_node(m->c, addr) : -EPROTO;

		if (node < 0)
			return node;
		members[i] = (uint32_t)node;
	}
	pthread_mutex_lock(&m->c->nodes.lock);
	/* An unchanged hint must not restart the search at a dead leader. */
	if (n != m->n_members || memcmp(m->members, members, n * sizeof(members[0])) != 0)
		__atomic_store_n(&m->leader, members[0], __ATOMIC_SEQ_CST);
	memcpy(m->members, members, n * sizeof(members[0]));
	m->n_members = n;
	pthread_mutex_unlock(&m->c->nodes.lock);
	return 0;
}

/* Returns 0, the status of SHARD_ROUTE, or -errno. */
static int ask(struct cfs_mds *m, uint32_t node)
{
	struct cfs_client *c = m->c;
	const uint32_t timeout_ms = cfs_node_patience_ms(c, node, ASK_MS);
	const uint64_t by_ns = cfs_boot_ns() + timeout_ms * CFS_NSEC_PER_MSEC;
	cfs_le32 shard = cfs_cpu_to_le32(m->shard);
	const struct iovec body = { &shard, sizeof(shard) };
	struct cfs_shard_route route = { .n = 0 };
	struct cfs_rpc_reply reply = { .body = &route, .body_max = sizeof(route) };
	struct cfs_rpc_conn *conn = NULL;
	struct cfs_hello_rep hello;
	struct cfs_msg_hdr hdr;
	int rc = cfs_rpc_connect(c->nodes.addr[node], cfs_client_link(c), timeout_ms, &conn);

	cfs_hdr_init(&hdr, CFS_OP_SHARD_ROUTE);
	hdr.tag = cfs_cpu_to_le64(1);
	if (!rc && cfs_rpc_hello(conn, CFS_ROLE_WORKER, 0, c->cluster, &hello, -1, by_ns))
		rc = -ECONNREFUSED;
	if (!rc)
		rc = cfs_rpc_call(conn, &hdr, &body, 1, NULL, 0, &reply, -1, by_ns);
	cfs_rpc_close(conn);
	if (!rc)
		rc = (int)cfs_le32_to_cpu(reply.hdr.status);
	if (rc)
		return rc;
	return reply.body_len == sizeof(route) ? set_members(m, &route) : -EPROTO;
}

int cfs_mds_locate(struct cfs_mds *m, uint32_t *cursor)
{
	const struct cfs_mds *root = &m->c->mds[0];
	const uint32_t n_nodes = __atomic_load_n(&m->c->nodes.n, __ATOMIC_ACQUIRE);
	int rc = -EAGAIN;

	/* Other nodes may not have heard of a new shard. */
	if (cfs_mds_responsive(root))
		rc = ask(m, __atomic_load_n(&root->leader, __ATOMIC_ACQUIRE));
	if (rc == ENOENT)
		return -ENOENT;
	for (unsigned i = 0; rc && i < ASK_OTHERS; i++) {
		rc = ask(m, *cursor % n_nodes);
		++*cursor;
	}
	return rc ? -EAGAIN : 0;
}
