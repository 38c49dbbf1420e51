// SPDX-License-Identifier: MIT
/* kept_path.c - names the files of the trash and of snapshots for people; see kept.h. */
#include "server/meta/volume/kept.h"

#include "base/limit.h"
#include "server/meta/volume/volume_i.h"

CFS_LIMIT(SEARCH_ENTRIES, 1024u, 1); /* that one call reads */

static const char ellipsis[] = "...", in_trash[] = " (in the trash)";

/* Grows from the end of its buffer. */
struct text {
	char *buf;
	size_t size, start;
	bool truncated;
};

static struct text text_in(char *buf, size_t size)
{
	buf[size - 1] = '\0';
	return (struct text){ .buf = buf, .size = size, .start = size - 1 };
}

static void prepend(struct text *text, const char *bytes, size_t len)
{
	const size_t fit = text->truncated ? 0 : cfs_min(len, text->start - strlen(ellipsis));

	text->start -= fit;
	memcpy(text->buf + text->start, bytes + len - fit, fit);
	text->truncated |= fit < len;
}

static void prepend_name(struct text *text, const char *name, size_t len)
{
	prepend(text, name, len);
	prepend(text, "/", 1);
}

static int prepend_dirs(struct cfs_tx *t, struct text *text, uint64_t top, uint64_t dir)
{
	struct cfs_dir_path path;
	const int rc = cfs_ms_dir_path(t, top, dir, NULL, &path);

	if (!rc && path.start < sizeof(path.bytes))
		prepend_name(text, path.bytes + path.start, sizeof(path.bytes) - path.start);
	text->truncated |= path.truncated;
	return rc;
}

/* Return: @rc as -errno. */
static int finish(struct text *text, int rc)
{
	if (text->truncated) {
		text->start -= strlen(ellipsis);
		memcpy(text->buf + text->start, ellipsis, sizeof(ellipsis) - 1);
	}
	memmove(text->buf, text->buf + text->start, text->size - text->start);
	return rc > 0 ? -rc : rc;
}

static int name_trashed(struct cfs_tx *t, uint64_t ino, uint64_t *id, struct text *text)
{
	struct cfs_trash_entry entry;
	struct cfs_tail name;
	struct cfs_inode in;
	int rc = cfs_ms_inode_get_any(t, ino, &in);

	for (unsigned left = SEARCH_ENTRIES; !rc && left; left--, ++*id) {
		rc = cfs_ms_trash_next(t, in.volume, id, &entry, &name);
		if (rc || entry.ino != ino || entry.link)
			continue;
		prepend(text, in_trash, strlen(in_trash));
		prepend_name(text, name.bytes, name.len);
		return prepend_dirs(t, text, CFS_DIR_ABSOLUTE, entry.dir);
	}
	return rc ? rc : EAGAIN;
}

/* The part below the root of the view. */
static int name_in_view(struct cfs_tx *t, uint64_t ino, uint64_t *cookie, struct text *text)
{
	struct cfs_dent_view e;
	struct cfs_inode in;
	struct cfs_key k;
	MDB_val key, v;
	int rc = cfs_ms_inode_get(t, ino, &in);

	for (unsigned left = SEARCH_ENTRIES; !rc && left; left--) {
		cfs_key_u64x2(&k, CFS_KEY_DENTRY, in.home, *cookie);
		rc = cfs_ms_db_seek(t, &k, CFS_KEY_ID_LEN, &key, &v);
		if (rc == CFS_META_MORE) {
			*cookie = cfs_key_get_u64(t->view->at.b, CFS_KEY_ID_LEN);
			return EAGAIN;
		}
		if (!rc)
			rc = cfs_ms_dent_decode(&key, &v, &e);
		if (rc)
			break;
		if (e.d.ino == ino) {
			prepend_name(text, e.name, e.name_len);
			return prepend_dirs(t, text, t->view->snap.dir, in.home);
		}
		*cookie = e.d.cookie + 1;
		rc = *cookie ? 0 : ENOENT;
	}
	return rc ? rc : EAGAIN;
}

static int name_saved(struct cfs_tx *t, uint64_t ino, uint64_t *cookie, struct text *text)
{
	struct cfs_tail name;
	struct cfs_view view;
	int rc = cfs_ms_view_enter(t, &ino, &view);

	if (rc)
		return rc;
	view.skips_left = SEARCH_ENTRIES;
	rc = ino == view.snap.dir ? 0 : name_in_view(t, ino, cookie, text);
	cfs_ms_view_leave(t);
	if (!rc)
		rc = cfs_ms_snapshot_get(t, view.epoch, &view.snap, &name);
	if (rc)
		return rc;
	if (!name.len) { /* a clone's has no path, and a mirror's stands for the volume itself */
		rc = cfs_ms_unmirrored(t, view.snap.dir, EEXIST);
		return rc == EEXIST ? prepend_dirs(t, text, CFS_DIR_ABSOLUTE, view.snap.dir) :
		       rc	    ? rc :
				      ENOENT;
	}
	prepend_name(text, name.bytes, name.len);
	prepend_name(text, CFS_SNAPDIR_NAME, strlen(CFS_SNAPDIR_NAME));
	return prepend_dirs(t, text, CFS_DIR_ABSOLUTE, view.snap.dir);
}

bool cfs_meta_is_kept(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_inode in;
	struct cfs_tx *t;

	return cfs_ino_is_view(ino) ||
	       (m->st.volumes.trash_entries && !cfs_ms_state_rd(m, &t) &&
		!cfs_ms_inode_get_any(t, ino, &in) && in.flags & CFS_IF_TRASHED);
}

int cfs_meta_kept_path(struct cfs_meta *m, uint64_t ino, uint64_t *cursor, char *path, size_t size)
{
	struct text text = text_in(path, size);
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ino_is_view(ino) ? name_saved(t, ino, cursor, &text) :
					    name_trashed(t, ino, cursor, &text);
	return finish(&text, rc);
}

const char *cfs_meta_kept_note(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_tail name;
	struct cfs_view view;
	struct cfs_tx *t;

	if (!cfs_ino_is_view(ino) || cfs_ms_state_rd(m, &t) || cfs_ms_view_enter(t, &ino, &view))
		return "";
	cfs_ms_view_leave(t);
	if (cfs_ms_snapshot_get(t, view.epoch, &view.snap, &name) || name.len)
		return "";
	return " (in a mirror's snapshot)";
}

int cfs_meta_dir_path(struct cfs_meta *m, uint64_t dir, char *path, size_t size)
{
	struct text text = text_in(path, size);
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (dir == CFS_INO_ROOT)
		prepend(&text, "/", 1);
	else if (!rc)
		rc = prepend_dirs(t, &text, CFS_DIR_ABSOLUTE, dir);
	return finish(&text, rc);
}
