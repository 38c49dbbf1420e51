// SPDX-License-Identifier: MIT
/* content.c - xattrs, owners, FALLOCATE and COPY: the clients' requests, and their model. */
#include "witness.h"

#include <linux/falloc.h>
#include <sys/xattr.h>

enum { OFFSET_MAX = 9000, LENGTH_MAX = 7000, VALUE_MAX = 300 };

/* One is a prefix of the other, which tests the order of saved keys. */
const char *const xattr_names[XATTRS] = { "user.a", "user.ab" };

uint64_t xattr_hash(const void *value, size_t len)
{
	return bytes_hash(value, len) | 1;
}

/* ---- requests ---- */

static cfs_le64 some_bytes(unsigned max)
{
	const uint64_t bytes = pick(max);

	return cfs_cpu_to_le64(pick(2) ? bytes : cfs_align_down(bytes, CFS_ALLOC_BLOCK));
}

static void send_xattr(struct client_s *c, unsigned t)
{
	static const uint32_t flags[] = { 0, 0, XATTR_CREATE, XATTR_REPLACE, CFS_XATTR_REMOVE };
	struct thread *th = &c->th[t];
	const char *name = xattr_names[pick(XATTRS)];
	const uint32_t how = flags[pick(CFS_ARRAY_SIZE(flags))], name_len = (uint32_t)strlen(name);
	const uint32_t len = how == CFS_XATTR_REMOVE || !pick(8) ? 0 : pick(VALUE_MAX);
	const struct cfs_setxattr_req req = { .ino = cfs_cpu_to_le64(th->ino),
					      .name_len = cfs_cpu_to_le32(name_len),
					      .value_len = cfs_cpu_to_le32(len),
					      .flags = cfs_cpu_to_le32(how) };

	memset(mempcpy(mempcpy(th->r.body, &req, sizeof(req)), name, name_len), (int)pick(256),
	       len);
	mutate(c, t, CFS_OP_SETXATTR, sizeof(req) + name_len + len);
}

static void send_chown(struct client_s *c, unsigned t)
{
	struct cfs_setattr_req req = { .ino = cfs_cpu_to_le64(c->th[t].ino) };

	req.valid = cfs_cpu_to_le32(pick(2) ? CFS_SA_UID : CFS_SA_UID | CFS_SA_GID);
	req.uid = cfs_cpu_to_le32(pick(OWNERS));
	req.gid = cfs_cpu_to_le32(pick(OWNERS));
	memcpy(c->th[t].r.body, &req, sizeof(req));
	mutate(c, t, CFS_OP_SETATTR, sizeof(req));
}

static void send_fallocate(struct client_s *c, unsigned t)
{
	static const uint32_t modes[] = { 0,
					  FALLOC_FL_KEEP_SIZE,
					  FALLOC_FL_ZERO_RANGE,
					  FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE,
					  FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
					  FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE };
	struct cfs_fallocate_req req = { .ino = cfs_cpu_to_le64(c->th[t].ino) };

	req.off = some_bytes(pick(2) ? OFFSET_MAX : 500);
	req.len = cfs_cpu_to_le64(1 + pick(pick(2) ? LENGTH_MAX : 500));
	req.mode = cfs_cpu_to_le32(modes[pick(CFS_ARRAY_SIZE(modes))]);
	memcpy(c->th[t].r.body, &req, sizeof(req));
	mutate(c, t, CFS_OP_FALLOCATE, sizeof(req));
}

static uint64_t some_source(void)
{
	const struct volumes *v = &W->volumes;
	const struct snapshot *s = NULL;

	if (v->n_snapshots && pick(2))
		s = v->snapshots[v->n_snapshots - 1 - pick(cfs_min(v->n_snapshots, 4u))];
	/* A clone's own snapshot may have taken the slot, and the model does not follow those. */
	if (s && s->deleted && v->features & USE_CLONES)
		s = NULL;
	for (unsigned tries = 4; s && s->slot && tries; tries--) {
		const struct frozen_node *node = &s->tree.nodes[pick(s->tree.n)];

		if (S_ISREG(node->mode))
			return cfs_ino_in_slot(node->ino, s->slot);
	}
	return some_file();
}

static void send_copy(struct client_s *c, unsigned t)
{
	struct cfs_copy_req req = { .src = cfs_cpu_to_le64(some_source()),
				    .dst = cfs_cpu_to_le64(c->th[t].ino) };

	req.src_off = pick(2) ? 0 : some_bytes(LENGTH_MAX);
	req.dst_off = pick(2) ? 0 : some_bytes(OFFSET_MAX);
	req.len = cfs_cpu_to_le64(1 + pick(LENGTH_MAX));
	memcpy(c->th[t].r.body, &req, sizeof(req));
	if (req.src)
		mutate(c, t, CFS_OP_COPY, sizeof(req));
}

void content_work(struct client_s *c, unsigned t)
{
	const unsigned dice = pick(8);
	struct thread *th = &c->th[t];
	struct file_ent *f;

	th->dir = 0;
	th->ino = dice < 3 ? some_ino() : some_file();
	if (dice < 3) {
		(dice ? send_xattr : send_chown)(c, t);
		return;
	}
	f = file_find(c, th->ino);
	if (!th->ino || (f && (f->dirty || f->flushing)))
		return;
	if (f) {
		f->known = false;
		f->ver++;
	}
	(dice < 5 ? send_fallocate : send_copy)(c, t);
}

/* ---- the model ---- */

static struct inode *existing(struct errs *e, uint64_t ino)
{
	struct inode *in = inode_of(ino);

	if (in && in->exists)
		return in;
	err(e, ENOENT);
	return NULL;
}

static void apply_xattr(const struct apply *a, struct errs *e)
{
	const struct cfs_setxattr_req *req = (const void *)a->body;
	const uint32_t flags = cfs_le32_to_cpu(req->flags), len = cfs_le32_to_cpu(req->name_len);
	struct inode *in = existing(e, cfs_le64_to_cpu(req->ino));
	uint64_t *value = in ? &in->extras.xattrs[len == strlen(xattr_names[1])] : NULL;

	if (!value)
		return;
	if (*value ? flags == XATTR_CREATE : flags & (XATTR_REPLACE | CFS_XATTR_REMOVE))
		err(e, *value ? EEXIST : ENODATA);
	if (e->n || a->status)
		return;
	*value = flags == CFS_XATTR_REMOVE ?
			 0 :
			 xattr_hash(a->body + sizeof(*req) + len, cfs_le32_to_cpu(req->value_len));
	in->extras.xattr_lens[value - in->extras.xattrs] = cfs_le32_to_cpu(req->value_len);
	volumes_touch(a, in->ino);
}

static void apply_fallocate(const struct apply *a, struct errs *e)
{
	const struct cfs_fallocate_req *req = (const void *)a->body;
	const uint64_t off = cfs_le64_to_cpu(req->off), len = cfs_le64_to_cpu(req->len);
	const uint32_t mode = cfs_le32_to_cpu(req->mode);
	struct inode *in = existing(e, cfs_le64_to_cpu(req->ino));

	if (!in || a->status)
		return;
	if (mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
		memset(content(in) + off, 0, len);
	if (!(mode & FALLOC_FL_KEEP_SIZE))
		in->size = cfs_max(in->size, off + len);
	bytes_changed(in);
	volumes_touch(a, in->ino);
}

/* The bytes of a live file, or of one in a snapshot. */
static const uint8_t *source_bytes(struct errs *e, uint64_t ino, uint64_t *ret_size)
{
	const struct frozen *tree;
	struct inode *in;
	unsigned node;

	if (snapshot_of(ino, &tree, &node)) {
		*ret_size = tree->nodes[node].size;
		return tree->nodes[node].data;
	}
	in = existing(e, ino);
	*ret_size = in ? in->size : 0;
	return in ? content(in) : NULL;
}

static void apply_copy(const struct apply *a, struct errs *e)
{
	const struct cfs_copy_req *req = (const void *)a->body;
	const uint64_t from = cfs_le64_to_cpu(req->src_off), to = cfs_le64_to_cpu(req->dst_off);
	struct inode *dst = existing(e, cfs_le64_to_cpu(req->dst));
	uint64_t size, len;
	const uint8_t *src = source_bytes(e, cfs_le64_to_cpu(req->src), &size);

	if (!src || !dst)
		return;
	len = cfs_min(cfs_le64_to_cpu(req->len), size - cfs_min(size, from));
	if (req->src == req->dst && from < to + len && to < from + len)
		err(e, EINVAL);
	maybe(e, EOPNOTSUPP); /* inline bytes and extents do not mix */
	if (e->n || a->status)
		return;
	if (cfs_get_le64(a->rep) != len)
		fail("entry %" PRIu64 ": COPY of %" PRIu64 " bytes reports %" PRIu64, a->index, len,
		     cfs_get_le64(a->rep));
	if (!len)
		return;
	memcpy(content(dst) + to, src + from, len);
	dst->size = cfs_max(dst->size, to + len);
	bytes_changed(dst);
	volumes_touch(a, dst->ino);
	volumes_count(cfs_ino_is_view(cfs_le64_to_cpu(req->src)) ? EV_SNAPSHOT_COPY : EV_CONTENT);
}

void content_apply(struct apply *a, struct errs *e)
{
	const uint16_t opcode = cfs_le16_to_cpu(a->rec->opcode);

	if (opcode == CFS_OP_SETXATTR)
		apply_xattr(a, e);
	else if (opcode == CFS_OP_FALLOCATE)
		apply_fallocate(a, e);
	else
		apply_copy(a, e);
}
