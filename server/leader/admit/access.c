// SPDX-License-Identifier: MIT
/* access.c - see access.h. */
#include "server/leader/admit/access.h"
#include "server/meta/scrub.h"

#include "server/meta/pack/pack.h"
#include "tls/creds.h"

#include <claudefs/wire_volume.h>

struct shard_sess *access_session(struct cfs_shard *s, const struct shard_conn *c, uint64_t id)
{
	const struct cfs_identity *who = c->conn->who;
	struct shard_sess *sess = id ? sess_find(s, id) : NULL;

	if (!sess || sess_is_keeper(sess))
		return NULL;
	if (!who)
		return sess;
	if (cfs_meta_session_principal(s->p.meta, id) != who->rights.principal)
		return NULL;
	sess->rights = who->rights;
	return sess;
}

/* The nonce is replicated, so every later leader knows whose session it is. */
static void stamp_nonce(uint8_t *body, uint32_t len, uint64_t principal)
{
	cfs_le64 nonce[2];

	if (len < sizeof(struct cfs_session_open_req))
		return;
	memcpy(nonce, body, sizeof(nonce));
	nonce[1] ^= nonce[0];
	nonce[0] = cfs_cpu_to_le64(principal);
	memcpy(body, nonce, sizeof(nonce));
}

static uint32_t read_only_admit(const struct access_request *r)
{
	switch (r->opcode) {
	case CFS_OP_HEARTBEAT: /* it needs no space grant */
		memset(r->body, 0, cfs_min((size_t)r->len, sizeof(struct cfs_grant_req)));
		return 0;
	case CFS_OP_OPEN:
		if (r->len < sizeof(struct cfs_open_req))
			return 0;
		return cfs_get_le32(r->body + offsetof(struct cfs_open_req, want)) ==
				       CFS_LEASE_EXCL ?
			       EROFS :
			       0;
	default:
		return cfs_op_of(r->opcode)->read_only ? 0 : EROFS;
	}
}

/* Its locks would keep out the writer that has replaced it. */
static uint32_t deposed_admit(const struct access_request *r)
{
	struct cfs_lock_req lock;

	if (r->opcode != CFS_OP_LOCK || r->len != sizeof(lock))
		return read_only_admit(r);
	memcpy(&lock, r->body, sizeof(lock));
	return lock.kind == CFS_LOCK_READ || lock.kind == CFS_LOCK_WRITE ? EROFS : 0;
}

/* Root on a restricted client is no administrator. */
static void demote_snapshot_caller(const struct access_request *r)
{
	if (r->len < sizeof(cfs_le64) || cfs_ino_slot(cfs_get_le64(r->body)) != CFS_SLOT_SNAPDIR)
		return;
	if (r->opcode == CFS_OP_MKNODE && r->len >= sizeof(struct cfs_mknode_req))
		((struct cfs_mknode_req *)(void *)r->body)->pad =
			cfs_cpu_to_le32(CFS_SNAP_BY_OWNER);
	if (r->opcode == CFS_OP_UNLINK && r->len >= sizeof(struct cfs_unlink_req))
		((struct cfs_unlink_req *)(void *)r->body)->pad[0] = CFS_SNAP_BY_OWNER;
}

/* Confinement does not check a removed volume's number, so that must have been in the same place. */
static void keep_trash_in_place(const struct access_request *r)
{
	struct cfs_volume_req *req = (void *)r->body;

	if (r->opcode == CFS_OP_CONTROL && r->len >= sizeof(*req) &&
	    cfs_le32_to_cpu(req->action) == CFS_CONTROL_TRASH_INHERIT)
		req->args.trash_inherit.any_directory = 0;
}

uint32_t access_admit(struct cfs_shard *s, const struct shard_conn *c, struct cfs_msg *msg)
{
	const struct access_request r = { .s = s,
					  .sess = c->sess,
					  .opcode = cfs_le16_to_cpu(msg->hdr.opcode),
					  .body = s->in,
					  .len = cfs_le32_to_cpu(msg->hdr.body_len) };
	const struct cfs_rights *rights = c->conn->who ? &c->conn->who->rights : NULL;
	const bool restricted =
		rights && (r.opcode == CFS_OP_SESSION_OPEN || cfs_rights_restrict(rights));
	const bool deposed = r.opcode != CFS_OP_SESSION_OPEN && c->sess && c->sess->deposed;
	uint32_t status;

	if (!restricted && !deposed)
		return 0;
	if (r.len)
		memcpy(r.body, msg->body, r.len);
	msg->body = r.body;
	status = deposed ? deposed_admit(&r) : 0;
	if (status || !restricted)
		return status;
	if (r.opcode == CFS_OP_SESSION_OPEN) {
		stamp_nonce(r.body, r.len, rights->principal);
		return 0;
	}
	if ((r.opcode == CFS_OP_QUERY || r.opcode == CFS_OP_CONTROL) &&
	    r.len >= sizeof(struct cfs_volume_req))
		((struct cfs_volume_req *)(void *)r.body)->flags &=
			~cfs_cpu_to_le32(CFS_VOLUME_ADMIN);
	if (rights->dir[0])
		keep_trash_in_place(&r);
	demote_snapshot_caller(&r);
	if (rights->read_only)
		status = read_only_admit(&r);
	if (!status && rights->dir[0])
		status = confine_admit(&r);
	if (!status && rights->root_squash)
		status = squash_admit(&r);
	return status;
}

int access_lease_max(struct cfs_shard *s, struct shard_sess *sess, const struct cfs_attr *attr)
{
	if (!confine_covers(s, sess, cfs_le64_to_cpu(attr->ino)))
		return -1;
	if (sess->rights.read_only || sess->deposed ||
	    cfs_ino_is_view(cfs_le64_to_cpu(attr->ino)) ||
	    (sess->rights.root_squash && !squash_may_write(s, attr)))
		return CFS_LEASE_SHARED;
	return CFS_LEASE_EXCL;
}

static bool stores(struct cfs_meta *meta, const struct cfs_access_req *req, struct cfs_extent *ret)
{
	const uint64_t off = cfs_le64_to_cpu(req->pos.off);

	return off < CFS_FILE_SIZE_MAX &&
	       cfs_meta_file_extents(meta, cfs_le64_to_cpu(req->pos.ino), off, ret, 1) == 1 &&
	       !(cfs_le32_to_cpu(ret->flags) & CFS_EXT_UNWRITTEN) &&
	       ret->oid.owner == req->oid.owner && ret->oid.seq == req->oid.seq;
}

/* The whole member is visible, because a client may still read by the file's earlier extents. */
static uint32_t limit_to_member(struct cfs_shard *s, struct shard_sess *sess,
				const struct cfs_access_req *req, const struct cfs_extent *extent,
				struct cfs_access_rep *ret_rep)
{
	const uint32_t flags = cfs_le32_to_cpu(req->flags);
	struct cfs_pack_member member = { .off = cfs_le32_to_cpu(extent->obj_off),
					  .len = cfs_le32_to_cpu(extent->len) };
	const int rc = cfs_meta_pack_member(s->p.meta, &req->oid, member.off, &member);

	if (rc && rc != -ENOENT)
		return CFS_E_GRACE;
	if (!(flags & CFS_ACCESS_UNMASKED)) {
		*ret_rep = (struct cfs_access_rep){ .off = cfs_cpu_to_le32(member.off),
						    .len = cfs_cpu_to_le32(member.len),
						    .obj_len = extent->obj_len };
		return 0;
	}
	if (flags & CFS_ACCESS_ROOT_SQUASH || !member.volume)
		return CFS_E_NOOBJECT;
	return confine_admit_object(s, sess, req->dir, member.volume);
}

static uint32_t judge_access(struct cfs_shard *s, const struct cfs_access_req *req,
			     struct cfs_access_rep *ret_rep)
{
	const uint64_t ino = cfs_le64_to_cpu(req->pos.ino);
	struct shard_sess *sess = sess_find(s, cfs_le64_to_cpu(req->session));
	struct cfs_extent extent;
	struct cfs_attr attr;
	uint32_t status;

	*ret_rep = (struct cfs_access_rep){ .len = 0 };
	if (!s->ready)
		return CFS_E_GRACE;
	if (!sess ||
	    cfs_meta_session_principal(s->p.meta, sess->id) != cfs_le64_to_cpu(req->principal))
		return CFS_E_BADSESSION;
	if (!ino)
		return 0;
	status = confine_admit_object(s, sess, req->dir, ino);
	if (status)
		return status;
	if (cfs_le32_to_cpu(req->flags) & CFS_ACCESS_ROOT_SQUASH &&
	    (cfs_meta_getattr(s->p.meta, ino, &attr) || !squash_may_read(s, &attr)))
		return CFS_E_NOOBJECT;
	if (!stores(s->p.meta, req, &extent))
		return CFS_E_NOOBJECT;
	return cfs_oid_is_pack(&req->oid) ? limit_to_member(s, sess, req, &extent, ret_rep) : 0;
}

uint32_t cfs_shard_access(struct cfs_shard *s, const struct cfs_access_req *req,
			  struct cfs_access_rep *ret_rep)
{
	const uint32_t status = judge_access(s, req, ret_rep);

	/* After a failed read, a refusal would make the client give up its session or its data. */
	return cfs_meta_is_damaged(s->p.meta) ? CFS_E_GRACE : status;
}
