// SPDX-License-Identifier: MIT
/*
 * snapdir.c - the directory `.snap`. It has no inode record, but is leased like any directory. The
 * cookie of an entry is its epoch plus CFS_COOKIE_MIN. `dir` is always the real directory here.
 */
#include "server/meta/volume/volume_i.h"

#include <stdio.h>

int cfs_ms_snapdir_attr(struct cfs_tx *t, uint64_t dir, struct cfs_attr *ret_attr)
{
	struct cfs_dirsum sum;
	struct cfs_inode in;
	struct cfs_ts time;
	int rc = cfs_ms_volumes_ready(t) ? ENOENT : cfs_ms_inode_get(t, dir, &in);

	if (!rc)
		rc = S_ISDIR(in.mode) && in.nlink ? cfs_ms_dirsum_get(t, dir, &sum, NULL) : ENOENT;
	if (rc)
		return rc;
	time = sum.snap_change ? cfs_ns_ts(sum.snap_time_ns) : in.btime;
	in = (struct cfs_inode){ .ino = cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR),
				 .gen = in.gen,
				 .size = sum.snapshots,
				 .change = sum.snap_change + 1,
				 .parent = dir,
				 .atime = in.btime,
				 .mtime = time,
				 .ctime = time,
				 .btime = in.btime,
				 .mode = S_IFDIR | S_ISVTX | 0777,
				 .nlink = 2 + (uint32_t)sum.snapshots };
	cfs_ms_inode_attr(&in, ret_attr);
	return 0;
}

int cfs_ms_any_attr(struct cfs_tx *t, uint64_t ino, struct cfs_attr *ret_attr)
{
	struct cfs_view view;
	struct cfs_inode in;
	int rc;

	if (cfs_ino_slot(ino) == CFS_SLOT_SNAPDIR)
		return cfs_ms_snapdir_attr(t, cfs_ino_live(ino), ret_attr);
	rc = cfs_ms_view_enter(t, &ino, &view);
	if (!rc)
		rc = cfs_ms_inode_get(t, ino, &in);
	cfs_ms_view_leave(t);
	if (!rc)
		cfs_ms_reply_attr(t, &in, ret_attr);
	return rc;
}

static int next_entry(struct cfs_tx *t, uint64_t dir, uint64_t *epoch, uint64_t *ret_slot,
		      struct cfs_tail *ret_name)
{
	MDB_val v;
	const int rc = cfs_ms_next_pair(t, CFS_KEY_DIR_SNAP, dir, epoch, &v);

	return rc ? rc : cfs_ms_words_decode(&v, ret_slot, sizeof(*ret_slot), ret_name);
}

int cfs_ms_snapdir_find(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
			uint64_t *ret_epoch, uint64_t *ret_slot)
{
	struct cfs_tail found;
	int rc = cfs_ms_dent_name_check(name, len);

	for (*ret_epoch = 0; !rc && !(rc = next_entry(t, dir, ret_epoch, ret_slot, &found));
	     ++*ret_epoch)
		if (found.len == len && !memcmp(found.bytes, name, len))
			break;
	return rc;
}

/* ---- reading ---- */

static int lookup(struct cfs_tx *t, uint64_t dir, const uint8_t *body, uint32_t len,
		  struct cfs_ms_out *o)
{
	struct cfs_entry_rep rep = { .valid = 0 };
	struct cfs_lookup_req req;
	uint64_t epoch, slot = 0;
	const char *name;
	int rc = cfs_ms_req_lookup(body, len, &req, &name);

	if (!rc)
		rc = cfs_ms_snapdir_find(t, dir, name, cfs_le32_to_cpu(req.name_len), &epoch,
					 &slot);
	if (!rc)
		rc = cfs_ms_required(cfs_ms_any_attr(t, cfs_ino_in_slot(dir, slot), &rep.attr));
	cfs_ms_out_add(o, &rep, sizeof(rep));
	return rc;
}

static int list(struct cfs_tx *t, uint64_t dir, const uint8_t *body, uint32_t len,
		struct cfs_ms_out *o)
{
	struct cfs_readdir_rep rep = { .n = 0 };
	struct cfs_readdir_req req;
	struct cfs_tail name;
	struct cfs_attr attr;
	uint64_t epoch, slot;
	uint32_t n = 0, max;
	int rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));

	if (!rc)
		rc = cfs_ms_readdir_check(&req, &max);
	if (rc)
		return rc;
	cfs_ms_out_add(o, &rep, sizeof(rep));
	epoch = cfs_max(cfs_le64_to_cpu(req.cookie) + 1, (uint64_t)CFS_COOKIE_MIN) - CFS_COOKIE_MIN;
	for (; !(rc = next_entry(t, dir, &epoch, &slot, &name)); epoch++, n++) {
		const struct cfs_dent_view e = {
			.d = { epoch + CFS_COOKIE_MIN, cfs_ino_in_slot(dir, slot), S_IFDIR },
			.name = name.bytes,
			.name_len = name.len,
		};

		rc = cfs_ms_required(cfs_ms_any_attr(t, e.d.ino, &attr));
		if (rc || !cfs_ms_out_dirent(o, max, &e, req.flags ? &attr : NULL))
			break;
	}
	rep.n = cfs_cpu_to_le32(n);
	rep.flags = cfs_cpu_to_le32(rc == ENOENT ? CFS_READDIR_EOF : 0);
	memcpy(o->p, &rep, sizeof(rep));
	return cfs_ms_optional(rc);
}

int cfs_ms_snapdir_read(struct cfs_tx *t, uint64_t dir, const uint8_t *body, uint32_t len,
			struct cfs_ms_out *o)
{
	struct cfs_attr_rep rep = { .valid = 0 };
	const int rc = cfs_ms_snapdir_attr(t, dir, &rep.attr);

	if (rc)
		return rc == ENOENT && o->opcode == CFS_OP_LOOKUP ? ESTALE : rc;
	switch (o->opcode) {
	case CFS_OP_LOOKUP:
		return lookup(t, dir, body, len, o);
	case CFS_OP_READDIR:
		return list(t, dir, body, len, o);
	case CFS_OP_GETATTR:
		cfs_ms_out_add(o, &rep, sizeof(rep));
		return 0;
	case CFS_OP_LISTXATTR:
		return 0;
	case CFS_OP_GETXATTR:
		return ENODATA;
	default:
		return o->opcode == CFS_OP_OPEN || o->opcode == CFS_OP_EXTENTS ? EISDIR : EINVAL;
	}
}

/* ---- changing ---- */

static int count_entries(struct cfs_tx *t, struct cfs_inode *dir, int more)
{
	struct cfs_dirsum sum;
	struct cfs_tail name;
	int rc = cfs_ms_required(cfs_ms_dirsum_get(t, dir->ino, &sum, &name));

	if (rc)
		return rc;
	sum.snapshots += (uint64_t)more;
	sum.snap_change++;
	if (cfs_ms_level_3(t) && sum.snap_time_ns > cfs_ts_ns(t->now) + CFS_NSEC_PER_SEC)
		sum.snap_time_ns = 0; /* the clock was set back */
	sum.snap_time_ns = cfs_max(cfs_ts_ns(t->now), sum.snap_time_ns + 1);
	dir->flags = (dir->flags & ~CFS_IF_SNAPSHOTS) | (sum.snapshots ? CFS_IF_SNAPSHOTS : 0);
	rc = cfs_ms_dirsum_put(t, dir->ino, &sum, &name);
	return rc ? rc : cfs_ms_inode_put(t, dir);
}

int cfs_ms_snapdir_may_take(struct cfs_tx *t, uint64_t dir, const struct cfs_taker *taker,
			    struct cfs_inode *ret_dir)
{
	int rc = cfs_ms_level_3(t) ? cfs_ms_totals_settle(t) : 0;

	if (!rc)
		rc = cfs_ms_live_dir(t, dir, ret_dir);
	if (!rc)
		rc = cfs_ms_boundary_error(ret_dir);
	if (!rc)
		rc = cfs_ms_may_snapshot(t, ret_dir->volume);
	return rc ? rc : cfs_ms_taker_may_add(t, ret_dir, taker);
}

/* Ends, because a directory has a limited number of snapshots. */
int cfs_ms_snapdir_free_name(struct cfs_tx *t, uint64_t dir, struct cfs_entry_name *name)
{
	char suffix[sizeof("~4294967295")];
	const uint32_t stem = cfs_min(name->len, CFS_NAME_MAX - (uint32_t)sizeof(suffix));
	uint64_t epoch, slot;
	int rc;

	for (uint32_t n = 2;
	     !(rc = cfs_ms_snapdir_find(t, dir, name->bytes, name->len, &epoch, &slot)); n++) {
		name->len = stem + (uint32_t)snprintf(suffix, sizeof(suffix), "~%u", n);
		memcpy(name->bytes + stem, suffix, name->len - stem);
	}
	return cfs_ms_optional(rc);
}

int cfs_ms_snapdir_take(struct cfs_tx *t, struct cfs_inode *dir, const char *name, uint32_t len,
			uint64_t seconds, const struct cfs_taker *taker, uint64_t *ret_epoch)
{
	int rc = count_entries(t, dir, 1);

	if (!rc)
		rc = cfs_ms_snapshot_take(t, dir, name, len, seconds, ret_epoch);
	return rc ? rc : cfs_ms_snapshot_claim(t, *ret_epoch, taker);
}

int cfs_ms_snapdir_adopt(struct cfs_tx *t, struct cfs_inode *dir, uint64_t epoch,
			 const struct cfs_entry_name *name)
{
	struct cfs_snapshot snap;
	struct cfs_tail tail;
	int rc = cfs_ms_required(cfs_ms_snapshot_get(t, epoch, &snap, NULL));

	cfs_ms_tail_set(&tail, name->bytes, name->len);
	if (!rc)
		rc = cfs_ms_snapshot_put(t, epoch, &snap, &tail);
	if (!rc)
		rc = cfs_ms_put_pair(t, CFS_KEY_DIR_SNAP, dir->ino, epoch, &snap.slot,
				     sizeof(snap.slot), &tail);
	return rc ? rc : count_entries(t, dir, 1);
}

/* No schedule of the new directory may count it as its own. */
int cfs_ms_snapdir_move(struct cfs_tx *t, uint64_t epoch, struct cfs_inode *to,
			const struct cfs_entry_name *name)
{
	struct cfs_snapshot snap;
	struct cfs_dirsum sum;
	struct cfs_inode from;
	int rc = cfs_ms_snapshot_get(t, epoch, &snap, NULL)   ?:
			 cfs_ms_inode_get(t, snap.dir, &from) ?:
			 cfs_ms_dirsum_get(t, to->ino, &sum, NULL);

	if (rc || sum.snapshots >= CFS_DIR_SNAPSHOTS_MAX)
		return rc ? cfs_ms_required(rc) : EMLINK;
	snap.dir = to->ino;
	snap.seconds = 0;
	rc = cfs_ms_del_pair(t, CFS_KEY_DIR_SNAP, from.ino, epoch) ?: count_entries(t, &from, -1);
	return rc						  ?:
		       cfs_ms_snapshot_put(t, epoch, &snap, NULL) ?:
		       cfs_ms_snapdir_adopt(t, to, epoch, name);
}

int cfs_ms_snapdir_remove(struct cfs_tx *t, uint64_t dir, uint64_t epoch)
{
	struct cfs_inode in;
	int rc = cfs_ms_required(cfs_ms_inode_get(t, dir, &in));

	if (!rc)
		rc = cfs_ms_snapshot_delete(t, epoch);
	return rc ? rc : count_entries(t, &in, -1);
}

static int may_mkdir(struct cfs_tx *t, uint64_t ino, const char *name, uint32_t len,
		     const struct cfs_taker *taker, struct cfs_inode *ret_dir)
{
	uint64_t epoch, slot;
	const int rc = cfs_ms_snapdir_find(t, ino, name, len, &epoch, &slot);

	return rc == ENOENT ? cfs_ms_snapdir_may_take(t, ino, taker, ret_dir) : rc ? rc : EEXIST;
}

static const struct cfs_taker admin = { .admin = true };

int cfs_ms_snapdir_may_add(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
			   struct cfs_inode *ret_dir)
{
	return may_mkdir(t, dir, name, len, &admin, ret_dir);
}

int cfs_ms_snapdir_add(struct cfs_tx *t, struct cfs_inode *dir, const char *name, uint32_t len,
		       uint64_t seconds, uint64_t *ret_epoch)
{
	return cfs_ms_snapdir_take(t, dir, name, len, seconds, &admin, ret_epoch);
}

struct cfs_taker cfs_snapdir_taker(const struct cfs_mknode_req *req)
{
	const uint32_t uid = cfs_le32_to_cpu(req->cred.uid), by = cfs_le32_to_cpu(req->pad);

	return (struct cfs_taker){ .admin = by ? by == CFS_SNAP_BY_ROOT : !uid, .uid = uid };
}

int cfs_ms_snapdir_mkdir(struct cfs_tx *t, const struct cfs_mknode_req *req, const char *name)
{
	const uint32_t len = cfs_le32_to_cpu(req->name_len);
	const struct cfs_taker taker = cfs_snapdir_taker(req);
	struct cfs_make_rep rep = { .entry.valid = 0 };
	struct cfs_snapshot snap;
	struct cfs_inode dir;
	uint64_t epoch;
	int rc = S_ISDIR(cfs_le32_to_cpu(req->mode)) ? 0 : EROFS;

	if (!rc)
		rc = may_mkdir(t, cfs_ino_live(cfs_le64_to_cpu(req->dir)), name, len, &taker, &dir);
	if (rc)
		return rc;
	rc = cfs_ms_snapdir_take(t, &dir, name, len, 0, &taker, &epoch);
	if (!rc && cfs_ms_covers(t, &dir))
		rc = cfs_ms_cover_begin(t, epoch);
	if (!rc)
		rc = cfs_ms_snapshot_get(t, epoch, &snap, NULL);
	if (!rc)
		rc = cfs_ms_any_attr(t, cfs_ino_in_slot(dir.ino, snap.slot), &rep.entry.attr);
	if (!rc)
		rc = cfs_ms_snapdir_attr(t, dir.ino, &rep.dirattr);
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
	return cfs_ms_required(rc);
}

int cfs_ms_snapdir_rmdir(struct cfs_tx *t, const struct cfs_unlink_req *req, const char *name)
{
	struct cfs_unlink_rep rep = { .valid = 0 };
	struct cfs_inode dir;
	uint64_t epoch, slot;
	int rc = cfs_ms_inode_get(t, cfs_ino_live(cfs_le64_to_cpu(req->dir)), &dir);

	if (!rc)
		rc = cfs_ms_snapdir_find(t, dir.ino, name, cfs_le32_to_cpu(req->name_len), &epoch,
					 &slot);
	if (rc || !req->rmdir)
		return rc ? rc : EISDIR;
	rc = cfs_ms_may_delete_snapshot(t, epoch, (enum cfs_snap_caller)req->pad[0]);
	if (rc)
		return rc;
	rc = cfs_ms_any_attr(t, cfs_ino_in_slot(dir.ino, slot), &rep.attr);
	if (!rc)
		rc = cfs_ms_snapdir_remove(t, dir.ino, epoch);
	if (!rc)
		rc = cfs_ms_snapdir_attr(t, dir.ino, &rep.dirattr);
	rep.attr.nlink = 0;
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
	return cfs_ms_required(rc);
}

int cfs_ms_snapdir_footprint(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
			     bool takes, struct cfs_footprint *fp)
{
	const uint64_t snapdir = cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR);
	struct cfs_inode in;
	uint64_t epoch, slot;
	int rc = cfs_ms_snapdir_find(t, dir, name, len, &epoch, &slot);

	fp->reach = CFS_REACH_OWN_ATTR;
	cfs_ms_fp_name_key(t, fp, snapdir, name, len);
	cfs_ms_fp_key(fp, dir, 0, true);
	if (rc != (takes ? ENOENT : 0))
		return rc < 0 ? rc : 0;
	if (!takes)
		cfs_ms_fp_key(fp, cfs_ino_in_slot(dir, slot), 0, true);
	rc = cfs_ms_inode_get(t, dir, &in);
	if (rc || !S_ISDIR(in.mode))
		return cfs_ms_optional(rc);
	fp->barrier = takes ? dir : 0;
	cfs_ms_fp_break_name(fp, snapdir, name, len);
	cfs_ms_fp_break_inode(fp, &in, CFS_BRK_ATTR, CFS_LEASE_EXCL);
	return 0;
}
