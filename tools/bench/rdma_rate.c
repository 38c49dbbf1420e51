// SPDX-License-Identifier: MIT
/*
 * rdma_rate HOST COUNT DEPTH - the bulk rate of a client's connection over RDMA, against a reactor
 * in this process. HOST is a local IPv4 address with an RDMA device. Moves COUNT payloads of 1 MiB
 * each way, DEPTH at a time, and prints MiB/s from the server (WRITE) and to it (READ).
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/addr.h"
#include "net/net.h"
#include "net/rdma/rdma_mem.h"
#include "ring/loop.h"
#include "rpc/codec.h"
#include "rpc/conn.h"

#define PAYLOAD_BYTES (1u << 20)
#define UPGRADE_NS (20 * CFS_NSEC_PER_SEC)

static char addr[CFS_ADDR_MAX];
static pthread_barrier_t listening;
static _Alignas(4096) uint8_t stored[PAYLOAD_BYTES], buffer[PAYLOAD_BYTES];

static void check(int rc, const char *what)
{
	if (!rc)
		return;
	fprintf(stderr, "rdma_rate: %s: %s\n", what, strerror(abs(rc)));
	exit(1);
}

static void keep(void *arg)
{
	(void)arg;
}

static void serve(struct cfs_conn *conn, struct cfs_msg *msg)
{
	const struct cfs_hello_rep welcome = { .version = cfs_cpu_to_le32(CFS_WIRE_VERSION) };
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	struct cfs_send send = { 0 };

	if (opcode == CFS_OP_HELLO)
		send = (struct cfs_send){ .body = &welcome, .body_len = sizeof(welcome) };
	else if (opcode == CFS_OP_OBJ_READ)
		send = (struct cfs_send){ .payload = stored,
					  .payload_len = sizeof(stored),
					  .payload_done = keep };
	cfs_hdr_init_reply(&send.hdr, &msg->hdr, 0);
	check(cfs_conn_send(conn, &send), "reply");
}

static void closed(struct cfs_conn *conn, int err)
{
	(void)conn, (void)err;
}

static void *run_server(void *arg)
{
	static const struct cfs_conn_handler handler = { .on_msg = serve, .on_close = closed };
	struct cfs_loop *loop;
	struct cfs_net *net;

	check(cfs_loop_create(64, &loop), "io_uring");
	check(cfs_net_create(loop, NULL, &net), "network");
	check(net->ops->listen(net, addr, &handler, NULL), addr);
	cfs_rdma_mem_add(stored, sizeof(stored)); /* as the store does with its read buffers */
	pthread_barrier_wait(&listening);
	check(cfs_loop_run(loop), "io_uring");
	return arg;
}

/* Returns requests per second. As in a mount, each request registers its buffer anew. */
static double run(struct cfs_rpc_conn *conn, uint16_t opcode, unsigned count, unsigned depth)
{
	const uint32_t out = opcode == CFS_OP_OBJ_WRITE ? PAYLOAD_BYTES : 0;
	const uint32_t in = opcode == CFS_OP_OBJ_READ ? PAYLOAD_BYTES : 0;
	const uint64_t start_ns = cfs_boot_ns();
	struct cfs_rpc_reply r = { .payload = buffer, .payload_max = in };
	struct cfs_msg_hdr hdr;

	for (unsigned sent = 0, done = 0; done < count; done++) {
		for (; sent < count && sent - done < depth; sent++) {
			cfs_hdr_init(&hdr, opcode);
			hdr.tag = cfs_cpu_to_le64(sent);
			cfs_rpc_lend(conn, buffer, in);
			check(cfs_rpc_send(conn, &hdr, NULL, 0, buffer, out, CFS_RPC_NO_DEADLINE),
			      "send");
		}
		check(cfs_rpc_recv(conn, &r, -1, CFS_RPC_NO_DEADLINE), "receive");
	}
	return count * 1e9 / (double)(cfs_boot_ns() - start_ns);
}

int main(int argc, char **argv)
{
	const unsigned count = argc == 4 ? (unsigned)strtoul(argv[2], NULL, 10) : 0;
	const unsigned depth = argc == 4 ? (unsigned)strtoul(argv[3], NULL, 10) : 0;
	const uint64_t until_ns = cfs_boot_ns() + UPGRADE_NS;
	struct cfs_rpc_conn *conn;
	struct cfs_hello_rep rep;
	pthread_t server;

	if (!count || !depth || depth > CFS_CREDITS_DEFAULT) {
		fprintf(stderr, "usage: rdma_rate HOST COUNT DEPTH, with DEPTH from 1 to %u\n",
			CFS_CREDITS_DEFAULT);
		return 2;
	}
	snprintf(addr, sizeof(addr), "%s:%u", argv[1], CFS_DEFAULT_PORT - 1);
	pthread_barrier_init(&listening, NULL, 2);
	check(pthread_create(&server, NULL, run_server, NULL), "thread");
	pthread_barrier_wait(&listening);
	check(cfs_rpc_connect(addr, NULL, 0, &conn), addr);
	check(cfs_rpc_hello(conn, CFS_ROLE_WORKER, 1, NULL, &rep, -1, until_ns), "HELLO");
	while (cfs_rpc_describe(conn).kind != CFS_LINK_RDMA) {
		check(cfs_boot_ns() < until_ns ? 0 : ETIMEDOUT, "moving to RDMA");
		run(conn, CFS_OP_LOOKUP, 1, 1);
	}
	run(conn, CFS_OP_OBJ_READ, 1, 1);
	run(conn, CFS_OP_OBJ_WRITE, 1, 1);
	printf("%.1f ", run(conn, CFS_OP_OBJ_READ, count, depth));
	printf("%.1f\n", run(conn, CFS_OP_OBJ_WRITE, count, depth));
	cfs_rpc_close(conn);
	return 0;
}
