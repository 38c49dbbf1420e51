// SPDX-License-Identifier: MIT
/* trash_inherit.c - restores a removed anchored volume: a new root takes its place. */
#include "server/meta/volume/slices_i.h"
#include "server/meta/volume/trash_i.h"

static size_t dirname_len(const struct cfs_tail *path)
{
	const char *slash = memrchr(path->bytes, '/', path->len);

	return slash ? (size_t)(slash - path->bytes) : 0;
}

/* A confined client could otherwise take the trash of another tenant. */
static int is_sibling(struct cfs_tx *t, uint64_t a, uint64_t b)
{
	struct cfs_tail path_a, path_b;
	struct cfs_dirsum sum;
	int rc = cfs_ms_dirsum_get(t, a, &sum, &path_a);

	if (!rc)
		rc = cfs_ms_dirsum_get(t, b, &sum, &path_b);
	if (rc)
		return cfs_ms_required(rc);
	return dirname_len(&path_a) == dirname_len(&path_b) &&
			       !memcmp(path_a.bytes, path_b.bytes, dirname_len(&path_a)) ?
		       0 :
		       EXDEV;
}

/* The old root's path is outdated once a directory above it has been renamed. */
static int may_succeed(struct cfs_tx *t, const struct cfs_volume_call *call,
		       const struct cfs_inode *heir, const struct cfs_inode *old)
{
	if (t->m->st.level >= CFS_LEVEL_5 &&
	    (call->args.trash_inherit.any_directory || heir->parent == old->parent))
		return 0;
	return is_sibling(t, heir->ino, old->ino);
}

static bool takes_only_attributes(const struct cfs_tx *t, const struct cfs_volume_call *call)
{
	return call->args.trash_inherit.only_attributes && t->m->st.level >= CFS_LEVEL_6;
}

static int may_inherit(struct cfs_tx *t, const struct cfs_volume_call *call,
		       const struct cfs_inode *heir, const struct cfs_inode *old)
{
	const struct cfs_meta_caller *caller = &call->caller;
	const int rc = cfs_ms_inode_may_write(t, heir);

	if (rc || old->nlink)
		return rc ? rc : EBUSY;
	if (!caller->privileged && (caller->uid != old->uid || caller->uid != heir->uid))
		return EPERM;
	if (takes_only_attributes(t, call))
		return heir->volume == heir->ino && !heir->size ? 0 : EEXIST;
	return cfs_ms_is_anchored(heir) && !heir->size ? may_succeed(t, call, heir, old) : EEXIST;
}

static int inherit_attributes(struct cfs_tx *t, const struct cfs_inode *old, struct cfs_inode *heir)
{
	const int rc = cfs_ms_take_permissions(t, old, heir);

	if (t->m->st.level >= CFS_LEVEL_5 && old->flags & CFS_IF_AUTO_VOLUMES)
		heir->flags = (heir->flags & ~CFS_IF_AUTOMATIC) | (old->flags & CFS_IF_AUTOMATIC);
	if (t->m->st.level >= CFS_LEVEL_6)
		heir->mtime = old->mtime;
	cfs_ms_inode_touch(t, heir);
	return rc < 0 ? rc : cfs_ms_inode_put(t, heir);
}

/* The old root's record goes below the heir without a name, so that the paths lead there. */
static int graft(struct cfs_tx *t, uint64_t old, uint64_t heir)
{
	struct cfs_dirsum sum;
	uint64_t from;
	int rc = cfs_ms_totals_flush(t);

	if (!rc)
		rc = cfs_ms_required(cfs_ms_dirsum_get(t, old, &sum, NULL));
	if (!rc)
		rc = cfs_ms_enrol(t, old, &sum.total, NULL);
	if (rc)
		return rc;
	from = sum.up;
	sum.up = heir;
	rc = cfs_ms_dirsum_put(t, old, &sum, NULL);
	if (!rc)
		rc = cfs_ms_totals_add(t, heir, &sum.total, 1);
	return rc ? rc : cfs_ms_totals_add(t, from, &sum.total, -1);
}

int cfs_ms_control_trash_inherit(struct cfs_tx *t, const struct cfs_volume_call *call,
				 struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_trash_removed removed;
	struct cfs_trash_item item;
	struct cfs_trash_loss loss;
	struct cfs_inode old;
	struct cfs_key k;
	int rc = cfs_ms_level_3(t) ?
			 cfs_ms_trash_removed_get(t, call->args.trash_inherit.old_root, &removed) :
			 EINVAL;

	if (!rc)
		rc = removed.host ?
			     ENOENT :
			     cfs_ms_inode_get_any(t, call->args.trash_inherit.old_root, &old);
	if (!rc && old.nlink == 0)
		rc = cfs_ms_trash_first(t, old.ino, removed.entry, &item);
	if (!rc)
		rc = may_inherit(t, call, dir, &old);
	if (!rc && takes_only_attributes(t, call)) {
		rc = inherit_attributes(t, &old, dir);
		return rc    ?:
			       cfs_ms_trash_note_restored(t, old.ino,
							  call->args.trash_inherit.removal);
	}
	if (!rc)
		rc = cfs_ms_optional(cfs_ms_words_get(t, CFS_KEY_TRASH_LOSS, old.ino, &loss,
						      sizeof(loss), NULL));
	if (rc)
		return rc;
	rep->trash_inherit.has_losses = cfs_cpu_to_le64(loss.index != 0);
	removed.host = dir->ino;
	cfs_key_u64(&k, CFS_KEY_TRASH_LOSS, dir->ino);
	rc = loss.index ? cfs_ms_words_put(t, &k, &loss, sizeof(loss), NULL) : 0;
	if (!rc)
		rc = inherit_attributes(t, &old, dir);
	if (!rc)
		rc = graft(t, old.ino, dir->ino);
	if (!rc)
		rc = cfs_ms_trash_note_restored(t, old.ino, call->args.trash_inherit.removal);
	if (!rc)
		rc = cfs_ms_trash_drop(t, &item, false);
	return rc ? rc : cfs_ms_trash_begin_move(t, old.ino, &removed);
}
