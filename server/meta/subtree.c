// SPDX-License-Identifier: MIT
/* subtree.c - see subtree.h. */
#include "server/meta/subtree.h"

#include "server/meta/junction/junction_i.h"

/* Follows *path from @dir until it ends or reaches @stop. Returns that directory, or 0. */
static uint64_t descend(struct cfs_meta *meta, uint64_t dir, const char **path, uint64_t stop)
{
	struct cfs_tx *t;

	if (cfs_ms_state_rd(meta, &t))
		return 0;
	while (**path == '/' && dir != stop) {
		const char *name = *path + 1;
		const size_t len = strcspn(name, "/");
		struct cfs_dent entry;

		if (cfs_ms_dent_find(t, dir, name, (uint32_t)len, &entry) || !S_ISDIR(entry.mode))
			return 0;
		dir = entry.ino;
		*path = name + len;
	}
	return dir;
}

struct cfs_subtree cfs_subtree_open(struct cfs_meta *meta, const char *path)
{
	const char *rest = path;
	const uint64_t top = descend(meta, CFS_INO_ROOT, &rest, 0);

	return (struct cfs_subtree){ .meta = meta, .path = path, .top = top, .last_inside = top };
}

/* What remains of the path below an anchored root: "" if it ends at or above that. NULL if they diverge. */
static const char *path_below(struct cfs_tx *t, struct cfs_subtree *tree, uint64_t root)
{
	const char *path = tree->path;
	struct cfs_dent_view anchor;
	bool in_transit;
	size_t len;

	if (cfs_ms_in_transit(t, root, &in_transit))
		return NULL;
	if (in_transit)
		tree->in_transit = root;
	if (*path != '/' || cfs_ms_anchor_entry(t, root, &anchor))
		return NULL;
	len = strnlen(++path, anchor.name_len);
	if (memcmp(path, anchor.name, len) != 0)
		return NULL;
	if (len < anchor.name_len)
		return anchor.name[len] == '/' ? "" : NULL;
	return !path[len] || path[len] == '/' ? path + len : NULL;
}

const char *cfs_subtree_path_from(struct cfs_subtree *tree, uint64_t ino)
{
	const char *rest = tree->path;
	struct cfs_tx *t;
	uint64_t base = CFS_INO_ROOT;

	if (cfs_ms_state_rd(tree->meta, &t))
		return NULL;
	if (!cfs_ms_anchored_root(t, ino, &base))
		rest = path_below(t, tree, base);
	return rest && descend(tree->meta, base, &rest, ino) && *rest ? rest + 1 : NULL;
}

bool cfs_subtree_had_volume(struct cfs_subtree *tree, uint64_t root)
{
	struct cfs_dirsum sum;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(tree->meta, &t))
		return false;
	const int rc = cfs_ms_dirsum_get(t, root, &sum, NULL);
	const char *rest = !rc && sum.up == CFS_DIR_ANCHORS ? path_below(t, tree, root) : NULL;

	return rc == ENOENT || (rest && !*rest);
}

/* For a directory at or below the anchored @root. */
static bool contains_anchored(struct cfs_tx *t, struct cfs_subtree *tree, uint64_t root,
			      uint64_t dir)
{
	const char *rest = tree->path ? path_below(t, tree, root) : NULL;
	const uint64_t top = rest ? descend(tree->meta, root, &rest, 0) : 0;

	return top && (top == root || !cfs_ms_is_below(t, dir, top));
}

static bool contains_dir(struct cfs_tx *t, struct cfs_subtree *tree, uint64_t dir, uint32_t *steps)
{
	struct cfs_view *view = t->view;
	struct cfs_inode in;

	for (uint64_t at = dir; at != tree->top && at != tree->last_inside; at = in.parent) {
		if (at == CFS_INO_ROOT || !*steps || cfs_ms_inode_get(t, at, &in) || !in.nlink)
			return false;
		--*steps;
		if (!cfs_ms_is_anchored(&in))
			continue;
		if (view && view->snap.dir != at) /* a replica's snapshot ends at its root */
			cfs_ms_view_leave(t);
		const bool inside = contains_anchored(t, tree, at, dir);

		t->view = view;
		if (!inside)
			return false;
		break;
	}
	tree->last_inside = dir;
	return true;
}

static bool contains_link(struct cfs_tx *t, struct cfs_subtree *tree, uint64_t ino, uint32_t *steps)
{
	struct cfs_key from;
	MDB_val key, value;

	for (uint64_t dir = 0; *steps; dir++) {
		cfs_key_u64x2(&from, CFS_KEY_LINK, ino, dir);
		if (cfs_ms_db_seek(t, &from, 9, &key, &value) || key.mv_size != from.len)
			return false;
		--*steps;
		dir = cfs_key_get_u64(key.mv_data, 9);
		if (contains_dir(t, tree, dir, steps))
			return true;
	}
	return false;
}

static bool contains(struct cfs_tx *t, struct cfs_subtree *tree, uint64_t ino)
{
	uint32_t steps = CFS_SUBTREE_STEPS_MAX;
	struct cfs_inode in;

	if (cfs_ms_inode_get(t, ino, &in) || !in.nlink)
		return false;
	if (S_ISDIR(in.mode))
		return contains_dir(t, tree, ino, &steps);
	return in.parent ? contains_dir(t, tree, in.parent, &steps) :
			   contains_link(t, tree, ino, &steps);
}

/* A snapshot belongs to whoever has its directory now, and has only what was below that. */
bool cfs_subtree_contains(struct cfs_subtree *tree, uint64_t ino)
{
	struct cfs_subtree snapshot = { .meta = tree->meta };
	struct cfs_view view;
	struct cfs_tx *t;
	bool inside;

	if ((!tree->top && !tree->meta->st.shards.anchors) || cfs_ms_state_rd(tree->meta, &t))
		return false;
	if (cfs_ino_slot(ino) == CFS_SLOT_SNAPDIR)
		ino = cfs_ino_live(ino);
	if (cfs_ms_view_enter(t, &ino, &view))
		return false;
	if (!cfs_ms_below_snapdir(t)) {
		inside = contains(t, tree, ino);
		cfs_ms_view_leave(t);
		return inside;
	}
	snapshot.top = snapshot.last_inside = view.snap.dir;
	inside = contains(t, &snapshot, ino);
	cfs_ms_view_leave(t);
	return inside && contains(t, tree, view.snap.dir);
}

static int get_pair(struct cfs_meta *meta, enum cfs_key_type type, uint64_t ino, uint64_t other)
{
	struct cfs_tx *t;
	struct cfs_key k;
	MDB_val value;
	const int rc = cfs_ms_state_rd(meta, &t);

	cfs_key_u64x2(&k, type, ino, other);
	return rc ? rc : cfs_ms_db_get(t, &k, &value);
}

bool cfs_meta_link_unrecorded(struct cfs_meta *meta, uint64_t ino, uint64_t dir)
{
	struct cfs_attr attr;

	return !cfs_ino_is_view(ino) && !cfs_meta_getattr(meta, ino, &attr) && !attr.parent &&
	       get_pair(meta, CFS_KEY_LINK, ino, dir) == ENOENT &&
	       !cfs_meta_is_read_only(meta, ino);
}

bool cfs_meta_holds_orphan(struct cfs_meta *meta, uint64_t session, uint64_t ino)
{
	return !get_pair(meta, CFS_KEY_ORPHAN, ino, session);
}
