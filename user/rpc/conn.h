/* SPDX-License-Identifier: MIT */
/*
 * conn.h - a blocking connection to a server, for threads that wait by themselves (client, tools).
 *
 * One thread at a time owns a connection. Several requests may be in flight; replies come in any
 * order and are told apart by tag; on a callback connection requests of the server come the same
 * way. Every message is verified (magic, version, lengths, header and body checksum) before it is
 * handed out. No allocation after connect, but by TLS and RDMA: bodies and payloads land in the caller's buffers. This
 * layer knows nothing of sessions, slots or retries: client/core/rpc.h does.
 */
#ifndef CFS_RPC_CONN_H
#define CFS_RPC_CONN_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

#include "base/boottime.h"
#include "net/link.h"

struct cfs_rpc_conn;

#define CFS_RPC_IOV_MAX		60u		/* parts of one body */
#define CFS_RPC_NO_DEADLINE	UINT64_MAX

/**
 * cfs_rpc_connect() - connect; no HELLO yet.
 * @addr: "host:port" or "[v6]:port"
 * @link: NULL: the defaults. Its credentials are borrowed until it is closed. The handshake is part of the first send, and that and any later
 *         call may fail with a CFS_TLS_E_* (tls/creds.h)
 * @timeout_ms: for the whole of it but the resolver, over all addresses of the name; 0: 10 s
 * Return: 0; -ETIMEDOUT, -ECONNREFUSED, ...; -EINVAL malformed address; -EHOSTUNREACH unknown name.
 */
int cfs_rpc_connect(const char *addr, const struct cfs_link_opts *link, uint32_t timeout_ms, struct cfs_rpc_conn **ret_conn);
/** cfs_rpc_close() - NULL is fine. */
void cfs_rpc_close(struct cfs_rpc_conn *conn);
/* has the connection broken? Then every call returns the error that broke it */
bool cfs_rpc_broken(const struct cfs_rpc_conn *conn);
const char *cfs_rpc_peer(const struct cfs_rpc_conn *conn);
struct cfs_link_info cfs_rpc_describe(const struct cfs_rpc_conn *conn);
/* from now on all waits are under @watch (net/direct.h), which is borrowed; NULL: none */
struct cfs_direct_watch;
void cfs_rpc_watch(struct cfs_rpc_conn *conn, struct cfs_direct_watch *watch);

/**
 * cfs_rpc_lend() - promise that the next request's payload, and the buffer for its reply's payload, stay valid until
 * that reply is received or the connection is broken or closed. Its tag must be unique among those in flight.
 *
 * Over RDMA, the send then does not wait for the server to read, nor the server for the caller to receive.
 */
void cfs_rpc_lend(struct cfs_rpc_conn *conn, void *rep_payload, uint32_t rep_payload_max);

/**
 * cfs_rpc_send() - send one message: writev of header, body and payload.
 * @hdr: from cfs_hdr_init() or cfs_hdr_init_reply() (rpc/codec.h), with tag, session, slot, seq set;
 *       lengths and checksums are filled in
 * @body: parts, n_body <= CFS_RPC_IOV_MAX
 * @deadline_boot_ns: CLOCK_BOOTTIME; the peer must have taken the bytes into its socket by then
 * Return: 0; -EMSGSIZE (nothing was sent); -ETIMEDOUT, -EPIPE, -ECONNRESET: broken from now on.
 */
int cfs_rpc_send(struct cfs_rpc_conn *conn, struct cfs_msg_hdr *hdr, const struct iovec *body,
		 unsigned n_body, const void *payload, uint32_t payload_len,
		 uint64_t deadline_boot_ns);
/* the same with the payload in a file: see cfs_direct_send_file() */
struct cfs_file_range;
int cfs_rpc_send_file(struct cfs_rpc_conn *conn, struct cfs_msg_hdr *hdr, const struct iovec *body,
		      unsigned n_body, const struct cfs_file_range *payload, uint64_t deadline_boot_ns);

struct cfs_rpc_reply {
	struct cfs_msg_hdr hdr;		/* out: as on the wire, verified */
	/*
	 * Where to put the rest. `pick`, when set, is called once hdr is known, to choose the buffers by
	 * hdr.tag; it may set `drop` for a message that nobody wants (an abandoned request).
	 */
	void (*pick)(struct cfs_rpc_reply *r);
	void *user;
	bool drop;			/* in: receive and forget body and payload; cleared before pick */
	void *body;
	uint32_t body_max;
	uint32_t body_len;		/* out */
	void *payload;
	uint32_t payload_max;
	uint32_t payload_len;		/* out */
};

/**
 * cfs_rpc_recv() - wait for the next message, reply or request.
 * @r: where it goes
 * @interrupt_fd: an eventfd (not read here) that ends the wait when readable, or -1. In the middle of a
 *       message it counts only when the peer has sent nothing for 2 s, and breaks the connection then
 * @deadline_boot_ns: CLOCK_BOOTTIME, or CFS_RPC_NO_DEADLINE. Passing in the middle of a message breaks the connection
 * Return: 0; -ETIMEDOUT; -EINTR; -EPIPE (peer closed), -ECONNRESET and other socket errors; -EPROTO
 * (malformed, or does not fit the buffers). After any but 0 and an -EINTR or -ETIMEDOUT between messages
 * the connection is broken (cfs_rpc_broken()).
 */
int cfs_rpc_recv(struct cfs_rpc_conn *conn, struct cfs_rpc_reply *r, int interrupt_fd,
		 uint64_t deadline_boot_ns);

/* ---- for a caller that waits by itself ---- */
#define CFS_RPC_FDS_MAX 3u
/* what to poll for cfs_rpc_try_recv(); returns how many. That call may add some, and none goes until it is broken */
unsigned cfs_rpc_fds(const struct cfs_rpc_conn *conn, int ret_fds[CFS_RPC_FDS_MAX]);
/* as cfs_rpc_recv(), but -EAGAIN if no header is there */
int cfs_rpc_try_recv(struct cfs_rpc_conn *conn, struct cfs_rpc_reply *r, uint64_t deadline_boot_ns);
/* true if a send can leave input behind that polling does not report: with RDMA and kTLS */
bool cfs_rpc_hides_input(const struct cfs_rpc_conn *conn);
/* from any thread: makes the owner's present or next wait fail */
void cfs_rpc_shutdown(const struct cfs_rpc_conn *conn);
/* ends the connection, and all loans; the socket's descriptor stays until cfs_rpc_close() */
void cfs_rpc_break(struct cfs_rpc_conn *conn);
/* false if the connection uses RDMA or may yet, which rules out the next call */
bool cfs_rpc_can_batch(const struct cfs_rpc_conn *conn);
/* as cfs_direct_send_sealed() */
int cfs_rpc_send_sealed(struct cfs_rpc_conn *conn, void *messages, size_t bytes, uint64_t deadline_boot_ns);

/**
 * cfs_rpc_call() - send and wait for the reply with hdr's tag, for who has one request in flight
 * at most; other messages that come are dropped.
 * Return: 0 (look at r->hdr.status), or as cfs_rpc_send() and cfs_rpc_recv().
 */
int cfs_rpc_call(struct cfs_rpc_conn *conn, struct cfs_msg_hdr *hdr, const struct iovec *body,
		 unsigned n_body, const void *payload, uint32_t payload_len,
		 struct cfs_rpc_reply *r, int interrupt_fd, uint64_t deadline_boot_ns);

/**
 * cfs_rpc_hello() - say HELLO and check the answer's version.
 * @role: enum cfs_role
 * @session: 0 when there is none yet
 * @cluster: 16 bytes, or NULL: any
 * @ret_rep: the reply (also with CFS_E_BADSESSION)
 * Return: 0, a positive status of the server (CFS_E_BADSESSION, CFS_E_CLUSTER, ...), or -errno.
 */
int cfs_rpc_hello(struct cfs_rpc_conn *conn, uint32_t role, uint64_t session, const uint8_t *cluster,
		  struct cfs_hello_rep *ret_rep, int interrupt_fd, uint64_t deadline_boot_ns);

struct cfs_rpc_hello {
	enum cfs_role role;
	uint32_t flags;			/* CFS_HELLO_* */
	uint64_t session;
	const uint8_t *cluster;
};
/* the same, with flags */
int cfs_rpc_hello_with(struct cfs_rpc_conn *conn, const struct cfs_rpc_hello *hello, struct cfs_hello_rep *ret_rep,
		       int interrupt_fd, uint64_t deadline_boot_ns);

#endif
