// SPDX-License-Identifier: MIT
/*
 * trash.c - removed names, and the inodes that they keep.
 *
 * Removing a name adds an entry. If it was the last one, the inode is hidden instead of destroyed once
 * no session has it open. Replies do not change, so nowsync and old clients work. An entry is charged
 * to its directory, which keeps the DIRSUM records of its path. A restored inode gets a new number,
 * because clients know that the old one is gone.
 */
#include "server/meta/volume/volume_i.h"

#define SECONDS_MAX (3660ull * 86400)

struct cfs_totals cfs_ms_trash_charge(const struct cfs_trash_entry *entry)
{
	return (struct cfs_totals){
		{ [CFS_TOTAL_TRASH_BYTES] = entry->bytes, [CFS_TOTAL_TRASH_ENTRIES] = 1 }
	};
}

static int count_entry(struct cfs_tx *t, uint64_t root, const struct cfs_trash_entry *entry,
		       int sign)
{
	const struct cfs_totals charge = cfs_ms_trash_charge(entry);
	struct cfs_volume volume;
	int rc = cfs_ms_volume_get(t, root, &volume);

	cfs_ms_volumes(t)->trash_entries += (uint64_t)sign;
	volume.trash_entries += (uint64_t)sign;
	rc = rc ? cfs_ms_optional(rc) : cfs_ms_volume_put(t, root, &volume);
	return rc ? rc : cfs_ms_totals_add(t, entry->dir, &charge, sign);
}

/* A conversion may be undone, so until its end the entries go to the enclosing volume. */
static int trash_of(struct cfs_tx *t, uint64_t volume, uint64_t *ret_root)
{
	struct cfs_dirsum sum = { .volume = volume };
	int rc = 0;

	if (volume == cfs_ms_volumes(t)->converting) {
		rc = cfs_ms_dirsum_get(t, volume, &sum, NULL);
		if (!rc)
			rc = cfs_ms_dirsum_get(t, sum.up, &sum, NULL);
	}
	*ret_root = sum.volume;
	return cfs_ms_required(rc);
}

int cfs_ms_trash_add(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in,
		     const char *name, uint32_t len)
{
	const bool link = !S_ISDIR(in->mode) && in->nlink > 1;
	const struct cfs_trash_entry entry = { .ino = in->ino,
					       .dir = dir->ino,
					       .time_ns = cfs_ts_ns(t->m->st.time),
					       .uid = in->uid,
					       .gid = in->gid,
					       .mode = in->mode,
					       .bytes = link ? 0 : in->alloc,
					       .size = in->size,
					       .link = link };
	struct cfs_volume volume;
	struct cfs_tail tail;
	uint64_t root;
	int rc;

	if (!cfs_ms_volumes(t)->trash_volumes || t->bypasses_trash)
		return 0;
	rc = trash_of(t, dir->volume, &root);
	if (!rc)
		rc = cfs_ms_volume_get(t, root, &volume);
	if (rc || !volume.trash_on)
		return cfs_ms_optional(rc);
	in->flags |= link ? 0 : CFS_IF_TRASHED;
	cfs_ms_tail_set(&tail, name, len);
	rc = cfs_ms_put_pair(t, CFS_KEY_TRASH, root, cfs_ms_new_id(t), &entry, sizeof(entry),
			     &tail);
	return rc ? rc : count_entry(t, root, &entry, 1);
}

static int remove_entry(struct cfs_tx *t, uint64_t root, uint64_t id,
			const struct cfs_trash_entry *entry)
{
	const int rc = cfs_ms_del_pair(t, CFS_KEY_TRASH, root, id);

	return rc ? rc : count_entry(t, root, entry, -1);
}

static int drop_entry(struct cfs_tx *t, uint64_t root, uint64_t id,
		      const struct cfs_trash_entry *entry)
{
	struct cfs_inode in;
	int rc = remove_entry(t, root, id, entry);

	if (!rc && !entry->link)
		rc = cfs_ms_inode_get_any(t, entry->ino, &in);
	if (rc || entry->link || !(in.flags & CFS_IF_TRASHED))
		return cfs_ms_optional(rc);
	in.flags &= ~CFS_IF_TRASHED;
	if (in.flags & CFS_IF_HIDDEN)
		return cfs_ms_inode_destroy(t, &in, CFS_META_CLOSE_EXTENTS);
	return cfs_ms_inode_put(t, &in);
}

int cfs_ms_trash_next(struct cfs_tx *t, uint64_t root, uint64_t *id, struct cfs_trash_entry *ret,
		      struct cfs_tail *ret_name)
{
	MDB_val v;
	const int rc = cfs_ms_next_pair(t, CFS_KEY_TRASH, root, id, &v);

	return rc ? rc : cfs_ms_words_decode(&v, ret, sizeof(*ret), ret_name);
}

int cfs_ms_trash_expire(struct cfs_tx *t, uint64_t volume, uint64_t before_ns)
{
	struct cfs_trash_entry entry;
	uint64_t id = 0, bytes = 0;
	int rc = 0;

	for (uint32_t left = cfs_ms_step_items(t); !rc && left && bytes < CFS_EXPIRE_BYTES;
	     left--) {
		rc = cfs_ms_trash_next(t, volume, &id, &entry, NULL);
		if (rc || entry.time_ns >= before_ns)
			break;
		bytes += entry.bytes;
		rc = drop_entry(t, volume, id, &entry);
	}
	return cfs_ms_optional(rc);
}

bool cfs_meta_next_trash(struct cfs_meta *m, uint64_t *id, uint64_t *ret_oldest_ns,
			 uint64_t *ret_seconds)
{
	struct cfs_trash_entry entry;
	struct cfs_volume volume;
	struct cfs_tx *t;
	MDB_val v;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_next_id(t, CFS_KEY_TRASH, id, &v) ||
	    cfs_ms_words_decode(&v, &entry, sizeof(entry), NULL) ||
	    cfs_ms_volume_get(t, *id, &volume) < 0)
		return false;
	*ret_oldest_ns = entry.time_ns;
	*ret_seconds = volume.trash_seconds;
	return true;
}

/* ---- requests ---- */

int cfs_ms_control_trash(struct cfs_tx *t, const struct cfs_volume_call *call,
			 struct cfs_inode *dir, struct cfs_control_rep *rep)
{
	const bool on = call->seconds;
	struct cfs_volume volume;
	int rc;

	(void)rep;
	if (dir->volume != dir->ino || call->seconds > SECONDS_MAX)
		return EINVAL;
	if (cfs_ms_volumes(t)->converting == dir->ino)
		return EBUSY;
	rc = cfs_ms_required(cfs_ms_volume_get(t, dir->ino, &volume));
	cfs_ms_volumes(t)->trash_volumes += on - volume.trash_on;
	volume.trash_on = on;
	if (on)
		volume.trash_seconds = call->seconds;
	return rc ? rc : cfs_ms_volume_put(t, dir->ino, &volume);
}

int cfs_ms_trash_visible(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t top,
			 const struct cfs_trash_entry *entry)
{
	if (caller->privileged)
		return cfs_ms_is_below(t, entry->dir, top);
	return caller->uid == entry->uid ? cfs_ms_could_reach(t, caller, top, entry->dir) : ENOENT;
}

int cfs_ms_control_trash_drop(struct cfs_tx *t, const struct cfs_volume_call *call,
			      struct cfs_inode *dir, struct cfs_control_rep *rep)
{
	uint64_t id = call->id ? call->id : call->cursor, bytes = 0, entries = 0;
	struct cfs_trash_entry entry;
	int rc = 0;

	for (uint32_t left = call->id ? 1 : cfs_ms_step_items(t); !rc && left; left--, id++) {
		rc = cfs_ms_trash_next(t, dir->volume, &id, &entry, NULL);
		if (rc || (call->id && id != call->id))
			break;
		rc = cfs_ms_trash_visible(t, &call->caller, dir->ino, &entry);
		if (!rc) {
			bytes += entry.bytes;
			entries++;
			rc = drop_entry(t, dir->volume, id, &entry);
		}
		rc = cfs_ms_optional(rc);
	}
	*rep = (struct cfs_control_rep){ .id = cfs_cpu_to_le64(rc || call->id ? 0 : id),
					 .bytes = cfs_cpu_to_le64(bytes),
					 .inodes = cfs_cpu_to_le64(entries) };
	return rc < 0 ? rc : call->id && !entries ? ENOENT : 0;
}

int cfs_ms_trash_find(struct cfs_tx *t, const struct cfs_volume_call *call, uint64_t *ret_volume,
		      struct cfs_trash_entry *ret)
{
	struct cfs_inode top;
	struct cfs_key k;
	int rc = cfs_ms_live_dir(t, call->source ? call->source : call->ino, &top);

	if (rc)
		return rc;
	*ret_volume = top.volume;
	cfs_key_u64x2(&k, CFS_KEY_TRASH, top.volume, call->id);
	rc = cfs_ms_words_at(t, &k, ret, sizeof(*ret), NULL);
	return rc ? rc : cfs_ms_trash_visible(t, &call->caller, top.ino, ret);
}

/* Moves the keys of one type that begin with the inode's number. */
static int move_keys(struct cfs_tx *t, enum cfs_key_type type, const struct cfs_inode *from,
		     uint64_t to)
{
	struct cfs_key prefix, old, new;
	MDB_val key, v;
	int rc = 0;

	cfs_key_u64(&prefix, type, from->ino);
	while (!rc && !(rc = cfs_ms_db_seek(t, &prefix, prefix.len, &key, &v))) {
		if (key.mv_size >= CFS_KEY_MAX || v.mv_size > sizeof(t->m->xattr_buf))
			return -EUCLEAN;
		old.len = 0;
		cfs_key_add_bytes(&old, key.mv_data, key.mv_size);
		cfs_key_u64(&new, type, to);
		cfs_key_add_bytes(&new, old.b + prefix.len, old.len - prefix.len);
		memcpy(t->m->xattr_buf, v.mv_data, v.mv_size);
		rc = cfs_ms_db_put(t, &new, t->m->xattr_buf, v.mv_size);
		if (!rc)
			rc = cfs_ms_vol_del(t, from->volume, &old);
	}
	return cfs_ms_optional(rc);
}

/* A snapshot of another volume would not see later changes to the extent map. */
static int may_revive(struct cfs_tx *t, const struct cfs_inode *in, const struct cfs_inode *dir)
{
	struct cfs_volume volume;
	int rc;

	if (!(in->flags & CFS_IF_HIDDEN))
		return EBUSY;
	if (in->volume == dir->volume)
		return 0;
	rc = cfs_ms_optional(cfs_ms_volume_get(t, in->volume, &volume));
	return !rc && volume.snapshots ? EXDEV : rc;
}

static int revive(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in)
{
	struct cfs_inode old;
	struct cfs_key k;
	int rc = may_revive(t, in, dir);

	if (!rc)
		rc = cfs_ms_ext_settle(t, in);
	old = *in;
	if (!rc)
		rc = cfs_ms_inode_new_ino(t, &in->ino);
	if (rc)
		return rc;
	in->gen = t->index;
	in->flags &= ~CFS_IF_PRIVATE;
	in->nlink = S_ISDIR(in->mode) ? 2 : 1;
	in->parent = in->home = dir->ino;
	in->volume = dir->volume;
	cfs_ms_inode_touch(t, in);
	rc = move_keys(t, CFS_KEY_INLINE, &old, in->ino);
	if (!rc)
		rc = move_keys(t, CFS_KEY_XATTR, &old, in->ino);
	if (!rc)
		rc = cfs_ms_origin_drop(t, &old);
	cfs_key_u64(&k, CFS_KEY_INODE, old.ino);
	if (!rc)
		rc = cfs_ms_vol_del(t, old.volume, &k);
	return rc ? rc : cfs_ms_inode_put(t, in);
}

static int relink(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_inode *in)
{
	int rc;

	if (!in->nlink)
		return ESTALE;
	if (cfs_ms_inode_may_change(in) ||
	    (!call->caller.privileged && call->caller.uid != in->uid))
		return EPERM;
	rc = in->nlink >= CFS_LINK_MAX ? EMLINK : cfs_ms_may_cross(t, in->home, call->ino, false);
	return rc ? rc : cfs_ms_link_more(t, in, call->ino);
}

int cfs_ms_control_undelete(struct cfs_tx *t, const struct cfs_volume_call *call,
			    struct cfs_inode *dir, struct cfs_control_rep *rep)
{
	struct cfs_trash_entry entry;
	struct cfs_inode in;
	struct cfs_dent d;
	uint64_t root;
	int rc = cfs_ms_trash_find(t, call, &root, &entry);

	if (!rc)
		rc = cfs_ms_may_add(t, call, dir, &d);
	if (rc)
		return rc;
	rc = cfs_ms_inode_get_any(t, entry.ino, &in);
	if (rc)
		return rc == ENOENT ? ESTALE : rc;
	rc = entry.link ? relink(t, call, &in) : revive(t, dir, &in);
	if (!rc)
		rc = cfs_ms_entry_add(t, dir, &d, &in, call->name, call->name_len);
	rep->bytes = cfs_cpu_to_le64(entry.bytes);
	rep->inodes = cfs_cpu_to_le64(1);
	return rc ? rc : remove_entry(t, root, call->id, &entry);
}
