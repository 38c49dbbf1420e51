/* SPDX-License-Identifier: MIT */
/*
 * footprint.c - what a mutating request touches: the keys it locks and the leases it breaks
 * (docs/internals/lease-protocol.md, "A mutation, step by step"). Computed from applied state. A name is locked
 * exclusively; its directory's inode is shared by all who change names in it, so that they can be
 * in one batch, and exclusive for who removes or changes the directory itself. A request that is
 * seen to fail locks its keys but breaks nothing.
 */
#include "server/meta/ops/intent.h"
#include "server/meta/junction/junction_i.h"

#include <linux/fs.h>

#define CHOWN_DIRS_MAX 32u /* of a file's hard links; each takes two keys */
_Static_assert(CHOWN_DIRS_MAX < CFS_FP_BREAKS_MAX && 2 * CHOWN_DIRS_MAX < CFS_FP_KEYS_MAX,
	       "a chown's footprint");

/*
 * the inode that a name leads to; ENOENT: none, or no such directory, or no such name is possible
 */
static int find(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
		struct cfs_inode *ret_in)
{
	struct cfs_dent d;
	int rc;

	if (cfs_ms_dent_name_check(name, len))
		return ENOENT;
	rc = cfs_ms_dent_find(t, dir, name, len, &d);
	return rc ? rc : cfs_ms_inode_get(t, d.ino, ret_in);
}

/* ---- each request --------------------------------------------------------------- */
int cfs_ms_fp_mknode(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_mknode_req req;
	const char *name, *target;
	struct cfs_inode in;
	uint32_t name_len;
	uint64_t dir;
	int rc;

	rc = cfs_ms_req_mknode(body, len, &req, &name, &target);
	if (rc)
		return rc;
	dir = cfs_le64_to_cpu(req.dir);
	name_len = cfs_le32_to_cpu(req.name_len);
	if (cfs_ino_slot(dir) == CFS_SLOT_SNAPDIR && S_ISDIR(cfs_le32_to_cpu(req.mode)))
		return cfs_ms_snapdir_footprint(t, cfs_ino_live(dir), name, name_len, true, fp);
	if (cfs_le32_to_cpu(req.flags) & CFS_MK_TMPFILE) {
		cfs_ms_fp_key(fp, dir, 0, false);
		return 0;
	}
	cfs_ms_fp_name_key(t, fp, dir, name, name_len);
	rc = find(t, dir, name, name_len, &in);
	if (rc == ENOENT && !cfs_ms_dent_name_check(name, name_len))
		cfs_ms_fp_break_name(fp, dir, name, name_len);
	return rc == ENOENT ? 0 : rc;
}

int cfs_ms_fp_link(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_link_req req;
	struct cfs_inode in, other;
	const char *name;
	uint32_t name_len;
	uint64_t dir, ino;
	int rc;

	rc = cfs_ms_req_link(body, len, &req, &name);
	if (rc)
		return rc;
	dir = cfs_le64_to_cpu(req.dir);
	ino = cfs_le64_to_cpu(req.ino);
	if (cfs_ino_is_view(ino) && !cfs_ino_is_view(dir))
		return EXDEV;
	name_len = cfs_le32_to_cpu(req.name_len);
	cfs_ms_fp_name_key(t, fp, dir, name, name_len);
	cfs_ms_fp_key(fp, ino, 0, true);
	rc = find(t, dir, name, name_len, &other);
	if (rc != ENOENT || cfs_ms_dent_name_check(name, name_len))
		return rc == ENOENT ? 0 : rc;
	rc = cfs_ms_inode_get(t, ino, &in);
	if ((rc && rc != ENOENT) || (!rc && S_ISDIR(in.mode)))
		return rc;
	/* no such inode: who guesses numbers may be right by the time this is applied */
	cfs_ms_fp_break_name(fp, dir, name, name_len);
	if (!rc)
		cfs_ms_fp_break_inode(fp, &in, CFS_BRK_ATTR, CFS_LEASE_NONE);
	return 0;
}

int cfs_ms_fp_unlink(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_unlink_req req;
	struct cfs_inode in;
	const char *name;
	uint32_t name_len;
	uint64_t dir;
	int rc;

	rc = cfs_ms_req_unlink(body, len, &req, &name);
	if (rc)
		return rc;
	dir = cfs_le64_to_cpu(req.dir);
	name_len = cfs_le32_to_cpu(req.name_len);
	if (cfs_ino_slot(dir) == CFS_SLOT_SNAPDIR)
		return cfs_ms_snapdir_footprint(t, cfs_ino_live(dir), name, name_len, false, fp);
	cfs_ms_fp_name_key(t, fp, dir, name, name_len);
	rc = find(t, dir, name, name_len, &in);
	if (rc)
		return rc == ENOENT ? 0 : rc;
	cfs_ms_fp_key(fp, in.ino, 0, true);
	if (!S_ISDIR(in.mode) == !!req.rmdir || (S_ISDIR(in.mode) && in.size && !(in.flags & CFS_IF_JUNCTION)) ||
	    cfs_ms_may_rmdir(t, &in))
		return 0;
	cfs_ms_fp_break_name(fp, dir, name, name_len);
	cfs_ms_fp_lose_name(fp, &in);
	return 0;
}

/* A file that replaces another is stored first, so that a crash leaves one of the two contents. */
static void break_moved(struct cfs_footprint *fp, const struct cfs_inode *in, bool replaces)
{
	if (replaces && S_ISREG(in->mode))
		cfs_ms_fp_break_inode(fp, in, CFS_BRK_ATTR | CFS_BRK_DATA, CFS_LEASE_SHARED);
	else
		cfs_ms_fp_break_inode(fp, in, CFS_BRK_ATTR, CFS_LEASE_NONE);
}

int cfs_ms_fp_rename(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	uint32_t old_len, new_len, flags;
	struct cfs_rename_req req;
	struct cfs_inode a, b;
	struct cfs_cred who;
	const char *old, *new;
	uint64_t od, nd;
	bool have_b;
	int rc;

	rc = cfs_ms_req_rename(body, len, &req, &old, &new, &who);
	if (rc)
		return rc;
	od = cfs_le64_to_cpu(req.old_dir);
	nd = cfs_le64_to_cpu(req.new_dir);
	old_len = cfs_le32_to_cpu(req.old_len);
	new_len = cfs_le32_to_cpu(req.new_len);
	flags = cfs_le32_to_cpu(req.flags);
	cfs_ms_fp_name_key(t, fp, od, old, old_len);
	cfs_ms_fp_name_key(t, fp, nd, new, new_len);
	rc = find(t, od, old, old_len, &a);
	if (rc)
		return rc == ENOENT ? 0 : rc;
	cfs_ms_fp_key(fp, a.ino, 0, true);
	rc = find(t, nd, new, new_len, &b);
	if (rc && rc != ENOENT)
		return rc;
	have_b = rc == 0;
	if (have_b)
		cfs_ms_fp_key(fp, b.ino, 0, true);
	if (cfs_ms_dent_name_check(new, new_len) ||
	    (have_b && (b.ino == a.ino || flags & RENAME_NOREPLACE)) ||
	    (!have_b && flags & RENAME_EXCHANGE))
		return 0;
	if (have_b && !(flags & RENAME_EXCHANGE) &&
	    (S_ISDIR(a.mode) != S_ISDIR(b.mode) || (S_ISDIR(b.mode) && b.size && !(b.flags & CFS_IF_JUNCTION))))
		return 0;
	cfs_ms_fp_break_name(fp, od, old, old_len);
	if (od != nd || old_len != new_len || memcmp(old, new, old_len))
		cfs_ms_fp_break_name(fp, nd, new, new_len);
	fp->recalls_own = have_b && !req.stored;
	break_moved(fp, &a, have_b);
	if (have_b && flags & RENAME_EXCHANGE)
		break_moved(fp, &b, true);
	else if (have_b)
		cfs_ms_fp_lose_name(fp, &b);
	return 0;
}

/* an inode changes: its attributes, and its data if to_mode is less than exclusive */
static int fp_inode(struct cfs_tx *t, struct cfs_footprint *fp, uint64_t ino, unsigned to_mode)
{
	struct cfs_inode in;
	int rc;

	cfs_ms_fp_key(fp, ino, 0, true);
	rc = cfs_ms_inode_get(t, ino, &in);
	if (!rc && S_ISDIR(in.mode))	/* its lease covers no data */
		to_mode = CFS_LEASE_EXCL;
	if (!rc && (fp->recalls_own || !cfs_ms_inode_may_change(&in)))
		cfs_ms_fp_break_inode(fp, &in, CFS_BRK_ATTR | (to_mode == CFS_LEASE_EXCL ? 0 : CFS_BRK_DATA),
			    to_mode);
	return rc == ENOENT ? 0 : rc;
}

static void recall_directory(struct cfs_footprint *fp, uint64_t dir)
{
	cfs_ms_fp_key(fp, dir, 0, false);
	cfs_ms_fp_key(fp, dir, CFS_FP_ALL_NAMES, false);
	fp->breaks[fp->n_breaks++] =
		(struct cfs_fp_break){ .dir = dir, .governor = dir, .flags = CFS_BRK_DIR };
}

/*
 * The kernel tests ownership (sticky bit, chmod, utimes) against its cached owner, even if the
 * attributes are invalid. Only a new lookup refreshes that, so a chown expires the inode's entries,
 * or the new owner would be refused. An inode does not record its names, so this takes the leases of
 * whole directories.
 */
static void recall_entry_on_chown(struct cfs_tx *t, const struct cfs_setattr_req *req,
				  struct cfs_footprint *fp)
{
	const uint32_t valid = cfs_le32_to_cpu(req->valid);
	struct cfs_inode in;
	MDB_val value;
	uint64_t dir;

	if (!(valid & (CFS_SA_UID | CFS_SA_GID)) ||
	    cfs_ms_inode_get(t, cfs_le64_to_cpu(req->ino), &in))
		return;
	if ((!(valid & CFS_SA_UID) || cfs_le32_to_cpu(req->uid) == in.uid) &&
	    (!(valid & CFS_SA_GID) || cfs_le32_to_cpu(req->gid) == in.gid))
		return;
	dir = in.parent ? in.parent : in.home;
	if (!in.nlink || !dir || dir == in.ino || cfs_ms_is_anchored(&in))
		return;
	recall_directory(fp, dir);
	for (uint64_t other = 0; !in.parent && fp->n_breaks < CHOWN_DIRS_MAX &&
				 !cfs_ms_next_pair(t, CFS_KEY_LINK, in.ino, &other, &value);
	     other++)
		if (other != dir)
			recall_directory(fp, other);
}

int cfs_ms_fp_setattr(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_setattr_req req;
	unsigned to_mode = CFS_LEASE_EXCL;
	struct cfs_account account;
	struct cfs_inode in;
	uint32_t valid;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (rc)
		return rc;
	valid = cfs_le32_to_cpu(req.valid);
	fp->recalls_own = valid & (CFS_SA_IMMUTABLE | CFS_SA_MUTABLE);
	if (valid & (CFS_SA_SIZE | CFS_SA_MUTABLE))
		to_mode = CFS_LEASE_NONE;
	else if (valid & (CFS_SA_MTIME | CFS_SA_MTIME_NOW | CFS_SA_CTIME | CFS_SA_IMMUTABLE))
		to_mode = CFS_LEASE_SHARED;	/* a later flush of older writes would undo it */
	else if (valid & CFS_SA_LAYOUT)
		to_mode = CFS_LEASE_SHARED;	/* a writer learns the pool with its next lease */
	/* dirty data is covered by the old owner's quota only */
	if (cfs_ms_volumes(t)->limits && !cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in) &&
	    S_ISREG(in.mode) && cfs_ms_chown_is_limited(t, &req, &in, &account)) {
		fp->recalls_own = true;
		to_mode = cfs_min(to_mode, (unsigned)CFS_LEASE_SHARED);
	}
	recall_entry_on_chown(t, &req, fp);
	return fp_inode(t, fp, cfs_le64_to_cpu(req.ino), to_mode);
}

int cfs_ms_fp_setxattr(struct cfs_tx *t, const uint8_t *body, uint32_t len,
		       struct cfs_footprint *fp)
{
	struct cfs_setxattr_req req;
	const uint8_t *value;
	const char *name;
	int rc;

	rc = cfs_ms_req_setxattr(body, len, &req, &name, &value);
	return rc ? rc : fp_inode(t, fp, cfs_le64_to_cpu(req.ino), CFS_LEASE_EXCL);
}

int cfs_ms_fp_commit(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	uint32_t n, pos = sizeof(struct cfs_commit_req);
	const uint8_t *data, *exts;
	struct cfs_commit_item ci;
	unsigned before;
	int rc;

	rc = cfs_ms_req_commit(body, len, &n);
	for (uint32_t i = 0; !rc && i < n; i++) {
		cfs_ms_req_commit_item(body, &pos, &ci, &data, &exts);
		before = fp->n_keys;
		cfs_ms_fp_key(fp, cfs_le64_to_cpu(ci.ino), 0, true);
		if (fp->n_keys == before)	/* two items for one file */
			continue;
		rc = fp_inode(t, fp, cfs_le64_to_cpu(ci.ino), CFS_LEASE_NONE);
	}
	return rc;
}

int cfs_ms_fp_fallocate(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			struct cfs_footprint *fp)
{
	struct cfs_fallocate_req req;
	int rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));

	return rc ? rc : fp_inode(t, fp, cfs_le64_to_cpu(req.ino), CFS_LEASE_NONE);
}

/* the source is flushed and read, the destination changed */
int cfs_ms_fp_copy(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_copy_req req;
	struct cfs_inode in;
	uint64_t src;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (rc)
		return rc;
	src = cfs_le64_to_cpu(req.src);
	if (cfs_ms_is_foreign(t, src))
		return EXDEV;
	rc = fp_inode(t, fp, cfs_le64_to_cpu(req.dst), CFS_LEASE_NONE);
	if (rc || req.dst == req.src || cfs_ino_is_view(src))
		return rc;
	cfs_ms_fp_key(fp, src, 0, false);
	rc = cfs_ms_inode_get(t, src, &in);
	if (!rc && S_ISREG(in.mode))
		cfs_ms_fp_break_inode(fp, &in, CFS_BRK_DATA, CFS_LEASE_SHARED);
	return rc == ENOENT ? 0 : rc;
}

/* locks and releases touch neither names nor attributes nor data */
/* its delegations exclude every other session */
int cfs_ms_fp_intents(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	(void)t, (void)fp;
	return cfs_intents_check(body, len);
}

int cfs_ms_fp_lock(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_lock_req first;
	uint32_t n;

	(void)t, (void)fp;
	return cfs_ms_req_lock(body, len, &first, &n);
}

int cfs_ms_fp_release(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	const uint8_t *inos;
	uint32_t n;

	(void)t, (void)fp;
	return cfs_ms_req_release(body, len, &n, &inos);
}

int cfs_ms_fp_session_open(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	(void)t, (void)body, (void)fp;
	return len < sizeof(struct cfs_session_open_req) ? CFS_E_PROTO : 0;
}

int cfs_ms_fp_none(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	(void)t, (void)body, (void)len, (void)fp;
	return 0;
}

uint32_t cfs_meta_footprint(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
			    struct cfs_footprint *ret_fp)
{
	const struct cfs_meta_op *op = cfs_op_of(opcode);
	struct cfs_tx *t;
	int rc;

	ret_fp->n_keys = ret_fp->n_breaks = 0;
	ret_fp->victim = ret_fp->barrier = 0;
	ret_fp->victim_dir = ret_fp->recalls_own = ret_fp->lossless = false;
	ret_fp->barrier_kind = CFS_BARRIER_CUT;
	ret_fp->reach = CFS_REACH_OTHERS;
	rc = cfs_ms_state_rd(m, &t);
	if (!rc)
		rc = op->footprint ? op->footprint(t, body, len, ret_fp) : CFS_E_PROTO;
	for (unsigned i = 0; !rc && ret_fp->reach == CFS_REACH_OTHERS && i < ret_fp->n_keys; i++)
		if (cfs_ino_is_view(ret_fp->keys[i].ino))
			rc = EROFS;
	for (unsigned i = 0; !rc && i < ret_fp->n_keys; i++)
		if (cfs_ms_is_foreign(t, ret_fp->keys[i].ino))
			rc = EXDEV;
	return rc < 0 ? EIO : (uint32_t)rc;
}
