// SPDX-License-Identifier: MIT
/* cover_read.c - finds the work of covers; see cover.h. */
#include "server/meta/mirror/mirror_i.h"
#include "server/meta/cover/cover_i.h"

void cfs_ms_covered_key(struct cfs_key *k, struct cfs_cover_id id, uint64_t root)
{
	cfs_key_u64x2(k, CFS_KEY_COVERED, id.origin, id.epoch);
	cfs_key_add_u64(k, root);
}

int cfs_ms_covered_get(struct cfs_tx *t, struct cfs_cover_id id, uint64_t root,
		       struct cfs_covered *ret)
{
	struct cfs_key k;

	cfs_ms_covered_key(&k, id, root);
	return cfs_ms_words_at(t, &k, ret, sizeof(*ret), NULL);
}

static int decode(const MDB_val *v, struct cfs_cover_state *s)
{
	const int rc = cfs_ms_words_decode(v, &s->cover, sizeof(s->cover), NULL);
	const size_t len = v->mv_size - sizeof(s->cover);

	if (rc || len > sizeof(s->text) || s->cover.name_len > cfs_min(len, (size_t)CFS_NAME_MAX))
		return -EUCLEAN;
	s->text_len = (uint32_t)len;
	memcpy(s->text, (const char *)v->mv_data + sizeof(s->cover), len);
	return 0;
}

int cfs_ms_cover_get(struct cfs_tx *t, struct cfs_cover_id id, struct cfs_cover_state *ret)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	*ret = (struct cfs_cover_state){ .id = id };
	cfs_key_u64x2(&k, CFS_KEY_COVER, id.origin, id.epoch);
	rc = cfs_ms_db_get(t, &k, &v);
	return rc ? rc : decode(&v, ret);
}

bool cfs_meta_next_cover(struct cfs_meta *m, struct cfs_cover_state *s)
{
	struct cfs_tx *t;
	struct cfs_key k;
	MDB_val key, v;

	cfs_key_u64x2(&k, CFS_KEY_COVER, s->id.origin, s->id.epoch);
	if (cfs_ms_state_rd(m, &t) || cfs_ms_db_seek(t, &k, 1, &key, &v) || key.mv_size != k.len)
		return false;
	s->id = (struct cfs_cover_id){ cfs_key_get_u64(key.mv_data, 1),
				       cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN) };
	return !decode(&v, s);
}

/* ---- volumes ---- */

bool cfs_meta_cover_is_anchored(struct cfs_meta *m, const struct cfs_cover_state *s)
{
	struct cfs_tx *t;
	uint64_t root;

	return s->cover.dir && !cfs_ms_state_rd(m, &t) &&
	       !cfs_ms_anchored_root(t, s->cover.dir, &root);
}

/* The path identifies the directory on every shard, because a cover waits for anchors in transit. */
static int is_below_path(struct cfs_tx *t, const struct cfs_cover_state *s, uint64_t volume)
{
	const uint32_t len = s->text_len - (uint32_t)s->cover.name_len;
	struct cfs_dent_view anchor;
	uint64_t root;
	int rc = s->cover.by_path ? cfs_ms_anchored_root(t, volume, &root) : ENOENT;

	if (!rc)
		rc = cfs_ms_anchor_entry(t, root, &anchor);
	if (rc || !len)
		return rc;
	return anchor.name_len > len && anchor.name[len] == '/' &&
			       !memcmp(anchor.name, s->text + s->cover.name_len, len) ?
		       0 :
		       ENOENT;
}

/* The target of a move must stay as it is, and an orphaned replica must lose its snapshots. */
static bool lacks_snapshot(struct cfs_tx *t, const struct cfs_cover_state *s, uint64_t root)
{
	struct cfs_covered covered;
	struct cfs_mirror mirror;
	struct cfs_inode in;

	if (root == s->cover.dir || cfs_ms_covered_get(t, s->id, root, &covered) != ENOENT)
		return false;
	if ((!s->cover.dir || cfs_ms_is_below(t, root, s->cover.dir)) && is_below_path(t, s, root))
		return false;
	if (!cfs_ms_mirror_get(t, root, &mirror) && mirror.role == CFS_MIRROR_REPLICA &&
	    (cfs_ms_unless_moving(t, root, EBUSY) || cfs_ms_is_orphaned(t, root)))
		return false;
	return !cfs_ms_live_dir(t, root, &in);
}

static int next_covered(struct cfs_tx *t, struct cfs_cover_id id, uint64_t *root)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_ms_covered_key(&k, id, *root);
	rc = cfs_ms_db_seek(t, &k, k.len - (unsigned)sizeof(*root), &key, &v);
	if (rc || key.mv_size != k.len)
		return rc ? rc : -EUCLEAN;
	*root = cfs_key_get_u64(key.mv_data, k.len - (unsigned)sizeof(*root));
	return 0;
}

int cfs_meta_cover_next_volume(struct cfs_meta *m, const struct cfs_cover_state *s, uint64_t *root)
{
	struct cfs_tx *t;
	MDB_val v;

	*root = cfs_max(*root, (uint64_t)CFS_INO_ROOT);
	if (cfs_ms_state_rd(m, &t))
		return -ENOENT;
	if (s->cover.dropping)
		return next_covered(t, s->id, root) ? -ENOENT : 1;
	if (cfs_ms_next_id(t, CFS_KEY_VOLUME, root, &v) || *root >= s->cover.frontier)
		return -ENOENT;
	return lacks_snapshot(t, s, *root);
}

/* ---- progress ---- */

enum cfs_cover_progress cfs_meta_cover_progress(struct cfs_meta *m, struct cfs_cover_id id,
						bool dropping, uint64_t *ret_result)
{
	struct cfs_covered highest, own;
	struct cfs_cover_state s;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_cover_get(t, id, &s);
	if (!rc && dropping && !s.cover.dropping)
		return CFS_COVER_UNKNOWN;
	if (rc != ENOENT ||
	    cfs_ms_covered_get(t, (struct cfs_cover_id){ id.origin, 0 }, 0, &highest) < 0)
		return CFS_COVER_RUNNING;
	rc = cfs_ms_covered_get(t, id, 0, &own);
	*ret_result = own.result;
	return highest.epoch < id.epoch || (dropping && rc != ENOENT) ? CFS_COVER_UNKNOWN :
									CFS_COVER_FINISHED;
}

bool cfs_ms_is_covering(struct cfs_tx *t, uint64_t epoch, uint64_t *ret_since_ns)
{
	struct cfs_cover_state s;

	if (!epoch || cfs_ms_cover_get(t, (struct cfs_cover_id){ .epoch = epoch }, &s))
		return false;
	*ret_since_ns = s.cover.since_ns;
	return !s.cover.dropping;
}

bool cfs_meta_is_covering(struct cfs_meta *m, uint64_t ino, uint64_t *ret_since_ns)
{
	const uint64_t epoch = cfs_ino_is_view(ino) ? cfs_meta_epoch_of(m, ino) : 0;
	struct cfs_tx *t;

	return epoch && !cfs_ms_state_rd(m, &t) && cfs_ms_is_covering(t, epoch, ret_since_ns);
}

bool cfs_meta_next_missed(struct cfs_meta *m, uint64_t *root, uint32_t *ret_status)
{
	struct cfs_volume volume;
	struct cfs_missed missed;
	struct cfs_tx *t;
	MDB_val v;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_next_id(t, CFS_KEY_MISSED, root, &v) ||
	    cfs_ms_words_decode(&v, &missed, sizeof(missed), NULL))
		return false;
	*ret_status = cfs_ms_volume_get(t, *root, &volume) ? 0 : (uint32_t)missed.status;
	return true;
}
