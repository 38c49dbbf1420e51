// SPDX-License-Identifier: MIT
/*
 * storm_load.c ADDRESS UID stat|list|remove DEPTH SECONDS DIR-INODE...: one user's requests to shard
 * 0, from one session and thread for each directory, with DEPTH in flight on each. `stat` looks up
 * the entry "1", and `remove` creates and removes files. It prints "ready" when the sessions are
 * open, and at the end the requests per second and their p99 in microseconds.
 */
#include <claudefs/st_ino.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base.h"
#include "base/boottime.h"
#include "rpc/codec.h"
#include "rpc/conn.h"

#define FIRST_DIR 6 /* of the arguments */
#define SESSIONS_MAX 1024
#define SECONDS_MAX 8u /* within a lease, so it needs no heartbeat */
#define LATENCY_MAX_US 1000000u
#define NAME_BYTES 12u

enum kind { STAT, LIST, REMOVE, KINDS };

struct lane {
	uint64_t seq, sent_ns;
};

struct session {
	pthread_t thread;
	struct cfs_rpc_conn *conn;
	uint64_t id, dir;
	struct lane lanes[CFS_CREDITS_DEFAULT]; /* by tag, which is also the slot */
	_Alignas(8) uint8_t reply[CFS_BODY_MAX];
};

static enum kind kind;
static uint32_t uid, depth;
static uint64_t end_ns;
static _Atomic uint64_t answered, latencies[LATENCY_MAX_US + 1];

static void require(int status, const char *what)
{
	if (!status)
		return;
	fprintf(stderr, "storm_load: %s: error %d\n", what, status);
	_exit(1);
}

static void post(struct session *s, enum cfs_opcode opcode, uint32_t lane, struct iovec fixed,
		 char *name)
{
	const struct iovec body[] = { fixed, { name, name ? strlen(name) : 0 } };
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, opcode);
	hdr.tag = cfs_cpu_to_le64(lane + 1);
	hdr.session = cfs_cpu_to_le64(s->id);
	hdr.status = cfs_cpu_to_le32(uid + 1);
	if (opcode == CFS_OP_MKNODE || opcode == CFS_OP_UNLINK) {
		hdr.slot = cfs_cpu_to_le32(lane);
		hdr.seq = cfs_cpu_to_le64(++s->lanes[lane].seq);
	}
	s->lanes[lane].sent_ns = cfs_boot_ns();
	require(cfs_rpc_send(s->conn, &hdr, body, name ? 2 : 1, NULL, 0, CFS_RPC_NO_DEADLINE),
		"send");
}

static uint32_t await_lane(struct session *s)
{
	struct cfs_rpc_reply r = { .body = s->reply, .body_max = sizeof(s->reply) };

	require(cfs_rpc_recv(s->conn, &r, -1, CFS_RPC_NO_DEADLINE), "receive");
	require((int)cfs_le32_to_cpu(r.hdr.status), "request");
	return (uint32_t)((cfs_le64_to_cpu(r.hdr.tag) - 1) % depth);
}

static bool has_file(const struct session *s, uint32_t lane)
{
	return s->lanes[lane].seq % 2;
}

static void post_next(struct session *s, uint32_t lane)
{
	char name[NAME_BYTES];
	const cfs_le64 dir = cfs_cpu_to_le64(s->dir);
	const cfs_le32 len = cfs_cpu_to_le32(
		(uint32_t)snprintf(name, sizeof(name), "%" PRIu32, kind == STAT ? 1 : lane));
	struct cfs_lookup_req lookup = { .dir = dir, .name_len = len };
	struct cfs_unlink_req removal = { .dir = dir, .name_len = len };
	struct cfs_mknode_req make = { .dir = dir,
				       .mode = cfs_cpu_to_le32(S_IFREG | S_IRWXU),
				       .name_len = len };
	struct cfs_readdir_req list = { .dir = dir,
					.max_bytes = cfs_cpu_to_le32(CFS_BODY_MAX),
					.flags = cfs_cpu_to_le32(CFS_READDIR_PLUS) };

	if (kind == STAT)
		post(s, CFS_OP_LOOKUP, lane, (struct iovec){ &lookup, sizeof(lookup) }, name);
	else if (kind == LIST)
		post(s, CFS_OP_READDIR, lane, (struct iovec){ &list, sizeof(list) }, NULL);
	else if (has_file(s, lane))
		post(s, CFS_OP_UNLINK, lane, (struct iovec){ &removal, sizeof(removal) }, name);
	else
		post(s, CFS_OP_MKNODE, lane, (struct iovec){ &make, sizeof(make) }, name);
}

static void *storm(void *arg)
{
	struct session *s = arg;

	for (uint32_t lane = 0; lane < depth; lane++)
		post_next(s, lane);
	for (uint32_t busy = depth; busy;) {
		const uint32_t lane = await_lane(s);
		const uint64_t now_ns = cfs_boot_ns(),
			       us = (now_ns - s->lanes[lane].sent_ns) / 1000;

		if (now_ns < end_ns) {
			latencies[cfs_min(us, (uint64_t)LATENCY_MAX_US)]++;
			answered++;
		}
		if (now_ns < end_ns || has_file(s, lane))
			post_next(s, lane);
		else
			busy--;
	}
	post(s, CFS_OP_SESSION_CLOSE, 0, (struct iovec){ NULL, 0 }, NULL);
	await_lane(s);
	cfs_rpc_close(s->conn);
	return NULL;
}

static void join_cluster(struct session *s, const char *address, const char *st_ino)
{
	struct cfs_session_open_req req = { .slots = cfs_cpu_to_le32(4 * CFS_CREDITS_DEFAULT) };
	struct cfs_hello_rep hello;

	s->dir = cfs_st_ino(CFS_NUMBERING_COMPACT, strtoull(st_ino, NULL, 10));
	require(getentropy(req.nonce, sizeof(req.nonce)), "nonce");
	require(cfs_rpc_connect(address, NULL, 0, &s->conn), "connect");
	require(cfs_rpc_hello(s->conn, CFS_ROLE_WORKER, 0, NULL, &hello, -1, CFS_RPC_NO_DEADLINE),
		"hello");
	post(s, CFS_OP_SESSION_OPEN, 0, (struct iovec){ &req, sizeof(req) }, NULL);
	await_lane(s);
	s->id = cfs_get_le64(s->reply);
}

static unsigned p99_us(void)
{
	uint64_t slower = answered / 100;
	unsigned us = LATENCY_MAX_US;

	for (; us && latencies[us] <= slower; us--)
		slower -= latencies[us];
	return us;
}

/* Returns the seconds, or 0. */
static uint64_t parse(int argc, char **argv)
{
	static const char *const names[KINDS] = { "stat", "list", "remove" };

	if (argc <= FIRST_DIR || argc > FIRST_DIR + SESSIONS_MAX)
		return 0;
	while (kind < KINDS && strcmp(argv[3], names[kind]) != 0)
		kind++;
	uid = (uint32_t)strtoul(argv[2], NULL, 10);
	depth = (uint32_t)strtoul(argv[4], NULL, 10);
	if (kind == KINDS || !depth || depth > CFS_CREDITS_DEFAULT)
		return 0;
	return strtoull(argv[5], NULL, 10);
}

int main(int argc, char **argv)
{
	const uint64_t seconds = parse(argc, argv);
	const int count = argc - FIRST_DIR;
	struct session *sessions;

	if (!seconds || seconds > SECONDS_MAX) {
		fputs("usage: storm_load ADDRESS UID stat|list|remove DEPTH (1 to 64) SECONDS (1 to 8) DIR-INODE...\n",
		      stderr);
		return 2;
	}
	sessions = calloc((size_t)count, sizeof(*sessions));
	require(!sessions, "memory");
	for (int i = 0; i < count; i++)
		join_cluster(&sessions[i], argv[1], argv[FIRST_DIR + i]);
	puts("ready");
	fflush(stdout);
	end_ns = cfs_boot_ns() + seconds * CFS_NSEC_PER_SEC;
	for (int i = 0; i < count; i++)
		require(pthread_create(&sessions[i].thread, NULL, storm, &sessions[i]), "thread");
	for (int i = 0; i < count; i++)
		pthread_join(sessions[i].thread, NULL);
	printf("%" PRIu64 " %u\n", answered / seconds, p99_us());
	free(sessions);
	return 0;
}
