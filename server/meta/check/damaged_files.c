// SPDX-License-Identifier: MIT
/*
 * damaged_files.c - see damaged_files.h.
 *
 * It goes from extents to their maps, and on to the inodes that have or had those maps: the
 * *suspects*. Each is then examined in the live tree and in the snapshots of its volume. No
 * directory is read twice for one tree. Results are as in meta_i.h.
 */
#include "server/meta/check/damaged_files.h"

#include "base/limit.h"
#include "server/meta/check/check_i.h"
#include "server/meta/volume/kept.h"
#include "server/meta/volume/volume_i.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

CFS_LIMIT(EXTENT_BATCH, 64u, 1);
#define NOTE_BYTES 32u /* for cfs_meta_kept_note() */

struct item {
	uint64_t volume, id; /* `volume` is 0 except for suspects */
	enum cfs_file_damage damage;
	bool named;
};

struct list {
	struct item *items;
	size_t count, capacity;
};

/* The live tree, or a snapshot. */
struct tree {
	struct cfs_view *view; /* NULL: the live one */
	struct list files; /* the damaged ones */
	uint64_t dir; /* that was named last */
	bool has_path;
	char dir_path[PATH_MAX];
};

struct walk {
	struct cfs_meta *m;
	struct cfs_tx *t;
	const struct cfs_damage_search *search;
	struct list maps, suspects;
	struct tree live;
};

/* ---- lists ---- */

static int compare(const void *a, const void *b)
{
	const struct item *x = a, *y = b;

	if (x->volume != y->volume)
		return x->volume < y->volume ? -1 : 1;
	return (x->id > y->id) - (x->id < y->id);
}

static int add(struct list *list, struct item item)
{
	struct item *items;

	if (list->count && !compare(&list->items[list->count - 1], &item))
		return 0;
	items = cfs_ck_grow(list->items, list->count, &list->capacity, sizeof(*items));
	if (!items)
		return -ENOMEM;
	list->items = items;
	items[list->count++] = item;
	return 0;
}

static void sort_unique(struct list *list)
{
	size_t kept = 0;

	if (list->count)
		qsort(list->items, list->count, sizeof(*list->items), compare);
	for (size_t i = 0; i < list->count; i++)
		if (!kept || compare(&list->items[kept - 1], &list->items[i]))
			list->items[kept++] = list->items[i];
	list->count = kept;
}

static struct item *find(const struct list *list, uint64_t id)
{
	const struct item key = { .id = id };

	return list->count ? bsearch(&key, list->items, list->count, sizeof(key), compare) : NULL;
}

/* ---- suspects ---- */

/* @epoch: of the snapshot that has saved the value, or 0. It may not move the cursor. */
typedef int record_fn(struct walk *w, const MDB_val *key, const MDB_val *value, uint64_t epoch);

static int visit_saved(struct walk *w, const MDB_val *key, const MDB_val *old, record_fn *visit)
{
	struct cfs_key original;
	uint64_t epoch;
	const int rc = cfs_ms_old_decode(key, &original, &epoch);

	if (rc || old->mv_size <= 1) /* the snapshot lacks the key */
		return rc;
	return visit(w, &(MDB_val){ original.len, original.b },
		     &(MDB_val){ old->mv_size - 1, (uint8_t *)old->mv_data + 1 }, epoch);
}

/* Visits the live records of a type, and then the saved ones. */
static int visit_records(struct walk *w, enum cfs_key_type type, record_fn *visit)
{
	struct cfs_key prefixes[2];
	MDB_val key, value;
	int rc = 0;

	cfs_key_init(&prefixes[0], type);
	cfs_key_init(&prefixes[1], CFS_KEY_OLD);
	cfs_key_add_u8(&prefixes[1], (uint8_t)type);
	for (unsigned saved = 0; saved <= 1 && !rc; saved++) {
		const struct cfs_key *k = &prefixes[saved];

		rc = cfs_ms_db_seek(w->t, k, k->len, &key, &value);
		for (; !rc; rc = cfs_ms_db_next(w->t, k, k->len, &key, &value)) {
			rc = saved ? visit_saved(w, &key, &value, visit) :
				     visit(w, &key, &value, 0);
			if (rc < 0)
				return rc;
		}
		rc = cfs_ms_optional(rc);
	}
	return rc;
}

static enum cfs_file_damage damage_of(const struct walk *w, const struct cfs_ext *e)
{
	if (e->flags & CFS_EXT_UNWRITTEN)
		return CFS_FILE_INTACT;
	return w->search->damage_of(w->search->arg, &e->oid);
}

static int note_map(struct walk *w, const MDB_val *key, const MDB_val *value, uint64_t epoch)
{
	struct cfs_ext e;
	const int rc = cfs_ms_ext_decode(key, value, &e);

	(void)epoch;
	if (rc || !damage_of(w, &e))
		return rc;
	return add(&w->maps, (struct item){ .id = cfs_key_get_u64(key->mv_data, 1) });
}

static int note_suspect(struct walk *w, const MDB_val *key, const MDB_val *value, uint64_t epoch)
{
	struct cfs_snapshot snap;
	struct cfs_inode_rec rec;
	struct cfs_inode in;
	uint64_t ino;
	int rc;

	if (key->mv_size != CFS_KEY_ID_LEN || value->mv_size < sizeof(rec))
		return -EUCLEAN;
	memcpy(&rec, value->mv_data, sizeof(rec));
	if (!find(&w->maps, cfs_le64_to_cpu(rec.map)))
		return 0;
	ino = cfs_key_get_u64(key->mv_data, 1);
	rc = epoch ? cfs_ms_snapshot_get(w->t, epoch, &snap, NULL) :
		     cfs_ms_inode_get_any(w->t, ino, &in);
	if (rc)
		return rc;
	return add(&w->suspects,
		   (struct item){ .volume = epoch ? snap.volume : in.volume, .id = ino });
}

/* ---- one tree ---- */

/* The functions that take the state itself leave the view. */
static int enter(struct walk *w, const struct tree *tree)
{
	const int rc = cfs_ms_state_rd(w->m, &w->t);

	if (!rc)
		w->t->view = tree->view;
	return rc;
}

/* Adds the inode to the tree's files. ENOENT: it is absent or intact there. */
static int examine(struct walk *w, struct tree *tree, uint64_t ino, struct cfs_inode *ret)
{
	struct cfs_ext extents[EXTENT_BATCH_FULL];
	struct item file = { .id = ino };
	unsigned n = EXTENT_BATCH;
	uint64_t off = 0;
	int rc = tree->view ? cfs_ms_inode_get(w->t, ino, ret) :
			      cfs_ms_inode_get_any(w->t, ino, ret);

	while (!rc && ret->n_extents && n == EXTENT_BATCH && file.damage != CFS_FILE_LOST) {
		rc = cfs_ms_ext_read(w->t, ret, off, UINT64_MAX, extents, EXTENT_BATCH, &n);
		for (unsigned i = 0; !rc && i < n; i++) {
			const enum cfs_file_damage damage = damage_of(w, &extents[i]);

			if (damage > file.damage)
				file.damage = damage;
			off = extents[i].off + extents[i].len;
		}
	}
	if (rc)
		return rc;
	return file.damage ? add(&tree->files, file) : ENOENT;
}

static uint64_t number_in(const struct tree *tree, uint64_t ino)
{
	return tree->view ? cfs_ino_in_slot(ino, tree->view->snap.slot) : ino;
}

/* The quick way fails for long paths, and for directories from before format level 2. */
static bool find_live_path(struct walk *w, uint64_t dir, char path[PATH_MAX])
{
	uint64_t job;

	if (cfs_ms_container_of(w->t, dir, &job) == ENOENT &&
	    !cfs_meta_dir_path(w->m, dir, path, PATH_MAX) && path[0] == '/')
		return true;
	return !cfs_meta_path(w->m, dir, path, PATH_MAX);
}

static bool find_saved_path(struct walk *w, const struct tree *tree, char path[PATH_MAX])
{
	const uint64_t top = tree->view->snap.dir;
	struct cfs_dir_path below;
	size_t len, more;

	if (cfs_ms_dir_path(w->t, top, tree->dir, NULL, &below))
		return false;
	cfs_ms_view_leave(w->t);
	if (cfs_meta_path(w->m, number_in(tree, top), path, PATH_MAX))
		return false;
	len = strlen(path);
	more = sizeof(below.bytes) - below.start;
	return !more ||
	       snprintf(path + len, PATH_MAX - len, "/%s%.*s", below.truncated ? "..." : "",
			(int)more, below.bytes + below.start) < (int)(PATH_MAX - len);
}

static int report_entry(struct walk *w, struct tree *tree, const struct cfs_dent_view *entry,
			struct item *file)
{
	char name[CFS_NAME_MAX + 1], path[PATH_MAX + sizeof(name) + NOTE_BYTES];

	snprintf(name, sizeof(name), "%.*s", (int)entry->name_len, entry->name);
	if (tree->dir != entry->dir) {
		tree->dir = entry->dir;
		tree->has_path = tree->view ? find_saved_path(w, tree, tree->dir_path) :
					      find_live_path(w, tree->dir, tree->dir_path);
	}
	if (tree->has_path) {
		snprintf(path, sizeof(path), "%s/%s%s",
			 strcmp(tree->dir_path, "/") ? tree->dir_path : "", name,
			 cfs_meta_kept_note(w->m, number_in(tree, file->id)));
		file->named = true;
		w->search->found(w->search->arg,
				 &(struct cfs_damaged_name){ number_in(tree, file->id),
							     file->damage, path, !tree->view });
	}
	return enter(w, tree);
}

/* Reports the names of the tree's files in a directory or, if that is 0, in all. */
static int report_entries(struct walk *w, struct tree *tree, uint64_t dir)
{
	const unsigned prefix_len = dir ? CFS_KEY_ID_LEN : 1;
	struct cfs_dent_view entry;
	struct cfs_key k;
	MDB_val key, value;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_DENTRY, dir, 0);
	while (!(rc = cfs_ms_db_seek(w->t, &k, prefix_len, &key, &value))) {
		struct item *file;

		rc = cfs_ms_dent_decode(&key, &value, &entry);
		file = rc ? NULL : find(&tree->files, entry.d.ino);
		if (file)
			rc = report_entry(w, tree, &entry, file);
		if (rc)
			return rc;
		cfs_key_u64x2(&k, CFS_KEY_DENTRY, entry.dir, entry.d.cookie + 1);
	}
	return cfs_ms_optional(rc);
}

/* @cursor: as for cfs_meta_kept_path() */
static int report_kept(struct walk *w, uint64_t ino, enum cfs_file_damage damage, uint64_t cursor)
{
	char path[PATH_MAX + NOTE_BYTES];
	const int rc = cfs_meta_kept_path(w->m, ino, &cursor, path, PATH_MAX);

	snprintf(path + strlen(path), NOTE_BYTES, "%s", cfs_meta_kept_note(w->m, ino));
	w->search->found(w->search->arg,
			 &(struct cfs_damaged_name){ ino, damage, rc ? NULL : path, false });
	return enter(w, &w->live);
}

/* ---- snapshots ---- */

static int add_parents(struct walk *w, const struct cfs_inode *in, struct list *dirs)
{
	MDB_val value;
	int rc = in->home ? add(dirs, (struct item){ .id = in->home }) : 0;

	for (uint64_t dir = 0; !rc && !in->parent; dir++) {
		rc = cfs_ms_next_pair(w->t, CFS_KEY_LINK, in->ino, &dir, &value);
		if (!rc)
			rc = add(dirs, (struct item){ .id = dir });
	}
	return rc;
}

/* A snapshot also keeps the files of its volume that are outside its directory. */
static enum cfs_file_damage hidden_damage(const struct walk *w, const struct tree *tree)
{
	enum cfs_file_damage damage = CFS_FILE_INTACT;

	for (size_t i = 0; i < tree->files.count; i++) {
		const struct item *file = &tree->files.items[i];

		if (!file->named && file->damage > damage && !find(&w->live.files, file->id))
			damage = file->damage;
	}
	return damage;
}

/* The unnamed snapshot of a mirror has the paths of the live tree, which are not repeated. */
static int report_snapshot(struct walk *w, uint64_t epoch, const struct list *suspects)
{
	struct cfs_view view;
	struct tree tree = { .view = &view };
	struct list dirs = { .count = 0 };
	struct cfs_tail name;
	int rc = cfs_ms_view_open(w->t, epoch, &view);

	if (!rc)
		rc = cfs_ms_snapshot_get(w->t, epoch, &view.snap, &name);
	if (!rc)
		rc = enter(w, &tree);
	for (size_t i = 0; !rc && i < suspects->count; i++) {
		struct cfs_inode in;

		if (!name.len && find(&w->live.files, suspects->items[i].id))
			continue;
		rc = examine(w, &tree, suspects->items[i].id, &in);
		rc = cfs_ms_optional(rc ? rc : add_parents(w, &in, &dirs));
	}
	sort_unique(&dirs);
	for (size_t i = 0; !rc && i < dirs.count; i++)
		rc = report_entries(w, &tree, dirs.items[i].id);
	cfs_ms_view_leave(w->t);
	if (!rc && hidden_damage(w, &tree))
		rc = report_kept(w, number_in(&tree, view.snap.dir), hidden_damage(w, &tree), 0);
	free(tree.files.items);
	free(dirs.items);
	return cfs_ms_optional(rc);
}

/* ---- all trees ---- */

static int report_trash(struct walk *w, uint64_t volume)
{
	struct cfs_trash_entry entry;
	int rc = 0;

	for (uint64_t id = 0; !rc; id++) {
		struct item *file;

		rc = cfs_ms_trash_next(w->t, volume, &id, &entry, NULL);
		file = rc || entry.link ? NULL : find(&w->live.files, entry.ino);
		if (!file || file->named)
			continue;
		file->named = true;
		rc = report_kept(w, file->id, file->damage, id);
	}
	return cfs_ms_optional(rc);
}

/* @suspects: those of one volume */
static int report_volume(struct walk *w, const struct list *suspects)
{
	const uint64_t volume = suspects->items[0].volume;
	MDB_val value;
	int rc = report_trash(w, volume);

	for (uint64_t epoch = 0; !rc; epoch++) {
		rc = cfs_ms_next_pair(w->t, CFS_KEY_VOLUME_SNAP, volume, &epoch, &value);
		if (!rc)
			rc = report_snapshot(w, epoch, suspects);
	}
	return cfs_ms_optional(rc);
}

static int report_all(struct walk *w)
{
	struct item *suspects = w->suspects.items;
	struct cfs_inode in;
	int rc = 0;

	for (size_t i = 0; !rc && i < w->suspects.count; i++)
		rc = cfs_ms_optional(examine(w, &w->live, suspects[i].id, &in));
	sort_unique(&w->live.files);
	if (!rc)
		rc = report_entries(w, &w->live, 0);
	for (size_t first = 0, end = 0; !rc && first < w->suspects.count; first = end) {
		while (end < w->suspects.count && suspects[end].volume == suspects[first].volume)
			end++;
		rc = report_volume(w, &(struct list){ .items = suspects + first,
						      .count = end - first });
	}
	for (size_t i = 0; !rc && i < w->live.files.count; i++) {
		const struct item *file = &w->live.files.items[i];

		if (!file->named)
			w->search->found(w->search->arg,
					 &(struct cfs_damaged_name){ file->id, file->damage, NULL,
								     true });
	}
	return rc;
}

int cfs_meta_find_damaged(struct cfs_meta *m, const struct cfs_damage_search *search)
{
	struct walk w = { .m = m, .search = search };
	int rc = enter(&w, &w.live);

	if (!rc)
		rc = visit_records(&w, CFS_KEY_EXTENT, note_map);
	sort_unique(&w.maps);
	if (!rc)
		rc = visit_records(&w, CFS_KEY_INODE, note_suspect);
	sort_unique(&w.suspects);
	if (!rc)
		rc = report_all(&w);
	free(w.maps.items);
	free(w.suspects.items);
	free(w.live.files.items);
	return rc > 0 ? -rc : rc;
}
