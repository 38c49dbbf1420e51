// SPDX-License-Identifier: MIT
/*
 * trash.c - removed names, and the inodes that they keep.
 *
 * Removing a name adds an entry. If it was the last one, the inode is hidden instead of destroyed once
 * no session has it open. Replies do not change, so nowsync and old clients work. An entry is charged
 * to its directory, which keeps the DIRSUM records of its path. A restored inode gets a new number,
 * because clients know that the old one is gone.
 */
#include "server/meta/volume/trash_i.h"

struct cfs_totals cfs_ms_trash_charge(const struct cfs_trash_entry *entry)
{
	return (struct cfs_totals){ { [CFS_TOTAL_TRASH_BYTES] = entry->bytes,
				      [CFS_TOTAL_TRASH_ENTRIES] = 1 } };
}

static int count_entry(struct cfs_tx *t, uint64_t root, const struct cfs_trash_entry *entry,
		       int sign)
{
	const struct cfs_totals charge = cfs_ms_trash_charge(entry);
	struct cfs_volume volume;
	int rc = cfs_ms_volume_get(t, root, &volume);

	cfs_ms_volumes(t)->trash_entries += (uint64_t)sign;
	volume.trash_entries += (uint64_t)sign;
	if (!rc)
		rc = cfs_ms_volume_put(t, root, &volume);
	else if (rc == ENOENT)
		rc = sign < 0 ? cfs_ms_trash_removed_check(t, root) : 0;
	return rc ? rc : cfs_ms_totals_add(t, entry->dir, &charge, sign);
}

/* The entries that it has keep their retention. */
void cfs_ms_set_trash(struct cfs_tx *t, struct cfs_volume *volume, uint64_t seconds)
{
	const bool on = seconds;

	cfs_ms_volumes(t)->trash_volumes += on - volume->trash_on;
	volume->trash_on = on;
	if (on)
		volume->trash_seconds = seconds;
}

/* ---- reading ---- */

/* A conversion may be undone, so until its end the entries go to the enclosing volume. */
int cfs_ms_trash_of(struct cfs_tx *t, uint64_t volume, uint64_t *ret_root)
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

int cfs_ms_trash_next(struct cfs_tx *t, uint64_t root, uint64_t *id, struct cfs_trash_entry *ret,
		      struct cfs_tail *ret_name)
{
	MDB_val v;
	const int rc = cfs_ms_next_pair(t, CFS_KEY_TRASH, root, id, &v);

	return rc ? rc : cfs_ms_words_decode(&v, ret, sizeof(*ret), ret_name);
}

/* An id is never below the index of its log entry. */
int cfs_ms_trash_load(struct cfs_tx *t, struct cfs_trash_item *item)
{
	struct cfs_key k;
	MDB_val v;

	cfs_key_u64x2(&k, CFS_KEY_TRASH_INFO, item->entry.uid, item->id);
	const int rc = cfs_ms_db_get(t, &k, &v) ?: cfs_ms_trash_info_decode(&v, &item->info);

	item->indexed = !rc;
	if (rc == ENOENT)
		item->info = (struct cfs_trash_info){ .volume = item->volume,
						      .index = cfs_min(item->id, t->m->st.applied),
						      .dir_uid = CFS_NO_OWNER,
						      .dir_gid = CFS_NO_OWNER };
	return cfs_ms_optional(rc);
}

int cfs_ms_trash_first(struct cfs_tx *t, uint64_t volume, uint64_t id, struct cfs_trash_item *ret)
{
	int rc;

	*ret = (struct cfs_trash_item){ .volume = volume, .id = id };
	rc = cfs_ms_trash_next(t, volume, &ret->id, &ret->entry, NULL);
	return rc ? rc : cfs_ms_trash_load(t, ret);
}

int cfs_ms_trash_first_of(struct cfs_tx *t, uint64_t uid, uint64_t id, struct cfs_trash_item *ret)
{
	MDB_val v;
	int rc;

	*ret = (struct cfs_trash_item){ .id = id, .indexed = true };
	rc = cfs_ms_next_pair(t, CFS_KEY_TRASH_INFO, uid, &ret->id, &v);
	if (!rc)
		rc = cfs_ms_trash_info_decode(&v, &ret->info);
	if (rc)
		return rc;
	ret->volume = ret->info.volume;
	return cfs_ms_required(cfs_ms_trash_pair(t, CFS_KEY_TRASH, ret->volume, ret->id,
						 &ret->entry, sizeof(ret->entry)));
}

/* ---- adding ---- */

/* The end of the nonce is the same in all sessions of a mount. */
uint64_t cfs_ms_trash_removal(struct cfs_tx *t, uint16_t number)
{
	struct cfs_session_rec session;

	if (!number || !cfs_ms_level_3(t) || cfs_ms_session_get(t, t->session, &session))
		return 0;
	return (uint64_t)cfs_get_le32(session.nonce + sizeof(session.nonce) - 4) << 16 | number;
}

/* A job's tree was deleted when it was moved into the container. */
static int date_by_job(struct cfs_tx *t, uint64_t dir, struct cfs_trash_info *info)
{
	struct cfs_inode container;
	struct cfs_tree_job job;
	uint64_t id;
	int rc = cfs_ms_container_of(t, dir, &id);

	if (!rc)
		rc = cfs_ms_job_get(t, id, &job, NULL);
	if (!rc)
		rc = cfs_ms_inode_get(t, id, &container);
	if (rc)
		return cfs_ms_required(rc);
	info->index = container.gen;
	info->removal = job.offset ? job.offset : 1ull << 63 | id;
	return 0;
}

/* With an ACL, the group's bits of the mode are only its mask. */
static int is_shared(struct cfs_tx *t, const struct cfs_inode *dir)
{
	MDB_val acl;
	int rc;

	if ((dir->mode & (S_IRWXG | S_ISVTX)) != S_IRWXG)
		return ENOENT;
	rc = dir->n_xattrs ? cfs_ms_xattr_get(t, dir->ino, CFS_XATTR_ACL_ACCESS, &acl) : ENODATA;
	return rc > 0 ? 0 : rc ? rc : ENOENT;
}

/* Whether the name is that of a volume whose trash stays on another shard. */
static bool leaves_entries(const struct cfs_tx *t)
{
	return t->remote_owner & CFS_SEAL_LEAVES_TRASH && t->m->st.level >= CFS_LEVEL_6;
}

static int add_info(struct cfs_tx *t, const struct cfs_inode *dir, const struct cfs_inode *in,
		    struct cfs_trash_item *item)
{
	const bool automatic =
		leaves_entries(t) || (dir->flags & CFS_IF_AUTO_VOLUMES && S_ISDIR(in->mode) &&
				      (t->remote_root || in->volume == in->ino));
	const struct cfs_trash_ref ref = { item->entry.uid, item->id };
	struct cfs_key k;
	int rc = is_shared(t, dir);

	item->info = (struct cfs_trash_info){
		.volume = item->volume,
		.elapsed_ns = cfs_ms_elapsed_ns(t),
		.index = t->index,
		.removal = cfs_ms_trash_removal(t, t->removal),
		.flags = (t->replaces ? CFS_TRASH_REPLACED : 0) | (rc ? 0 : CFS_TRASH_SHARED) |
			 (automatic ? CFS_TRASH_AUTOMATIC : 0) |
			 (t->is_transient ? CFS_TRASH_TRANSIENT : 0),
		.dir_uid = dir->uid,
		.dir_gid = dir->gid,
		.root = automatic ? t->remote_root : 0,
	};
	rc = cfs_ms_optional(rc);
	if (!rc && t->in_job)
		rc = date_by_job(t, dir->ino, &item->info);
	if (!rc)
		rc = cfs_ms_trash_weigh(t, in, item);
	cfs_key_u64(&k, CFS_KEY_TRASH_OPEN, in->ino);
	if (!rc && t->n_holders && !item->entry.link)
		rc = cfs_ms_words_put(t, &k, &ref, sizeof(ref), NULL);
	return rc ? rc : cfs_ms_trash_admit(t, dir->volume, item);
}

static int put_entry(struct cfs_tx *t, const struct cfs_trash_item *item,
		     const struct cfs_tail *name)
{
	const int rc = cfs_ms_put_pair(t, CFS_KEY_TRASH, item->volume, item->id, &item->entry,
				       sizeof(item->entry), name);

	return rc ? rc : count_entry(t, item->volume, &item->entry, 1);
}

int cfs_ms_trash_insert(struct cfs_tx *t, uint64_t volume, const struct cfs_inode *dir,
			struct cfs_inode *in, const struct cfs_tail *name, uint64_t *ret_id)
{
	const bool link = !S_ISDIR(in->mode) && in->nlink > 1;
	/* A junction keeps its creator's uid, whoever has been given the volume since. */
	const uint32_t owner = t->remote_owner ? (uint32_t)(t->remote_owner - 1) : in->uid;
	struct cfs_trash_item item = { .volume = volume,
				       .id = cfs_ms_new_id(t),
				       .entry = { .ino = in->ino,
						  .dir = dir->ino,
						  .time_ns = cfs_meta_wall_ns(t->m),
						  .uid = owner,
						  .gid = in->gid,
						  .mode = in->mode,
						  .bytes = link ? 0 : in->alloc,
						  .size = in->size,
						  .link = link } };
	const int rc = put_entry(t, &item, name);

	*ret_id = item.id;
	in->flags |= link ? 0 : CFS_IF_TRASHED;
	return rc || !cfs_ms_level_3(t) ? rc : add_info(t, dir, in, &item);
}

int cfs_ms_trash_add(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in,
		     const char *name, uint32_t len)
{
	struct cfs_trash_item item;
	struct cfs_volume volume;
	struct cfs_tail tail;
	uint64_t root, id;
	int rc;

	if ((!cfs_ms_volumes(t)->trash_volumes && !leaves_entries(t)) || t->bypasses_trash ||
	    (S_ISDIR(in->mode) && !leaves_entries(t) && cfs_ms_is_agent(t, dir->volume)))
		return 0;
	rc = cfs_ms_trash_of(t, dir->volume, &root);
	if (!rc)
		rc = cfs_ms_volume_get(t, root, &volume);
	if (rc || (!volume.trash_on && !leaves_entries(t)))
		return cfs_ms_optional(rc);
	cfs_ms_tail_set(&tail, name, len);
	rc = cfs_ms_trash_insert(t, root, dir, in, &tail, &id);
	if (rc || volume.trash_on)
		return rc;
	rc = cfs_ms_required(cfs_ms_trash_first(t, root, id, &item));
	return rc ?: cfs_ms_trash_unlist(t, &item, false);
}

/* ---- changing ---- */

/* The new charge comes first, so that no record that depends on it ends in between. */
static int replace(struct cfs_tx *t, const struct cfs_trash_item *old,
		   const struct cfs_trash_item *new)
{
	struct cfs_trash_entry entry;
	struct cfs_tail name;
	uint64_t id = old->id;
	int rc = cfs_ms_required(cfs_ms_trash_next(t, old->volume, &id, &entry, &name));

	if (!rc)
		rc = cfs_ms_del_pair(t, CFS_KEY_TRASH, old->volume, id);
	if (!rc)
		rc = put_entry(t, new, &name);
	if (!rc)
		rc = count_entry(t, old->volume, &old->entry, -1);
	if (!rc)
		rc = cfs_ms_trash_account(t, new, 1);
	if (!rc)
		rc = cfs_ms_trash_account(t, old, -1);
	return rc ?: cfs_ms_trash_info_put(t, new);
}

int cfs_ms_trash_move(struct cfs_tx *t, struct cfs_trash_item *item, uint64_t volume)
{
	const int rc = cfs_ms_trash_index(t, item);
	struct cfs_trash_item moved = *item;

	moved.volume = moved.info.volume = volume;
	return rc ? rc : replace(t, item, &moved);
}

int cfs_ms_trash_relink(struct cfs_tx *t, struct cfs_trash_item *item, const struct cfs_inode *in)
{
	int rc = cfs_ms_trash_index(t, item);
	struct cfs_trash_item link = *item;

	link.entry.ino = in->ino;
	link.entry.bytes = 0;
	link.entry.link = true;
	if (!rc)
		rc = cfs_ms_trash_weigh(t, in, &link);
	return rc ? rc : replace(t, item, &link);
}

/* A file that was written after its deletion must not escape the bounds. */
int cfs_ms_trash_closed(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_trash_item old, item;
	struct cfs_trash_ref ref;
	int rc = cfs_ms_words_get(t, CFS_KEY_TRASH_OPEN, in->ino, &ref, sizeof(ref), NULL);

	if (!rc)
		rc = cfs_ms_del_id(t, CFS_KEY_TRASH_OPEN, in->ino);
	if (!rc)
		rc = cfs_ms_trash_first_of(t, ref.uid, ref.id, &old);
	if (rc || old.id != ref.id)
		return cfs_ms_optional(rc);
	item = old;
	item.entry.bytes = in->alloc;
	item.entry.size = in->size;
	rc = cfs_ms_trash_weigh(t, in, &item);
	return rc ? rc : replace(t, &old, &item);
}

/* ---- unfinished restores ---- */

/* The record lasts as long as entries that were in the directory. */
int cfs_ms_trash_note_restored(struct cfs_tx *t, uint64_t old_dir, uint64_t removal)
{
	struct cfs_dirsum sum;
	struct cfs_tail name;
	const int rc =
		t->m->st.level >= CFS_LEVEL_6 ? cfs_ms_dirsum_get(t, old_dir, &sum, &name) : ENOENT;

	if (rc)
		return cfs_ms_optional(rc);
	sum.flags |= CFS_DIRSUM_RESTORED;
	sum.removal = removal;
	return cfs_ms_dirsum_put(t, old_dir, &sum, &name);
}

/* 0 if it was removed with its directory, which has been restored without it; else ENOENT. */
int cfs_ms_trash_awaits_restore(struct cfs_tx *t, const struct cfs_trash_item *item)
{
	struct cfs_dirsum sum;
	const int rc = cfs_ms_dirsum_get(t, item->entry.dir, &sum, NULL);

	return rc ?:
		       sum.flags & CFS_DIRSUM_RESTORED && sum.removal == item->info.removal ?
		       0 :
		       ENOENT;
}

/* ---- removing ---- */

int cfs_ms_trash_forget(struct cfs_tx *t, const struct cfs_inode *in)
{
	return S_ISDIR(in->mode) ? cfs_ms_clear_id(t, CFS_KEY_TRASH_LOSS, in->ino) : 0;
}

int cfs_ms_trash_remove(struct cfs_tx *t, const struct cfs_trash_item *item)
{
	int rc = cfs_ms_del_pair(t, CFS_KEY_TRASH, item->volume, item->id);

	if (!rc && item->indexed)
		rc = cfs_ms_trash_account(t, item, -1);
	return rc ? rc : count_entry(t, item->volume, &item->entry, -1);
}

static int note_loss(struct cfs_tx *t, const struct cfs_trash_item *item)
{
	const struct cfs_trash_loss loss = { item->info.index, item->info.removal };
	struct cfs_trash_loss known;
	struct cfs_inode dir;
	struct cfs_key k;
	int rc = cfs_ms_inode_get_any(t, item->entry.dir, &dir);

	if (rc || item->info.flags & (CFS_TRASH_REPLACED | CFS_TRASH_POINTER))
		return cfs_ms_optional(rc);
	cfs_key_u64(&k, CFS_KEY_TRASH_LOSS, dir.ino);
	rc = cfs_ms_optional(cfs_ms_words_at(t, &k, &known, sizeof(known), NULL));
	return rc || known.index > loss.index ? rc :
						cfs_ms_words_put(t, &k, &loss, sizeof(loss), NULL);
}

int cfs_ms_trash_unlist(struct cfs_tx *t, struct cfs_trash_item *item, bool lost)
{
	const int rc = lost ? note_loss(t, item) : 0;

	item->info.flags |= CFS_TRASH_POINTER;
	return rc ?: cfs_ms_trash_info_put(t, item);
}

/* Entries and snapshots share their ids, so no snapshot after the entry @id has the inode. */
static int destroy(struct cfs_tx *t, struct cfs_inode *in, uint64_t id)
{
	t->unnamed_since = t->m->st.level >= CFS_LEVEL_6 && !S_ISDIR(in->mode) ? id : 0;
	const int rc = cfs_ms_inode_destroy(t, in, CFS_META_CLOSE_EXTENTS);

	t->unnamed_since = 0;
	return rc;
}

int cfs_ms_trash_drop(struct cfs_tx *t, const struct cfs_trash_item *item, bool lost)
{
	struct cfs_inode in;
	int rc = cfs_ms_trash_remove(t, item);

	if (!rc && lost && cfs_ms_level_3(t))
		rc = note_loss(t, item);
	if (!rc && !item->entry.link)
		rc = cfs_ms_inode_get_any(t, item->entry.ino, &in);
	if (rc || item->entry.link || !(in.flags & CFS_IF_TRASHED))
		return cfs_ms_optional(rc);
	in.flags &= ~CFS_IF_TRASHED;
	if (in.flags & CFS_IF_HIDDEN)
		return destroy(t, &in, item->id);
	rc = cfs_ms_clear_id(t, CFS_KEY_TRASH_OPEN, in.ino);
	return rc ? rc : cfs_ms_inode_put(t, &in);
}
