// SPDX-License-Identifier: MIT
/*
 * anchor.c - applies a parent's requests on the shard that has the volume's root.
 *
 * Requests can arrive late and repeatedly. Each intent leaves a receipt until the parent's floor has
 * passed it. A root is deleted only while it is empty, and only by the intent that created or sealed it.
 */
#include "server/meta/junction/junction_i.h"
#include "server/meta/pack/pack_i.h"
#include "server/meta/volume/slices_i.h"
#include "server/meta/volume/trash_i.h"

#define PRUNE_MAX 8u /* old receipts that each new one removes */

struct request {
	struct cfs_tx *t;
	struct cfs_junction_msg msg;
	struct cfs_peer_shard peer;
	struct cfs_receipt receipt;
	bool repeated; /* it has a receipt */
	struct cfs_anchor anchor;
	struct cfs_inode root; /* number 0: the sender has no such root here */
};

static int load(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct request *r)
{
	const struct cfs_junction_msg *msg = &r->msg;
	uint64_t root;
	int rc;

	*r = (struct request){ .t = t };
	rc = cfs_junction_decode(body, len, &r->msg) ? cfs_ms_volumes_ready(t) : CFS_E_PROTO;
	if (!rc)
		rc = cfs_ms_peer_get(t, msg->shard, &r->peer);
	if (rc)
		return rc;
	rc = cfs_ms_get_pair(t, CFS_KEY_RECEIPT, msg->shard, msg->id, &r->receipt,
			     sizeof(r->receipt));
	r->repeated = !rc;
	root = msg->root ? msg->root : r->receipt.created;
	if (rc >= 0)
		rc = cfs_ms_get_pair(t, CFS_KEY_ANCHOR, msg->shard, root, &r->anchor,
				     sizeof(r->anchor));
	return rc ? cfs_ms_optional(rc) : cfs_ms_required(cfs_ms_inode_get(t, root, &r->root));
}

static int store_root(const struct request *r)
{
	const int rc = cfs_ms_inode_put(r->t, &r->root);

	return rc ? rc :
		    cfs_ms_put_pair(r->t, CFS_KEY_ANCHOR, cfs_shard_of(r->root.parent), r->root.ino,
				    &r->anchor, sizeof(r->anchor), NULL);
}

static int store_receipt(struct request *r)
{
	const uint64_t shard = r->msg.shard;
	uint64_t id = 0;
	MDB_val v;
	int rc = cfs_ms_put_pair(r->t, CFS_KEY_RECEIPT, shard, r->msg.id, &r->receipt,
				 sizeof(r->receipt), NULL);

	r->peer.floor = cfs_max(r->peer.floor, r->msg.floor);
	r->peer.ceiling = cfs_max(r->peer.ceiling, r->msg.id + 1);
	for (unsigned left = PRUNE_MAX; !rc && left; left--) {
		rc = cfs_ms_next_pair(r->t, CFS_KEY_RECEIPT, shard, &id, &v);
		if (!rc)
			rc = id < r->peer.floor ?
				     cfs_ms_del_pair(r->t, CFS_KEY_RECEIPT, shard, id) :
				     ENOENT;
	}
	return rc < 0 ? rc : cfs_ms_peer_put(r->t, shard, &r->peer);
}

static void set_seal(struct request *r, uint64_t intent)
{
	r->t->m->st.shards.sealed += (uint64_t)(!!intent - !!r->anchor.seal);
	r->anchor.seal = intent;
	r->anchor.sealed_ns =
		intent ? cfs_moment(cfs_ms_elapsed_ns(r->t), cfs_ts_ns(r->t->now)) : 0;
	r->root.flags = (r->root.flags & ~CFS_IF_SEALED) | (intent ? CFS_IF_SEALED : 0);
}

static bool is_place(const struct cfs_junction_msg *msg, const void *path, size_t len)
{
	return msg->dir && cfs_shard_of(msg->dir) == msg->shard && len &&
	       len < CFS_JUNCTION_PATH_MAX && !memchr(path, 0, len);
}

/* ---- the first phase ---- */

static int store_acls(struct cfs_tx *t, struct cfs_inode *root, const void *acl, size_t len)
{
	const int rc = cfs_ms_xattr_put(t, root, CFS_XATTR_ACL_DEFAULT,
					sizeof(CFS_XATTR_ACL_DEFAULT) - 1, acl, len);

	memcpy(t->m->xattr_buf, acl, len);
	if (rc || cfs_ms_acl_create(t->m->xattr_buf, len, &root->mode))
		return rc;
	return cfs_ms_xattr_put(t, root, CFS_XATTR_ACL_ACCESS, sizeof(CFS_XATTR_ACL_ACCESS) - 1,
				t->m->xattr_buf, len);
}

static bool asks_nowsync(const struct cfs_root_seed *seed)
{
	return cfs_le32_to_cpu(seed->flags) & CFS_IF_NOWSYNC;
}

/* The CFS_IF_AUTOMATIC flags of the root. */
static uint32_t depth_of(const struct cfs_root_seed *seed)
{
	const uint32_t flags = cfs_le32_to_cpu(seed->flags);

	return flags & CFS_IF_AUTO_VOLUMES ? flags & CFS_IF_AUTOMATIC : 0;
}

static bool asks_packing(const struct cfs_root_seed *seed)
{
	return cfs_le32_to_cpu(seed->flags) & CFS_SEED_PACKED;
}

static int add_root(struct request *r, const struct cfs_root_seed *seed)
{
	const struct cfs_volume outer = { .trash_on = seed->trash_on != 0,
					  .trash_seconds = cfs_le64_to_cpu(seed->trash_seconds),
					  .nowsync = asks_nowsync(seed) };
	struct cfs_tx *t = r->t;
	uint64_t ino;
	const int rc = cfs_ms_inode_new_ino(t, &ino);

	if (rc)
		return rc;
	r->root = (struct cfs_inode){
		.ino = ino,
		.map = ino,
		.gen = t->index,
		.change = 1,
		.parent = r->msg.dir,
		.mode = S_IFDIR | (cfs_le32_to_cpu(seed->mode) & 07777),
		.nlink = 2,
		.uid = cfs_le32_to_cpu(seed->uid),
		.gid = cfs_le32_to_cpu(seed->gid),
		.flags = (cfs_le32_to_cpu(seed->flags) & CFS_IF_INHERITED) | depth_of(seed),
		.home = CFS_DIR_ANCHORS,
	};
	r->root.atime = r->root.mtime = r->root.ctime = r->root.btime = t->now;
	r->anchor =
		(struct cfs_anchor){ .life = r->msg.life, .dir = r->msg.dir, .intent = r->msg.id };
	r->receipt.created = ino;
	t->m->st.inodes++;
	t->m->st.dirs++;
	t->m->st.shards.anchors++;
	return cfs_ms_volume_begin(t, &outer, &r->root);
}

static int may_create(const struct request *r, const struct cfs_root_seed *seed)
{
	if (r->t->m->st.shards.retired)
		return ESHUTDOWN;
	/* A shard learns of a new format level a moment after its parent may have. */
	if (!cfs_ms_level_3(r->t) && (r->msg.value || r->msg.request))
		return EHOSTDOWN;
	if (r->t->m->st.level < CFS_LEVEL_5 &&
	    (asks_nowsync(seed) || depth_of(seed) || seed->n_quotas))
		return EHOSTDOWN;
	if (r->t->m->st.level < CFS_LEVEL_5 && asks_packing(seed))
		return EHOSTDOWN;
	if (cfs_ms_volumes(r->t)->volumes >= CFS_VOLUMES_MAX)
		return EMLINK;
	return cfs_ms_user_may_add_volume(r->t, cfs_le32_to_cpu(seed->uid));
}

static int inherit_settings(const struct request *r, const struct cfs_root_seed *seed)
{
	const struct cfs_dir_settings own = { .policy = cfs_le32_to_cpu(seed->flags) >>
							CFS_SEED_POLICY_SHIFT };
	const struct cfs_dir_settings parent = { .default_bytes = r->msg.value,
						 .default_inodes = r->msg.request };
	int rc;

	if (!cfs_ms_level_3(r->t))
		return 0;
	rc = store_root(r);
	if (!rc)
		rc = cfs_ms_settings_put(r->t, r->root.ino, &own);
	if (!rc)
		rc = cfs_ms_pack_set_top(r->t, r->root.ino, asks_packing(seed));
	return rc ? rc : cfs_ms_volume_made(r->t, &r->root, &parent);
}

static int create(struct request *r)
{
	static const struct cfs_totals empty;
	struct cfs_root_seed seed = { .path_len = 0 };
	struct cfs_quota_list quotas;
	struct cfs_cursor cur;
	const char *path, *acl;
	uint32_t path_len, quotas_len;
	int rc;

	cfs_cursor_init(&cur, r->msg.tail, r->msg.tail_len);
	cfs_take_struct(&cur, &seed);
	path_len = cfs_le32_to_cpu(seed.path_len);
	quotas_len = cfs_le16_to_cpu(seed.n_quotas) * (uint32_t)sizeof(quotas.dirs[0]);
	path = cfs_take(&cur, (size_t)path_len + quotas_len, "path and quotas");
	if (!path || !is_place(&r->msg, path, path_len) ||
	    !cfs_quota_list_decode(path + path_len, quotas_len, &quotas))
		return CFS_E_PROTO;
	acl = path + path_len + quotas_len;
	if (cur.left > CFS_XATTR_SIZE_MAX || (cur.left && cfs_ms_acl_check(acl, cur.left)))
		return CFS_E_PROTO;
	rc = may_create(r, &seed);
	if (!rc)
		rc = add_root(r, &seed);
	if (!rc && cur.left)
		rc = store_acls(r->t, &r->root, acl, cur.left);
	if (!rc)
		rc = cfs_ms_enrol(r->t, r->root.ino, &empty, &quotas);
	if (!rc)
		rc = cfs_ms_dir_named(r->t, r->root.ino, path, path_len);
	if (!rc)
		rc = inherit_settings(r, &seed);
	if (!rc && (r->msg.value || r->msg.request)) /* the limit has changed the stored anchor */
		rc = cfs_ms_required(cfs_ms_anchor_get(r->t, &r->root, &r->anchor));
	return rc;
}

/* Only a seal says whether the parent keeps the volume's trash. */
static int may_remove(const struct request *r, uint64_t sealed_seconds)
{
	struct cfs_trash_removed removed = { .seconds = sealed_seconds };

	if (!r->root.ino)
		return ENOENT;
	if (r->root.flags & CFS_IF_IMMUTABLE)
		return EPERM;
	if (r->msg.kind != CFS_JUNCTION_SEAL &&
	    cfs_ms_trash_removed_get(r->t, r->root.ino, &removed) < 0)
		return -EIO;
	if (r->root.size)
		return ENOTEMPTY;
	return cfs_ms_may_end(r->t, &r->root, removed.seconds && cfs_ms_level_3(r->t));
}

static int seal(struct request *r)
{
	struct cfs_trash_host host = { .seconds = r->msg.value };

	if (r->root.ino && r->t->m->st.level >= CFS_LEVEL_6)
		host.terms = r->msg.request;
	const int rc =
		cfs_ms_trash_host_for(r->t, r->root.ino, &host) ?: may_remove(r, host.seconds);

	if (rc)
		return rc;
	set_seal(r, r->msg.id);
	return cfs_ms_level_3(r->t) ? cfs_ms_trash_seal(r->t, r->root.ino, &host) : 0;
}

static int adopt(struct request *r)
{
	if (!r->root.ino)
		return ENOENT;
	set_seal(r, 0);
	r->anchor.life = r->msg.life;
	r->anchor.intent = r->msg.id;
	return 0;
}

static int prepare_once(struct request *r, int (*prepare)(struct request *r))
{
	int rc;

	if (r->msg.id < r->peer.floor || r->receipt.concluded)
		return ESTALE;
	if (r->repeated)
		return r->root.ino ? 0 : ENOENT;
	rc = prepare(r);
	if (!rc)
		rc = store_root(r);
	return rc ? rc : store_receipt(r);
}

/* ---- the second phase ---- */

/* A restored parent can abort a creation that it had committed, so a used root must survive that. */
static bool asks_removal(const struct request *r)
{
	if (r->msg.kind == CFS_JUNCTION_RELEASE)
		return r->anchor.seal && r->anchor.seal == r->msg.id;
	return r->msg.kind == CFS_JUNCTION_ABORT && r->receipt.created &&
	       r->anchor.intent == r->msg.id && r->root.change == 1;
}

static int remove_root(struct request *r)
{
	int rc = cfs_ms_del_pair(r->t, CFS_KEY_ANCHOR, r->msg.shard, r->root.ino);
	bool held;

	set_seal(r, 0);
	r->t->m->st.shards.anchors--;
	if (!rc)
		rc = cfs_ms_transit_forget(r->t, r->root.ino);
	if (!rc)
		rc = cfs_ms_dir_removed(r->t, &r->root);
	r->root.nlink = 0;
	cfs_ms_inode_touch(r->t, &r->root);
	return rc ? rc : cfs_ms_inode_unlinked(r->t, &r->root, &held);
}

static int conclude(struct request *r)
{
	int rc = asks_removal(r) ? may_remove(r, r->msg.value) : ENOENT;

	if (!rc) {
		rc = remove_root(r);
	} else if (rc > 0 && r->root.ino && r->anchor.seal == r->msg.id) {
		set_seal(r, 0);
		rc = store_root(r);
	}
	r->receipt.concluded = true;
	return rc < 0 ? rc : store_receipt(r);
}

/* ---- reconciliation ---- */

static bool announces_rename(const struct request *r)
{
	return r->msg.kind == CFS_JUNCTION_MOVE && r->msg.value && r->t->m->st.level >= CFS_LEVEL_5;
}

/*
 * A rename waits only for its announcement, so that sets the ctime, once. The MOVE that ends the
 * transit arrives after the rename has returned.
 */
static bool sets_ctime(const struct request *r)
{
	if (r->t->m->st.level < CFS_LEVEL_6)
		return !announces_rename(r);
	return announces_rename(r) && r->msg.request > r->anchor.moved;
}

static int move(struct request *r)
{
	int rc;

	if (!is_place(&r->msg, r->msg.tail, r->msg.tail_len))
		return CFS_E_PROTO;
	if (!r->root.ino || r->msg.id < r->anchor.moved)
		return ESTALE;
	if (sets_ctime(r))
		cfs_ms_inode_touch(r->t, &r->root);
	else if (!announces_rename(r))
		r->root.change++;
	r->anchor.moved = r->msg.id;
	if (!announces_rename(r))
		r->anchor.dir = r->root.parent = r->msg.dir;
	rc = cfs_ms_dir_named(r->t, r->root.ino, (const char *)r->msg.tail, r->msg.tail_len);
	if (!rc && r->t->m->st.level >= CFS_LEVEL_5)
		rc = cfs_ms_transit_follow(r->t, &r->root, announces_rename(r));
	return rc ? rc : store_root(r);
}

static int disown(struct request *r)
{
	int rc;

	if (!r->root.ino || r->msg.id != r->anchor.intent)
		return ESTALE;
	set_seal(r, 0);
	r->anchor.life = r->anchor.dir = r->anchor.intent = r->anchor.moved = 0;
	r->root.parent = CFS_INO_ROOT;
	cfs_ms_inode_touch(r->t, &r->root);
	rc = cfs_ms_del_pair(r->t, CFS_KEY_ANCHOR, r->msg.shard, r->root.ino);
	return rc ? rc : store_root(r);
}

static int dispatch(struct request *r)
{
	switch (r->msg.kind) {
	case CFS_JUNCTION_CREATE:
		return prepare_once(r, create);
	case CFS_JUNCTION_SEAL:
		return prepare_once(r, seal);
	case CFS_JUNCTION_ADOPT:
		return prepare_once(r, adopt);
	case CFS_JUNCTION_ABORT:
	case CFS_JUNCTION_RELEASE:
		return conclude(r);
	case CFS_JUNCTION_MOVE:
		return move(r);
	case CFS_JUNCTION_DISOWN:
		return disown(r);
	default:
		return CFS_E_PROTO;
	}
}

/* The reply is the le64 root, or 0 if that does not exist afterwards. */
int cfs_ms_op_anchor(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct request r;
	cfs_le64 reply;
	int rc = load(t, body, len, &r);

	if (!rc)
		rc = dispatch(&r);
	if (rc)
		return rc;
	reply = cfs_cpu_to_le64(r.root.nlink ? r.root.ino : 0);
	memcpy(t->rep, &reply, sizeof(reply));
	t->rep_len = sizeof(reply);
	cfs_ms_note_change(t);
	return cfs_ms_shards_store(t);
}

/*
 * The key recalls the root's delegation. A seal leaves shared leases alone: it changes nothing that
 * they cover, and the kernel that runs rmdir has the directory locked, so it could not invalidate it.
 */
int cfs_ms_fp_anchor(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct request r;
	const int rc = load(t, body, len, &r);

	if (rc || !r.root.ino || (announces_rename(&r) && !sets_ctime(&r)))
		return rc;
	cfs_ms_fp_key(fp, r.root.ino, 0, true);
	if (asks_removal(&r) && !may_remove(&r, r.msg.value))
		cfs_ms_fp_lose_name(fp, &r.root);
	else if (r.msg.kind == CFS_JUNCTION_MOVE || r.msg.kind == CFS_JUNCTION_DISOWN)
		cfs_ms_fp_break_inode(fp, &r.root, CFS_BRK_ATTR, CFS_LEASE_NONE);
	return 0;
}
