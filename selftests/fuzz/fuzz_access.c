// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzzes the leader's authorisation. Whatever a restricted client sends, root's private directory
 * stays as it is, and no reply or recall has its contents.
 *
 * Input: a byte that chooses the client, then steps of opcode (8 bits), length (8 bits) and body.
 * Opcode 0 changes the leader. The inodes are 1: /, 2: /in, 3: /out, 4: /out/f.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/log.h"
#include "selftests/lib/shard_world.h"
#include "tls/creds.h"

#define STEPS_MAX 24u
#define SECRET "nobody guesses this"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct cfs_identity clients[] = {
	{ .role = CFS_CERT_CLIENT, .rights = { .principal = 1, .dir = "/in" } },
	{ .role = CFS_CERT_CLIENT, .rights = { .principal = 1, .root_squash = true } },
};

/* Replaces the C library's: a state reserves 16 MiB, which would take most of a run's time. */
int fallocate(int fd, int mode, off_t offset, off_t len)
{
	(void)fd, (void)mode, (void)offset, (void)len;
	errno = EOPNOTSUPP;
	return -1;
}

static void prepare(struct world *w)
{
	struct client *root = client_new(w, "root");
	const uint64_t in = client_create(root, CFS_INO_ROOT, "in", S_IFDIR | 0777, 0, NULL);
	const uint64_t out = client_create(root, CFS_INO_ROOT, "out", S_IFDIR | 0700, 0, NULL);
	const uint64_t file = client_create(root, out, "f", S_IFREG | 0600, 0, NULL);
	_Alignas(8) uint8_t body[1024];

	CFS_ASSERT(
		!client_call(root, CFS_OP_SETATTR, 0, body, body_chmod(body, in, 0777), NULL, 0));
	CFS_ASSERT(!client_call(root, CFS_OP_COMMIT, 0, body, body_commit(body, file, SECRET), NULL,
				0));
	CFS_ASSERT(!client_call(root, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0));
}

static void read_sent(struct fake_conn *conn)
{
	for (struct fake_sent *sent; (sent = fake_conn_take(conn)); fake_sent_free(sent))
		CFS_ASSERT(!sent->body_len ||
			   !memmem(sent->body, sent->body_len, SECRET, strlen(SECRET)));
}

static uint64_t changes_outside(struct world *w)
{
	struct cfs_attr dir, file;

	CFS_ASSERT(!cfs_meta_getattr(w->meta, 3, &dir) && !cfs_meta_getattr(w->meta, 4, &file));
	return cfs_le64_to_cpu(dir.change) + cfs_le64_to_cpu(file.change);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct client *c;
	struct world *w;
	uint64_t changes;
	size_t at = 1;

	if (!size)
		return 0;
	cfs_log_init("fuzz", NULL, CFS_LOG_ERR);
	w = world_new();
	prepare(w);
	changes = changes_outside(w);
	c = client_new_as(w, "restricted", &clients[data[0] % CFS_ARRAY_SIZE(clients)]);
	for (unsigned step = 0; step < STEPS_MAX && at + 2 <= size; step++) {
		const uint8_t opcode = data[at];
		const size_t len = cfs_min((size_t)data[at + 1], size - at - 2);

		if (opcode)
			client_send(c, opcode,
				    opcode >= CFS_OP_SETATTR ? (int)(step % WORLD_SLOTS) : -1,
				    data + at + 2, len);
		else
			world_new_leader(w);
		at += 2 + len;
		read_sent(c->worker);
		read_sent(c->cb);
	}
	CFS_ASSERT(changes_outside(w) == changes);
	world_free(w);
	return 0;
}
