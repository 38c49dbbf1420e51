// SPDX-License-Identifier: MIT
/*
 * object_load.c ADDRESS TARGET: writes and deletes objects on a plaintext server until it is killed.
 * It costs far less CPU time than a mount, so a few of them saturate a server on the same machine.
 */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "rpc/codec.h"
#include "rpc/conn.h"

#define BATCH 4u

static struct cfs_rpc_conn *conn;
static cfs_le64 owner;

static void check(int status, const char *what)
{
	if (!status)
		return;
	fprintf(stderr, "object_load: %s: error %d\n", what, status);
	exit(1);
}

static void call(enum cfs_opcode opcode, const struct iovec body[2], struct iovec payload)
{
	struct cfs_rpc_reply r = { 0 };
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, opcode);
	hdr.session = owner;
	check(cfs_rpc_call(conn, &hdr, body, 2, payload.iov_base, (uint32_t)payload.iov_len, &r, -1,
			   CFS_RPC_NO_DEADLINE),
	      "call");
	check((int)cfs_le32_to_cpu(r.hdr.status), "request");
}

int main(int argc, char **argv)
{
	static uint8_t data[CFS_OBJECT_MAX];
	const struct cfs_rpc_hello hello = { .role = CFS_ROLE_WORKER, .flags = CFS_HELLO_DATA };
	struct cfs_obj_write_req write = { .len = cfs_cpu_to_le32(sizeof(data)) };
	struct cfs_obj_delete_req deletion = { .n = cfs_cpu_to_le32(BATCH) };
	cfs_le32 crcs[CFS_OBJECT_CRCS];
	struct cfs_oid oids[BATCH];
	struct cfs_hello_rep rep;

	if (argc != 3) {
		fputs("usage: object_load ADDRESS TARGET\n", stderr);
		return 2;
	}
	write.target = deletion.target = cfs_cpu_to_le32((uint32_t)strtoul(argv[2], NULL, 10));
	owner = cfs_cpu_to_le64((uint64_t)getpid() << 32); /* beyond any real session */
	for (unsigned i = 0; i < CFS_OBJECT_CRCS; i++)
		crcs[i] = cfs_cpu_to_le32(cfs_crc32c(0, data, CFS_CRC_BLOCK));
	check(cfs_rpc_connect(argv[1], NULL, 0, &conn), "connect");
	check(cfs_rpc_hello_with(conn, &hello, &rep, -1, CFS_RPC_NO_DEADLINE), "hello");
	for (uint64_t seq = 0;; seq++) {
		write.oid = oids[seq % BATCH] = (struct cfs_oid){ owner, cfs_cpu_to_le64(seq + 1) };
		call(CFS_OP_OBJ_WRITE,
		     (struct iovec[]){ { &write, sizeof(write) }, { crcs, sizeof(crcs) } },
		     (struct iovec){ data, sizeof(data) });
		if (seq % BATCH == BATCH - 1)
			call(CFS_OP_OBJ_DELETE,
			     (struct iovec[]){ { &deletion, sizeof(deletion) },
					       { oids, sizeof(oids) } },
			     (struct iovec){ NULL, 0 });
	}
}
