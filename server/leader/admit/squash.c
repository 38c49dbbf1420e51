// SPDX-License-Identifier: MIT
/*
 * squash.c - see access.h.
 *
 * The client's kernel checks its users, and the client may speak for any user and group but 0. So a
 * request is allowed if one of those could make it. Only inodes that root owns need a look at their
 * permissions.
 */
#include "server/leader/admit/access.h"

#include <claudefs/wire_atime.h>
#include <claudefs/wire_trash.h>
#include <linux/fs.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>
#include <unistd.h>

#define NOBODY 65534u

/* ---- permissions ---- */

/* Asks the state about a name of an inode: LOOKUP or GETXATTR. The reply is in s->out. */
static uint32_t read_named(struct cfs_shard *s, enum cfs_opcode opcode, cfs_le64 ino,
			   const void *name, uint32_t len, uint32_t *ret_len)
{
	struct {
		struct cfs_xattr_req req;
		uint8_t name[CFS_NAME_MAX];
	} body = { .req = { .ino = ino, .name_len = cfs_cpu_to_le32(len) } };

	_Static_assert(sizeof(struct cfs_xattr_req) == sizeof(struct cfs_lookup_req), "one layout");
	if (len > CFS_NAME_MAX)
		return ENAMETOOLONG;
	memcpy(body.name, name, len);
	return cfs_meta_read(s->p.meta, opcode, 0, &body, (uint32_t)sizeof(body.req) + len, s->out,
			     ret_len);
}

/* What the owning group and the entries of an ACL allow, before the mask. */
static uint32_t group_class(struct cfs_shard *s, const struct cfs_attr *attr)
{
	static const char name[] = "system.posix_acl_access";
	struct posix_acl_xattr_entry entry;
	uint32_t len, perms = 0;

	if (!(cfs_le32_to_cpu(attr->flags) & CFS_IF_ACL) ||
	    read_named(s, CFS_OP_GETXATTR, attr->ino, name, sizeof(name) - 1, &len))
		return attr->gid ? S_IRWXO : 0;
	for (size_t at = sizeof(struct posix_acl_xattr_header); at + sizeof(entry) <= len;
	     at += sizeof(entry)) {
		uint16_t tag;

		memcpy(&entry, s->out + at, sizeof(entry));
		tag = cfs_le16_to_cpu(entry.e_tag);
		if (tag == ACL_GROUP_OBJ ? attr->gid :
					   (tag == ACL_USER || tag == ACL_GROUP) && entry.e_id)
			perms |= cfs_le16_to_cpu(entry.e_perm);
	}
	return perms;
}

/* R_OK, W_OK and X_OK. */
static uint32_t permissions(struct cfs_shard *s, const struct cfs_attr *attr)
{
	const uint32_t mode = cfs_le32_to_cpu(attr->mode);

	return attr->uid ? S_IRWXO : (mode | (mode >> 3 & group_class(s, attr))) & S_IRWXO;
}

/* A program is read in order to run it. */
bool squash_may_read(struct cfs_shard *s, const struct cfs_attr *attr)
{
	return permissions(s, attr) & (R_OK | X_OK);
}

bool squash_may_write(struct cfs_shard *s, const struct cfs_attr *attr)
{
	return permissions(s, attr) & W_OK;
}

/* A write to it would keep a privilege, if the client did not ask to drop that. */
static bool is_privileged(const struct cfs_attr *attr)
{
	const uint32_t mode = cfs_le32_to_cpu(attr->mode);

	return (!attr->uid && mode & S_ISUID) || (!attr->gid && mode & S_ISGID) ||
	       cfs_le32_to_cpu(attr->flags) & CFS_IF_CAPS;
}

/* ---- fields of the body; a request is judged only if it has all that its opcode needs ---- */

static uint32_t field(const struct access_request *r, size_t at)
{
	return cfs_get_le32(r->body + at);
}

static void set_field(const struct access_request *r, size_t at, uint32_t value)
{
	const cfs_le32 le = cfs_cpu_to_le32(value);

	memcpy(r->body + at, &le, sizeof(le));
}

static void squash_cred(const struct access_request *r, size_t at)
{
	if (!field(r, at + offsetof(struct cfs_cred, uid)))
		set_field(r, at + offsetof(struct cfs_cred, uid), NOBODY);
	if (!field(r, at + offsetof(struct cfs_cred, gid)))
		set_field(r, at + offsetof(struct cfs_cred, gid), NOBODY);
}

/* Like confinement, this makes sure that an inode that is absent now stays so for the request. */
static bool inode_at(const struct access_request *r, size_t at, struct cfs_attr *ret_attr)
{
	if (!cfs_meta_getattr(r->s->p.meta, cfs_get_le64(r->body + at), ret_attr))
		return true;
	access_hide(r, at);
	return false;
}

static uint32_t need(const struct access_request *r, size_t at, uint32_t perms)
{
	struct cfs_attr attr;

	return inode_at(r, at, &attr) && ~permissions(r->s, &attr) & perms ? EACCES : 0;
}

static uint32_t need_read(const struct access_request *r, size_t at)
{
	struct cfs_attr attr;

	return inode_at(r, at, &attr) && !squash_may_read(r->s, &attr) ? EACCES : 0;
}

/* The holder of the exclusive lease may write, or is just being recalled. */
static uint32_t need_write(const struct access_request *r, size_t at, size_t flags_at,
			   uint32_t kill_flag)
{
	struct cfs_attr attr;

	if (!inode_at(r, at, &attr))
		return 0;
	if (is_privileged(&attr))
		set_field(r, flags_at, field(r, flags_at) | kill_flag);
	if (lease_held(r->s, r->sess, cfs_le64_to_cpu(attr.ino)) == CFS_LEASE_EXCL)
		return 0;
	return squash_may_write(r->s, &attr) ? 0 : EACCES;
}

/* ---- the namespace ---- */

static bool protects_entries(const struct cfs_attr *dir)
{
	return !dir->uid && cfs_le32_to_cpu(dir->mode) & S_ISVTX;
}

bool squash_protects_entries(struct cfs_shard *s, uint64_t dir)
{
	struct cfs_attr attr;

	return cfs_meta_getattr(s->p.meta, dir, &attr) || protects_entries(&attr);
}

/* Removing or replacing the name at @name_at. @moves: its inode gets another parent. */
static uint32_t need_entry(const struct access_request *r, size_t dir_at, size_t name_at,
			   uint32_t name_len, bool moves)
{
	struct cfs_attr dir, child;
	uint32_t len;

	if (!inode_at(r, dir_at, &dir))
		return 0;
	if (~permissions(r->s, &dir) & (W_OK | X_OK))
		return EACCES;
	if (name_at + name_len > r->len ||
	    read_named(r->s, CFS_OP_LOOKUP, dir.ino, r->body + name_at, name_len, &len))
		return 0;
	memcpy(&child, r->s->out, sizeof(child));
	/* The volume's root decides: see volume/inquiry_admit.c. */
	if (cfs_le32_to_cpu(child.flags) & CFS_IF_JUNCTION &&
	    cfs_meta_level(r->s->p.meta) >= CFS_LEVEL_6)
		return 0;
	if (protects_entries(&dir) && !child.uid)
		return EPERM;
	return moves && S_ISDIR(cfs_le32_to_cpu(child.mode)) && !squash_may_write(r->s, &child) ?
		       EACCES :
		       0;
}

static uint32_t admit_lookup(const struct access_request *r)
{
	const size_t at = offsetof(struct cfs_lookup_req, flags);

	set_field(r, at, field(r, at) & ~CFS_LOOKUP_DATA);
	return need(r, 0, X_OK);
}

/* Only the owner of a directory takes and deletes its snapshots. */
static bool is_roots_snapdir(const struct access_request *r)
{
	const uint64_t dir = cfs_get_le64(r->body);
	struct cfs_attr attr;

	return cfs_ino_slot(dir) == CFS_SLOT_SNAPDIR &&
	       !cfs_meta_getattr(r->s->p.meta, cfs_ino_live(dir), &attr) && !attr.uid;
}

static uint32_t admit_volume(const struct access_request *r)
{
	const size_t flags_at = offsetof(struct cfs_volume_req, flags);
	const size_t groups = field(r, offsetof(struct cfs_volume_req, n_groups));
	const size_t end = sizeof(struct cfs_volume_req) + groups * sizeof(cfs_le32);

	set_field(r, flags_at, field(r, flags_at) & ~CFS_VOLUME_PRIVILEGED);
	squash_cred(r, offsetof(struct cfs_volume_req, uid));
	for (size_t at = sizeof(struct cfs_volume_req); at < end && end <= r->len;
	     at += sizeof(cfs_le32))
		if (!field(r, at))
			set_field(r, at, NOBODY);
	if (cfs_names_removed_volume(field(r, offsetof(struct cfs_volume_req, action))))
		return 0;
	return need(r, 0, X_OK);
}

static uint32_t admit_mknode(const struct access_request *r)
{
	const size_t mode_at = offsetof(struct cfs_mknode_req, mode);
	const uint32_t mode = field(r, mode_at);
	struct cfs_attr dir;

	if (is_roots_snapdir(r))
		return EPERM;
	if (S_ISBLK(mode) || (S_ISCHR(mode) && field(r, offsetof(struct cfs_mknode_req, rdev))))
		return EPERM;
	squash_cred(r, offsetof(struct cfs_mknode_req, cred));
	if (inode_at(r, 0, &dir) && !dir.gid && cfs_le32_to_cpu(dir.mode) & S_ISGID)
		set_field(r, mode_at, mode & ~(uint32_t)S_ISGID);
	return need(r, 0, W_OK | X_OK);
}

/* As with fs.protected_hardlinks. */
static uint32_t admit_link(const struct access_request *r)
{
	if (need(r, 0, R_OK | W_OK))
		return EPERM;
	return need(r, offsetof(struct cfs_link_req, dir), W_OK | X_OK);
}

static uint32_t admit_unlink(const struct access_request *r)
{
	if (is_roots_snapdir(r))
		return EPERM;
	return need_entry(r, 0, sizeof(struct cfs_unlink_req),
			  field(r, offsetof(struct cfs_unlink_req, name_len)), false);
}

static uint32_t admit_rename(const struct access_request *r)
{
	struct cfs_rename_req req;
	uint32_t status, old_len;
	bool moves;

	memcpy(&req, r->body, sizeof(req));
	old_len = cfs_le32_to_cpu(req.old_len);
	moves = req.old_dir != req.new_dir;
	if (cfs_le32_to_cpu(req.flags) & RENAME_WHITEOUT &&
	    r->len >= sizeof(req) + sizeof(struct cfs_cred))
		squash_cred(r, r->len - sizeof(struct cfs_cred));
	status = need_entry(r, 0, sizeof(req), old_len, moves);
	if (status)
		return status;
	return need_entry(r, offsetof(struct cfs_rename_req, new_dir), sizeof(req) + old_len,
			  cfs_le32_to_cpu(req.new_len),
			  moves && cfs_le32_to_cpu(req.flags) & RENAME_EXCHANGE);
}

/* ---- attributes ---- */

static uint32_t admit_setattr(const struct access_request *r)
{
	const uint32_t owners_only = CFS_SA_MODE | CFS_SA_UID | CFS_SA_GID | CFS_SA_LAYOUT;
	const size_t valid_at = offsetof(struct cfs_setattr_req, valid);
	struct cfs_setattr_req req;
	struct cfs_attr attr;
	uint32_t valid;

	if (!inode_at(r, 0, &attr))
		return 0;
	memcpy(&req, r->body, sizeof(req));
	valid = cfs_le32_to_cpu(req.valid);
	if (valid & (CFS_SA_IMMUTABLE | CFS_SA_MUTABLE) || (!attr.uid && valid & owners_only) ||
	    (valid & CFS_SA_UID && req.uid != attr.uid) || (valid & CFS_SA_GID && !req.gid))
		return EPERM;
	if (valid & CFS_SA_MODE && !attr.gid && !(valid & CFS_SA_GID) &&
	    !S_ISDIR(cfs_le32_to_cpu(attr.mode)))
		set_field(r, offsetof(struct cfs_setattr_req, mode),
			  cfs_le32_to_cpu(req.mode) & ~(uint32_t)S_ISGID);
	return need_write(r, 0, valid_at, valid & CFS_SA_SIZE ? CFS_SA_KILLPRIV : 0);
}

static bool has_prefix(const struct access_request *r, size_t at, const char *prefix)
{
	return r->len >= at + strlen(prefix) && !memcmp(r->body + at, prefix, strlen(prefix));
}

static uint32_t admit_getxattr(const struct access_request *r)
{
	if (has_prefix(r, sizeof(struct cfs_xattr_req), "trusted."))
		return ENODATA;
	return has_prefix(r, sizeof(struct cfs_xattr_req), "user.") ? need(r, 0, R_OK) : 0;
}

static uint32_t admit_setxattr(const struct access_request *r)
{
	const size_t at = sizeof(struct cfs_setxattr_req);
	const bool removes = field(r, offsetof(struct cfs_setxattr_req, flags)) & CFS_XATTR_REMOVE;
	struct cfs_attr attr;

	if (has_prefix(r, at, "user.") || (removes && has_prefix(r, at, "security.capability")))
		return need(r, 0, W_OK);
	if (!has_prefix(r, at, "system.") && !has_prefix(r, at, "security.selinux"))
		return EPERM;
	return inode_at(r, 0, &attr) && !attr.uid ? EPERM : 0;
}

/* ---- data ---- */

static uint32_t admit_readdir(const struct access_request *r)
{
	return need(r, 0, R_OK);
}

static uint32_t admit_read(const struct access_request *r)
{
	return need_read(r, 0);
}

/* The reply has the file's data, so writing needs read permission too. */
static uint32_t admit_open(const struct access_request *r)
{
	if (field(r, offsetof(struct cfs_open_req, want)) == CFS_LEASE_EXCL && need(r, 0, W_OK))
		return EACCES;
	return need_read(r, 0);
}

static uint32_t admit_commit(const struct access_request *r)
{
	struct shard_commit c;

	for (commit_first_of(&c, r->body, r->len); commit_next(&c);)
		if (need_write(r, c.at, c.at + offsetof(struct cfs_commit_item, flags),
			       CFS_CI_KILLPRIV))
			return EBUSY; /* as for a confined client */
	return 0;
}

static uint32_t admit_fallocate(const struct access_request *r)
{
	return need_write(r, 0, offsetof(struct cfs_fallocate_req, flags), CFS_SA_KILLPRIV);
}

static uint32_t admit_copy(const struct access_request *r)
{
	if (need_read(r, 0))
		return EACCES;
	return need_write(r, offsetof(struct cfs_copy_req, dst),
			  offsetof(struct cfs_copy_req, flags), CFS_COPY_KILLPRIV);
}

/* What a lock lease has covered is told later, whatever the permissions are by then. */
static uint32_t admit_lock(const struct access_request *r)
{
	struct cfs_lock_req req;

	memcpy(&req, r->body, sizeof(req));
	if (req.flags & CFS_LF_TELL || (req.kind != CFS_LOCK_READ && req.kind != CFS_LOCK_WRITE))
		return 0;
	return need_read(r, 0);
}

static uint32_t admit_atimes(const struct access_request *r)
{
	for (size_t at = 0; at + sizeof(cfs_le64) <= r->len; at += sizeof(struct cfs_atime_item))
		if (need_read(r, at))
			access_hide(r, at);
	return 0;
}

uint32_t squash_admit(const struct access_request *r)
{
	static const struct {
		size_t len;
		uint32_t (*admit)(const struct access_request *r);
	} rules[] = {
		[CFS_OP_LOOKUP] = { sizeof(struct cfs_lookup_req), admit_lookup },
		[CFS_OP_READDIR] = { sizeof(struct cfs_readdir_req), admit_readdir },
		[CFS_OP_GETXATTR] = { sizeof(struct cfs_xattr_req), admit_getxattr },
		[CFS_OP_OPEN] = { sizeof(struct cfs_open_req), admit_open },
		[CFS_OP_EXTENTS] = { sizeof(struct cfs_extents_req), admit_read },
		[CFS_OP_SEEK] = { sizeof(struct cfs_seek_req), admit_read },
		[CFS_OP_SETATTR] = { sizeof(struct cfs_setattr_req), admit_setattr },
		[CFS_OP_MKNODE] = { sizeof(struct cfs_mknode_req), admit_mknode },
		[CFS_OP_LINK] = { sizeof(struct cfs_link_req), admit_link },
		[CFS_OP_UNLINK] = { sizeof(struct cfs_unlink_req), admit_unlink },
		[CFS_OP_RENAME] = { sizeof(struct cfs_rename_req), admit_rename },
		[CFS_OP_SETXATTR] = { sizeof(struct cfs_setxattr_req), admit_setxattr },
		[CFS_OP_COMMIT] = { sizeof(struct cfs_commit_req), admit_commit },
		[CFS_OP_FALLOCATE] = { sizeof(struct cfs_fallocate_req), admit_fallocate },
		[CFS_OP_COPY] = { sizeof(struct cfs_copy_req), admit_copy },
		[CFS_OP_LOCK] = { sizeof(struct cfs_lock_req), admit_lock },
		[CFS_OP_ATIMES] = { sizeof(struct cfs_atime_item), admit_atimes },
		[CFS_OP_QUERY] = { sizeof(struct cfs_volume_req), admit_volume },
		[CFS_OP_CONTROL] = { sizeof(struct cfs_volume_req), admit_volume },
	};

	if (r->opcode < CFS_ARRAY_SIZE(rules) && rules[r->opcode].admit)
		return r->len < rules[r->opcode].len ? CFS_E_PROTO : rules[r->opcode].admit(r);
	/* A delegation's holder would predict other owners than those stored. */
	return cfs_op_of(r->opcode)->no_permission ? 0 : EACCES;
}

/* ---- changes of permissions ---- */

uint32_t squash_readmit(struct cfs_shard *s, struct shard_op *op)
{
	const struct access_request r = { .s = s,
					  .sess = op->sess,
					  .opcode = op->opcode,
					  .body = op->owned ? op->owned : op->inl,
					  .len = op->len };

	if (!op->sess || !op->sess->rights.root_squash)
		return 0;
	switch (op->opcode) {
	case CFS_OP_SETATTR:
	case CFS_OP_SETXATTR:
	case CFS_OP_COMMIT:
	case CFS_OP_FALLOCATE:
	case CFS_OP_COPY:
		return squash_admit(&r);
	default:
		return 0;
	}
}

/* Whether the request gives the file to root, or changes who may write root's file. */
static bool may_protect(struct cfs_shard *s, const struct shard_op *op, uint64_t ino)
{
	struct cfs_setattr_req req;
	struct cfs_attr attr;

	if (op->opcode == CFS_OP_SETATTR) {
		memcpy(&req, op->body, sizeof(req));
		if (cfs_le32_to_cpu(req.valid) & CFS_SA_UID)
			return !req.uid;
		if (!(cfs_le32_to_cpu(req.valid) & (CFS_SA_MODE | CFS_SA_GID)))
			return false;
	}
	return !cfs_meta_getattr(s->p.meta, ino, &attr) && !attr.uid;
}

void squash_recall_writer(struct cfs_shard *s, const struct shard_op *op, struct cfs_footprint *fp)
{
	if (op->opcode != CFS_OP_SETATTR && op->opcode != CFS_OP_SETXATTR)
		return;
	for (struct cfs_fp_break *b = fp->breaks; b < fp->breaks + fp->n_breaks; b++) {
		const struct cfs_lease_obj *obj = b->ino ? cfs_lease_obj(&s->leases, b->ino) : NULL;
		const struct shard_sess *writer =
			obj && obj->excl ?
				cfs_container_of(obj->excl->owner, struct shard_sess, leases) :
				NULL;

		if (!writer || !writer->rights.root_squash || b->flags & CFS_BRK_DATA ||
		    !may_protect(s, op, b->ino))
			continue;
		b->flags |= CFS_BRK_DATA;
		b->to_mode = CFS_LEASE_SHARED;
	}
}
