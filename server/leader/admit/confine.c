// SPDX-License-Identifier: MIT
/*
 * confine.c - see access.h.
 *
 * The number of a file that the session may not use is replaced by one that no inode has, so the
 * request fails as it would for a deleted file. That includes numbers that are unused now, which
 * might be in use when the request is applied. A directory gives EACCES instead, because a deleted
 * one is empty.
 */
#include "server/leader/admit/access.h"
#include "server/meta/subtree.h"

#include "server/meta/volume/volume.h"
#include <claudefs/wire_atime.h>
#include <claudefs/wire_trash.h>
#include <sys/stat.h>

#define TRANSIT_WAIT_NS CFS_NSEC_PER_SEC /* It can delay the rename by as much. */

struct scope {
	const struct access_request *r;
	struct cfs_subtree tree;
};

static bool has_name(struct cfs_subtree *tree, const struct shard_sess *sess, uint64_t ino)
{
	return cfs_subtree_contains(tree, ino) || cfs_meta_holds_orphan(tree->meta, sess->id, ino);
}

/* A lease stands for an open file, which stays usable when it is moved away. */
static bool has_open(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	const struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);

	return l && !l->obj->dir;
}

uint32_t confine_admit_object(struct cfs_shard *s, struct shard_sess *sess, const char *dir,
			      uint64_t ino)
{
	struct cfs_subtree tree;
	bool named;

	if (!*dir || has_open(s, sess, ino))
		return 0;
	tree = cfs_subtree_open(s->p.meta, dir);
	named = has_name(&tree, sess, ino);
	if (tree.in_transit || (!named && s->grace && !sess->reclaimed))
		return CFS_E_GRACE;
	return named ? 0 : CFS_E_NOOBJECT;
}

bool confine_covers(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct cfs_subtree tree;

	if (!sess->rights.dir[0] || has_open(s, sess, ino))
		return true;
	tree = cfs_subtree_open(s->p.meta, sess->rights.dir);
	return has_name(&tree, sess, ino);
}

static bool covers(struct scope *scope, uint64_t ino)
{
	return has_open(scope->r->s, scope->r->sess, ino) ||
	       has_name(&scope->tree, scope->r->sess, ino);
}

static bool is_name(const struct access_request *r, size_t at, const char *name, size_t len)
{
	return r->len == at + len && !memcmp(r->body + at, name, len);
}

static bool asks_permissions(const struct access_request *r)
{
	static const char acl[] = "system.posix_acl_access";

	return (r->opcode == CFS_OP_GETATTR && r->len >= sizeof(cfs_le64)) ||
	       (r->opcode == CFS_OP_GETXATTR &&
		is_name(r, sizeof(struct cfs_xattr_req), acl, sizeof(acl) - 1));
}

/* On the way to its directory a client needs the next name, and what decides search permission. */
static bool is_path_walk(const struct access_request *r, const char *rest)
{
	if (r->opcode != CFS_OP_LOOKUP)
		return asks_permissions(r);
	return is_name(r, sizeof(struct cfs_lookup_req), rest, strcspn(rest, "/")) ||
	       is_name(r, sizeof(struct cfs_lookup_req), "..", 2);
}

/* An inode that cannot be read may be one. */
static bool is_linked_directory(struct cfs_meta *meta, uint64_t ino)
{
	struct cfs_attr attr;
	const int rc = cfs_meta_getattr(meta, ino, &attr);

	return rc ? rc < 0 && rc != -ENOENT : S_ISDIR(cfs_le32_to_cpu(attr.mode)) && attr.nlink;
}

/* The inode number at this offset of the body. */
static uint32_t admit_inode(struct scope *scope, size_t at)
{
	const struct access_request *r = scope->r;
	const char *rest;
	uint64_t ino;

	if (r->len < at + sizeof(cfs_le64))
		return 0;
	ino = cfs_get_le64(r->body + at);
	if (covers(scope, ino))
		return 0;
	rest = cfs_subtree_path_from(&scope->tree, ino);
	if (rest)
		return is_path_walk(r, rest) ? 0 : EACCES;
	if (is_linked_directory(r->s->p.meta, ino))
		return EACCES;
	access_hide(r, at);
	return 0;
}

static uint32_t admit_pair(struct scope *scope, size_t second)
{
	const uint32_t status = admit_inode(scope, 0);

	return status ? status : admit_inode(scope, second);
}

/* Being open is not enough to get a file back that has been moved away. */
static uint32_t admit_link(struct scope *scope)
{
	const struct access_request *r = scope->r;

	if (r->len >= sizeof(cfs_le64) && !has_name(&scope->tree, r->sess, cfs_get_le64(r->body)))
		access_hide(r, 0);
	return admit_inode(scope, offsetof(struct cfs_link_req, dir));
}

/* The body is an array whose items begin with an inode number. */
static void admit_items(struct scope *scope, size_t item_bytes)
{
	const struct access_request *r = scope->r;

	for (size_t at = 0; at + sizeof(cfs_le64) <= r->len; at += item_bytes)
		if (!covers(scope, cfs_get_le64(r->body + at)))
			access_hide(r, at);
}

/* A client silently drops the dirty data of a deleted file, but preserves it after EBUSY. */
static uint32_t admit_commit(struct scope *scope)
{
	const struct access_request *r = scope->r;
	struct shard_commit c;
	struct cfs_attr attr;

	for (commit_first_of(&c, r->body, r->len); commit_next(&c);) {
		const uint64_t ino = cfs_le64_to_cpu(c.item.ino);

		if (covers(scope, ino))
			continue;
		if (!cfs_meta_getattr(r->s->p.meta, ino, &attr))
			return EBUSY;
		access_hide(r, c.at);
	}
	return 0;
}

/* The usage of users and groups is that of a whole volume. */
static bool shows_outside_usage(struct scope *scope)
{
	const uint8_t *body = scope->r->body;
	const uint32_t action = cfs_get_le32(body + offsetof(struct cfs_volume_req, action));
	struct cfs_demand d;

	return (action == CFS_QUERY_USERS || action == CFS_QUERY_GROUPS) &&
	       cfs_subtree_contains(&scope->tree, cfs_get_le64(body)) &&
	       cfs_meta_account(scope->r->s->p.meta, cfs_get_le64(body), &d) &&
	       !cfs_subtree_contains(&scope->tree, d.account.volume);
}

/* A clone would bring back an open file that has been moved away, as a link would. */
static uint32_t admit_volume(struct scope *scope)
{
	const size_t at = offsetof(struct cfs_volume_req, source);
	const struct access_request *r = scope->r;
	const uint64_t source =
		r->len >= sizeof(struct cfs_volume_req) ? cfs_get_le64(r->body + at) : 0;

	if (source && !cfs_subtree_contains(&scope->tree, source))
		access_hide(r, at);
	if (r->opcode == CFS_OP_QUERY && r->len >= sizeof(struct cfs_volume_req) &&
	    shows_outside_usage(scope))
		return EACCES;
	if (r->len < sizeof(struct cfs_volume_req))
		return admit_inode(scope, 0);
	struct cfs_volume_req req;

	memcpy(&req, r->body, sizeof(req));
	const uint32_t action = cfs_le32_to_cpu(req.action);
	const uint64_t removed = cfs_le64_to_cpu(cfs_removed_source(action, &req.args));

	if (cfs_names_removed_volume(action))
		return cfs_subtree_had_volume(&scope->tree, cfs_le64_to_cpu(req.ino)) ? 0 : EACCES;
	if (removed && !cfs_subtree_had_volume(&scope->tree, removed))
		return EACCES;
	return admit_inode(scope, 0);
}

static uint32_t admit(struct scope *scope)
{
	const struct access_request *r = scope->r;

	switch (cfs_op_of(r->opcode)->scope) {
	case CFS_OP_SCOPE_REFUSED:
		return EACCES;
	case CFS_OP_SCOPE_ANY:
		return 0;
	case CFS_OP_SCOPE_INODE:
		return admit_inode(scope, 0);
	case CFS_OP_SCOPE_SPECIAL:
		break;
	}
	switch ((unsigned)r->opcode) {
	case CFS_OP_LINK:
		return admit_link(scope);
	case CFS_OP_RENAME:
		return admit_pair(scope, offsetof(struct cfs_rename_req, new_dir));
	case CFS_OP_COPY:
		return admit_pair(scope, offsetof(struct cfs_copy_req, dst));
	case CFS_OP_QUERY:
	case CFS_OP_CONTROL:
		return admit_volume(scope);
	case CFS_OP_LOCK:
		admit_items(scope, sizeof(struct cfs_lock_req));
		return 0;
	case CFS_OP_ATIMES:
		admit_items(scope, sizeof(struct cfs_atime_item));
		return 0;
	case CFS_OP_COMMIT:
		return admit_commit(scope);
	default:
		return EACCES;
	}
}

/* A root that is outside by its old path may just have been moved in, and is about to learn that. */
static uint32_t await_new_path(const struct access_request *r)
{
	uint64_t *since_ns = &r->sess->transit_wait_ns;

	if (!*since_ns || r->s->now_ns - *since_ns > 2 * TRANSIT_WAIT_NS)
		*since_ns = r->s->now_ns;
	return r->s->now_ns - *since_ns < TRANSIT_WAIT_NS ? CFS_E_GRACE : EACCES;
}

/*
 * A request waits while its volume is in transit. The root's permissions are exempt, because a kernel
 * asks for them with the parent directory locked, where the rename has to invalidate an entry.
 */
uint32_t confine_admit(const struct access_request *r)
{
	struct scope scope = { r, cfs_subtree_open(r->s->p.meta, r->sess->rights.dir) };
	const uint32_t status = admit(&scope);
	const uint64_t root = scope.tree.in_transit;

	if (!root)
		return status;
	if (!asks_permissions(r) || cfs_get_le64(r->body) != root)
		return CFS_E_GRACE;
	return status == EACCES ? await_new_path(r) : status;
}

/* ---- hard links from before the LINK keys ---- */

static bool record_link(struct cfs_shard *s, uint64_t dir, uint64_t ino, const uint8_t *name,
			uint32_t len)
{
	struct {
		struct cfs_lookup_req req;
		uint8_t name[CFS_NAME_MAX];
	} body = { .req = { .dir = cfs_cpu_to_le64(dir), .name_len = cfs_cpu_to_le32(len) } };

	if (!cfs_meta_link_unrecorded(s->p.meta, ino, dir))
		return false;
	CFS_ASSERT(len <= CFS_NAME_MAX);
	memcpy(body.name, name, len);
	/* Without room now, the client's next attempt records it. */
	if (s->op_pool.used < SHARD_OPS_MAX / 2)
		(void)record_log(s, CFS_LOG_LINK, 0, &body, (uint32_t)sizeof(body.req) + len);
	return true;
}

static bool record_listed_links(struct cfs_shard *s, const struct cfs_readdir_req *req)
{
	const size_t attr_len =
		cfs_le32_to_cpu(req->flags) & CFS_READDIR_PLUS ? sizeof(struct cfs_attr) : 0;
	size_t at = sizeof(struct cfs_readdir_rep);
	bool any = false;

	for (uint32_t left = cfs_get_le32(s->out); left; left--) {
		struct cfs_dirent entry;

		memcpy(&entry, s->out + at, sizeof(entry));
		at += sizeof(entry) + attr_len;
		any |= record_link(s, cfs_le64_to_cpu(req->dir), cfs_le64_to_cpu(entry.ino),
				   s->out + at, cfs_le16_to_cpu(entry.name_len));
		at = cfs_align_up(at + cfs_le16_to_cpu(entry.name_len), 8);
	}
	return any;
}

uint32_t confine_record_links(struct cfs_shard *s, const struct shard_sess *sess,
			      const struct cfs_msg *msg)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	const uint8_t *body = msg->body;
	struct cfs_readdir_req listing;
	struct cfs_lookup_req lookup;
	bool any = false;

	if (!sess->rights.dir[0])
		return 0;
	if (opcode == CFS_OP_READDIR) {
		memcpy(&listing, body, sizeof(listing));
		any = record_listed_links(s, &listing);
	} else if (opcode == CFS_OP_LOOKUP) {
		memcpy(&lookup, body, sizeof(lookup));
		any = record_link(s, cfs_le64_to_cpu(lookup.dir), cfs_get_le64(s->out),
				  body + sizeof(lookup), cfs_le32_to_cpu(lookup.name_len));
	}
	return any ? CFS_E_GRACE : 0;
}
