// SPDX-License-Identifier: MIT
/*
 * populate.c ADDRESS NAME FILES: creates empty files below the new top-level directory NAME, as fast
 * as the server takes them. It sends intents directly, to prepare a large file system for a benchmark.
 */
#include <claudefs/wire_intent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "rpc/codec.h"
#include "rpc/conn.h"

#define DIR_FILES (CFS_RESERVE_INODES / 2 - 1)

struct filler {
	struct cfs_rpc_conn *conn;
	uint64_t session, seq;
	struct cfs_builder body;
	uint32_t n_intents;
	_Alignas(8) uint8_t request[CFS_BODY_MAX];
	_Alignas(8) uint8_t reply[sizeof(struct cfs_make_rep)];
};

static void check(int status, const char *what)
{
	if (!status)
		return;
	fprintf(stderr, "populate: %s: error %d\n", what, status);
	exit(1);
}

/* Sends the body that has been built. Returns the first 64 bits of the reply. */
static uint64_t call(struct filler *f, enum cfs_opcode opcode)
{
	const struct iovec body = { f->request, f->body.len };
	struct cfs_rpc_reply r = { .body = f->reply, .body_max = sizeof(f->reply) };
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, opcode);
	hdr.session = cfs_cpu_to_le64(f->session);
	if (opcode >= CFS_OP_SETATTR) {
		hdr.slot = 0;
		hdr.seq = cfs_cpu_to_le64(++f->seq);
	}
	check(cfs_rpc_call(f->conn, &hdr, &body, 1, NULL, 0, &r, -1, CFS_RPC_NO_DEADLINE), "call");
	check((int)cfs_le32_to_cpu(r.hdr.status), "request");
	cfs_builder_init(&f->body, f->request, sizeof(f->request));
	return cfs_get_le64(f->reply);
}

static void put_mknode(struct filler *f, uint64_t dir, const char *name, uint32_t mode)
{
	const struct cfs_mknode_req req = { .dir = cfs_cpu_to_le64(dir),
					    .mode = cfs_cpu_to_le32(mode | 0755),
					    .name_len = cfs_cpu_to_le32((uint32_t)strlen(name)) };

	cfs_put_struct(&f->body, &req);
	cfs_put(&f->body, name, strlen(name), "name");
}

static void flush(struct filler *f)
{
	const struct cfs_intents_req req = { .n = cfs_cpu_to_le32(f->n_intents) };

	if (!f->n_intents)
		return;
	memcpy(f->request, &req, sizeof(req));
	call(f, CFS_OP_INTENTS);
	check((int)cfs_get_le32(f->reply + offsetof(struct cfs_intents_rep, status)), "intent");
	f->n_intents = 0;
}

static void create(struct filler *f, uint64_t dir, uint64_t ino, uint32_t mode)
{
	char name[24];
	const int name_len = snprintf(name, sizeof(name), "f%" PRIu64, ino);
	const struct cfs_intent intent = {
		.dir = cfs_cpu_to_le64(dir),
		.ino = cfs_cpu_to_le64(ino),
		.opcode = cfs_cpu_to_le32(CFS_OP_MKNODE),
		.len = cfs_cpu_to_le32(
			(uint32_t)(sizeof(struct cfs_mknode_req) + (size_t)name_len)),
	};

	if (!f->n_intents)
		cfs_put_struct(&f->body, &(struct cfs_intents_req){ 0 });
	cfs_put_struct(&f->body, &intent);
	put_mknode(f, dir, name, mode);
	if (++f->n_intents == CFS_INTENTS_MAX)
		flush(f);
}

int main(int argc, char **argv)
{
	static struct filler f;
	struct cfs_session_open_req open = { .slots = cfs_cpu_to_le32(1) };
	struct cfs_hello_rep hello;
	struct cfs_ino_req top;

	if (argc != 4 || strlen(argv[2]) > CFS_NAME_MAX) {
		fputs("usage: populate ADDRESS NAME FILES\n", stderr);
		return 2;
	}
	check(cfs_rpc_connect(argv[1], NULL, 0, &f.conn), "connect");
	check(cfs_rpc_hello(f.conn, CFS_ROLE_WORKER, 0, NULL, &hello, -1, CFS_RPC_NO_DEADLINE),
	      "hello");
	check(getentropy(open.nonce, sizeof(open.nonce)), "nonce");
	cfs_builder_init(&f.body, f.request, sizeof(f.request));
	cfs_put_struct(&f.body, &open);
	f.session = call(&f, CFS_OP_SESSION_OPEN);
	put_mknode(&f, CFS_INO_ROOT, argv[2], S_IFDIR);
	top.ino = cfs_cpu_to_le64(call(&f, CFS_OP_MKNODE));
	cfs_put_struct(&f.body, &top);
	call(&f, CFS_OP_DELEGATE);
	for (uint64_t left = strtoull(argv[3], NULL, 10); left;) {
		const uint64_t dir = call(&f, CFS_OP_RESERVE);

		create(&f, cfs_le64_to_cpu(top.ino), dir, S_IFDIR);
		for (uint64_t i = 1; i <= DIR_FILES && left; i++, left--)
			create(&f, dir, dir + i, S_IFREG);
		flush(&f);
		call(&f, CFS_OP_HEARTBEAT);
	}
	call(&f, CFS_OP_SESSION_CLOSE);
	cfs_rpc_close(f.conn);
	return 0;
}
