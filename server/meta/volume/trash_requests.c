// SPDX-License-Identifier: MIT
/* trash_requests.c - the requests that switch, list, empty and restore the trash. */
#include "server/meta/volume/trash_i.h"

#include "server/meta/repack.h"

#include <claudefs/wire_trash.h>
#include <unistd.h>

int cfs_ms_control_trash(struct cfs_tx *t, const struct cfs_volume_call *call,
			 struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_trash_args *args = &call->args.trash;
	struct cfs_volume volume;
	int rc;

	(void)rep;
	if (dir->volume != dir->ino || args->keep_s > CFS_TRASH_SECONDS_MAX)
		return EINVAL;
	if (cfs_ms_volumes(t)->converting == dir->ino)
		return EBUSY;
	rc = cfs_ms_required(cfs_ms_volume_get(t, dir->ino, &volume));
	if (!rc)
		rc = cfs_ms_change_setting(t, dir->ino, CFS_SETTING_TRASH);
	if (rc)
		return rc;
	cfs_ms_set_trash(t, &volume, args->keep_s);
	return cfs_ms_volume_put(t, dir->ino, &volume);
}

/* ---- rights ---- */

int cfs_ms_trash_visible(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t top,
			 const struct cfs_trash_entry *entry)
{
	if (caller->privileged)
		return cfs_ms_is_below(t, entry->dir, top);
	return caller->uid == entry->uid ? cfs_ms_could_reach(t, caller, top, entry->dir) : ENOENT;
}

static int is_gone(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_inode in;
	const int rc = cfs_ms_inode_get(t, dir, &in);

	return rc ? cfs_ms_optional(rc) : in.nlink ? ENOENT : 0;
}

/*
 * Another user's entry comes back with a removed tree, if the caller could have renamed it when it
 * was deleted. A file whose directory still exists is left to its owner. 0 or ENOENT.
 */
static int may_take_along(struct cfs_tx *t, const struct cfs_meta_caller *caller,
			  const struct cfs_trash_item *item)
{
	const struct cfs_trash_info *info = &item->info;
	struct cfs_inode in;
	int rc;

	if (caller->uid != info->dir_uid &&
	    !(info->flags & CFS_TRASH_SHARED && cfs_ms_in_group(caller, (uint32_t)info->dir_gid)))
		return ENOENT;
	if (!S_ISDIR(item->entry.mode))
		return is_gone(t, item->entry.dir);
	rc = cfs_ms_inode_get_any(t, item->entry.ino, &in);
	if (!rc)
		rc = cfs_ms_permit(t, caller, &in, R_OK | W_OK | X_OK);
	return rc > 0 ? ENOENT : rc;
}

/* ENOENT: the caller cannot reach it below @top. EPERM: he can, but may not restore it. */
static int may_restore(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t top,
		       const struct cfs_trash_item *item)
{
	int rc;

	if (caller->privileged || caller->uid == item->entry.uid)
		return cfs_ms_trash_visible(t, caller, top, &item->entry);
	rc = cfs_ms_could_reach(t, caller, top, item->entry.dir);
	if (rc)
		return rc;
	rc = may_take_along(t, caller, item);
	return rc == ENOENT ? EPERM : rc;
}

static int removed_top(struct cfs_tx *t, uint64_t root, struct cfs_inode *ret_top)
{
	struct cfs_trash_removed removed;
	const int rc = cfs_shard_of(root) == t->m->shard ?
			       cfs_ms_trash_removed_get(t, root, &removed) :
			       EXDEV;

	if (rc || removed.host || !removed.entry)
		return rc ?: removed.host ? ENOENT : EBUSY;
	*ret_top = (struct cfs_inode){ .ino = root, .volume = root, .mode = S_IFDIR };
	return 0;
}

int cfs_ms_trash_lookup(struct cfs_tx *t, const struct cfs_volume_call *call, uint64_t id,
			struct cfs_trash_item *ret)
{
	const uint64_t removed_root = cfs_removed_source(call->action, &call->args);
	struct cfs_inode top;
	int rc = removed_root && t->m->st.level >= CFS_LEVEL_6 ?
			 removed_top(t, removed_root, &top) :
			 cfs_ms_live_dir(t, call->source ? call->source : call->ino, &top);

	if (!rc)
		rc = cfs_ms_trash_first(t, top.volume, id, ret);
	if (!rc)
		rc = ret->id == id ? may_restore(t, &call->caller, top.ino, ret) : ENOENT;
	return rc == EPERM ? ENOENT : rc;
}

int cfs_ms_trash_find(struct cfs_tx *t, const struct cfs_volume_call *call, uint64_t *ret_volume,
		      struct cfs_trash_entry *ret)
{
	struct cfs_trash_item item;
	const int rc = cfs_ms_trash_lookup(t, call, call->args.undelete.entry, &item);

	if (rc)
		return rc;
	*ret_volume = item.volume;
	*ret = item.entry;
	return 0;
}

bool cfs_ms_trash_restores_volume(struct cfs_tx *t, struct cfs_volume_call *call)
{
	const struct cfs_new_volume_args *args = &call->args.new_volume;
	struct cfs_trash_item item;
	struct cfs_inode dir;

	if (call->action != CFS_CONTROL_NEW_VOLUME || !args->trash_entry ||
	    cfs_ms_trash_lookup(t, call, args->trash_entry, &item) || !item.info.root ||
	    cfs_shard_of(item.info.root) != args->shard || cfs_ms_live_dir(t, call->ino, &dir) ||
	    !(dir.flags & CFS_IF_AUTO_VOLUMES))
		return false;
	if (call->caller.privileged) {
		call->caller.uid = (uint32_t)item.entry.uid;
		call->caller.gid = (uint32_t)item.entry.gid;
	}
	return true;
}

/* ---- listing ---- */

static bool lists_tree(const struct cfs_volume_call *call)
{
	return call->action == CFS_QUERY_TRASH_TREE ||
	       (call->action == CFS_QUERY_REMOVED_TRASH && call->args.trash_list.as_tree == 1);
}

int cfs_ms_trash_top(struct cfs_tx *t, const struct cfs_volume_call *call,
		     struct cfs_inode *ret_top)
{
	if (!cfs_names_removed_volume(call->action))
		return cfs_ms_live_dir(t, call->ino, ret_top);
	if (t->m->st.level < CFS_LEVEL_6)
		return EINVAL;
	/* A restore needs all entries, also those that are still arriving from nested volumes. */
	const int rc = lists_tree(call) ? cfs_ms_trash_is_host(t, call->ino) : ENOENT;

	return rc == ENOENT ? removed_top(t, call->ino, ret_top) : rc ?: EBUSY;
}

/* As may_restore(), for a list of the caller's own entries. The row's path checks the place. */
static int may_list(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t top,
		    const struct cfs_trash_item *item)
{
	if (caller->privileged)
		return 0;
	if (caller->uid == item->entry.uid)
		return cfs_ms_could_reach(t, caller, top, item->entry.dir);
	return item->info.root ? cfs_ms_could_reach(t, caller, top, item->entry.dir) ?: EPERM :
				 ENOENT;
}

/* Another user's volume may have entries of the caller, who could have seen its name. */
static bool may_follow(struct cfs_tx *t, const struct cfs_meta_caller *caller,
		       const struct cfs_trash_item *item)
{
	struct cfs_inode dir;
	const int rc = cfs_ms_inode_get_any(t, item->entry.dir, &dir);

	return rc ? rc == ENOENT : !cfs_ms_permit(t, caller, &dir, R_OK);
}

static uint32_t describe_removal(struct cfs_tx *t, const struct cfs_trash_item *item, bool withheld,
				 bool follows, struct cfs_trash_entry_info *info)
{
	const uint32_t flags = (item->info.flags & CFS_TRASH_REPLACED ? CFS_ROW_REPLACED : 0) |
			       (item->info.flags & CFS_TRASH_TRANSIENT ? CFS_ROW_TRANSIENT : 0);
	struct cfs_inode in;

	info->removal = cfs_cpu_to_le64(item->info.removal);
	info->deleted_index = cfs_cpu_to_le64(item->info.index);
	if (withheld)
		return flags;
	if (!cfs_ms_inode_get_any(t, item->entry.ino, &in)) {
		info->created_index = cfs_cpu_to_le64(in.gen);
		if (follows)
			info->created_ns = cfs_cpu_to_le64(cfs_ts_ns(in.btime));
	}
	return flags | (is_gone(t, item->entry.dir) ? 0 : CFS_ROW_DIR_GONE) |
	       (cfs_ms_trash_awaits_restore(t, item) ? 0 : CFS_ROW_AWAITED);
}

int cfs_ms_trash_describe(struct cfs_tx *t, const struct cfs_volume_call *call,
			  const struct cfs_inode *top, const struct cfs_trash_entry *entry,
			  struct cfs_volume_row *row)
{
	struct cfs_trash_entry_info *info = &row->info.trash_entry;
	struct cfs_trash_item item = { top->volume, cfs_le64_to_cpu(info->id), .entry = *entry };
	const bool follows =
		call->args.trash_list.follows_volumes == 1 && t->m->st.level >= CFS_LEVEL_6;
	const bool tree = lists_tree(call);
	int rc = tree || S_ISDIR(entry->mode) ? cfs_ms_trash_load(t, &item) : 0;

	if (!rc)
		rc = (tree ? may_restore : may_list)(t, &call->caller, top->ino, &item);
	if (rc && rc != EPERM)
		return rc;
	const bool withheld = rc, is_pointer = item.info.flags & CFS_TRASH_POINTER;
	const bool leads_on =
		item.info.root && (!withheld || (follows && may_follow(t, &call->caller, &item)));
	uint32_t flags = (withheld ? CFS_ROW_WITHHELD : 0) | (is_pointer ? CFS_ROW_POINTER : 0);

	if ((is_pointer || (withheld && !tree)) && !(follows && leads_on))
		return ENOENT;
	if (withheld)
		*row = (struct cfs_volume_row){ .info.trash_entry = { info->id,
								      .dir = info->dir } };
	if (tree)
		flags |= describe_removal(t, &item, withheld, follows, info);
	if (leads_on)
		info->junction_root = cfs_cpu_to_le64(item.info.root);
	row->flags |= cfs_cpu_to_le32(flags | (leads_on ? CFS_ROW_JUNCTION : 0));
	return 0;
}

int cfs_ms_trash_loss_row(struct cfs_tx *t, const struct cfs_volume_call *call,
			  const struct cfs_inode *top, struct cfs_volume_row *row)
{
	struct cfs_trash_loss loss = { 0 };
	struct cfs_inode dir;
	int rc = cfs_ms_trash_is_host(t, top->volume);

	row->flags = cfs_cpu_to_le32(rc ? 0 : CFS_ROW_MOVING);
	if (rc >= 0)
		rc = cfs_ms_inode_get_any(t, call->args.trash_loss.dir, &dir);
	if (!rc && dir.ino != top->ino)
		rc = call->caller.privileged ?
			     cfs_ms_is_below(t, dir.home, top->ino) :
			     cfs_ms_could_reach(t, &call->caller, top->ino, dir.home);
	if (!rc)
		rc = cfs_ms_words_get(t, CFS_KEY_TRASH_LOSS, dir.ino, &loss, sizeof(loss), NULL);
	row->info.trash_loss.removal = cfs_cpu_to_le64(loss.removal);
	row->info.trash_loss.deleted_index = cfs_cpu_to_le64(loss.index);
	return cfs_ms_optional(rc);
}

/* ---- emptying ---- */

/* The entry of a removed anchored root, which keeps the other entries of its volume reachable. */
static bool is_of_root(const struct cfs_trash_item *item)
{
	return item->entry.ino == item->volume && item->entry.dir == item->volume;
}

/* 0; ENOENT if the request leaves the entry alone; or ENOTEMPTY. */
static int may_drop(struct cfs_tx *t, const struct cfs_volume_call *call,
		    const struct cfs_inode *dir, const struct cfs_trash_item *item)
{
	const struct cfs_trash_drop_args *args = &call->args.trash_drop;
	struct cfs_trash_item other;
	int rc = cfs_ms_trash_visible(t, &call->caller, dir->ino, &item->entry);

	if (rc || t->m->st.level < CFS_LEVEL_6)
		return rc;
	if (!args->entry)
		return is_of_root(item) || (args->keeps_volumes && item->info.root) ? ENOENT : 0;
	if (!is_of_root(item))
		return 0;
	rc = cfs_ms_trash_first(t, item->volume, 0, &other);
	if (!rc && other.id == item->id)
		rc = cfs_ms_trash_first(t, item->volume, item->id + 1, &other);
	return rc ? cfs_ms_optional(rc) : ENOTEMPTY;
}

int cfs_ms_control_trash_drop(struct cfs_tx *t, const struct cfs_volume_call *call,
			      struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_trash_drop_args *args = &call->args.trash_drop;
	uint64_t id = args->entry ? args->entry : args->cursor, bytes = 0, entries = 0;
	const bool lost = args->restored != 1;
	struct cfs_trash_item item;
	bool found = false;
	int rc = 0;

	for (uint32_t left = args->entry ? 1 : cfs_ms_step_items(t); !rc && left; left--, id++) {
		rc = cfs_ms_trash_first(t, dir->volume, id, &item);
		id = item.id;
		if (rc || (args->entry && id != args->entry))
			break;
		rc = may_drop(t, call, dir, &item);
		if (!rc) {
			bytes += item.entry.bytes;
			entries += !(item.info.flags & CFS_TRASH_POINTER) && !is_of_root(&item);
			found = true;
			rc = args->keeps_volumes && item.info.root &&
					     t->m->st.level >= CFS_LEVEL_6 ?
				     cfs_ms_trash_unlist(t, &item, lost) :
				     cfs_ms_trash_drop(t, &item, lost);
		}
		rc = cfs_ms_optional(rc);
	}
	*rep = (union cfs_control_rep){ .trash_drop.cursor =
						cfs_cpu_to_le64(rc || args->entry ? 0 : id),
					.trash_drop.bytes = cfs_cpu_to_le64(bytes),
					.trash_drop.entries = cfs_cpu_to_le64(entries) };
	return rc < 0 || rc == ENOTEMPTY ? rc : args->entry && !found ? ENOENT : 0;
}

/* ---- restoring ---- */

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

static int revive(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in,
		  bool as_volume)
{
	struct cfs_inode old;
	struct cfs_key k;
	int rc = may_revive(t, in, dir);

	if (!rc)
		rc = cfs_ms_ext_settle(t, in);
	old = *in;
	if (!rc && as_volume)
		rc = cfs_ms_classify_subdir(t, dir, in);
	if (!rc)
		rc = cfs_ms_inode_new_ino(t, &in->ino);
	if (rc)
		return rc;
	in->gen = t->index;
	in->flags &= ~(CFS_IF_PRIVATE | CFS_IF_EXPORTED);
	in->nlink = S_ISDIR(in->mode) ? 2 : 1;
	in->parent = in->home = dir->ino;
	in->volume = dir->volume;
	cfs_ms_inode_touch(t, in);
	rc = as_volume && in->flags & CFS_IF_VOLUME ? cfs_ms_volume_nest(t, dir, in) : 0;
	if (!rc)
		rc = cfs_ms_trash_forget(t, &old);
	if (!rc)
		rc = move_keys(t, CFS_KEY_INLINE, &old, in->ino);
	if (!rc)
		rc = move_keys(t, CFS_KEY_XATTR, &old, in->ino);
	if (!rc)
		rc = cfs_ms_origin_drop(t, &old);
	cfs_key_u64(&k, CFS_KEY_INODE, old.ino);
	if (!rc)
		rc = cfs_ms_vol_del(t, old.volume, &k);
	if (!rc && in->n_extents)
		rc = cfs_ms_recode_note(t, in, NULL);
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
			    struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_dir_settings settings;
	struct cfs_trash_item item;
	struct cfs_inode in;
	struct cfs_dent d;
	bool as_volume;
	int rc = cfs_ms_trash_lookup(t, call, call->args.undelete.entry, &item);

	if (!rc)
		rc = cfs_ms_settings_get(t, dir->ino, &settings);
	if (!rc)
		rc = cfs_ms_may_add(t, call, dir, &d);
	if (rc)
		return rc;
	rc = cfs_ms_inode_get_any(t, item.entry.ino, &in);
	if (rc)
		return rc == ENOENT ? ESTALE : rc;
	/* A plain directory would cut the volume's entries off. */
	if (item.info.root || (is_of_root(&item) && t->m->st.level >= CFS_LEVEL_6))
		return EREMOTE;
	/* A plain directory would evade the default quota. */
	as_volume = S_ISDIR(in.mode) &&
		    (item.info.flags & CFS_TRASH_AUTOMATIC || cfs_has_default_quota(&settings));
	rc = item.entry.link ? relink(t, call, &in) : revive(t, dir, &in, as_volume);
	if (!rc)
		rc = cfs_ms_entry_add(t, dir, &d, &in, call->name, call->name_len);
	if (!rc && as_volume)
		rc = cfs_ms_volume_made(t, &in, &settings);
	if (!rc && S_ISDIR(in.mode))
		rc = cfs_ms_trash_note_restored(t, item.entry.ino, item.info.removal);
	rep->undelete.bytes = cfs_cpu_to_le64(item.entry.bytes);
	rep->undelete.inodes = cfs_cpu_to_le64(1);
	if (!rc && call->args.undelete.keep_entry && !S_ISDIR(in.mode) && cfs_ms_level_3(t))
		return cfs_ms_trash_relink(t, &item, &in);
	return rc ? rc : cfs_ms_trash_remove(t, &item);
}
