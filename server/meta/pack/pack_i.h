/* SPDX-License-Identifier: MIT */
/* pack_i.h - packs inside the state machine; see pack.h. Results are as in meta_i.h. */
#ifndef CFS_SERVER_META_PACK_I_H
#define CFS_SERVER_META_PACK_I_H

#include "server/meta/pack/pack.h"
#include "server/meta/volume/volume_i.h"

/* ---- records.c ---- */

struct cfs_pack_index {
	uint64_t volume;
	uint32_t count, len;
	struct cfs_pack_member members[CFS_PACK_MEMBERS_MAX];
};

static inline uint64_t cfs_pack_name(const struct cfs_oid *oid)
{
	return cfs_le64_to_cpu(oid->seq) & (2 * CFS_OID_PACK - 1);
}

static inline bool cfs_ms_is_pack(const struct cfs_tx *t, const struct cfs_oid *oid)
{
	return t->m->st.level >= CFS_LEVEL_5 && cfs_oid_is_pack(oid);
}

[[nodiscard]] int cfs_ms_pack_decode(const MDB_val *v, struct cfs_pack_index *ret);
int cfs_ms_pack_get(struct cfs_tx *t, uint64_t owner, uint64_t name, struct cfs_pack_index *ret);
int cfs_ms_pack_put(struct cfs_tx *t, const struct cfs_oid *oid, const struct cfs_pack_index *pack);
int cfs_ms_pack_member(struct cfs_tx *t, const struct cfs_oid *oid, uint32_t off,
		       struct cfs_pack_member *ret);
/* An object has lost references, and has @remaining ones. It need not be a pack. */
int cfs_ms_pack_released(struct cfs_tx *t, const struct cfs_oid *oid, uint64_t remaining);
/* The map has got this extent of an existing object, which need not be a pack. */
int cfs_ms_pack_shared(struct cfs_tx *t, uint64_t map, const struct cfs_ext *e);
cfs_op_apply_fn cfs_ms_op_pack_seen;

/* ---- trees.c ---- */

cfs_control_fn cfs_ms_control_pack;

/* ---- inline.c ---- */

/* Reads a file that can be packed, apart from its place and its history. Otherwise ENOENT. */
int cfs_ms_pack_read_file(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_in,
			  uint8_t ret_data[CFS_INLINE_MAX], uint64_t *ret_digest);
/* ENOENT, without a write, if its snapshots cannot follow at the moment. */
int cfs_ms_pack_may_convert(struct cfs_tx *t, const struct cfs_inode *in);
/* Replaces the inline data of a file that has passed that check by @e. */
int cfs_ms_pack_convert(struct cfs_tx *t, struct cfs_inode *in, const struct cfs_ext *e);

/* ---- pack.c ---- */

cfs_op_apply_fn cfs_ms_op_pack, cfs_ms_op_tighten;

#endif
