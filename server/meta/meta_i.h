/* SPDX-License-Identifier: MIT */
/*
 * meta_i.h - private to the state machine: the open state, a transaction, inodes in host order.
 *
 * Return values inside: 0; a positive errno or CFS_E_*: the request fails with that status and
 * nothing has been written; a negative errno: the state could not be read or written, the whole
 * entry fails. An operation checks first and writes afterwards: once it has written it may no
 * longer fail with a status. apply.c asserts it. Functions that leave a file but not this
 * directory are called cfs_ms_...
 */
#ifndef CFS_SERVER_META_META_I_H
#define CFS_SERVER_META_META_I_H

#include "base/base.h"
#include "rpc/codec.h"
#include "server/meta/db/env.h"
#include "server/meta/db/verdicts.h"
#include "server/meta/elapsed.h"
#include "server/meta/junction/records.h"
#include "server/meta/level.h"
#include "server/meta/mirror/mirror.h"
#include "server/meta/tier/tier.h"
#include "server/meta/volume/records.h"

#include <errno.h>
#include <lmdb.h>
#include <pthread.h>
#include <sys/stat.h>

/* extents that a request frees itself; more go to PURGE */
#define CFS_META_SYNC_EXTENTS	CFS_META_PURGE_MAX
#define CFS_META_CLOSE_EXTENTS	64u	/* the same for each orphan of a session that ends */
#define CFS_INO_COUNTER_MAX	((1ull << CFS_INO_VIEW_SHIFT) - 1)
#define CFS_FALLOC_EXT_LEN	(1u << 30)	/* bytes of one UNWRITTEN extent */

struct cfs_objects_state {		/* cfs_objects_rec in host order */
	enum cfs_objects_phase phase;
	uint64_t live, next, next_off, end;
};

struct cfs_state {
	enum cfs_level level;
	uint64_t applied;
	struct cfs_ts time;
	struct cfs_clocks_state clocks;
	uint64_t next_ino, next_session, next_dead;
	uint64_t inodes, dirs, extents, data_bytes, dead_objects, orphans, sessions, locks, purging;
	uint64_t reserved;		/* has a key of its own */
	uint32_t staged;		/* counted when the state is opened */
	uint32_t staged_quarters;	/* their weight at format level 4 */
	uint32_t staged_large;		/* of those, above CFS_STAGE_MAX */
	struct cfs_objects_state objects;
	struct cfs_s3_state tier;
	struct cfs_volumes_state volumes;
	struct cfs_shards_state shards;
	struct cfs_mirrors_state mirrors;
	bool has_enrolled;		/* volume/slices.h; found when the state is opened */
};

struct cfs_inode_view {		/* zeros in the live tree */
	uint64_t epoch;
	uint32_t slot;
	bool is_root;
	bool is_stub;		/* it stands for a nested volume */
};

struct cfs_inode {
	uint64_t ino;
	uint64_t gen, size, alloc, map, change, parent, n_extents;
	struct cfs_ts atime, mtime, ctime, btime;
	uint32_t mode, nlink, uid, gid, rdev, flags;
	uint32_t inline_len, n_xattrs, xattr_list_len;
	uint32_t worn;			/* relocate.c */
	uint32_t xattr_bytes, meta_blocks; /* cfs_inode_extra */
	uint64_t volume, home;		/* volume/totals.c */
	struct cfs_inode_view view;
};

struct cfs_ext {		/* an extent in host order */
	uint64_t off;
	uint32_t len, obj_off;
	struct cfs_oid oid;
	uint32_t obj_len, flags;
	bool pinned;	/* cfs_ms_ext_insert() takes it from the inode */
};

/* changes of object reference counts that a request has made but not written yet (dead.c) */
#define CFS_REFS_MAX	8192
#define CFS_REFS_HASH	(2 * CFS_REFS_MAX)
struct cfs_refs {
	unsigned n;
	struct {
		struct cfs_oid oid;
		int64_t delta;
		bool live; /* an extent referred to it before the request: its count was at least 1 */
	} e[CFS_REFS_MAX];
	uint16_t hash[CFS_REFS_HASH];	/* index + 1 */
};

/* changes of totals and usage that the entry has made but not written yet (volume/totals.c) */
#define CFS_PENDING_MAX	32u
struct cfs_pending {
	unsigned n_dirs, n_owners;
	struct cfs_pending_dir {
		uint64_t dir;
		struct cfs_totals total;
	} dirs[CFS_PENDING_MAX];
	struct cfs_pending_owner {
		uint64_t volume, bytes, inodes;
		enum cfs_limit_kind kind;
		uint32_t id;
	} owners[CFS_PENDING_MAX];
};

/* How a group applies its entries. apply.c provides it, so that group.c lies below the operations. */
struct cfs_applier {
	/* an entry in an open transaction; m->st goes on with it, also if that fails. 0 or -errno */
	int (*run_entry)(struct cfs_tx *t, uint64_t index, const uint8_t *entry, size_t len);
	/* an entry in a transaction of its own; m->st stays as it was if that fails. Applied already: 0. Else as cfs_meta_apply() */
	int (*apply_one)(struct cfs_meta *m, uint64_t index, const void *entry, size_t len);
};

/* entries that one transaction applies (group.c) */
struct cfs_group {
	const struct cfs_applier *applier;	/* set when an entry is added */
	uint8_t *log;			/* what tx has applied, or what is to be applied again. NULL: each entry has its own */
	size_t len;
	unsigned n;			/* entries there */
	bool told;			/* replies of them have gone out */
	struct cfs_tx tx;		/* txn NULL: none is open */
	struct cfs_state before;	/* m->st without it */
};

struct cfs_state_scrub {		/* scrub.c */
	struct cfs_pass_counts passes;
	bool wanted;			/* one that has not begun yet */
	uint64_t next_dead, confirmed_dead;	/* st.next_dead when the last one began; the last good one */
	struct cfs_verdicts verdicts;
	void (*wake)(void *arg);
	void *arg;
};

struct cfs_meta {
	struct cfs_staged_hint *hints;
	uint32_t n_hints, hints_max;
	struct cfs_db db;
	struct cfs_state_scrub scrub;
	uint8_t cluster[16];
	uint64_t name_seed;
	uint32_t shard, entry_extents;
	bool hold_imposed;		/* see generation.h */
	const struct cfs_damage_source *damage;	/* see mirror/damage.h; may be NULL */
	struct cfs_created_cache *created;	/* mirror/created.c; may be NULL */
	struct cfs_state st;		/* as of the open write transaction, or the last commit */
	uint64_t scanned;		/* cfs_meta_scanned() */
	uint64_t changed_tree;		/* volume/inherit.h */
	struct cfs_refs refs;
	struct cfs_pending pending;
	struct cfs_tally **tallies;	/* tier/tally.h; by named group, or NULL */
	uint8_t old_buf[1 + CFS_XATTR_SIZE_MAX];	/* a value that is being preserved */
	struct cfs_ext ext_buf[CFS_META_COPY_EXT_MAX];
	uint8_t xattr_buf[CFS_XATTR_SIZE_MAX];	/* one ACL in the making */
	/* replies of the entry being applied */
	uint8_t *arena;
	size_t arena_len, arena_size;
	unsigned n_replies;
	struct cfs_group group;
	struct {
		uint32_t status, len;
		size_t off;
	} replies[CFS_LOG_BATCH_MAX];
};

/* ---- mirror/created.c ---- */
void cfs_ms_created_forget(struct cfs_meta *m);

/* ---- group.c -------------------------------------------------------------------- */
/* may an entry of len bytes be added? tells: its replies go out. 1: yes; 0: none is open, it is to have its own; or -errno */
int cfs_ms_group_open(struct cfs_meta *m, size_t len, bool tells);
int cfs_ms_group_add(struct cfs_meta *m, const struct cfs_applier *applier, uint64_t index,
		     const void *entry, size_t len);
int cfs_ms_group_rd(struct cfs_meta *m, struct cfs_tx **ret_t);	/* the open transaction, to read through */
void cfs_ms_group_close(struct cfs_meta *m);

/* ---- history.c ------------------------------------------------------------------ */
int cfs_ms_op_noop(struct cfs_tx *t);	/* a leader's first entry */
int cfs_ms_op_accept(struct cfs_tx *t, const uint8_t *body, uint32_t len);	/* generation.c */
void cfs_ms_advance_counters(struct cfs_meta *m, uint32_t generation);	/* generation.c */

/* ---- shards.c ------------------------------------------------------------------- */
int cfs_ms_op_shards(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_found(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_retire(struct cfs_tx *t, const uint8_t *body, uint32_t len);

/* ---- volume/ -------------------------------------------------------------------- */
int cfs_ms_enrolled_load(struct cfs_tx *t);	/* sets st.has_enrolled */
int cfs_ms_slices_restored(struct cfs_meta *m);	/* voids the slices of a private copy. 0 or -errno */

/* ---- junction/ ------------------------------------------------------------------ */
int cfs_ms_anchor_note_limit(struct cfs_tx *t, uint64_t dir);	/* it has got a limit */
int cfs_ms_shards_load(struct cfs_tx *t);
int cfs_ms_shards_store(struct cfs_tx *t);	/* after each change of st.shards */

/* ---- mirror/ -------------------------------------------------------------------- */
int cfs_ms_mirrors_load(struct cfs_tx *t);
int cfs_ms_writable(struct cfs_tx *t, uint64_t volume);	/* 0, or EROFS for a replica */
int cfs_ms_unmirrored(struct cfs_tx *t, uint64_t volume, int status);	/* 0, or that for an end of a mirror */
int cfs_ms_unless_discarded(struct cfs_tx *t, uint64_t dir, int status);	/* that, or ESTALE */
int cfs_ms_unless_incomplete(struct cfs_tx *t, const struct cfs_inode *dir);	/* 0, or ENOLINK */
int cfs_ms_unless_moving(struct cfs_tx *t, uint64_t volume, int status);	/* 0, or that for an end of a move */
int cfs_ms_mirrors_restored(struct cfs_meta *m);	/* fences all ends of a private copy. 0 or -errno */
int cfs_ms_origin_drop(struct cfs_tx *t, const struct cfs_inode *in);	/* when its number ends */

/* ---- pack/ ---------------------------------------------------------------------- */

int cfs_ms_pack_set_top(struct cfs_tx *t, uint64_t dir, bool enable);
/* 0 if the directory is the top of a packed tree, or is in one; else ENOENT. */
int cfs_ms_pack_is_top(struct cfs_tx *t, uint64_t dir);
int cfs_ms_pack_applies(struct cfs_tx *t, uint64_t dir);

/* ---- tier/ ---------------------------------------------------------------------- */
/* A record without a slot has changed what the next recovery point must have. */
void cfs_ms_note_change(struct cfs_tx *t);

/* ---- state.c -------------------------------------------------------------------- */
int cfs_ms_state_rd(struct cfs_meta *m, struct cfs_tx **ret_t);	/* the read transaction, renewed */
int cfs_ms_state_begin(struct cfs_meta *m, struct cfs_tx *t);
int cfs_ms_state_commit(struct cfs_meta *m, struct cfs_tx *t);	/* writes the STATE record, too */
void cfs_ms_state_abort(struct cfs_meta *m, struct cfs_tx *t);	/* the caller puts m->st back */

/* ---- words.c -------------------------------------------------------------------- */
struct cfs_tail {
	uint32_t len;
	char bytes[CFS_VOLUME_GROUPS_MAX * sizeof(cfs_le32)];
};

/* A tail may be NULL. */
int cfs_ms_words_decode(const MDB_val *v, void *words, size_t size, struct cfs_tail *ret_tail);
int cfs_ms_words_get(struct cfs_tx *t, enum cfs_key_type type, uint64_t id, void *words,
		     size_t size, struct cfs_tail *ret_tail);
int cfs_ms_words_at(struct cfs_tx *t, const struct cfs_key *k, void *words, size_t size,
		    struct cfs_tail *ret_tail);
int cfs_ms_words_put(struct cfs_tx *t, const struct cfs_key *k, const void *words, size_t size,
		     const struct cfs_tail *tail);
void cfs_ms_tail_set(struct cfs_tail *tail, const void *bytes, uint32_t len);
/* The first key (@type, id) at or after *id; the same for (@type, @first, id). */
int cfs_ms_next_id(struct cfs_tx *t, enum cfs_key_type type, uint64_t *id, MDB_val *ret_v);
int cfs_ms_next_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t *id,
		     MDB_val *ret_v);
/* These two delete the key if it exists. */
int cfs_ms_clear_key(struct cfs_tx *t, const struct cfs_key *k);
int cfs_ms_clear_id(struct cfs_tx *t, enum cfs_key_type type, uint64_t id);
int cfs_ms_del_id(struct cfs_tx *t, enum cfs_key_type type, uint64_t id);
int cfs_ms_del_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t id);
/* Zeros with ENOENT if it is absent. */
int cfs_ms_get_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t id,
		    void *words, size_t size);
int cfs_ms_put_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t id,
		    const void *words, size_t size, const struct cfs_tail *tail);

/* ---- inode.c -------------------------------------------------------------------- */
int cfs_ms_inode_get(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_in);
int cfs_ms_inode_get_any(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_in);	/* also from the trash */
int cfs_ms_inode_put(struct cfs_tx *t, const struct cfs_inode *in);
/* Stores it with a new access time. Snapshots preserve nothing, so mirrors see no change. */
int cfs_ms_inode_accessed(struct cfs_tx *t, struct cfs_inode *in);
int cfs_ms_inode_new_ino(struct cfs_tx *t, uint64_t *ret_ino);
void cfs_ms_inode_attr(const struct cfs_inode *in, struct cfs_attr *ret_attr);
uint64_t cfs_ms_inode_governor(const struct cfs_inode *in); /* whose lease covers its attributes */
/* the attributes, or data as well, have changed now */
void cfs_ms_inode_touch(struct cfs_tx *t, struct cfs_inode *in);
void cfs_ms_inode_touch_data(struct cfs_tx *t, struct cfs_inode *in);
/* changes alloc, and the shard's sum with it */
void cfs_ms_inode_add_alloc(struct cfs_tx *t, struct cfs_inode *in, int64_t bytes);
int cfs_ms_inode_kill_priv(struct cfs_tx *t, struct cfs_inode *in);
int cfs_ms_inode_kill_caps(struct cfs_tx *t, struct cfs_inode *in);
/*
 * nlink has become 0: an orphan of the record's holders, or gone. Writes the inode (or not).
 * *ret_mine: the record's session holds it.
 */
int cfs_ms_inode_unlinked(struct cfs_tx *t, struct cfs_inode *in, bool *ret_mine);
int cfs_ms_inode_hold(struct cfs_tx *t, uint64_t ino, uint64_t session);
/* the session holds it no longer; ENOENT if it did not. The last holder's inode goes */
int cfs_ms_inode_unhold(struct cfs_tx *t, uint64_t ino, uint64_t session, unsigned sync_extents);
int cfs_ms_inode_unorphan(struct cfs_tx *t, uint64_t ino); /* linked again: nobody holds it */
int cfs_ms_inode_destroy(struct cfs_tx *t, struct cfs_inode *in, unsigned sync_extents);

#define CFS_IF_INHERITED (CFS_IF_LAYOUT_MASK | CFS_IF_PINNED)

/* whether it is the root of a volume that a junction leads to */
static inline bool cfs_ms_is_anchored(const struct cfs_inode *in)
{
	return in->home == CFS_DIR_ANCHORS && in->nlink;
}

/* 0, or the status of using a junction as a directory */
static inline int cfs_ms_junction_error(const struct cfs_inode *in)
{
	return in->flags & CFS_IF_DANGLING ? ENOLINK : in->flags & CFS_IF_JUNCTION ? EREMOTE : 0;
}

/* the same for changing it, or a sealed root */
static inline int cfs_ms_boundary_error(const struct cfs_inode *in)
{
	return in->flags & CFS_IF_SEALED ? EBUSY : cfs_ms_junction_error(in);
}

/* 0, EPERM: it is immutable, or as cfs_ms_boundary_error() */
static inline int cfs_ms_inode_may_change(const struct cfs_inode *in)
{
	return in->flags & CFS_IF_IMMUTABLE ? EPERM : cfs_ms_boundary_error(in);
}

/* the same, or EROFS */
static inline int cfs_ms_inode_may_write(struct cfs_tx *t, const struct cfs_inode *in)
{
	const int rc = cfs_ms_writable(t, in->volume);

	return rc ? rc : cfs_ms_inode_may_change(in);
}

static inline struct cfs_ts cfs_ts_get(const struct cfs_time *tm)
{
	return (struct cfs_ts){ (int64_t)cfs_le64_to_cpu(tm->sec), cfs_le32_to_cpu(tm->nsec) };
}

static inline void cfs_ts_put(struct cfs_time *tm, struct cfs_ts ts)
{
	tm->sec = cfs_cpu_to_le64((uint64_t)ts.sec);
	tm->nsec = cfs_cpu_to_le32(ts.nsec);
	tm->pad = 0;
}

static inline int cfs_ts_cmp(struct cfs_ts a, struct cfs_ts b)
{
	if (a.sec != b.sec)
		return a.sec < b.sec ? -1 : 1;
	return a.nsec < b.nsec ? -1 : a.nsec > b.nsec;
}

/* ---- dentry.c ------------------------------------------------------------------- */
struct cfs_dent {
	uint64_t cookie; /* found: of the entry; ENOENT: the one it would get, 0 if none is free */
	uint64_t ino;
	uint32_t mode;		/* type bits */
};
int cfs_ms_dent_name_check(const char *name, uint32_t len);	/* 0, EINVAL, ENAMETOOLONG */
int cfs_ms_dent_find(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
		     struct cfs_dent *ret_d);
int cfs_ms_dent_put(struct cfs_tx *t, uint64_t dir, const struct cfs_dent *d, const char *name,
		    uint32_t len);
int cfs_ms_dent_del(struct cfs_tx *t, uint64_t dir, uint64_t cookie);
/* Writes the entry, and @dir. */
int cfs_ms_entry_add(struct cfs_tx *t, struct cfs_inode *dir, struct cfs_dent *d,
		     const struct cfs_inode *in, const char *name, uint32_t len);
struct cfs_dent_view {		/* an entry where LMDB has it */
	struct cfs_dent d;
	uint64_t dir;
	const char *name;
	uint32_t name_len;
};
int cfs_ms_dent_decode(const MDB_val *k, const MDB_val *v,
		       struct cfs_dent_view *ret); /* 0, -EUCLEAN */

/* ---- links.c: both do nothing for an inode that has a `parent` ------------------ */
int cfs_ms_link_add(struct cfs_tx *t, const struct cfs_inode *in, uint64_t dir);	/* it has a new name there */
int cfs_ms_link_del(struct cfs_tx *t, const struct cfs_inode *in, uint64_t dir);	/* it is about to lose one */
/* it gets one more name, in `dir`: counts that, and writes it */
int cfs_ms_link_more(struct cfs_tx *t, struct cfs_inode *in, uint64_t dir);
int cfs_ms_op_record_link(struct cfs_tx *t, const uint8_t *body, uint32_t len);

/* ---- xattr.c, acl.c: ACLs in the form of system.posix_acl_*, version 2 ---------- */
#define CFS_XATTR_ACL_ACCESS	"system.posix_acl_access"
#define CFS_XATTR_ACL_DEFAULT	"system.posix_acl_default"
#define CFS_XATTR_CAPS		"security.capability"
int cfs_ms_xattr_get(struct cfs_tx *t, uint64_t ino, const char *name, MDB_val *ret_v);
/* writes, or removes; keeps count and flags of `in`; writes not the inode itself */
/* Whether an xattr of this name marks the directory as exported (claudefs/nfs_mark.h). */
bool cfs_ms_is_nfs_mark(const struct cfs_inode *dir, const char *name, size_t name_len);
int cfs_ms_xattr_put(struct cfs_tx *t, struct cfs_inode *in, const char *name, uint32_t name_len,
		     const void *v, size_t len);
int cfs_ms_xattr_del(struct cfs_tx *t, struct cfs_inode *in, const char *name, uint32_t name_len);
int cfs_ms_xattr_del_all(struct cfs_tx *t, const struct cfs_inode *in);
int cfs_ms_xattr_name_check(const char *name, uint32_t len);	/* 0, ERANGE, EOPNOTSUPP */
int cfs_ms_acl_check(const void *acl, size_t len);		/* 0, EINVAL */
unsigned cfs_ms_acl_count(size_t len);			/* entries */
/* permission bits that say the same; true if they say all that the ACL says */
bool cfs_ms_acl_mode(const void *acl, size_t len, uint32_t *ret_perm);
void cfs_ms_acl_chmod(void *acl, size_t len, uint32_t mode);
/*
 * a new inode's access ACL out of the default ACL, in place; *mode is masked; true if mode says
 * all
 */
bool cfs_ms_acl_create(void *acl, size_t len, uint32_t *mode);

/* ---- extents.c ------------------------------------------------------------------ */
/* up to max extents that overlap [off, end), in order */
int cfs_ms_ext_collect(struct cfs_tx *t, uint64_t map, uint64_t off, uint64_t end,
		       struct cfs_ext *ret, unsigned max, unsigned *ret_n);
/* nothing is left of [off, end): extents are trimmed, split or removed. Neither writes the inode */
int cfs_ms_ext_cut(struct cfs_tx *t, struct cfs_inode *in, uint64_t off, uint64_t end);
/* into a gap. live: another extent has this object already */
int cfs_ms_ext_insert(struct cfs_tx *t, struct cfs_inode *in, const struct cfs_ext *e, bool live);
/*
 * The same, cheap however many extents there are: PURGE frees what the entry may not. Who goes on to insert extents, or inline
 * bytes, asks for all of the file
 */
int cfs_ms_ext_drop(struct cfs_tx *t, struct cfs_inode *in, uint64_t off, uint64_t end);
int cfs_ms_ext_truncate(struct cfs_tx *t, struct cfs_inode *in, uint64_t off);	/* to the last extent */
/*
 * Before anything else that changes a file's data: is a part of it with PURGE? Then some of that is freed, the inode written, and
 * the request ends with CFS_META_MORE. 0: there is none
 */
int cfs_ms_ext_settle(struct cfs_tx *t, struct cfs_inode *in);
/* a step of that: *left extents at most, which are counted down */
int cfs_ms_ext_work_off(struct cfs_tx *t, const struct cfs_purge_rec *r, uint64_t map, uint32_t *left);
/* what PURGE has of a file that lives: 0, ENOENT */
int cfs_ms_ext_dying(struct cfs_tx *t, const struct cfs_inode *in, struct cfs_purge_rec *ret);
/* as cfs_ms_ext_collect(), of a file, and without what is with PURGE */
int cfs_ms_ext_read(struct cfs_tx *t, const struct cfs_inode *in, uint64_t off, uint64_t end,
		    struct cfs_ext *ret, unsigned max, unsigned *ret_n);
/* frees up to max extents of a map that no inode has; *ret_n freed */
int cfs_ms_ext_free_map(struct cfs_tx *t, uint64_t volume, uint64_t map, unsigned max, unsigned *ret_n);
int cfs_ms_ext_decode(const MDB_val *k, const MDB_val *v, struct cfs_ext *ret);	/* 0, -EUCLEAN */
void cfs_ms_ext_load(struct cfs_ext *e, const uint8_t *p);	/* from a cfs_extent */
bool cfs_ms_ext_is_written(const struct cfs_ext *e);	/* and lies within its object */
int cfs_ms_ext_pin(struct cfs_tx *t, const struct cfs_inode *in, const struct cfs_ext *e, bool pinned);
/* inline bytes: all of them, or none (len 0) */
int cfs_ms_inline_set(struct cfs_tx *t, struct cfs_inode *in, const void *data, uint32_t len);
int cfs_ms_inline_get(struct cfs_tx *t, const struct cfs_inode *in,
		      void *buf); /* in->inline_len bytes */

/* ---- alloc.c -------------------------------------------------------------------- */
/* what an extent in the gap [off, end) adds to `alloc`: the blocks that it shares with no neighbour */
int cfs_ms_alloc_gap(struct cfs_tx *t, const struct cfs_inode *in, uint64_t off, uint64_t end, uint64_t *ret_bytes);
/* the same while extents are summed in order; prev_end: of the previous one, or 0 */
static inline uint64_t cfs_ms_alloc_next(const struct cfs_inode *in, uint64_t prev_end, uint64_t off, uint64_t end)
{
	uint64_t unit = cfs_alloc_unit(in->flags);

	return cfs_align_up(end, unit) - cfs_max(cfs_align_down(off, unit), cfs_align_up(prev_end, unit));
}
/* A block that is only partly cut stays allocated: if it is used before the cut, keep it afterwards */
int cfs_ms_block_used(struct cfs_tx *t, const struct cfs_inode *in, uint64_t pos, bool *ret_used);
int cfs_ms_block_keep(struct cfs_tx *t, struct cfs_inode *in, uint64_t pos);
/* the shard's reserved bytes; _add() ignores other extents than reserved ones */
int cfs_ms_reserved_add(struct cfs_tx *t, const struct cfs_ext *e, int64_t bytes);
int cfs_ms_reserved_load(struct cfs_tx *t);
int cfs_ms_reserved_store(struct cfs_tx *t);

/* ---- dead.c --------------------------------------------------------------------- */
int cfs_ms_ref_note(struct cfs_tx *t, const struct cfs_oid *oid, int delta, bool live);
void cfs_ms_ref_reset(struct cfs_meta *m);
int cfs_ms_ref_flush(struct cfs_tx *t);	/* at the end of each record */
int cfs_ms_object_dead(struct cfs_tx *t, const struct cfs_oid *oid);	/* nothing refers to it */
int cfs_ms_copies_dead(struct cfs_tx *t, const struct cfs_oid *oid);	/* see CFS_DIED_EVICTED */
int cfs_ms_purge_add(struct cfs_tx *t, uint64_t volume, uint64_t map);	/* all of it, also if PURGE had a part */
int cfs_ms_purge_del(struct cfs_tx *t, uint64_t volume, uint64_t map);	/* if it is there */
int cfs_ms_purge_get(const MDB_val *v, struct cfs_purge_rec *ret);	/* 0; ENOENT: the whole map; -EUCLEAN */
int cfs_ms_op_purge(struct cfs_tx *t);
int cfs_ms_op_dead_done(struct cfs_tx *t, const uint8_t *body, uint32_t len);

/* ---- session.c ------------------------------------------------------------------ */
/* what the session keeps open goes, *left files at most, which are counted down; *ret_more: there are others */
int cfs_ms_session_drop_held(struct cfs_tx *t, uint64_t session, uint32_t *left, bool *ret_more);
int cfs_ms_session_get(struct cfs_tx *t, uint64_t session, struct cfs_session_rec *ret_rec);

/* ---- staged.c ------------------------------------------------------------------- */
int cfs_ms_staged_load(struct cfs_tx *t);
/* 0, or the status of a CFS_CI_STAGE item with these extents and so many bytes */
int cfs_ms_staged_check(const struct cfs_tx *t, const uint8_t *exts, uint32_t n_extents, uint32_t len);
int cfs_ms_staged_put(struct cfs_tx *t, const struct cfs_oid *oid, const uint8_t *data, uint32_t len);
void cfs_ms_staged_hint(struct cfs_tx *t, uint64_t ino, const struct cfs_ext *e);
int cfs_ms_op_destaged(struct cfs_tx *t, const uint8_t *body, uint32_t len);

/* ---- relocate.c ----------------------------------------------------------------- */
/* `bytes` of an object's room serve this file no more, or never did, while the object stays; writes nothing */
void cfs_ms_worn_add(struct cfs_inode *in, uint32_t bytes);
/* after a change of data, before the inode is written: is the file due for a look? */
/* repack.c: the map has got this extent of an existing object; a snapshot has dropped this OLD record */
int cfs_ms_sparse_shared(struct cfs_tx *t, uint64_t map, const struct cfs_ext *e);
int cfs_ms_sparse_dropped(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *old);
int cfs_ms_worn_note(struct cfs_tx *t, struct cfs_inode *in);
int cfs_ms_mover_get(struct cfs_tx *t, uint64_t *ret_owner);	/* 0; ENOENT: there was none yet */
int cfs_ms_op_mover(struct cfs_tx *t, uint32_t len);
int cfs_ms_op_relocate(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_looked(struct cfs_tx *t, const uint8_t *body, uint32_t len);

/* ---- operations: request body in, reply body at t->rep -------------------------- */
int cfs_ms_inherit(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in,
		   uint32_t umask_bits, size_t *ret_acl_len, size_t *ret_default_len);
int cfs_ms_op_mknode(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_link(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_unlink(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_rename(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_setattr(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_setxattr(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_commit(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_fallocate(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_copy(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_lock(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_release(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_reserve(struct cfs_tx *t, uint32_t len);
int cfs_ms_op_intents(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_range_drop(struct cfs_tx *t, uint64_t session);
int cfs_ms_op_session_open(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_session_close(struct cfs_tx *t, bool keep_replies);
int cfs_ms_op_map(struct cfs_tx *t, const uint8_t *body, uint32_t len);

/* op_lock.c */
struct cfs_lock {
	uint64_t session, owner, start, end;
	uint32_t kind, pid;
};
int cfs_ms_lock_check(const struct cfs_lock_req *req);	/* 0, EINVAL */
/* LOCK's body: the first item, and how many there are */
int cfs_ms_req_lock(const uint8_t *body, uint32_t len, struct cfs_lock_req *ret_req, uint32_t *ret_n);
/* the first lock in the way of req; ENOENT if there is none */
int cfs_ms_lock_conflict(struct cfs_tx *t, uint64_t session, const struct cfs_lock_req *req,
			 struct cfs_lock *ret);
int cfs_ms_lock_drop_ino(struct cfs_tx *t, uint64_t ino);
int cfs_ms_lock_drop_session(struct cfs_tx *t, uint64_t session);

/* ---- req.c: request bodies, every length checked -------------------------------- */
/* copies the fixed part and points at what follows: exactly the lengths it names, or CFS_E_PROTO */
int cfs_ms_req_fixed(const uint8_t *body, uint32_t len, void *req,
		     size_t size); /* nothing follows */
int cfs_ms_req_mknode(const uint8_t *body, uint32_t len, struct cfs_mknode_req *req,
		      const char **ret_name, const char **ret_target);
int cfs_ms_req_link(const uint8_t *body, uint32_t len, struct cfs_link_req *req,
		    const char **ret_name);
int cfs_ms_req_unlink(const uint8_t *body, uint32_t len, struct cfs_unlink_req *req,
		      const char **ret_name);
/* ret_who: whose a whiteout will be */
int cfs_ms_req_rename(const uint8_t *body, uint32_t len, struct cfs_rename_req *req,
		      const char **ret_old, const char **ret_new, struct cfs_cred *ret_who);
int cfs_ms_req_lookup(const uint8_t *body, uint32_t len, struct cfs_lookup_req *req,
		      const char **ret_name);
int cfs_ms_req_xattr(const uint8_t *body, uint32_t len, struct cfs_xattr_req *req,
		     const char **ret_name);
int cfs_ms_req_setxattr(const uint8_t *body, uint32_t len, struct cfs_setxattr_req *req,
			const char **ret_name, const uint8_t **ret_value);
int cfs_ms_req_release(const uint8_t *body, uint32_t len, uint32_t *ret_n,
		       const uint8_t **ret_inos);
/* item by item: *pos starts at sizeof(struct cfs_commit_req) */
int cfs_ms_req_commit(const uint8_t *body, uint32_t len, uint32_t *ret_n); /* checks all items */
void cfs_ms_req_commit_item(const uint8_t *body, uint32_t *pos, struct cfs_commit_item *item,
			    const uint8_t **ret_inline, const uint8_t **ret_extents);

#endif
