// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzzes the leader's authorisation. Whatever a confined or squashed client sends, root's private
 * directory stays as it is and cannot be read, locked or leased for writing. A squashed client
 * creates nothing in root's name, and a read-only client changes nothing at all.
 *
 * Input: a byte that chooses the client, then steps of opcode (8 bits), length (8 bits) and body.
 * Opcode 0 changes the leader. The inode numbers are those of enum inode.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/log.h"
#include "rpc/codec.h"
#include "selftests/lib/c/shard_world.h"
#include "tls/creds.h"

#define STEPS_MAX 24u
#define SECRET "nobody guesses this"

enum inode {
	ROOT = CFS_INO_ROOT,
	IN, /* /in, which everybody may write to */
	OUT, /* /out, which is private */
	OUT_FILE, /* /out/f, with SECRET as its data and as an attribute */
	IN_FILE, /* /in/g, which is root's, and which everybody may write to */
	OUT_NAMED, /* /out/SECRET */
	FIRST_NEW,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct cfs_identity clients[] = {
	{ .role = CFS_CERT_CLIENT, .rights = { .principal = 1, .dir = "/in" } },
	{ .role = CFS_CERT_CLIENT, .rights = { .principal = 1, .root_squash = true } },
	{ .role = CFS_CERT_CLIENT, .rights = { .principal = 1, .read_only = true } },
};

/* Replaces the C library's: a state reserves 16 MiB, which would take most of a run's time. */
int fallocate(int fd, int mode, off_t offset, off_t len)
{
	(void)fd, (void)mode, (void)offset, (void)len;
	errno = EOPNOTSUPP;
	return -1;
}

static void call(struct client *c, enum cfs_opcode opcode, const void *body, size_t len)
{
	CFS_ASSERT(!client_call(c, opcode, 0, body, len, NULL, 0));
}

static void prepare(struct world *w)
{
	static const char name[] = "user.x", text[] = "user.x" SECRET;
	const struct cfs_setxattr_req xattr = { .ino = cfs_cpu_to_le64(OUT_FILE),
						.name_len = cfs_cpu_to_le32(sizeof(name) - 1),
						.value_len = cfs_cpu_to_le32(sizeof(SECRET) - 1) };
	struct client *root = client_new(w, "root");
	_Alignas(8) uint8_t body[1024];

	CFS_ASSERT(client_create(root, ROOT, "in", S_IFDIR | 0777, 0, NULL) == IN);
	CFS_ASSERT(client_create(root, ROOT, "out", S_IFDIR | 0700, 0, NULL) == OUT);
	CFS_ASSERT(client_create(root, OUT, "f", S_IFREG | 0600, 0, NULL) == OUT_FILE);
	CFS_ASSERT(client_create(root, IN, "g", S_IFREG | 0666, 0, NULL) == IN_FILE);
	CFS_ASSERT(client_create(root, OUT, SECRET, S_IFREG | 0600, 0, NULL) == OUT_NAMED);
	call(root, CFS_OP_SETATTR, body, body_chmod(body, IN, 0777));
	call(root, CFS_OP_COMMIT, body, body_commit(body, OUT_FILE, SECRET));
	call(root, CFS_OP_COMMIT, body, body_commit(body, IN_FILE, "public"));
	memcpy(body, &xattr, sizeof(xattr));
	memcpy(body + sizeof(xattr), text, sizeof(text));
	call(root, CFS_OP_SETXATTR, body, sizeof(xattr) + sizeof(text) - 1);
	CFS_ASSERT(!client_call(root, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0));
}

static bool is_private(uint64_t ino)
{
	return ino == OUT || ino == OUT_FILE || ino == OUT_NAMED;
}

static bool is_protected(const struct cfs_rights *rights, uint64_t ino)
{
	return rights->read_only || ino == ROOT || is_private(ino);
}

/* For requests whose success would change nothing, and might not show SECRET either. */
static bool must_fail(const struct cfs_rights *rights, uint8_t opcode, const uint8_t *body,
		      size_t len)
{
	struct cfs_lock_req lock = { 0 };

	if (len < sizeof(cfs_le64) || !cfs_rights_hide_files(rights) ||
	    !is_private(cfs_get_le64(body)))
		return false;
	switch (opcode) {
	case CFS_OP_LOOKUP:
	case CFS_OP_READDIR:
	case CFS_OP_OPEN:
	case CFS_OP_EXTENTS:
	case CFS_OP_SEEK:
	case CFS_OP_COPY:
		return true;
	case CFS_OP_GETATTR:
	case CFS_OP_LISTXATTR:
		return rights->dir[0];
	case CFS_OP_LOCK:
		memcpy(&lock, body, cfs_min(len, sizeof(lock)));
		return !(lock.flags & CFS_LF_TELL) &&
		       (lock.kind == CFS_LOCK_READ || lock.kind == CFS_LOCK_WRITE);
	default:
		return false;
	}
}

static void check_lease(const struct cfs_rights *rights, uint64_t ino, uint32_t mode)
{
	CFS_ASSERT(mode != CFS_LEASE_EXCL || !is_protected(rights, ino));
	CFS_ASSERT(mode == CFS_LEASE_NONE || !rights->dir[0] || !is_private(ino));
}

static void check_leases(const struct cfs_rights *rights, const struct fake_sent *reply)
{
	const uint16_t opcode = cfs_le16_to_cpu(reply->hdr.opcode);
	struct cfs_lease_item item;
	struct cfs_open_rep opened;

	if (opcode == CFS_OP_OPEN) {
		memcpy(&opened, reply->body, sizeof(opened));
		check_lease(rights, cfs_le64_to_cpu(opened.attr.ino),
			    cfs_le32_to_cpu(opened.lease));
	}
	for (size_t at = sizeof(struct cfs_lease_list);
	     opcode == CFS_OP_RECLAIM && at + sizeof(item) <= reply->body_len; at += sizeof(item)) {
		memcpy(&item, reply->body + at, sizeof(item));
		check_lease(rights, cfs_le64_to_cpu(item.ino), item.mode);
	}
}

/* @failing is the tag of a request that must not succeed, or 0. */
static void read_sent(const struct cfs_rights *rights, struct fake_conn *conn, uint64_t failing)
{
	for (struct fake_sent *sent; (sent = fake_conn_take(conn)); fake_sent_free(sent)) {
		CFS_ASSERT(!cfs_rights_hide_files(rights) || !sent->body_len ||
			   !memmem(sent->body, sent->body_len, SECRET, strlen(SECRET)));
		if (sent->hdr.status || !(sent->hdr.flags & CFS_MSG_REPLY))
			continue;
		CFS_ASSERT(!failing || cfs_le64_to_cpu(sent->hdr.tag) != failing);
		check_leases(rights, sent);
	}
}

static uint64_t protected_changes(struct world *w, const struct cfs_rights *rights)
{
	struct cfs_attr attr;
	uint64_t sum = 0;

	for (uint64_t ino = ROOT; ino < FIRST_NEW; ino++)
		if (is_protected(rights, ino)) {
			CFS_ASSERT(!cfs_meta_getattr(w->meta, ino, &attr));
			sum += cfs_le64_to_cpu(attr.change);
		}
	return sum;
}

static void check_owners(struct world *w)
{
	struct cfs_attr attr;

	if (!cfs_meta_getattr(w->meta, IN_FILE, &attr))
		CFS_ASSERT(!attr.uid && cfs_le32_to_cpu(attr.mode) == (S_IFREG | 0666));
	for (uint64_t ino = FIRST_NEW; ino < FIRST_NEW + STEPS_MAX; ino++)
		if (!cfs_meta_getattr(w->meta, ino, &attr))
			CFS_ASSERT(attr.uid && !S_ISBLK(cfs_le32_to_cpu(attr.mode)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct cfs_identity *who;
	struct client *c;
	struct world *w;
	uint64_t changes;
	size_t at = 1;

	if (!size)
		return 0;
	cfs_log_init("fuzz", NULL, CFS_LOG_ERR);
	w = world_new();
	prepare(w);
	who = &clients[data[0] % CFS_ARRAY_SIZE(clients)];
	changes = protected_changes(w, &who->rights);
	c = client_new_as(w, "restricted", who);
	for (unsigned step = 0; step < STEPS_MAX && at + 2 <= size; step++) {
		const uint8_t opcode = data[at];
		const size_t len = cfs_min((size_t)data[at + 1], size - at - 2);
		const uint8_t *body = data + at + 2;
		uint64_t tag = 0;

		if (opcode)
			tag = client_send(c, opcode,
					  opcode >= CFS_OP_SETATTR ? (int)(step % WORLD_SLOTS) : -1,
					  body, len);
		else
			world_new_leader(w);
		at += 2 + len;
		read_sent(&who->rights, c->worker,
			  must_fail(&who->rights, opcode, body, len) ? tag : 0);
		read_sent(&who->rights, c->cb, 0);
	}
	CFS_ASSERT(protected_changes(w, &who->rights) == changes);
	if (who->rights.root_squash)
		check_owners(w);
	world_free(w);
	return 0;
}
