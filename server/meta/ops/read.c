/* SPDX-License-Identifier: MIT */
/*
 * read.c - requests that change nothing, answered from the last commit by the read transaction.
 * valid and lease fields are left 0: they are the leader's. See meta.h.
 */
#include "server/meta/volume/volume_i.h"

#define REQUEST_BYTES_MAX (sizeof(struct cfs_open_req) + CFS_NAME_MAX + 1)

/* The root of a replica that is changing has its snapshot's attributes. Sets CFS_IF_REPLICA. */
static int entry_attr(struct cfs_tx *t, const struct cfs_inode *in, struct cfs_attr *ret_attr)
{
	if (t->m->st.mirrors.working && in->flags & CFS_IF_VOLUME && !t->view)
		return cfs_ms_required(cfs_ms_any_attr(t, in->ino, ret_attr));
	cfs_ms_reply_attr(t, in, ret_attr);
	if (S_ISREG(in->mode) && cfs_ms_writable(t, in->volume))
		ret_attr->flags |= cfs_cpu_to_le32(CFS_IF_REPLICA);
	return 0;
}

/* the bytes under INLINE: of a small file, or a symlink's target */
static int add_inline(struct cfs_tx *t, struct cfs_ms_out *o, const struct cfs_inode *in,
		      uint32_t *ret_len)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_INLINE, in->ino);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc == ENOENT ? -EUCLEAN : rc;
	if (v.mv_size > CFS_INLINE_MAX)
		return -EUCLEAN;
	cfs_ms_out_add(o, v.mv_data, v.mv_size);
	*ret_len = (uint32_t)v.mv_size;
	return 0;
}

/* ---- names ---------------------------------------------------------------------- */
static int find_name(struct cfs_tx *t, const struct cfs_inode *dir, const char *name, uint32_t len,
		     uint64_t *ret_ino)
{
	struct cfs_dent d;
	int rc;

	if (len == 1 && name[0] == '.') {
		*ret_ino = dir->ino;
		return 0;
	}
	if (len == 2 && !memcmp(name, "..", 2)) {
		*ret_ino = dir->parent;
		return dir->view.is_root ? EINVAL : cfs_ms_is_anchored(dir) ? EREMOTE : 0;
	}
	rc = cfs_ms_dent_name_check(name, len);
	if (!rc)
		rc = cfs_ms_junction_error(dir);
	if (!rc)
		rc = cfs_ms_unless_incomplete(t, dir);
	if (!rc && t->view && !dir->size)
		rc = dir->view.is_stub ? EXDEV : ENOENT;
	if (!rc)
		rc = cfs_ms_dent_find(t, dir->ino, name, len, &d);
	if (!rc)
		*ret_ino = d.ino;
	return rc;
}

/* ENOENT: the directory is there and the name is not; ESTALE: there is no such directory */
int cfs_ms_read_lookup(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_entry_rep rep = { .valid = 0 };
	struct cfs_lookup_req req;
	struct cfs_inode dir, in;
	const char *name;
	uint32_t n = 0;
	uint64_t ino;
	int rc;

	rc = cfs_ms_req_lookup(body, len, &req, &name);
	if (rc)
		return rc;
	rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.dir), &dir);
	if (rc)
		return rc == ENOENT ? ESTALE : rc;
	if (!S_ISDIR(dir.mode))
		return ENOTDIR;
	rc = find_name(t, &dir, name, cfs_le32_to_cpu(req.name_len), &ino);
	if (!rc) {
		rc = cfs_ms_inode_get(t, ino, &in);
		if (rc == ENOENT &&
		    ino != dir.parent) /* only a removed directory's parent may be gone */
			rc = -EUCLEAN;
	}
	if (rc == ENOENT) {
		if (!cfs_ms_below_snapdir(t) && cfs_ms_names_snapdir(&req, name)) {
			cfs_ms_view_leave(t);
			rc = cfs_ms_snapdir_attr(t, dir.ino, &rep.attr);
		}
		cfs_ms_out_add(o, &rep, sizeof(rep));
		return rc;
	}
	if (!rc)
		rc = entry_attr(t, &in, &rep.attr);
	if (rc)
		return rc;
	o->len = sizeof(rep);
	if (S_ISLNK(in.mode) || (in.inline_len && cfs_le32_to_cpu(req.flags) & CFS_LOOKUP_DATA))
		rc = add_inline(t, o, &in, &n);
	rep.inline_len = cfs_cpu_to_le32(n);
	memcpy(o->p, &rep, sizeof(rep));
	return rc;
}

int cfs_ms_read_readdir(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_readdir_rep rep = { .flags = cfs_cpu_to_le32(CFS_READDIR_EOF) };
	struct cfs_attr attr, *plus = NULL;
	struct cfs_readdir_req req;
	struct cfs_dent_view e;
	struct cfs_inode in;
	uint32_t n = 0, max;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (!rc)
		rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.dir), &in);
	if (rc == ENOENT || (!rc && !in.size && !t->view))
		rc = cfs_ms_unless_discarded(t, cfs_le64_to_cpu(req.dir), rc);
	if (rc)
		return rc;
	if (!S_ISDIR(in.mode))
		return ENOTDIR;
	rc = cfs_ms_readdir_check(&req, &max);
	if (!rc)
		rc = in.view.is_stub ? EXDEV : cfs_ms_junction_error(&in);
	if (!rc)
		rc = cfs_ms_unless_incomplete(t, &in);
	if (rc)
		return rc;
	if (cfs_le32_to_cpu(req.flags) & CFS_READDIR_PLUS)
		plus = &attr;
	cfs_ms_out_add(o, &rep, sizeof(rep));
	cfs_key_u64x2(&k, CFS_KEY_DENTRY, in.ino, cfs_le64_to_cpu(req.cookie) + 1);
	rc = t->view && !in.size ? ENOENT : cfs_ms_db_seek(t, &k, 9, &key, &v);
	for (; !rc; rc = cfs_ms_db_next(t, &k, 9, &key, &v)) {
		rc = cfs_ms_dent_decode(&key, &v, &e);
		if (!rc && plus) {
			rc = cfs_ms_inode_get(t, e.d.ino, &in);
			if (!rc)
				rc = entry_attr(t, &in, plus);
			else if (rc == ENOENT)	/* of another shard */
				memset(plus, 0, sizeof(*plus));
			rc = rc == ENOENT ? 0 : rc;
		}
		if (rc)
			return rc;
		if (t->view)
			e.d.ino = cfs_ino_in_slot(e.d.ino, t->view->snap.slot);
		if (!cfs_ms_out_dirent(o, max, &e, plus)) {
			rep.flags = 0;
			break;
		}
		n++;
	}
	if (rc == CFS_META_MORE && !n) {
		const cfs_le64 cookie = cfs_cpu_to_le64(cfs_key_get_u64(t->view->at.b, 9));

		o->len = 0;
		cfs_ms_out_add(o, &cookie, sizeof(cookie));
		return rc;
	}
	if (rc == CFS_META_MORE)
		rep.flags = 0;
	else if (rc && rc != ENOENT)
		return rc;
	rep.n = cfs_cpu_to_le32(n);
	memcpy(o->p, &rep, sizeof(rep));
	return 0;
}

/* ---- attributes ----------------------------------------------------------------- */
int cfs_ms_read_getattr(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_attr_rep rep = { .valid = 0 };
	struct cfs_ino_req req;
	struct cfs_inode in;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (!rc)
		rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in);
	if (rc)
		return rc;
	rc = entry_attr(t, &in, &rep.attr);
	cfs_ms_out_add(o, &rep, sizeof(rep));
	return rc;
}

int cfs_ms_read_readlink(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_ino_req req;
	struct cfs_inode in;
	uint32_t n;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (!rc)
		rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in);
	if (rc)
		return rc;
	return S_ISLNK(in.mode) ? add_inline(t, o, &in, &n) : EINVAL;
}

int cfs_ms_read_getxattr(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_xattr_req req;
	struct cfs_inode in;
	const char *name;
	uint32_t name_len;
	struct cfs_key k;
	MDB_val v;
	int rc;

	rc = cfs_ms_req_xattr(body, len, &req, &name);
	if (rc)
		return rc;
	name_len = cfs_le32_to_cpu(req.name_len);
	if (!name_len || name_len > CFS_XATTR_NAME_MAX)
		return ERANGE;
	rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in);
	if (rc || !in.n_xattrs)
		return rc ? rc : ENODATA;
	cfs_key_xattr(&k, in.ino, name, name_len);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc)
		return rc == ENOENT ? ENODATA : rc;
	if (v.mv_size > CFS_XATTR_SIZE_MAX)
		return -EUCLEAN;
	cfs_ms_out_add(o, v.mv_data, v.mv_size);
	return 0;
}

int cfs_ms_read_listxattr(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_ino_req req;
	struct cfs_inode in;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (!rc)
		rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in);
	if (rc || !in.n_xattrs)
		return rc;
	cfs_key_u64(&k, CFS_KEY_XATTR, in.ino);
	rc = cfs_ms_db_seek(t, &k, 9, &key, &v);
	for (; !rc; rc = cfs_ms_db_next(t, &k, 9, &key, &v)) {
		if (key.mv_size - 9 + 1 > cfs_ms_out_free_bytes(o))
			return -EUCLEAN;
		cfs_ms_out_add(o, (const uint8_t *)key.mv_data + 9, key.mv_size - 9);
		cfs_ms_out_add(o, "", 1);
	}
	return rc == ENOENT ? 0 : rc;
}

int cfs_ms_read_statfs(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_statfs_rep rep = {
		.total_bytes = cfs_cpu_to_le64(
			t->m->st.data_bytes), /* used: the shard makes a total of it */
		.files = cfs_cpu_to_le64(t->m->st.inodes),
		.files_free = cfs_cpu_to_le64(CFS_INO_COUNTER_MASK - t->m->st.next_ino),
		.block_bytes = cfs_cpu_to_le32(4096),
		.name_max = cfs_cpu_to_le32(CFS_NAME_MAX),
	};

	(void)body;
	if (len && len != sizeof(struct cfs_ino_req))
		return CFS_E_PROTO;
	cfs_ms_out_add(o, &rep, sizeof(rep));
	return 0;
}

/* ---- data ----------------------------------------------------------------------- */
/* OPEN and EXTENTS: attributes, inline bytes, extents from `off` on */
static int add_layout(struct cfs_tx *t, struct cfs_ms_out *o, uint64_t ino, uint64_t off, uint32_t max)
{
	struct cfs_open_rep rep = { .valid = 0 };
	struct cfs_ext *buf = t->m->ext_buf;
	uint64_t end = CFS_FILE_SIZE_MAX;
	struct cfs_extent x;
	struct cfs_inode in;
	uint32_t inl = 0;
	unsigned n = 0;
	int rc;

	rc = cfs_ms_inode_get(t, ino, &in);
	if (rc)
		return rc;
	if (S_ISDIR(in.mode))
		return EISDIR;
	if (!S_ISREG(in.mode))
		return EINVAL;
	rc = entry_attr(t, &in, &rep.attr);
	o->len = sizeof(rep);
	if (!rc && in.inline_len)
		rc = add_inline(t, o, &in, &inl);
	if (rc)
		return rc;
	max = cfs_min(max, CFS_META_COPY_EXT_MAX);	/* 160 KiB of them */
	CFS_ASSERT(max * sizeof(x) <= cfs_ms_out_free_bytes(o));
	if (in.n_extents) {
		rc = cfs_ms_ext_read(t, &in, off, UINT64_MAX, buf, max, &n);
		if (rc)
			return rc;
		if (n == max)
			end = n ? buf[n - 1].off + buf[n - 1].len : off;
		else if (t->view && t->view->extents_end)
			end = cfs_max(t->view->extents_end, n ? buf[n - 1].off + buf[n - 1].len : 0);
	}
	for (unsigned i = 0; i < n; i++) {
		x = (struct cfs_extent){
			.file_off = cfs_cpu_to_le64(buf[i].off),
			.len = cfs_cpu_to_le32(buf[i].len),
			.obj_off = cfs_cpu_to_le32(buf[i].obj_off),
			.oid = buf[i].oid,
			.obj_len = cfs_cpu_to_le32(buf[i].obj_len),
			.flags = cfs_cpu_to_le32(buf[i].flags),
		};
		cfs_ms_out_add(o, &x, sizeof(x));
	}
	rep.inline_len = cfs_cpu_to_le32(inl);
	rep.n_extents = cfs_cpu_to_le32(n);
	rep.extents_end = cfs_cpu_to_le64(end);
	memcpy(o->p, &rep, sizeof(rep));
	return 0;
}

/* an inode without a name is kept for its holders: who comes later would have it vanish when they are done */
static int may_open(struct cfs_tx *t, uint64_t ino, uint64_t session)
{
	struct cfs_inode in;
	struct cfs_key k;
	MDB_val v;
	int rc;

	rc = cfs_ms_inode_get(t, ino, &in);
	if (rc || in.nlink)
		return rc;
	cfs_key_u64x2(&k, CFS_KEY_ORPHAN, ino, session);
	return cfs_ms_db_get(t, &k, &v);
}

int cfs_ms_read_open(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_open_req req;
	int rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));

	if (!rc)
		rc = may_open(t, cfs_le64_to_cpu(req.ino), o->session);
	if (rc)
		return rc;
	return add_layout(t, o, cfs_le64_to_cpu(req.ino), cfs_le64_to_cpu(req.off),
			  cfs_le32_to_cpu(req.max_extents));
}

int cfs_ms_read_extents(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_extents_req req;
	int rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));

	if (rc)
		return rc;
	return add_layout(t, o, cfs_le64_to_cpu(req.ino), cfs_le64_to_cpu(req.off),
			  cfs_le32_to_cpu(req.max_extents));
}

/*
 * SEEK_DATA 3, SEEK_HOLE 4: reserved space is a hole, and so is the end of the file. CFS_META_MORE: none among as many extents as one
 * may look at; it goes on at *ret_off
 */
static int seek(struct cfs_tx *t, const struct cfs_inode *in, uint64_t off, bool data,
		uint64_t *ret_off)
{
	uint32_t left = t->m->entry_extents;
	struct cfs_ext e[64];
	unsigned n, max;
	int rc;

	if (off >= in->size)
		return ENXIO;
	if (off < in->inline_len) {
		*ret_off = data ? off : in->inline_len;
		return 0;
	}
	/* ends: each turn goes past the extents it has seen */
	for (;;) {
		max = cfs_min(CFS_ARRAY_SIZE(e), left);
		if (!max) {
			*ret_off = off;
			return CFS_META_MORE;
		}
		rc = cfs_ms_ext_read(t, in, off, in->size, e, max, &n);
		if (rc)
			return rc;
		for (unsigned i = 0; i < n; i++) {
			bool written = !(e[i].flags & CFS_EXT_UNWRITTEN);

			if (data && written) {
				*ret_off = cfs_max(off, e[i].off);
				return 0;
			}
			if (!data && (!written || e[i].off > off)) {
				*ret_off = off;
				return 0;
			}
			off = cfs_min(e[i].off + e[i].len, in->size);
		}
		if (n < max || off == in->size) {
			*ret_off = off;
			return data ? ENXIO : 0;
		}
		left -= n;
	}
}

int cfs_ms_read_seek(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_seek_req req;
	struct cfs_inode in;
	uint64_t off;
	cfs_le64 le;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (!rc && cfs_le32_to_cpu(req.whence) != 3 && cfs_le32_to_cpu(req.whence) != 4)
		rc = EINVAL;
	if (!rc)
		rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in);
	if (!rc && !S_ISREG(in.mode))
		rc = EINVAL;
	if (!rc)
		rc = seek(t, &in, cfs_le64_to_cpu(req.off), cfs_le32_to_cpu(req.whence) == 3, &off);
	if (rc && rc != CFS_META_MORE)
		return rc;
	le = cfs_cpu_to_le64(off);
	cfs_ms_out_add(o, &le, sizeof(le));
	return rc;
}

/* ---- locks ---------------------------------------------------------------------- */
/* GETLK, and LOCK as a question: both tell the lock in the way */
int cfs_ms_read_getlk(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_ms_out *o)
{
	struct cfs_lock_req req;
	struct cfs_inode in;
	struct cfs_lock l;
	cfs_le64 holder;
	int rc;

	rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));
	if (!rc)
		rc = cfs_ms_lock_check(&req);
	if (!rc && req.kind != CFS_LOCK_READ && req.kind != CFS_LOCK_WRITE &&
	    req.kind != CFS_LOCK_UNLOCK)
		rc = EINVAL;
	if (!rc)
		rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in);
	if (rc)
		return rc;
	rc = cfs_ms_lock_conflict(t, o->session, &req, &l);
	if (rc < 0)
		return rc;
	if (rc) {
		req.kind = CFS_LOCK_UNLOCK;
	} else {
		req.owner = cfs_cpu_to_le64(l.owner);
		req.start = cfs_cpu_to_le64(l.start);
		req.end = cfs_cpu_to_le64(l.end);
		req.pid = cfs_cpu_to_le32(l.pid);
		req.kind = (uint8_t)l.kind;
	}
	if (o->opcode == CFS_OP_GETLK) {
		cfs_ms_out_add(o, &req, sizeof(req));
		return 0;
	}
	if (rc)
		return 0;
	holder = cfs_cpu_to_le64(l.session);
	cfs_ms_out_add(o, &req, sizeof(req));
	cfs_ms_out_add(o, &holder, sizeof(holder));
	return EAGAIN;
}

/* ---- all of them ---------------------------------------------------------------- */
/* A read request whose first field is the number of an inode in a snapshot, or of a `.snap`. */
static int view_read(struct cfs_tx *t, const struct cfs_meta_op *op, const uint8_t *body,
		     uint32_t len, struct cfs_ms_out *o)
{
	uint8_t request[REQUEST_BYTES_MAX];
	uint64_t ino = cfs_get_le64(body);
	struct cfs_view view;
	cfs_le64 live;
	int rc;

	if (len > sizeof(request))
		return ENAMETOOLONG;
	if (cfs_ino_slot(ino) == CFS_SLOT_SNAPDIR)
		return cfs_ms_snapdir_read(t, cfs_ino_live(ino), body, len, o);
	rc = cfs_ms_view_enter(t, &ino, &view);
	if (rc == ENOENT && (o->opcode == CFS_OP_LOOKUP || o->opcode == CFS_OP_READDIR))
		return ESTALE; /* a client would take ENOENT for an empty directory */
	if (rc)
		return rc;
	live = cfs_cpu_to_le64(ino);
	memcpy(request, body, len);
	memcpy(request, &live, sizeof(live));
	if (o->opcode == CFS_OP_READDIR || o->opcode == CFS_OP_OPEN || o->opcode == CFS_OP_EXTENTS)
		view.skips_left = cfs_min(CFS_VIEW_SKIPS, t->m->entry_extents);
	rc = op->read(t, request, len, o);
	cfs_ms_view_leave(t);
	return rc;
}

uint32_t cfs_meta_read(struct cfs_meta *m, uint16_t opcode, uint64_t session, const void *body,
		       uint32_t len, void *out, uint32_t *ret_len)
{
	const struct cfs_meta_op *op = cfs_op_of(opcode);
	struct cfs_ms_out o = { .p = out, .opcode = opcode, .session = session };
	struct cfs_tx *t;
	int rc;

	rc = cfs_ms_state_rd(m, &t);
	if (!rc && !op->read)
		rc = CFS_E_PROTO;
	else if (!rc && op->in_views && len >= sizeof(cfs_le64) && (m->st.mirrors.working || cfs_ino_is_view(cfs_get_le64(body))))
		rc = view_read(t, op, body, len, &o);
	else if (!rc)
		rc = op->read(t, body, len, &o);
	if (rc < 0) {	/* LMDB failed, or what it gave is no record of ours */
		*ret_len = 0;
		return EIO;
	}
	/* two failures have something to tell */
	*ret_len = !rc || rc == CFS_META_MORE || (rc == ENOENT && opcode == CFS_OP_LOOKUP) ||
				   (rc == EAGAIN && opcode == CFS_OP_LOCK) ?
			   o.len :
			   0;
	return (uint32_t)rc;
}

int cfs_meta_getattr(struct cfs_meta *m, uint64_t ino, struct cfs_attr *ret_attr)
{
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_any_attr(t, ino, ret_attr);
	return rc == ENOENT ? -ENOENT : rc;
}

bool cfs_meta_shrinks(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_purge_rec r;
	struct cfs_inode in;
	struct cfs_tx *t;

	return m->st.purging && !cfs_ms_state_rd(m, &t) && !cfs_ms_inode_get(t, ino, &in) &&
	       !cfs_ms_ext_dying(t, &in, &r);
}
