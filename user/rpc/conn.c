/* SPDX-License-Identifier: MIT */
/* conn.c - see conn.h. Requests and replies over a directly driven channel (net/direct.h) or RDMA link (net/rdma/rdma_direct.h). */
#include "rpc/conn.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/version.h"
#include "base/addr.h"
#include "net/rdma/rdma_direct.h"
#include "rpc/codec.h"

#define CONNECT_DEFAULT_MS	10000u

_Static_assert(CFS_RPC_IOV_MAX == CFS_DIRECT_PARTS_MAX && CFS_RPC_NO_DEADLINE == CFS_DIRECT_NO_DEADLINE,
	       "conn.h repeats these");

struct cfs_rpc_conn {
	struct cfs_direct direct;
	struct cfs_rdma_direct rdma;
	char peer[CFS_ADDR_MAX];
};

int cfs_rpc_connect(const char *addr, const struct cfs_link_opts *link, uint32_t timeout_ms, struct cfs_rpc_conn **ret_conn)
{
	struct cfs_rpc_conn *conn = malloc(sizeof(*conn));
	int rc = conn ? cfs_direct_connect(&conn->direct, addr, link, timeout_ms ?: CONNECT_DEFAULT_MS) : -ENOMEM;

	if (rc) {
		free(conn);
		return rc;
	}
	cfs_rdma_direct_init(&conn->rdma, &conn->direct, link);
	snprintf(conn->peer, sizeof(conn->peer), "%s", addr);
	*ret_conn = conn;
	return 0;
}

void cfs_rpc_close(struct cfs_rpc_conn *conn)
{
	if (!conn)
		return;
	cfs_rdma_direct_close(&conn->rdma);
	cfs_direct_close(&conn->direct);
	free(conn);
}

bool cfs_rpc_broken(const struct cfs_rpc_conn *conn)
{
	return conn->direct.err != 0;
}

const char *cfs_rpc_peer(const struct cfs_rpc_conn *conn)
{
	return conn->peer;
}

struct cfs_link_info cfs_rpc_describe(const struct cfs_rpc_conn *conn)
{
	return cfs_rdma_direct_describe(&conn->rdma);
}

void cfs_rpc_watch(struct cfs_rpc_conn *conn, struct cfs_direct_watch *watch)
{
	conn->direct.watch = watch;
}

void cfs_rpc_lend(struct cfs_rpc_conn *conn, void *rep_payload, uint32_t rep_payload_max)
{
	conn->rdma.lent = true;
	conn->rdma.sink = (struct iovec){ rep_payload, rep_payload_max };
}

int cfs_rpc_send(struct cfs_rpc_conn *conn, struct cfs_msg_hdr *hdr, const struct iovec *body,
		 unsigned n_body, const void *payload, uint32_t payload_len, uint64_t deadline_boot_ns)
{
	const int rc = cfs_rdma_direct_send(&conn->rdma, hdr, body, n_body, payload, payload_len, deadline_boot_ns);

	conn->rdma.lent = false;
	return rc;
}

int cfs_rpc_send_file(struct cfs_rpc_conn *conn, struct cfs_msg_hdr *hdr, const struct iovec *body,
		      unsigned n_body, const struct cfs_file_range *payload, uint64_t deadline_boot_ns)
{
	const int rc = cfs_rdma_direct_send_file(&conn->rdma, hdr, body, n_body, payload, deadline_boot_ns);

	conn->rdma.lent = false;
	return rc;
}

static int receive(struct cfs_rpc_conn *conn, struct cfs_rpc_reply *r, struct cfs_direct_wait wait)
{
	int rc = cfs_rdma_direct_recv_header(&conn->rdma, &wait, &r->hdr);

	if (rc)
		return rc;
	wait.nonblocking = false;
	r->drop = false;
	if (r->pick)
		r->pick(r);
	r->body_len = r->payload_len = 0;
	if (r->drop)
		return cfs_rdma_direct_discard_rest(&conn->rdma, &wait);
	rc = cfs_rdma_direct_recv_rest(&conn->rdma, &wait, (struct iovec){ r->body, r->body_max },
				       (struct iovec){ r->payload, r->payload_max });
	if (rc)
		return rc;
	r->body_len = cfs_le32_to_cpu(r->hdr.body_len);
	r->payload_len = cfs_le32_to_cpu(r->hdr.payload_len);
	return 0;
}

int cfs_rpc_recv(struct cfs_rpc_conn *conn, struct cfs_rpc_reply *r, int interrupt_fd,
		 uint64_t deadline_boot_ns)
{
	return receive(conn, r, (struct cfs_direct_wait){ .deadline_ns = deadline_boot_ns, .interrupt_fd = interrupt_fd });
}

int cfs_rpc_try_recv(struct cfs_rpc_conn *conn, struct cfs_rpc_reply *r, uint64_t deadline_boot_ns)
{
	return receive(conn, r, (struct cfs_direct_wait){ .deadline_ns = deadline_boot_ns, .interrupt_fd = -1, .nonblocking = true });
}

unsigned cfs_rpc_fds(const struct cfs_rpc_conn *conn, int ret_fds[CFS_RPC_FDS_MAX])
{
	ret_fds[0] = conn->direct.fd;
	if (conn->rdma.phase != CFS_RDMA_ON)
		return 1;
	ret_fds[1] = cfs_rdma_link_completion_fd(conn->rdma.link);
	ret_fds[2] = cfs_rdma_link_manager_fd(conn->rdma.link);
	return 3;
}

bool cfs_rpc_hides_input(const struct cfs_rpc_conn *conn)
{
	return conn->rdma.phase >= CFS_RDMA_SWITCHING || cfs_channel_offloaded(&conn->direct.channel, CFS_TLS_RECEIVE);
}

void cfs_rpc_shutdown(const struct cfs_rpc_conn *conn)
{
	shutdown(conn->direct.fd, SHUT_RDWR);
}

void cfs_rpc_break(struct cfs_rpc_conn *conn)
{
	cfs_rdma_direct_close(&conn->rdma);
	cfs_direct_break(&conn->direct, -ECONNABORTED);
	cfs_rpc_shutdown(conn);
}

bool cfs_rpc_can_batch(const struct cfs_rpc_conn *conn)
{
	return conn->rdma.phase == CFS_RDMA_OFF;
}

int cfs_rpc_send_sealed(struct cfs_rpc_conn *conn, void *messages, size_t bytes, uint64_t deadline_boot_ns)
{
	return cfs_direct_send_sealed(&conn->direct, messages, bytes, deadline_boot_ns);
}

/* ---- conveniences ---------------------------------------------------------------------------------------- */

struct call_filter {
	cfs_le64 tag;
	struct cfs_rpc_reply *r;
	bool ours;
};

static void call_pick(struct cfs_rpc_reply *any)
{
	struct call_filter *f = any->user;

	f->ours = any->hdr.flags & CFS_MSG_REPLY && any->hdr.tag == f->tag;
	any->drop = !f->ours;
}

int cfs_rpc_call(struct cfs_rpc_conn *conn, struct cfs_msg_hdr *hdr, const struct iovec *body,
		 unsigned n_body, const void *payload, uint32_t payload_len,
		 struct cfs_rpc_reply *r, int interrupt_fd, uint64_t deadline_boot_ns)
{
	struct call_filter f = { .tag = hdr->tag };
	struct cfs_rpc_reply any = {
		.pick = call_pick,
		.user = &f,
		.body = r->body,
		.body_max = r->body_max,
		.payload = r->payload,
		.payload_max = r->payload_max,
	};
	int rc = cfs_rpc_send(conn, hdr, body, n_body, payload, payload_len, deadline_boot_ns);

	while (!rc && !f.ours)
		rc = cfs_rpc_recv(conn, &any, interrupt_fd, deadline_boot_ns);
	if (rc)
		return rc;
	r->hdr = any.hdr;
	r->body_len = any.body_len;
	r->payload_len = any.payload_len;
	return 0;
}

int cfs_rpc_hello(struct cfs_rpc_conn *conn, uint32_t role, uint64_t session, const uint8_t *cluster,
		  struct cfs_hello_rep *ret_rep, int interrupt_fd, uint64_t deadline_boot_ns)
{
	const struct cfs_rpc_hello hello = { .role = role, .session = session, .cluster = cluster };

	return cfs_rpc_hello_with(conn, &hello, ret_rep, interrupt_fd, deadline_boot_ns);
}

int cfs_rpc_hello_with(struct cfs_rpc_conn *conn, const struct cfs_rpc_hello *hello, struct cfs_hello_rep *ret_rep,
		       int interrupt_fd, uint64_t deadline_boot_ns)
{
	struct cfs_hello_req req = {
		.version_min = cfs_cpu_to_le32(CFS_WIRE_VERSION),
		.version_max = cfs_cpu_to_le32(CFS_WIRE_VERSION),
		.role = cfs_cpu_to_le32(hello->role),
		.flags = cfs_cpu_to_le32(hello->flags | CFS_VERSION_CODE << CFS_HELLO_VERSION_SHIFT),
	};
	const struct iovec body = { &req, sizeof(req) };
	struct cfs_hello_rep rep;
	struct cfs_rpc_reply r = { .body = &rep, .body_max = sizeof(rep) };
	struct cfs_msg_hdr hdr;
	uint32_t status;
	int rc;

	if (hello->cluster)
		memcpy(req.cluster, hello->cluster, sizeof(req.cluster));
	cfs_hdr_init(&hdr, CFS_OP_HELLO);
	hdr.session = cfs_cpu_to_le64(hello->session);
	rc = cfs_rpc_call(conn, &hdr, &body, 1, NULL, 0, &r, interrupt_fd, deadline_boot_ns);
	if (rc)
		return rc;
	status = cfs_le32_to_cpu(r.hdr.status);
	if (r.body_len != sizeof(rep))
		return status && !r.body_len ? (int)status : cfs_rdma_direct_break(&conn->rdma, -EPROTO);
	if (cfs_le32_to_cpu(rep.version) != CFS_WIRE_VERSION)
		return CFS_E_VERSION;
	/* Leases must not depend on a second link. */
	if (!status && hello->role == CFS_ROLE_WORKER)
		cfs_rdma_direct_enable(&conn->rdma, (struct cfs_rdma_welcome){ .offered = cfs_le64_to_cpu(rep.features) & CFS_FEAT_RDMA,
									       .has_session = hello->session });
	*ret_rep = rep;
	return (int)status;
}
