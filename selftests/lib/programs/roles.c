// SPDX-License-Identifier: MIT
/*
 * roles.c ADDRESS ADMIN CREDENTIALS PARENT UID: sends every opcode with CREDENTIALS, about files that
 * ADMIN has just made for UID alone in the top-level directory PARENT. Prints a line for each:
 * its name and the status. The server must be alone, with target 0.
 */
#include "prog.h"

#include <claudefs/wire_volume.h>
#include <claudefs/wire_intent.h>
#include <claudefs/wire_range.h>
#include <claudefs/wire_outcome.h>
#include <claudefs/wire_silence.h>
#include <claudefs/wire_tls.h>
#include <claudefs/wire_s3.h>
#include <claudefs/wire_writer.h>

#include "base/crc32c.h"
#include "rpc/codec.h"
#include "rpc/conn.h"
#include "tls/creds.h"

#define DATA "contents"
#define LE32(v) cfs_cpu_to_le32(v)
#define LE64(v) cfs_cpu_to_le64(v)

struct peer {
	struct cfs_link_opts link;
	struct cfs_rpc_conn *conn;
	uint64_t session, seq;
};

struct request {
	enum cfs_opcode opcode;
	const void *head;
	size_t len;
	const char *tail, *payload;
};
#define REQUEST(op, type, text, ...) \
	((struct request){ op, &(type){ __VA_ARGS__ }, sizeof(type), text, NULL })

static const char *address;
static _Alignas(8) uint8_t reply[CFS_BODY_MAX];
static bool covered[128];
static struct {
	cfs_le64 dir, file, symlink;
	struct cfs_oid oid;
	cfs_le32 uid;
} made;

static int hello(struct peer *p, enum cfs_role role)
{
	static struct cfs_hello_rep rep;
	const uint8_t *cluster = rep.version ? rep.cluster : NULL;
	int rc;

	cfs_rpc_close(p->conn);
	rc = cfs_rpc_connect(address, &p->link, 0, &p->conn);
	if (rc)
		die("connect: %s", strerror(-rc));
	return cfs_rpc_hello(p->conn, role, 0, cluster, &rep, -1, CFS_RPC_NO_DEADLINE);
}

static int call(struct peer *p, struct request req)
{
	static uint8_t payload[CFS_CRC_BLOCK];
	const struct iovec body[] = { { (void *)(uintptr_t)req.head, req.len },
				      { (void *)(uintptr_t)req.tail, strlen(req.tail) } };
	struct cfs_rpc_reply r = { .body = reply,
				   .body_max = sizeof(reply),
				   .payload = payload,
				   .payload_max = sizeof(payload) };
	struct cfs_msg_hdr hdr;
	int rc;

	cfs_hdr_init(&hdr, req.opcode);
	hdr.session = LE64(p->session);
	if (req.opcode >= CFS_OP_SETATTR && req.opcode <= CFS_OP_WRITER) {
		hdr.slot = 0;
		hdr.seq = LE64(++p->seq);
	}
	rc = cfs_rpc_call(p->conn, &hdr, body, 2, req.payload,
			  req.payload ? (uint32_t)strlen(req.payload) : 0, &r, -1,
			  CFS_RPC_NO_DEADLINE);
	if (rc)
		die("opcode %u: %s", req.opcode, strerror(-rc));
	rc = (int)cfs_le32_to_cpu(r.hdr.status);
	if (!rc && req.opcode == CFS_OP_COMMIT)
		return (int)cfs_get_le32(reply + sizeof(struct cfs_commit_rep));
	return rc;
}

static struct request bare(uint16_t opcode)
{
	return (struct request){ .opcode = opcode, .tail = "" };
}

static void must(struct peer *p, struct request req)
{
	const int status = call(p, req);

	if (status)
		die("preparing with opcode %u: status %d", req.opcode, status);
}

static void print(const char *name, int status)
{
	printf("%s %s\n", name,
	       !status			  ? "ok" :
	       status == CFS_E_BADSESSION ? "session" :
	       status == CFS_E_NOOBJECT	  ? "absent" :
	       status == CFS_E_PROTO	  ? "proto" :
	       strerrorname_np(status)	  ?:
					    "other");
}

static void show(struct peer *p, const char *name, struct request req)
{
	covered[req.opcode] = true;
	print(name, call(p, req));
}

static void open_session(struct peer *p)
{
	struct cfs_session_open_req req = { .slots = LE32(1) };

	if (getentropy(req.nonce, sizeof(req.nonce)) || hello(p, CFS_ROLE_WORKER))
		die("no connection");
	p->session = p->seq = 0;
	must(p, (struct request){ CFS_OP_SESSION_OPEN, &req, sizeof(req), "", NULL });
	p->session = cfs_get_le64(reply);
	covered[CFS_OP_SESSION_OPEN] = true;
}

static int write_object(struct peer *p, struct cfs_oid oid)
{
	const struct {
		struct cfs_obj_write_req req;
		cfs_le32 crc;
	} body = { { .oid = oid, .len = LE32(sizeof(DATA) - 1) },
		   LE32(cfs_crc32c(0, DATA, sizeof(DATA) - 1)) };

	covered[CFS_OP_OBJ_WRITE] = true;
	return call(p, (struct request){ CFS_OP_OBJ_WRITE, &body,
					 sizeof(body.req) + sizeof(body.crc), "", DATA });
}

static cfs_le64 make(struct peer *p, cfs_le64 dir, const char *name, uint32_t mode)
{
	const uint32_t target_len = S_ISLNK(mode) ? 1 : 0;

	must(p, REQUEST(CFS_OP_MKNODE, struct cfs_mknode_req, name, .dir = dir,
			.cred = { .uid = made.uid, .gid = made.uid }, .mode = LE32(mode),
			.name_len = LE32((uint32_t)strlen(name) - target_len),
			.target_len = LE32(target_len)));
	return LE64(cfs_get_le64(reply));
}

struct commit {
	struct cfs_commit_req req;
	struct cfs_commit_item item;
	struct cfs_extent extent;
};

static int commit(struct peer *p, struct cfs_oid oid)
{
	const cfs_le32 len = LE32(sizeof(DATA) - 1);

	covered[CFS_OP_COMMIT] = true;
	return call(p, REQUEST(CFS_OP_COMMIT, struct commit, "", .req.n = LE32(1),
			       .item = { .ino = made.file, .n_extents = LE32(1) },
			       .extent = { .len = len, .oid = oid, .obj_len = len }));
}

/* Leaves the administrator with a new session, which holds no lease. */
static void prepare(struct peer *admin, const char *parent)
{
	char name[32];

	open_session(admin);
	must(admin, REQUEST(CFS_OP_LOOKUP, struct cfs_lookup_req, parent, .dir = LE64(CFS_INO_ROOT),
			    .name_len = LE32((uint32_t)strlen(parent))));
	snprintf(name, sizeof(name), "%" PRIu64, admin->session);
	made.dir = make(admin, LE64(cfs_get_le64(reply)), name, S_IFDIR | 0700);
	made.file = make(admin, made.dir, "f", S_IFREG | 0600);
	made.symlink = make(admin, made.dir, "sf", S_IFLNK);
	made.oid = (struct cfs_oid){ LE64(admin->session), LE64(1) };
	if (write_object(admin, made.oid) || commit(admin, made.oid))
		die("the file cannot be written");
	must(admin, REQUEST(CFS_OP_SETXATTR, struct cfs_setxattr_req, "user.av", .ino = made.file,
			    .name_len = LE32(6), .value_len = LE32(1)));
	must(admin, bare(CFS_OP_SESSION_CLOSE));
	open_session(admin);
}

struct read {
	struct cfs_obj_read_req req;
	struct cfs_obj_read_opts opts;
	struct cfs_file_pos pos;
};

struct deletion {
	struct cfs_obj_delete_req req;
	struct cfs_oid oid;
};

static void show_read(struct peer *p, const char *name, struct cfs_oid oid, cfs_le64 ino)
{
	show(p, name,
	     REQUEST(CFS_OP_OBJ_READ, struct read, "", .req = { .oid = oid, .len = LE32(1) },
		     .opts.flags = LE32(CFS_OBJ_READ_FILE), .pos.ino = ino));
}

static void show_delete(struct peer *p, const char *name, struct cfs_oid oid)
{
	show(p, name,
	     REQUEST(CFS_OP_OBJ_DELETE, struct deletion, "", .req.n = LE32(1), .oid = oid));
}

static void objects(struct peer *p, struct peer *admin)
{
	const struct cfs_oid own = { LE64(p->session), LE64(2) };
	const struct cfs_oid other = { LE64(admin->session), LE64(1) };
	const uint64_t session = p->session;

	if (write_object(admin, other))
		die("an object cannot be written");
	show_read(p, "obj_read", made.oid, made.file);
	show_read(p, "obj_read:guessed", other, 0);
	show_read(p, "obj_read:not-of-file", other, made.file);
	print("obj_write", write_object(p, own));
	show_delete(p, "obj_delete", own);
	show_delete(p, "obj_delete:other", other);
	show(p, "obj_list", REQUEST(CFS_OP_OBJ_LIST, struct cfs_obj_list_req, "", .max = LE32(1)));
	p->session = admin->session;
	show_read(p, "obj_read:as-other", other, 0);
	print("obj_write:as-other", write_object(p, other));
	show_delete(p, "obj_delete:as-other", other);
	p->session = 0;
	show_delete(p, "obj_delete:checkpoint", (struct cfs_oid){ 0, LE64(1) });
	p->session = session;
}

static void reads(struct peer *p)
{
	show(p, "lookup",
	     REQUEST(CFS_OP_LOOKUP, struct cfs_lookup_req, "f", .dir = made.dir,
		     .name_len = LE32(1)));
	show(p, "getattr", REQUEST(CFS_OP_GETATTR, struct cfs_ino_req, "", made.file));
	show(p, "readdir",
	     REQUEST(CFS_OP_READDIR, struct cfs_readdir_req, "", .dir = made.dir,
		     .max_bytes = LE32(4096)));
	show(p, "readlink", REQUEST(CFS_OP_READLINK, struct cfs_ino_req, "", made.symlink));
	show(p, "getxattr",
	     REQUEST(CFS_OP_GETXATTR, struct cfs_xattr_req, "user.a", .ino = made.file,
		     .name_len = LE32(6)));
	show(p, "listxattr", REQUEST(CFS_OP_LISTXATTR, struct cfs_ino_req, "", made.file));
	show(p, "statfs", bare(CFS_OP_STATFS));
	show(p, "extents", REQUEST(CFS_OP_EXTENTS, struct cfs_extents_req, "", .ino = made.file));
	show(p, "seek",
	     REQUEST(CFS_OP_SEEK, struct cfs_seek_req, "", .ino = made.file,
		     .whence = LE32(SEEK_DATA)));
	show(p, "getlk",
	     REQUEST(CFS_OP_GETLK, struct cfs_lock_req, "", .ino = made.file,
		     .space = CFS_LOCK_POSIX, .kind = CFS_LOCK_READ));
	show(p, "open",
	     REQUEST(CFS_OP_OPEN, struct cfs_open_req, "", .ino = made.file,
		     .want = LE32(CFS_LEASE_SHARED)));
}

static void changes(struct peer *p)
{
	const struct cfs_oid oid = { LE64(p->session), LE64(1) };

	show(p, "setattr",
	     REQUEST(CFS_OP_SETATTR, struct cfs_setattr_req, "", .ino = made.file,
		     .mode = LE32(0600), .valid = LE32(CFS_SA_MODE)));
	show(p, "mknode",
	     REQUEST(CFS_OP_MKNODE, struct cfs_mknode_req, "n", .dir = made.dir,
		     .mode = LE32(S_IFREG), .name_len = LE32(1)));
	show(p, "mknode:device",
	     REQUEST(CFS_OP_MKNODE, struct cfs_mknode_req, "b", .dir = made.dir,
		     .mode = LE32(S_IFBLK), .rdev = LE32(0x800), .name_len = LE32(1)));
	show(p, "link",
	     REQUEST(CFS_OP_LINK, struct cfs_link_req, "l", .ino = made.file, .dir = made.dir,
		     .name_len = LE32(1)));
	show(p, "rename",
	     REQUEST(CFS_OP_RENAME, struct cfs_rename_req, "fg", .old_dir = made.dir,
		     .new_dir = made.dir, .old_len = LE32(1), .new_len = LE32(1)));
	show(p, "unlink",
	     REQUEST(CFS_OP_UNLINK, struct cfs_unlink_req, "s", .dir = made.dir,
		     .name_len = LE32(1)));
	show(p, "setxattr",
	     REQUEST(CFS_OP_SETXATTR, struct cfs_setxattr_req, "user.b", .ino = made.file,
		     .name_len = LE32(6)));
	show(p, "setxattr:trusted",
	     REQUEST(CFS_OP_SETXATTR, struct cfs_setxattr_req, "trusted.b", .ino = made.file,
		     .name_len = LE32(9)));
	show(p, "fallocate",
	     REQUEST(CFS_OP_FALLOCATE, struct cfs_fallocate_req, "", .ino = made.file,
		     .len = LE64(4096)));
	show(p, "copy",
	     REQUEST(CFS_OP_COPY, struct cfs_copy_req, "", .src = made.file, .dst = made.file,
		     .dst_off = LE64(8192), .len = LE64(1)));
	(void)write_object(p, oid);
	print("commit", commit(p, oid));
	show(p, "open:write",
	     REQUEST(CFS_OP_OPEN, struct cfs_open_req, "", .ino = made.file,
		     .want = LE32(CFS_LEASE_EXCL)));
	show(p, "allowance",
	     REQUEST(CFS_OP_ALLOWANCE, struct cfs_allowance_req, "", made.file, LE64(4096)));
	show(p, "range",
	     REQUEST(CFS_OP_RANGE, struct cfs_range_req, "", .ino = made.file, .end = LE64(1),
		     .len = LE64(1), .stride = LE64(1)));
	show(p, "lock",
	     REQUEST(CFS_OP_LOCK, struct cfs_lock_req, "", .ino = made.file,
		     .space = CFS_LOCK_POSIX, .kind = CFS_LOCK_READ));
	show(p, "setattr:chown",
	     REQUEST(CFS_OP_SETATTR, struct cfs_setattr_req, "", .ino = made.file,
		     .valid = LE32(CFS_SA_UID)));
	show(p, "release", REQUEST(CFS_OP_RELEASE, struct cfs_release_req, "", 0));
	show(p, "delegate", REQUEST(CFS_OP_DELEGATE, struct cfs_ino_req, "", made.dir));
	show(p, "reserve", bare(CFS_OP_RESERVE));
	show(p, "intents", REQUEST(CFS_OP_INTENTS, struct cfs_intents_req, "", 0));
}

static struct cfs_volume_req volume_req(enum cfs_volume_action action)
{
	return (struct cfs_volume_req){ .ino = made.dir,
					.action = LE32(action),
					.uid = made.uid,
					.gid = made.uid,
					.flags = LE32(CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN) };
}

/* Before this session has a lease, because it cannot answer a recall. */
static void volumes(struct peer *p)
{
	const cfs_le64 snapdir = LE64(cfs_ino_in_slot(cfs_le64_to_cpu(made.dir), CFS_SLOT_SNAPDIR));
	struct cfs_volume_req req = volume_req(CFS_QUERY_TOTALS);

	show(p, "query", (struct request){ CFS_OP_QUERY, &req, sizeof(req), "", NULL });
	req = volume_req(CFS_CONTROL_LIMIT_DIR);
	show(p, "control:limit", (struct request){ CFS_OP_CONTROL, &req, sizeof(req), "", NULL });
	show(p, "snapshot:take",
	     REQUEST(CFS_OP_MKNODE, struct cfs_mknode_req, "s", .dir = snapdir,
		     .cred.uid = made.uid, .mode = LE32(S_IFDIR), .name_len = LE32(1)));
	show(p, "snapshot:delete",
	     REQUEST(CFS_OP_UNLINK, struct cfs_unlink_req, "s", .dir = snapdir, .name_len = LE32(1),
		     .rmdir = 1));
}

static void sessions(struct peer *p, const struct peer *admin)
{
	show(p, "heartbeat", bare(CFS_OP_HEARTBEAT));
	show(p, "reclaim", REQUEST(CFS_OP_RECLAIM, struct cfs_lease_list, "", 0));
	show(p, "lease_return", REQUEST(CFS_OP_LEASE_RETURN, struct cfs_lease_list, "", 0));
	show(p, "resume",
	     REQUEST(CFS_OP_RESUME, struct cfs_resume_req, "", .step = LE32(CFS_RESUME_LATER)));
	show(p, "outcome:other",
	     REQUEST(CFS_OP_OUTCOME, struct cfs_outcome_req, "", .session = LE64(admin->session)));
	show(p, "writer",
	     REQUEST(CFS_OP_WRITER, struct cfs_writer_req, "n", .claim = { made.dir, LE64(1) },
		     .name_len = LE32(1)));
	show(p, "session_close", bare(CFS_OP_SESSION_CLOSE));
	p->session = admin->session;
	show(p, "session_close:other", bare(CFS_OP_SESSION_CLOSE));
	p->session = 0;
}

static void administration(struct peer *p)
{
	if (hello(p, CFS_ROLE_ADMIN))
		die("no connection");
	show(p, "status", bare(CFS_OP_STATUS));
	show(p, "map", bare(CFS_OP_MAP));
	show(p, "member:list",
	     REQUEST(CFS_OP_MEMBER, struct cfs_member_req, "", .action = LE32(CFS_MEMBER_LIST)));
	show(p, "member:drain",
	     REQUEST(CFS_OP_MEMBER, struct cfs_member_req, "", .member = LE64(99),
		     .action = LE32(CFS_MEMBER_TARGET_DRAIN)));
	show(p, "client:list",
	     REQUEST(CFS_OP_MEMBER, struct cfs_member_req, "",
		     .action = LE32(CFS_MEMBER_CLIENT_LIST)));
	show(p, "client:evict",
	     REQUEST(CFS_OP_MEMBER, struct cfs_member_req, "",
		     .action = LE32(CFS_MEMBER_CLIENT_EVICT)));
	show(p, "s3:status",
	     REQUEST(CFS_OP_S3, struct cfs_s3_req, "", .action = LE32(CFS_S3_STATUS)));
	show(p, "s3:evict",
	     REQUEST(CFS_OP_S3, struct cfs_s3_req, "", .action = LE32(CFS_S3_EVICT)));
	show(p, "revocations", bare(CFS_OP_REVOCATIONS));
}

/* The remaining opcodes are for servers, or unused. No other kind of connection may have them. */
static void the_rest(struct peer *p)
{
	unsigned served = 0;

	for (enum cfs_role role = CFS_ROLE_WORKER; role < CFS_ROLE_PEER; role++) {
		if (hello(p, role))
			die("no connection");
		for (unsigned opcode = 1; opcode < N_OF(covered); opcode++) {
			const int status = covered[opcode] ? EACCES : call(p, bare(opcode));

			served += status != CFS_E_PROTO && status != EACCES;
		}
	}
	printf("other-opcodes %u\n", served);
	print("hello:peer", hello(p, CFS_ROLE_PEER));
}

static struct peer peer_with(const char *dir)
{
	struct peer p = { .link.transport = CFS_TRANSPORT_TCP };
	char why[CFS_CREDS_WHY_MAX];

	if (cfs_creds_open(dir, CFS_CERT_CLIENT, why, &p.link.creds))
		die("%s", why);
	return p;
}

int main(int argc, char **argv)
{
	struct peer admin, p;

	if (argc != 6)
		die("usage: roles ADDRESS ADMIN CREDENTIALS PARENT UID");
	address = argv[1];
	admin = peer_with(argv[2]);
	p = peer_with(argv[3]);
	made.uid = LE32((uint32_t)strtoul(argv[5], NULL, 10));
	prepare(&admin, argv[4]);
	open_session(&p);
	volumes(&p);
	reads(&p);
	objects(&p, &admin);
	changes(&p);
	sessions(&p, &admin);
	administration(&p);
	the_rest(&p);
	must(&admin, bare(CFS_OP_SESSION_CLOSE));
	cfs_rpc_close(admin.conn);
	cfs_rpc_close(p.conn);
	cfs_creds_close(admin.link.creds);
	cfs_creds_close(p.link.creds);
	return 0;
}
