// SPDX-License-Identifier: MIT
/*
 * frozen.c - copies of a tree of the model, and their comparison with a snapshot or a clone.
 *
 * The model knows neither holes nor times. A copy learns them from the live tree if its record is the
 * only one of the log entry, so that the state is still the same.
 */
#include "witness.h"

enum { PAGE_EXTENTS = 3 }; /* few, so that most files take several requests */

_Static_assert(FROZEN_NAMES == NAMES, "FROZEN_NAMES");

static uint8_t reply[CFS_BODY_MAX] __attribute__((aligned(8)));

/* ---- reading the state ---- */

uint64_t state_lookup(struct cfs_meta *m, uint64_t dir, const char *name)
{
	uint64_t body[16];
	uint32_t len = (uint32_t)body_lookup(body, dir, name, 0);
	const uint32_t status = cfs_meta_read(m, CFS_OP_LOOKUP, 0, body, len, reply, &len);

	if (status && status != ENOENT)
		fail("LOOKUP of %" PRIx64 "/%s fails with %u", dir, name, status);
	return status ? 0 : cfs_get_le64(reply);
}

static void read_extent(uint64_t ino, const struct cfs_extent *x, uint8_t *data, bool *written)
{
	const uint64_t off = cfs_le64_to_cpu(x->file_off), len = cfs_le32_to_cpu(x->len);
	const struct object *o = data ? object_of(&x->oid) : NULL;

	if (cfs_le32_to_cpu(x->flags) & CFS_EXT_UNWRITTEN)
		return;
	if (off + len > FILE_MAX || (data && (!o || cfs_le32_to_cpu(x->obj_off) + len > o->len))) {
		fail("inode %" PRIx64 " has an extent that nobody wrote", ino);
		return;
	}
	memset(written + off, true, len);
	if (o)
		memcpy(data + off, o->bytes + cfs_le32_to_cpu(x->obj_off), len);
}

/* Returns a hash of where the file has holes. @data may be NULL. */
static uint64_t read_file(struct cfs_meta *m, uint64_t ino, uint8_t *data)
{
	static bool written[FILE_MAX];
	struct cfs_extents_req req = { .ino = cfs_cpu_to_le64(ino),
				       .max_extents = cfs_cpu_to_le32(PAGE_EXTENTS) };
	const struct cfs_open_rep *rep = (const void *)reply;

	memset(written, 0, sizeof(written));
	for (; !W->failed && cfs_le64_to_cpu(req.off) < FILE_MAX; req.off = rep->extents_end) {
		const uint8_t *rest = reply + sizeof(*rep);
		uint32_t len;

		if (cfs_meta_read(m, CFS_OP_EXTENTS, 0, &req, sizeof(req), reply, &len) ||
		    cfs_le64_to_cpu(rep->extents_end) <= cfs_le64_to_cpu(req.off)) {
			fail("the extents of inode %" PRIx64 " cannot be listed", ino);
			break;
		}
		len = cfs_le32_to_cpu(rep->inline_len);
		memset(written, true, len);
		if (data)
			memcpy(data, rest, len);
		for (uint32_t i = 0; i < cfs_le32_to_cpu(rep->n_extents); i++) {
			struct cfs_extent x;

			cfs_copy_elem(&x, rest + len, i);
			read_extent(ino, &x, data, written);
		}
	}
	return cfs_hash64(written, sizeof(written), 0) | 1;
}

/* A snapshot shows a regular file's current access time until the file changes. */
static uint64_t stamps_of(const struct cfs_attr *attr)
{
	const size_t from = offsetof(struct cfs_attr, size), to = offsetof(struct cfs_attr, parent);
	struct cfs_attr fixed = *attr;

	if (S_ISREG(cfs_le32_to_cpu(attr->mode)))
		memset(&fixed.atime, 0, sizeof(fixed.atime));
	return cfs_hash64((const uint8_t *)&fixed + from, to - from, 0) | 1;
}

/* ---- taking a copy ---- */

static struct frozen_node node_of(const struct inode *in)
{
	return (struct frozen_node){ .ino = in->ino,
				     .size = S_ISDIR(in->mode) ? in->n_ents : in->size,
				     .mode = in->mode,
				     .nlink = in->nlink,
				     .extras = in->extras,
				     .data = in->data };
}

int frozen_find(const struct frozen *tree, uint64_t ino)
{
	for (unsigned i = 0; i < tree->n; i++)
		if (tree->nodes[i].ino == ino)
			return (int)i;
	return -1;
}

static unsigned add_node(const struct apply *a, struct frozen *tree, struct inode *in)
{
	const int found = frozen_find(tree, in->ino);
	struct frozen_node node = node_of(in);
	struct cfs_attr attr;

	if (found >= 0)
		return (unsigned)found;
	node.data = S_ISREG(in->mode) ? memcpy(xcalloc(in->size), content(in), in->size) : NULL;
	if (tree->n && in->is_volume) {
		node = (struct frozen_node){ .ino = in->ino, .mode = S_IFDIR | 0555, .nlink = 2 };
		node.stub = true;
	} else if (cfs_le16_to_cpu(a->entry->n) == 1 && !cfs_meta_getattr(a->m, in->ino, &attr)) {
		node.stamps = stamps_of(&attr);
		node.layout = S_ISREG(in->mode) ? read_file(a->m, in->ino, NULL) : 0;
	}
	tree->nodes = xrealloc(tree->nodes, (tree->n + 1) * sizeof(node));
	tree->nodes[tree->n] = node;
	return tree->n++;
}

static struct frozen add_descendants(const struct apply *a, struct frozen tree)
{
	for (unsigned i = 0; i < tree.n; i++) {
		const struct inode *dir = inode_of(tree.nodes[i].ino);

		for (unsigned name = 0; name < NAMES && tree.nodes[i].size; name++) {
			const unsigned child =
				dir->ents[name] ? add_node(a, &tree, inode_of(dir->ents[name])) : 0;

			tree.nodes[i].ents[name] = child;
			if (child)
				tree.nodes[child].above = i;
		}
	}
	return tree;
}

struct frozen frozen_take(const struct apply *a, uint64_t top)
{
	struct frozen tree = { .n = 0 };

	add_node(a, &tree, inode_of(top));
	return add_descendants(a, tree);
}

struct frozen frozen_take_volume(const struct apply *a, uint64_t root)
{
	struct frozen tree = { .n = 0 };

	add_node(a, &tree, inode_of(root));
	for (struct inode *in = W->inos; in <= W->inos + W->volumes.last_index; in++)
		for (unsigned name = 0; in->container_in && name < NAMES; name++)
			if (in->ents[name] && volume_of(in)->ino == root)
				add_node(a, &tree, inode_of(in->ents[name]));
	return add_descendants(a, tree);
}

bool frozen_has_stub(const struct frozen *tree, unsigned top)
{
	for (const struct frozen_node *stub = tree->nodes; stub < tree->nodes + tree->n; stub++) {
		unsigned at = (unsigned)(stub - tree->nodes);

		while (stub->stub && at > top)
			at = tree->nodes[at].above;
		if (stub->stub && at == top)
			return true;
	}
	return false;
}

void frozen_free(struct frozen *tree)
{
	for (unsigned i = 0; i < tree->n; i++)
		free(tree->nodes[i].data);
	free(tree->nodes);
}

/* ---- comparing. These return what differs, or NULL ---- */

static const char *xattrs_differ(struct cfs_meta *m, uint64_t ino, const struct extras *want)
{
	struct {
		struct cfs_xattr_req req;
		char name[16];
	} body = { .req.ino = cfs_cpu_to_le64(ino) };
	char list[32], *end = list;
	uint32_t len;

	for (unsigned i = 0; i < XATTRS; i++) {
		const uint32_t n = (uint32_t)strlen(xattr_names[i]);
		uint32_t status;

		body.req.name_len = cfs_cpu_to_le32(n);
		memcpy(body.name, xattr_names[i], n);
		status = cfs_meta_read(m, CFS_OP_GETXATTR, 0, &body, sizeof(body.req) + n, reply,
				       &len);
		if (want->xattrs[i] ? status || xattr_hash(reply, len) != want->xattrs[i] :
				      status != ENODATA)
			return "an xattr";
		if (want->xattrs[i])
			end = mempcpy(end, xattr_names[i], n + 1);
	}
	if (cfs_meta_read(m, CFS_OP_LISTXATTR, 0, &body, sizeof(body.req.ino), reply, &len) ||
	    len != (size_t)(end - list) || memcmp(reply, list, len))
		return "its list of xattrs";
	return NULL;
}

static const char *node_differs(struct cfs_meta *m, uint64_t ino, const struct frozen_node *node)
{
	static uint8_t data[FILE_MAX];
	struct cfs_attr attr;
	uint64_t layout;

	if (cfs_meta_getattr(m, ino, &attr))
		return "its existence";
	if (cfs_le32_to_cpu(attr.mode) != node->mode ||
	    cfs_le32_to_cpu(attr.nlink) != node->nlink || cfs_le64_to_cpu(attr.size) != node->size)
		return "its mode, link count or size";
	if (cfs_le32_to_cpu(attr.uid) != node->extras.uid ||
	    cfs_le32_to_cpu(attr.gid) != node->extras.gid)
		return "its owner";
	if (node->stamps && node->stamps != stamps_of(&attr))
		return "its times, version or allocation";
	if (S_ISREG(node->mode)) {
		memset(data, 0, node->size);
		layout = read_file(m, ino, data);
		if (node->data && memcmp(data, node->data, node->size))
			return "its data";
		if (node->layout && node->layout != layout)
			return "its holes";
	}
	return xattrs_differ(m, ino, &node->extras);
}

static bool list_dir(struct cfs_meta *m, uint64_t dir, uint64_t ret_ents[NAMES])
{
	struct cfs_readdir_req req = { .dir = cfs_cpu_to_le64(dir),
				       .max_bytes = cfs_cpu_to_le32(CFS_BODY_MAX) };
	const struct cfs_readdir_rep *rep = (const void *)reply;

	for (;;) {
		uint32_t len;
		const uint32_t status =
			cfs_meta_read(m, CFS_OP_READDIR, 0, &req, sizeof(req), reply, &len);

		if (status == CFS_META_MORE) {
			memcpy(&req.cookie, reply, sizeof(req.cookie));
			continue;
		}
		if (status)
			return false;
		for (size_t at = sizeof(*rep); at < len; at += sizeof(struct cfs_dirent) + 8) {
			const struct cfs_dirent *d = (const void *)(reply + at);
			const int name =
				name_index((const char *)(d + 1), cfs_le16_to_cpu(d->name_len));

			if (name < 0 || ret_ents[name])
				return false;
			ret_ents[name] = cfs_le64_to_cpu(d->ino);
			req.cookie = d->cookie;
		}
		if (cfs_le32_to_cpu(rep->flags) & CFS_READDIR_EOF)
			return true;
	}
}

static const char *entries_differ(struct cfs_meta *m, const struct frozen *tree,
				  const struct frozen_node *dir, uint32_t slot)
{
	const uint64_t ino = cfs_ino_in_slot(dir->ino, slot);
	uint64_t listed[NAMES] = { 0 };

	if (!list_dir(m, ino, listed))
		return "its listing";
	for (unsigned name = 0; name < NAMES; name++) {
		const unsigned child = dir->ents[name];
		const uint64_t want = child ? cfs_ino_in_slot(tree->nodes[child].ino, slot) : 0;

		if (listed[name] != want || state_lookup(m, ino, name_text(name)) != want)
			return "an entry";
	}
	return NULL;
}

static const char *stub_differs(struct cfs_meta *m, uint64_t ino)
{
	const struct cfs_readdir_req req = { .dir = cfs_cpu_to_le64(ino),
					     .max_bytes = cfs_cpu_to_le32(CFS_BODY_MAX) };
	uint64_t body[16];
	uint32_t len = (uint32_t)body_lookup(body, ino, name_text(0), 0);

	if (cfs_meta_read(m, CFS_OP_LOOKUP, 0, body, len, reply, &len) != EXDEV ||
	    cfs_meta_read(m, CFS_OP_READDIR, 0, &req, sizeof(req), reply, &len) != EXDEV)
		return "being a stub";
	return NULL;
}

void frozen_compare(struct cfs_meta *m, const struct frozen *tree, uint32_t slot)
{
	for (const struct frozen_node *node = tree->nodes; node < tree->nodes + tree->n; node++) {
		const char *what = node_differs(m, cfs_ino_in_slot(node->ino, slot), node);

		if (!what && node->stub)
			what = stub_differs(m, cfs_ino_in_slot(node->ino, slot));
		else if (!what && S_ISDIR(node->mode))
			what = entries_differ(m, tree, node, slot);
		if (what)
			fail("entry %" PRIu64 ": in snapshot %u, inode %" PRIu64 " differs in %s",
			     cfs_meta_applied(m), slot, node->ino, what);
	}
}

void live_compare(struct cfs_meta *m, const struct inode *in)
{
	const struct frozen_node node = node_of(in);
	const char *what = in->exists ? node_differs(m, in->ino, &node) : NULL;

	if (what)
		fail("entry %" PRIu64 ": inode %" PRIu64 " differs from the model in %s",
		     cfs_meta_applied(m), in->ino, what);
}

/* ---- clones. The copies are compared with the model at the end of the entry ---- */

static void adopt_entry(struct apply *a, const struct frozen_node *node, uint64_t *copy,
			struct inode *dir, unsigned name)
{
	const uint64_t ino = state_lookup(a->m, dir->ino, name_text(name));
	struct inode *in = inode_of(ino);

	if (!in || (*copy && *copy != ino)) {
		fail("entry %" PRIu64 ": a copy lacks %" PRIu64 "/%s, or its hard link", a->index,
		     dir->ino, name_text(name));
		return;
	}
	set_ent(dir, name, ino);
	if (*copy) {
		in->nlink++;
		in->parent = 0;
		return;
	}
	*copy = ino;
	born(a, ino, node->mode, dir->ino);
	in->extras = node->extras;
	if (S_ISREG(node->mode)) {
		in->size = node->size;
		memcpy(content(in), node->data, node->size);
		bytes_changed(in);
	}
	if (node->layout && node->layout != read_file(a->m, ino, NULL))
		fail("entry %" PRIu64 ": the copy %" PRIu64 " has other holes", a->index, ino);
	volumes_touch(a, ino);
}

void frozen_adopt(struct apply *a, const struct frozen *tree, unsigned top, struct inode *dir,
		  unsigned name)
{
	uint64_t *copies = xcalloc(tree->n * sizeof(*copies));

	adopt_entry(a, &tree->nodes[top], &copies[top], dir, name);
	volumes_touch(a, dir->ino);
	/* A directory comes before its subdirectories. */
	for (unsigned i = top; i < tree->n && !W->failed; i++) {
		for (unsigned k = 0; copies[i] && k < NAMES; k++) {
			const unsigned child = tree->nodes[i].ents[k];

			if (child)
				adopt_entry(a, &tree->nodes[child], &copies[child],
					    inode_of(copies[i]), k);
		}
	}
	free(copies);
}
