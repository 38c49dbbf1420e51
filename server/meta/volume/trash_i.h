/* SPDX-License-Identifier: MIT */
/* trash_i.h - shared by the files of the trash and by their callers. Results are as in meta_i.h. */
#ifndef CFS_SERVER_META_VOLUME_TRASH_I_H
#define CFS_SERVER_META_VOLUME_TRASH_I_H

#include "server/meta/volume/trash.h"
#include "server/meta/volume/volume_i.h"

struct cfs_trash_item {
	uint64_t volume, id;
	struct cfs_trash_entry entry;
	bool indexed; /* otherwise `info` is made up */
	struct cfs_trash_info info;
};

/* ---- trash.c ---- */

/* The volume whose trash takes what is removed in @volume. */
int cfs_ms_trash_of(struct cfs_tx *t, uint64_t volume, uint64_t *ret_root);
/* Completes an item that has its volume, id and entry. */
int cfs_ms_trash_load(struct cfs_tx *t, struct cfs_trash_item *item);
/* The first item at or after @id, of a volume or of an owner. */
int cfs_ms_trash_first(struct cfs_tx *t, uint64_t volume, uint64_t id, struct cfs_trash_item *ret);
int cfs_ms_trash_first_of(struct cfs_tx *t, uint64_t uid, uint64_t id, struct cfs_trash_item *ret);
/* As cfs_ms_trash_add(), into the list of @volume whatever its setting. */
int cfs_ms_trash_insert(struct cfs_tx *t, uint64_t volume, const struct cfs_inode *dir,
			struct cfs_inode *in, const struct cfs_tail *name, uint64_t *ret_id);
int cfs_ms_trash_move(struct cfs_tx *t, struct cfs_trash_item *item, uint64_t volume);
/* Makes the item a removed link to the live inode @in. */
int cfs_ms_trash_relink(struct cfs_tx *t, struct cfs_trash_item *item, const struct cfs_inode *in);
/* Makes a junction's item a pointer. @lost is as below. */
int cfs_ms_trash_unlist(struct cfs_tx *t, struct cfs_trash_item *item, bool lost);
/* The first leaves the inode alone. @lost: a restore of its directory has to report it. */
int cfs_ms_trash_remove(struct cfs_tx *t, const struct cfs_trash_item *item);
int cfs_ms_trash_drop(struct cfs_tx *t, const struct cfs_trash_item *item, bool lost);
/* The removal that the record's session has given this number; 0 if it is unknown. */
uint64_t cfs_ms_trash_removal(struct cfs_tx *t, uint16_t number);
/* Notes on a restored directory's old record which removal had taken it; and compares with that. */
int cfs_ms_trash_note_restored(struct cfs_tx *t, uint64_t old_dir, uint64_t removal);
int cfs_ms_trash_awaits_restore(struct cfs_tx *t, const struct cfs_trash_item *item);
/* Before a trashed inode is hidden, and before any inode loses its number. */
int cfs_ms_trash_closed(struct cfs_tx *t, const struct cfs_inode *in);
int cfs_ms_trash_forget(struct cfs_tx *t, const struct cfs_inode *in);

/* ---- trash_usage.c ---- */

int cfs_ms_trash_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t second,
		      void *words, size_t size);
int cfs_ms_trash_info_decode(const MDB_val *v, struct cfs_trash_info *ret);
int cfs_ms_trash_info_put(struct cfs_tx *t, const struct cfs_trash_item *item);
/* Every entry is in the scope 0. */
bool cfs_trash_in_scope(const struct cfs_trash_info *info, uint64_t scope);
/* Sets the item's sizes from its inode. */
int cfs_ms_trash_weigh(struct cfs_tx *t, const struct cfs_inode *in, struct cfs_trash_item *item);
/* Gives it the scopes of the quotas that apply in its directory, and charges it. */
int cfs_ms_trash_admit(struct cfs_tx *t, uint64_t volume, struct cfs_trash_item *item);
/* Charges the item to its owner and writes its info (@sign 1), or undoes both (-1). */
int cfs_ms_trash_account(struct cfs_tx *t, const struct cfs_trash_item *item, int sign);
/* Gives an entry from before level 3 its info. */
int cfs_ms_trash_index(struct cfs_tx *t, struct cfs_trash_item *item);
bool cfs_trash_exceeds(const struct cfs_trash_usage *usage);
/* Also maintains TRASH_EXCESS. */
int cfs_ms_trash_usage_put(struct cfs_tx *t, uint64_t uid, uint64_t scope,
			   const struct cfs_trash_usage *usage);

/* ---- trash_expiry.c ---- */

int cfs_ms_trash_state_get(struct cfs_tx *t, struct cfs_trash_state *ret);
int cfs_ms_trash_state_put(struct cfs_tx *t, const struct cfs_trash_state *state);
cfs_op_apply_fn cfs_ms_op_trim;
int cfs_ms_trash_step(struct cfs_tx *t, enum cfs_step_kind kind, uint64_t id, uint64_t value);

/* ---- trash_requests.c ---- */

/* The item @id that the caller may restore, listed for the request's `source`. */
int cfs_ms_trash_lookup(struct cfs_tx *t, const struct cfs_volume_call *call, uint64_t id,
			struct cfs_trash_item *ret);
/* Whether this CFS_CONTROL_NEW_VOLUME restores a junction. It then gets the junction's owner. */
bool cfs_ms_trash_restores_volume(struct cfs_tx *t, struct cfs_volume_call *call);
/* The directory whose trash a request lists or empties, which may be a removed root (wire_trash.h). */
int cfs_ms_trash_top(struct cfs_tx *t, const struct cfs_volume_call *call,
		     struct cfs_inode *ret_top);
/* Completes an entry's row. ENOENT: the caller is not to see it. */
int cfs_ms_trash_describe(struct cfs_tx *t, const struct cfs_volume_call *call,
			  const struct cfs_inode *top, const struct cfs_trash_entry *entry,
			  struct cfs_volume_row *row);
int cfs_ms_trash_loss_row(struct cfs_tx *t, const struct cfs_volume_call *call,
			  const struct cfs_inode *top, struct cfs_volume_row *row);

/* ---- trash_volume.c ---- */

/* What a directory does with the trash of a volume that is removed from it. */
struct cfs_trash_host {
	uint64_t volume;
	uint64_t seconds; /* of retention; 0: it does not keep that trash */
	uint64_t terms; /* enum cfs_seal_term */
};
int cfs_ms_trash_host_of(struct cfs_tx *t, uint64_t dir, struct cfs_trash_host *ret);
/* Clears the time if those terms exclude the volume @root. */
int cfs_ms_trash_host_for(struct cfs_tx *t, uint64_t root, struct cfs_trash_host *host);
/* 0 if entries are moving into the volume, else ENOENT. */
int cfs_ms_trash_is_host(struct cfs_tx *t, uint64_t volume);
/* With the seal of an anchored root: how long its trash will outlive it; and reads that. */
int cfs_ms_trash_seal(struct cfs_tx *t, uint64_t root, const struct cfs_trash_host *host);
int cfs_ms_trash_removed_get(struct cfs_tx *t, uint64_t root, struct cfs_trash_removed *ret);
/* After the volume has ended, and before its root is unlinked. */
int cfs_ms_trash_bequeath(struct cfs_tx *t, struct cfs_inode *root);
/* After an entry has left the list of a volume that has ended. */
int cfs_ms_trash_removed_check(struct cfs_tx *t, uint64_t root);
/* Starts to move a removed volume's entries to its host. */
int cfs_ms_trash_begin_move(struct cfs_tx *t, uint64_t root,
			    const struct cfs_trash_removed *removed);
/* One step of the first move. ENOENT: there is none. */
int cfs_ms_trash_move_step(struct cfs_tx *t);
cfs_control_fn cfs_ms_control_trash_inherit, cfs_ms_control_removed_trash;

/* ---- rmdir.c ---- */

/* As cfs_ms_may_rmdir(). @keeps_trash: the trash of a volume outlives it. */
int cfs_ms_may_end(struct cfs_tx *t, const struct cfs_inode *dir, bool keeps_trash);

#endif
