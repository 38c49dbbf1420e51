// SPDX-License-Identifier: MIT
/* records.c - accesses the records of records.h. */
#include "base/hash.h"
#include "server/meta/junction/junction_i.h"
#include "server/meta/junction/transit.h"
#include "server/meta/shards.h"
#include "server/meta/volume/kept.h"

static int next_record(struct cfs_tx *t, enum cfs_key_type type, uint64_t shard, uint64_t *id,
		       void *words, size_t size)
{
	MDB_val v;
	const int rc = cfs_ms_next_pair(t, type, shard, id, &v);

	return rc ? rc : cfs_ms_words_decode(&v, words, size, NULL);
}

int cfs_ms_peer_get(struct cfs_tx *t, uint64_t shard, struct cfs_peer_shard *ret)
{
	return cfs_ms_optional(cfs_ms_words_get(t, CFS_KEY_PEER, shard, ret, sizeof(*ret), NULL));
}

int cfs_ms_peer_put(struct cfs_tx *t, uint64_t shard, const struct cfs_peer_shard *peer)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_PEER, shard);
	return cfs_ms_words_put(t, &k, peer, sizeof(*peer), NULL);
}

int cfs_ms_shards_load(struct cfs_tx *t)
{
	struct cfs_shards_state *s = &t->m->st.shards;
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_SHARD);
	return cfs_ms_optional(cfs_ms_words_at(t, &k, s, sizeof(*s), NULL));
}

int cfs_ms_shards_store(struct cfs_tx *t)
{
	const struct cfs_shards_state *s = &t->m->st.shards;
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_SHARD);
	return cfs_ms_words_put(t, &k, s, sizeof(*s), NULL);
}

const struct cfs_shards_state *cfs_meta_shards(const struct cfs_meta *m)
{
	return &m->st.shards;
}

/* ---- numbers ---- */

/* Intent numbers follow the clock in microseconds, so a restored state does not repeat them. */
uint64_t cfs_meta_intent_horizon(const struct cfs_meta *m)
{
	return cfs_max(m->st.shards.last_intent, cfs_ts_ns(m->st.time) / 1000);
}

bool cfs_meta_ino_is_spent(const struct cfs_meta *m, uint64_t ino)
{
	return (ino & CFS_INO_COUNTER_MASK) < m->st.next_ino;
}

uint64_t cfs_meta_peer_ceiling(struct cfs_meta *m, uint32_t shard)
{
	struct cfs_peer_shard peer;
	struct cfs_tx *t;

	return cfs_ms_state_rd(m, &t) || cfs_ms_peer_get(t, shard, &peer) ? 0 : peer.ceiling;
}

int cfs_meta_next_intent(struct cfs_meta *m, uint32_t shard, uint64_t *id,
			 struct cfs_junction_intent *ret)
{
	struct cfs_tx *t;
	const int rc = cfs_ms_state_rd(m, &t);

	return rc ? rc : next_record(t, CFS_KEY_INTENT, shard, id, ret, sizeof(*ret));
}

/* The leader replaces an inode that a confined client must not see by UINT64_MAX. */
bool cfs_ms_is_foreign(const struct cfs_tx *t, uint64_t ino)
{
	const struct cfs_meta *m = t->m;

	return cfs_shard_of(ino) != m->shard && ino && ino != UINT64_MAX &&
	       (m->shard || m->st.shards.junctions);
}

/* ---- anchors ---- */

int cfs_ms_anchor_get(struct cfs_tx *t, const struct cfs_inode *root, struct cfs_anchor *ret)
{
	return cfs_ms_get_pair(t, CFS_KEY_ANCHOR, cfs_shard_of(root->parent), root->ino, ret,
			       sizeof(*ret));
}

int cfs_ms_anchored_root(struct cfs_tx *t, uint64_t dir, uint64_t *ret_root)
{
	struct cfs_dirsum sum = { .up = dir };
	int rc = t->m->st.shards.anchors ? 0 : ENOENT;

	for (uint32_t left = CFS_DEPTH_MAX; !rc && sum.up != CFS_DIR_ANCHORS; left--) {
		dir = sum.up;
		rc = left ? cfs_ms_dirsum_get(t, dir, &sum, NULL) : -EUCLEAN;
	}
	if (!rc)
		*ret_root = dir;
	return rc;
}

int cfs_ms_anchor_note_limit(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_anchor anchor;
	struct cfs_inode root;
	int rc = cfs_ms_anchored_root(t, dir, &root.ino);

	if (!rc)
		rc = cfs_ms_inode_get(t, root.ino, &root);
	if (!rc)
		rc = cfs_ms_anchor_get(t, &root, &anchor);
	if (rc)
		return cfs_ms_optional(rc);
	anchor.first_limited = anchor.first_limited ? cfs_min(anchor.first_limited, dir) : dir;
	anchor.last_limited = cfs_max(anchor.last_limited, dir);
	return cfs_ms_put_pair(t, CFS_KEY_ANCHOR, cfs_shard_of(root.parent), root.ino, &anchor,
			       sizeof(anchor), NULL);
}

/* ---- junctions ---- */

static int count_junction(struct cfs_tx *t, uint64_t root, int sign)
{
	struct cfs_peer_shard peer;
	int rc = cfs_ms_peer_get(t, cfs_shard_of(root), &peer);

	peer.junctions += (uint64_t)sign;
	t->m->st.shards.junctions += (uint64_t)sign;
	if (!rc)
		rc = cfs_ms_peer_put(t, cfs_shard_of(root), &peer);
	return rc ? rc : cfs_ms_shards_store(t);
}

int cfs_ms_junction_add(struct cfs_tx *t, uint64_t root, uint64_t life, uint64_t ino)
{
	const struct cfs_junction junction = { .life = life, .ino = ino };
	const int rc = cfs_ms_put_pair(t, CFS_KEY_JUNCTION, cfs_shard_of(root), root, &junction,
				       sizeof(junction), NULL);

	return rc ? rc : count_junction(t, root, 1);
}

int cfs_ms_junction_drop(struct cfs_tx *t, struct cfs_inode *in)
{
	const uint64_t root = in->size;
	int rc;

	if (root != t->remote_root && !(in->flags & CFS_IF_DANGLING))
		return EREMOTE;
	t->m->st.shards.dangling -= !!(in->flags & CFS_IF_DANGLING);
	in->flags &= ~(CFS_IF_JUNCTION | CFS_IF_DANGLING);
	in->size = 0;
	rc = cfs_ms_del_pair(t, CFS_KEY_JUNCTION, cfs_shard_of(root), root);
	return rc ? rc : count_junction(t, root, -1);
}

/* ---- inodes ---- */

int cfs_ms_without_junctions(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_totals total;
	int rc;

	if (!t->m->st.shards.junctions || !S_ISDIR(in->mode))
		return 0;
	rc = cfs_ms_tree_totals(t, in, &total);
	return !rc && total.v[CFS_TOTAL_VOLUMES] >= CFS_TOTAL_JUNCTION_UNIT ? EBUSY : rc;
}

bool cfs_meta_may_delegate(struct cfs_meta *m, uint64_t dir)
{
	struct cfs_dir_settings settings;
	struct cfs_inode in;
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && !cfs_ms_inode_get(t, dir, &in) &&
	       !(in.flags & (CFS_IF_AUTO_VOLUMES | CFS_IF_SEALED)) &&
	       !cfs_ms_settings_get(t, dir, &settings) && !cfs_has_default_quota(&settings) &&
	       !cfs_ms_without_junctions(t, &in) && !cfs_ms_writable(t, in.volume);
}

uint64_t cfs_meta_sealed_ns(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_anchor anchor;
	struct cfs_inode in;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, ino, &in) ||
	    !(in.flags & CFS_IF_SEALED) || cfs_ms_anchor_get(t, &in, &anchor))
		return 0;
	return anchor.sealed_ns;
}

/* ---- places ---- */

uint64_t cfs_junction_place_digest(const struct cfs_junction_place *place)
{
	return cfs_hash64(place->path, place->path_len, place->dir);
}

int cfs_ms_place_of(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
		    struct cfs_junction_place *ret)
{
	struct cfs_dir_path path;
	const int rc = cfs_ms_dir_path(t, CFS_DIR_ABSOLUTE, dir, NULL, &path);
	uint32_t at = (uint32_t)sizeof(path.bytes) - path.start;
	const bool slash = at && len;

	ret->dir = dir;
	ret->path_len = 0;
	if (rc || path.truncated || at + slash + len >= CFS_JUNCTION_PATH_MAX)
		return rc ? rc : ENAMETOOLONG;
	memcpy(ret->path, path.bytes + path.start, at);
	if (slash)
		ret->path[at++] = '/';
	memcpy(ret->path + at, name, len);
	ret->path_len = at + len;
	return 0;
}

int cfs_ms_transit_get(struct cfs_tx *t, uint64_t dir, struct cfs_transit *ret)
{
	return cfs_ms_optional(cfs_ms_words_get(t, CFS_KEY_TRANSIT, dir, ret, sizeof(*ret), NULL));
}

int cfs_ms_in_transit(struct cfs_tx *t, uint64_t dir, bool *ret)
{
	struct cfs_transit transit = { .phase = CFS_TRANSIT_NONE };
	struct cfs_dirsum sum = { .up = dir };
	uint64_t any = 0;
	MDB_val value;
	int rc = cfs_ms_next_id(t, CFS_KEY_TRANSIT, &any, &value);

	for (uint32_t left = CFS_DEPTH_MAX; !rc && sum.up && !cfs_transit_is_open(&transit); left--)
		rc = left ? cfs_ms_transit_get(t, sum.up, &transit) ?:
			    cfs_ms_dirsum_get(t, sum.up, &sum, NULL) :
			    -EUCLEAN;
	*ret = cfs_transit_is_open(&transit);
	return cfs_ms_optional(rc);
}

/* Two concurrent renames can make a path too long. No confinement includes its substitute. */
static int locate(struct cfs_tx *t, uint64_t ino, uint64_t dir, struct cfs_junction_end *end)
{
	struct cfs_transit transit = {};
	const int rc =
		cfs_ms_transit_get(t, ino, &transit) ?: cfs_ms_place_of(t, ino, "", 0, &end->place);

	end->rename = cfs_transit_is_open(&transit) ? transit.id : 0;
	end->place.dir = dir;
	if (rc == ENAMETOOLONG)
		end->place.path[end->place.path_len++] = '.';
	else if (rc)
		return cfs_ms_required(rc);
	return cfs_ms_in_transit(t, ino, &end->in_transit);
}

static int next_junction(struct cfs_tx *t, uint32_t shard, struct cfs_junction_end *end)
{
	struct cfs_junction junction;
	struct cfs_inode in;
	int rc = next_record(t, CFS_KEY_JUNCTION, shard, &end->root, &junction, sizeof(junction));

	if (!rc)
		rc = cfs_ms_required(cfs_ms_inode_get(t, junction.ino, &in));
	if (rc)
		return rc;
	end->life = junction.life;
	end->dangling = in.flags & CFS_IF_DANGLING;
	end->moving = cfs_ms_unless_moving(t, in.volume, EBUSY);
	return locate(t, in.ino, in.parent, end);
}

static int next_anchor(struct cfs_tx *t, uint32_t shard, struct cfs_junction_end *end)
{
	struct cfs_anchor anchor;
	const int rc = next_record(t, CFS_KEY_ANCHOR, shard, &end->root, &anchor, sizeof(anchor));

	if (rc)
		return rc;
	end->life = anchor.life;
	end->intent = anchor.intent;
	end->seal = anchor.seal;
	end->moved = anchor.moved;
	return locate(t, end->root, anchor.dir, end);
}

int cfs_meta_next_end(struct cfs_meta *m, enum cfs_junction_side side, uint32_t shard,
		      uint64_t from, struct cfs_junction_end *ret)
{
	struct cfs_tx *t;
	const int rc = cfs_ms_state_rd(m, &t);

	if (rc)
		return rc;
	*ret = (struct cfs_junction_end){ .root = from };
	return side == CFS_SIDE_JUNCTION ? next_junction(t, shard, ret) :
					   next_anchor(t, shard, ret);
}

int cfs_meta_end(struct cfs_meta *m, enum cfs_junction_side side, uint64_t shard, uint64_t root,
		 struct cfs_junction_end *ret)
{
	const int rc = cfs_meta_next_end(m, side, (uint32_t)shard, root, ret);

	return !rc && ret->root != root ? ENOENT : rc;
}

_Static_assert(!offsetof(struct cfs_junction, life) && !offsetof(struct cfs_anchor, life),
	       "the first word");

int cfs_meta_newest_life(struct cfs_meta *m, enum cfs_junction_side side, uint32_t shard,
			 uint64_t *ret_life)
{
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, v;
	int rc = cfs_ms_state_rd(m, &t);

	cfs_key_u64x2(&k, side == CFS_SIDE_JUNCTION ? CFS_KEY_JUNCTION : CFS_KEY_ANCHOR, shard,
		      UINT64_MAX);
	if (!rc)
		rc = cfs_ms_db_seek_le(t, &k, CFS_KEY_ID_LEN, &key, &v);
	return rc ? rc : cfs_ms_words_decode(&v, ret_life, sizeof(*ret_life), NULL);
}

int cfs_meta_junctions(struct cfs_meta *m, uint32_t shard, unsigned max,
		       void (*fn)(void *arg, const char *path), void *arg)
{
	struct cfs_peer_shard peer = { 0 };
	struct cfs_junction junction;
	char path[CFS_ROW_PATH_MAX];
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_peer_get(t, shard, &peer);
	for (uint64_t root = 0; !rc && max; root++, max--) {
		rc = next_record(t, CFS_KEY_JUNCTION, shard, &root, &junction, sizeof(junction));
		if (!rc)
			rc = cfs_meta_dir_path(m, junction.ino, path, sizeof(path));
		if (!rc)
			fn(arg, path);
	}
	return rc < 0 ? rc : (int)peer.junctions;
}
