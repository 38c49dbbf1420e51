// SPDX-License-Identifier: MIT
/* read.c - finds what the leader should put into new packs; see pack.h. */
#include "base/limit.h"
#include "server/meta/pack/pack_i.h"
#include "server/meta/repack.h"
#include "server/meta/tier/tier_i.h"

CFS_LIMIT(EXTENT_BATCH, 8u, 1);
#define MAP_RECORDS_MAX 4096u /* that are examined of one map */

int cfs_meta_pack_member(struct cfs_meta *m, const struct cfs_oid *oid, uint32_t off,
			 struct cfs_pack_member *ret)
{
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_pack_member(t, oid, off, ret);
	return rc > 0 ? -rc : rc;
}

/* ---- small files ---- */

/* These two fill in the item, apart from its ID and length. ENOENT: the file is not of that kind. */
static int examine_inline(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_in,
			  struct cfs_pack_entry *item, uint8_t ret_data[CFS_INLINE_MAX])
{
	uint64_t digest = 0;
	const int rc = cfs_ms_pack_read_file(t, ino, ret_in, ret_data, &digest);

	item->digest = cfs_cpu_to_le64(digest);
	return rc ? rc : cfs_ms_pack_may_convert(t, ret_in);
}

/* A mirror, a move or a write has stored the whole file as an object of its own. */
static int examine_object(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_in,
			  struct cfs_pack_entry *item)
{
	struct cfs_tier_object object;
	struct cfs_ext e;
	unsigned count;
	int rc = cfs_ms_ext_collect(t, ino, 0, 1, &e, 1, &count);

	if (rc || !count || cfs_oid_is_pack(&e.oid) || e.len != e.obj_len ||
	    e.len < CFS_PACK_FILE_MIN || e.len > CFS_INLINE_MAX)
		return rc ? rc : ENOENT;
	item->from = e.oid;
	rc = cfs_ms_inode_get(t, ino, ret_in);
	if (rc || ret_in->map != ino || ret_in->size != e.len)
		return rc ? rc : ENOENT;
	rc = cfs_ms_object_get(t, &e.oid, &object);
	return !rc && cfs_is_evicted(object.residence) ? ENOENT : rc;
}

/* Most files of a tree have been packed, so their data is examined before their inodes. */
static int examine_file(struct cfs_tx *t, uint64_t ino, uint64_t dir,
			struct cfs_pack_candidate *ret, uint8_t ret_data[CFS_INLINE_MAX])
{
	struct cfs_pack_entry item = { .id = cfs_cpu_to_le64(ino) };
	struct cfs_inode in;
	struct cfs_key k;
	uint32_t layout;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_INLINE, ino);
	rc = cfs_ms_db_get(t, &k, &v);
	if (rc == ENOENT)
		rc = examine_object(t, ino, &in, &item);
	else if (!rc)
		rc = v.mv_size < CFS_PACK_FILE_MIN ? ENOENT :
						     examine_inline(t, ino, &in, &item, ret_data);
	if (!rc && in.home != dir) /* It has another name. */
		rc = cfs_ms_pack_applies(t, in.home);
	if (rc)
		return rc;
	item.len = cfs_cpu_to_le32((uint32_t)in.size);
	layout = (in.flags & CFS_IF_LAYOUT_MASK) >> CFS_IF_LAYOUT_SHIFT;
	*ret = (struct cfs_pack_candidate){
		.item = item,
		.from_len = (uint32_t)in.size,
		.volume = in.volume,
		.layout = layout < CFS_POOLS ? (enum cfs_pool_id)layout : CFS_POOL_REPLICATED,
		.ctime_ns = cfs_ts_ns(in.ctime),
	};
	return 0;
}

static void enter(struct cfs_pack_walk *walk, uint64_t dir)
{
	if (walk->depth < CFS_PACK_DEPTH_MAX)
		walk->path[walk->depth++] = (struct cfs_pack_position){ .dir = dir };
}

/* ENOENT if the entry is no candidate. */
static int examine_entry(struct cfs_tx *t, struct cfs_pack_walk *walk,
			 struct cfs_pack_candidate *ret, uint8_t ret_data[CFS_INLINE_MAX])
{
	struct cfs_pack_position *at = &walk->path[walk->depth - 1];
	struct cfs_dent_view entry;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_DENTRY, at->dir, at->cookie);
	cfs_key_add_u8(&k, 0);
	rc = cfs_ms_db_seek(t, &k, CFS_KEY_ID_LEN, &key, &v);
	walk->depth -= rc == ENOENT;
	if (!rc)
		rc = cfs_ms_dent_decode(&key, &v, &entry);
	if (rc)
		return rc;
	at->cookie = entry.d.cookie;
	if (S_ISREG(entry.d.mode))
		return examine_file(t, entry.d.ino, at->dir, ret, ret_data);
	/* The top of another tree has its own turn. */
	rc = S_ISDIR(entry.d.mode) ? cfs_ms_pack_is_top(t, entry.d.ino) : 0;
	if (rc == ENOENT)
		enter(walk, entry.d.ino);
	return rc < 0 ? rc : ENOENT;
}

int cfs_meta_pack_walk(struct cfs_meta *m, struct cfs_pack_walk *walk,
		       struct cfs_pack_candidate *ret, uint8_t ret_data[CFS_INLINE_MAX])
{
	struct cfs_tx *t;
	MDB_val v;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc && !walk->depth) {
		rc = cfs_ms_next_id(t, CFS_KEY_PACK_TREE, &walk->next_tree, &v);
		if (!rc)
			enter(walk, walk->next_tree++);
	}
	if (rc)
		return rc > 0 ? -rc : rc;
	rc = examine_entry(t, walk, ret, ret_data);
	return rc < 0 ? rc : !rc;
}

/* ---- members of packs ---- */

struct moves {
	struct cfs_meta *m;
	struct cfs_pack_candidate *list;
	unsigned count;
	uint32_t bytes;
};

static void add_move(struct moves *moves, uint64_t map, const struct cfs_extent *x,
		     const struct cfs_pack_member *member)
{
	const struct cfs_pack_entry item = { .id = cfs_cpu_to_le64(map),
					     .from = x->oid,
					     .from_off = cfs_cpu_to_le32(member->off),
					     .len = cfs_cpu_to_le32(member->len) };

	for (unsigned i = moves->count; i && moves->list[i - 1].item.id == item.id; i--)
		if (!memcmp(&moves->list[i - 1].item, &item, sizeof(item)))
			return;
	if (moves->count == CFS_PACK_MEMBERS_MAX)
		return;
	moves->list[moves->count++] = (struct cfs_pack_candidate){
		.item = item,
		.volume = member->volume,
		.layout = (enum cfs_pool_id)(cfs_le64_to_cpu(x->oid.seq) >>
					     (CFS_OID_PG_SHIFT + CFS_PG_POOL_SHIFT)),
		.from_len = cfs_le32_to_cpu(x->obj_len),
	};
	moves->bytes += member->len;
}

/* The live and saved extents of a map that may be in packs. It starts zeroed, apart from `map`. */
struct references {
	uint64_t map;
	unsigned examined, count, next;
	struct cfs_extent extents[EXTENT_BATCH_FULL];
	struct cfs_map_cursor after[EXTENT_BATCH_FULL];
};

static int next_reference(struct cfs_meta *m, struct references *r, const struct cfs_extent **ret)
{
	while (r->examined++ < MAP_RECORDS_MAX) {
		if (r->next == r->count) {
			const int count =
				r->count && r->count < EXTENT_BATCH ?
					0 :
					cfs_meta_map_extents(m, r->map, r->after[EXTENT_BATCH - 1],
							     r->extents, r->after, EXTENT_BATCH);

			if (count <= 0)
				return count ? count : ENOENT;
			r->count = (unsigned)count;
			r->next = 0;
		}
		*ret = &r->extents[r->next++];
		if (cfs_le64_to_cpu((*ret)->file_off) >= CFS_INLINE_MAX)
			break;
		if ((*ret)->obj_len && cfs_oid_is_pack(&(*ret)->oid))
			return 0;
	}
	return ENOENT;
}

/* A clone gets members of its own, so that a pack's record names all that keep it. */
static int list_borrowed(struct moves *moves, uint64_t map)
{
	struct references references = { .map = map };
	const struct cfs_extent *x;
	int rc;

	while (!(rc = next_reference(moves->m, &references, &x))) {
		struct cfs_pack_member member = { 0 };

		rc = cfs_meta_pack_member(moves->m, &x->oid, cfs_le32_to_cpu(x->obj_off), &member);
		if (rc && rc != -ENOENT)
			return rc;
		if (rc || member.map == map)
			continue;
		member.volume = cfs_meta_volume_of(moves->m, map);
		add_move(moves, map, x, &member);
	}
	return cfs_ms_optional(rc);
}

static int add_if_used(struct moves *moves, const struct cfs_pack_due *due,
		       const struct cfs_pack_member *member)
{
	struct references references = { .map = member->map };
	const struct cfs_extent *x;
	int rc;

	while (!(rc = next_reference(moves->m, &references, &x))) {
		if (x->oid.owner == due->owner &&
		    cfs_pack_name(&x->oid) == cfs_le64_to_cpu(due->name) &&
		    cfs_le32_to_cpu(x->obj_off) - member->off < member->len) {
			add_move(moves, member->map, x, member);
			break;
		}
	}
	return cfs_ms_optional(rc);
}

/* A pack is given up once at most half of it is in use. */
static int list_if_sparse(struct cfs_tx *t, struct moves *moves, const struct cfs_pack_due *due)
{
	struct cfs_pack_index pack;
	int rc = cfs_ms_pack_get(t, cfs_le64_to_cpu(due->owner), cfs_le64_to_cpu(due->name), &pack);

	for (uint32_t i = 0; !rc && i < pack.count; i++) {
		rc = add_if_used(moves, due, &pack.members[i]);
		if (2 * moves->bytes > pack.len) {
			moves->count = 0;
			break;
		}
	}
	return cfs_ms_optional(rc);
}

int cfs_meta_pack_moves(struct cfs_meta *m, struct cfs_pack_due *due,
			struct cfs_pack_candidate ret[CFS_PACK_MEMBERS_MAX])
{
	struct moves moves = { .m = m, .list = ret };
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, v;
	int rc = cfs_ms_state_rd(m, &t);

	cfs_key_u64x2(&k, CFS_KEY_PACK_DUE, cfs_le64_to_cpu(due->owner),
		      cfs_le64_to_cpu(due->name) + 1);
	if (!rc)
		rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
	if (rc)
		return rc > 0 ? -rc : rc;
	if (key.mv_size != k.len || v.mv_size != sizeof(due->index))
		return -EUCLEAN;
	due->owner = cfs_cpu_to_le64(cfs_key_get_u64(key.mv_data, 1));
	due->name = cfs_cpu_to_le64(cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN));
	memcpy(&due->index, v.mv_data, sizeof(due->index));
	rc = due->owner ? list_if_sparse(t, &moves, due) :
			  list_borrowed(&moves, cfs_le64_to_cpu(due->name));
	return rc ? rc : (int)moves.count;
}
