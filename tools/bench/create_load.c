// SPDX-License-Identifier: MIT
/*
 * create_load.c ADDRESS DIR-INODE SECONDS: keeps durable creates in flight at the leader of the
 * directory's shard, and prints how many it has completed. It takes far less CPU time than mounts.
 */
#include <claudefs/st_ino.h>
#include <claudefs/wire_shard.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base.h"
#include "base/boottime.h"
#include "rpc/codec.h"
#include "rpc/conn.h"

#define DEPTH 32u
#define SECONDS_MAX 8u /* within a lease, so it needs no heartbeat */

struct load {
	struct cfs_rpc_conn *conn;
	uint64_t session, sent;
	uint64_t dirs[DEPTH], seqs[DEPTH]; /* by slot */
	_Alignas(8) uint8_t reply[sizeof(struct cfs_make_rep)];
};

static void check(int status, const char *what)
{
	if (status) {
		fprintf(stderr, "create_load: %s: error %d\n", what, status);
		exit(1);
	}
}

static void send_request(struct load *l, enum cfs_opcode opcode, uint32_t slot,
			 const struct iovec *body, unsigned parts)
{
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, opcode);
	hdr.tag = cfs_cpu_to_le64(++l->sent);
	hdr.session = cfs_cpu_to_le64(l->session);
	hdr.slot = cfs_cpu_to_le32(slot);
	hdr.seq = cfs_cpu_to_le64(slot == CFS_SLOT_NONE ? 0 : ++l->seqs[slot]);
	check(cfs_rpc_send(l->conn, &hdr, body, parts, NULL, 0, CFS_RPC_NO_DEADLINE), "send");
}

/* Returns its slot. */
static uint32_t receive(struct load *l)
{
	struct cfs_rpc_reply r = { .body = l->reply, .body_max = sizeof(l->reply) };

	check(cfs_rpc_recv(l->conn, &r, -1, CFS_RPC_NO_DEADLINE), "receive");
	check((int)cfs_le32_to_cpu(r.hdr.status), "request");
	return cfs_le32_to_cpu(r.hdr.slot) % DEPTH;
}

static void create(struct load *l, uint32_t slot, uint32_t type)
{
	char name[48];
	const int len =
		snprintf(name, sizeof(name), "%" PRIu32 ".%" PRIu64, (uint32_t)getpid(), l->sent);
	struct cfs_mknode_req req = { .dir = cfs_cpu_to_le64(l->dirs[slot]),
				      .mode = cfs_cpu_to_le32(type | S_IRWXU),
				      .name_len = cfs_cpu_to_le32((uint32_t)len) };
	const struct iovec body[] = { { &req, sizeof(req) }, { name, (size_t)len } };

	send_request(l, CFS_OP_MKNODE, slot, body, CFS_ARRAY_SIZE(body));
}

static void open_session(struct load *l, const char *addr, uint32_t shard)
{
	const struct cfs_rpc_hello hello = {
		.role = CFS_ROLE_WORKER, .flags = CFS_HELLO_SHARDS | shard << CFS_HELLO_SHARD_SHIFT
	};
	struct cfs_session_open_req req = { .slots = cfs_cpu_to_le32(DEPTH) };
	struct cfs_hello_rep rep;

	check(cfs_rpc_connect(addr, NULL, 0, &l->conn), "connect");
	check(cfs_rpc_hello_with(l->conn, &hello, &rep, -1, CFS_RPC_NO_DEADLINE), "hello");
	check(getentropy(req.nonce, sizeof(req.nonce)), "nonce");
	send_request(l, CFS_OP_SESSION_OPEN, CFS_SLOT_NONE, &(struct iovec){ &req, sizeof(req) },
		     1);
	receive(l);
	l->session = cfs_get_le64(l->reply);
}

int main(int argc, char **argv)
{
	const uint64_t top = cfs_st_ino(CFS_NUMBERING_COMPACT, /* it is its own inverse */
					argc == 4 ? strtoull(argv[2], NULL, 10) : 0);
	const uint64_t seconds = top ? strtoull(argv[3], NULL, 10) : 0;
	uint64_t done = 0, end_ns;
	struct load l = { 0 };

	if (!seconds || seconds > SECONDS_MAX) {
		fputs("usage: create_load ADDRESS DIR-INODE SECONDS (1 to 8)\n", stderr);
		return 2;
	}
	open_session(&l, argv[1], cfs_shard_of(top));
	for (uint32_t slot = 0; slot < DEPTH; slot++) {
		l.dirs[slot] = top;
		create(&l, slot, S_IFDIR);
		receive(&l);
		l.dirs[slot] = cfs_get_le64(l.reply);
	}
	end_ns = cfs_boot_ns() + seconds * CFS_NSEC_PER_SEC;
	for (uint32_t slot = 0; slot < DEPTH; slot++)
		create(&l, slot, S_IFREG);
	for (; cfs_boot_ns() < end_ns; done++)
		create(&l, receive(&l), S_IFREG);
	for (uint32_t slot = 0; slot < DEPTH; slot++)
		receive(&l);
	send_request(&l, CFS_OP_SESSION_CLOSE, CFS_SLOT_NONE, NULL, 0);
	receive(&l);
	cfs_rpc_close(l.conn);
	printf("%" PRIu64 "\n", done);
	return 0;
}
