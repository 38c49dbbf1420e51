// SPDX-License-Identifier: MIT
/* records.c - reads and writes the keys of mirror.h. */
#include "mirror_config/summary.h"
#include "server/meta/mirror/mirror_i.h"

_Static_assert(sizeof(struct cfs_mirror) == 264, "cfs_mirror is stored");

#define SIDE_BIT (1ull << CFS_MIRROR_SIDE_SHIFT)

int cfs_ms_mirrors_load(struct cfs_tx *t)
{
	struct cfs_mirrors_state *s = &t->m->st.mirrors;
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_MIRRORS);
	return cfs_ms_optional(cfs_ms_words_at(t, &k, s, sizeof(*s), NULL));
}

int cfs_ms_mirrors_store(struct cfs_tx *t)
{
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_MIRRORS);
	return cfs_ms_words_put(t, &k, &t->m->st.mirrors, sizeof(t->m->st.mirrors), NULL);
}

/* ---- ends ---- */

/* Members have keys of their own, so that the lists of ends need not pass over them. */
static enum cfs_key_type key_type(const struct cfs_mirror *m)
{
	return m->orders & CFS_ORDER_MEMBER ? CFS_KEY_MIRROR_MEMBER : CFS_KEY_MIRROR;
}

static int record_get(struct cfs_tx *t, uint64_t root, struct cfs_mirror *ret,
		      struct cfs_tail *ret_error)
{
	const int rc = cfs_ms_words_get(t, CFS_KEY_MIRROR, root, ret, sizeof(*ret), ret_error);

	return rc == ENOENT ? cfs_ms_words_get(t, CFS_KEY_MIRROR_MEMBER, root, ret, sizeof(*ret),
					       ret_error) :
			      rc;
}

int cfs_ms_mirror_get(struct cfs_tx *t, uint64_t root, struct cfs_mirror *ret)
{
	return record_get(t, root, ret, NULL);
}

int cfs_ms_tree_get(struct cfs_tx *t, uint64_t root, struct cfs_mirror_tree *ret)
{
	return cfs_ms_words_get(t, CFS_KEY_MIRROR_TREE, root, ret, sizeof(*ret), NULL);
}

static bool is_in_tree(const struct cfs_mirror *m)
{
	return m->orders & (CFS_ORDER_TOP | CFS_ORDER_MEMBER);
}

static int tree_put(struct cfs_tx *t, const struct cfs_mirror *old, const struct cfs_meta_end *end)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_MIRROR_TREE, end->root);
	if (end->tree.top)
		return cfs_ms_words_put(t, &k, &end->tree, sizeof(end->tree), NULL);
	return is_in_tree(old) ? cfs_ms_db_del(t, &k) : 0;
}

/* For an end from before level 3, only the wall clock knows the age of its data. */
static int extra_get(struct cfs_tx *t, struct cfs_meta_end *end)
{
	const uint64_t elapsed_ns = cfs_ms_elapsed_ns(t), wall_ns = cfs_ts_ns(t->now);
	const uint64_t since_ns = cfs_mirror_lag_origin_ns(&end->m);
	struct cfs_mirror_extra *x = &end->extra;
	const int rc = cfs_ms_words_get(t, CFS_KEY_MIRROR_EXTRA, end->root, x, sizeof(*x), NULL);

	if (rc != ENOENT)
		return rc;
	x->base_ns = elapsed_ns - (wall_ns - cfs_min(since_ns, wall_ns));
	x->next_ns =
		elapsed_ns - (wall_ns - cfs_min(cfs_max(end->m.next.serial, since_ns), wall_ns));
	x->contact_ns = x->progress_ns = x->frozen_ns = elapsed_ns;
	return 0;
}

static int extra_put(struct cfs_tx *t, const struct cfs_meta_end *end)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	if (t->version < CFS_LOG_VERSION_LEVEL_3)
		return 0;
	cfs_key_u64(&k, CFS_KEY_MIRROR_EXTRA, end->root);
	if (end->m.role)
		return cfs_ms_words_put(t, &k, &end->extra, sizeof(end->extra), NULL);
	rc = cfs_ms_db_get(t, &k, &v);
	return rc ? cfs_ms_optional(rc) : cfs_ms_db_del(t, &k);
}

int cfs_ms_previous_get(struct cfs_tx *t, uint64_t root, struct cfs_mirror_previous *ret)
{
	const int rc = cfs_ms_words_get(t, CFS_KEY_MIRROR_PREVIOUS, root, ret, sizeof(*ret), NULL);

	if (ret->n_older > cfs_min(ret->n, (uint64_t)CFS_PREVIOUS_POINTS_MAX) ||
	    ret->n - ret->n_older > CFS_PREVIOUS_POINTS_MAX)
		return -EUCLEAN;
	return cfs_ms_optional(rc);
}

bool cfs_ms_is_orphaned(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_mirror_previous previous;
	struct cfs_dirsum sum;

	return t->m->st.mirrors.read_only && !cfs_ms_dirsum_get(t, dir, &sum, nullptr) &&
	       !cfs_ms_previous_get(t, sum.volume, &previous) && previous.orphaned;
}

static int previous_put(struct cfs_tx *t, const struct cfs_meta_end *end)
{
	const struct cfs_mirror_previous *previous = &end->previous;
	struct cfs_key k;

	if (t->m->st.level < CFS_LEVEL_6)
		return 0;
	cfs_key_u64(&k, CFS_KEY_MIRROR_PREVIOUS, end->root);
	return previous->n || previous->has_deleted || previous->orphaned ?
		       cfs_ms_words_put(t, &k, previous, sizeof(*previous), NULL) :
		       cfs_ms_clear_key(t, &k);
}

int cfs_ms_end_get(struct cfs_tx *t, uint64_t root, struct cfs_meta_end *ret)
{
	int rc = record_get(t, root, &ret->m, &ret->error);

	ret->root = root;
	ret->tree = (struct cfs_mirror_tree){ .top = 0 };
	ret->previous = (struct cfs_mirror_previous){};
	if (!rc && is_in_tree(&ret->m))
		rc = cfs_ms_required(cfs_ms_tree_get(t, root, &ret->tree)) ?:
			     cfs_ms_previous_get(t, root, &ret->previous);
	if (!rc)
		rc = extra_get(t, ret);
	return rc == ENOENT ? ENOKEY : ret->error.len > CFS_MIRROR_ERROR_MAX ? -EUCLEAN : rc;
}

void cfs_mirrors_count(struct cfs_mirrors_state *s, const struct cfs_mirror *m, int sign)
{
	const uint64_t one = m->role ? (uint64_t)sign : 0;

	s->ends += one;
	s->read_only += cfs_mirror_is_writable(m) ? 0 : one;
	s->working += m->work == CFS_MIRROR_IDLE && !m->shown ? 0 : one;
}

/* Rounds carry no accesses, so a replica's access times may be as old as its mirror or move. */
static bool exposes_old_atimes(const struct cfs_mirror *old, const struct cfs_meta_end *end)
{
	return old->role == CFS_MIRROR_REPLICA && end->m.role != CFS_MIRROR_REPLICA;
}

/*
 * Starts the access record of a volume again, because its earlier accesses were on another shard or
 * site. The shard's own date moves too, for the scripts that know no other.
 */
static int restart_atimes(struct cfs_tx *t, uint64_t root)
{
	struct cfs_volume volume;
	int rc;

	if (t->version >= CFS_LOG_VERSION_LEVEL_4)
		t->m->st.clocks.atimes_since_s = (uint64_t)t->now.sec;
	if (t->m->st.level < CFS_LEVEL_5)
		return 0;
	rc = cfs_ms_volume_get(t, root, &volume);
	volume.arrived_s = (uint64_t)t->now.sec;
	return rc ? cfs_ms_optional(rc) : cfs_ms_volume_put(t, root, &volume);
}

int cfs_ms_end_put(struct cfs_tx *t, const struct cfs_meta_end *end)
{
	struct cfs_mirror old;
	struct cfs_key k;
	int rc = cfs_ms_optional(cfs_ms_mirror_get(t, end->root, &old));

	if (!rc && exposes_old_atimes(&old, end))
		rc = restart_atimes(t, end->root);
	if (rc)
		return rc;
	cfs_mirrors_count(&t->m->st.mirrors, &old, -1);
	cfs_mirrors_count(&t->m->st.mirrors, &end->m, 1);
	if (old.role && (!end->m.role || key_type(&old) != key_type(&end->m)))
		rc = cfs_ms_del_id(t, key_type(&old), end->root);
	cfs_key_u64(&k, key_type(&end->m), end->root);
	if (!rc && end->m.role)
		rc = cfs_ms_words_put(t, &k, &end->m, sizeof(end->m), &end->error);
	if (!rc)
		rc = tree_put(t, &old, end);
	if (!rc)
		rc = extra_put(t, end) ?: previous_put(t, end);
	return rc ? rc : cfs_ms_mirrors_store(t);
}

int cfs_ms_unmirrored(struct cfs_tx *t, uint64_t volume, int status)
{
	struct cfs_mirror m;
	const int rc = t->m->st.mirrors.ends ? cfs_ms_mirror_get(t, volume, &m) : ENOENT;

	return rc ? cfs_ms_optional(rc) : status;
}

int cfs_ms_unless_moving(struct cfs_tx *t, uint64_t volume, int status)
{
	struct cfs_mirror_extra x;
	const int rc = t->m->st.mirrors.ends ? cfs_ms_words_get(t, CFS_KEY_MIRROR_EXTRA, volume, &x,
								sizeof(x), NULL) :
					       ENOENT;

	return !rc && x.move ? status : cfs_ms_optional(rc);
}

/* ---- the volumes in a top or a nesting member ---- */

/* ENOENT if the volume is no end. */
static int end_of(struct cfs_tx *t, uint64_t volume, struct cfs_mirror *ret)
{
	return t->m->st.mirrors.ends ? cfs_ms_mirror_get(t, volume, ret) : ENOENT;
}

static bool holds_members(const struct cfs_mirror *m, const struct cfs_inode *dir)
{
	return cfs_mirror_nests(m->orders) && dir->ino == dir->volume;
}

int cfs_ms_may_nest(struct cfs_tx *t, const struct cfs_inode *dir)
{
	struct cfs_mirror m;
	const int rc = end_of(t, dir->volume, &m);

	return !rc && !holds_members(&m, dir) ? EMEDIUMTYPE : cfs_ms_optional(rc);
}

int cfs_ms_may_arrange(struct cfs_tx *t, const struct cfs_inode *dir, bool as_agent)
{
	struct cfs_mirror m;
	const int rc = end_of(t, dir->volume, &m);

	if (rc || !holds_members(&m, dir) || m.role != CFS_MIRROR_REPLICA ||
	    (as_agent && m.agent != t->session))
		return rc < 0 ? rc : EROFS;
	return m.shown ? EBUSY : 0;
}

bool cfs_ms_is_agent(struct cfs_tx *t, uint64_t volume)
{
	struct cfs_mirror m;

	return t->m->st.level >= CFS_LEVEL_6 && t->session && !end_of(t, volume, &m) &&
	       m.agent == t->session;
}

int cfs_ms_may_detach(struct cfs_tx *t, uint64_t ino)
{
	struct cfs_mirror m;
	const int rc = end_of(t, ino, &m);

	if (rc)
		return cfs_ms_optional(rc);
	return m.orders & CFS_ORDER_MEMBER ? EREMOTE : EMEDIUMTYPE;
}

/* ---- ids ---- */

static int origin_get(struct cfs_tx *t, uint64_t ino, struct cfs_origin *ret)
{
	return t->m->st.mirrors.has_origins ?
		       cfs_ms_words_get(t, CFS_KEY_ORIGIN, ino, ret, sizeof(*ret), NULL) :
		       ENOENT;
}

int cfs_ms_id_of(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino, uint64_t *ret_id)
{
	struct cfs_origin origin;
	const int rc = origin_get(t, ino, &origin);

	if (ino == end->root)
		*ret_id = CFS_MIRROR_ROOT_ID;
	else if (!rc && origin.end == end->m.self)
		*ret_id = origin.id;
	else
		*ret_id = ino | end->m.side << CFS_MIRROR_SIDE_SHIFT;
	return cfs_ms_optional(rc);
}

/* An inode that a revert has brought back has a record, although its id is of this side. */
int cfs_ms_id_resolve(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t id,
		      struct cfs_inode *ret)
{
	struct cfs_key k;
	uint64_t ino;
	int rc;

	if (id == CFS_MIRROR_ROOT_ID)
		return cfs_ms_required(cfs_ms_inode_get(t, end->root, ret));
	cfs_key_u64x2(&k, CFS_KEY_RECEIVED, end->m.self, id);
	rc = cfs_ms_words_at(t, &k, &ino, sizeof(ino), NULL);
	if (rc == ENOENT && id >> CFS_MIRROR_SIDE_SHIFT == end->m.side)
		ino = id & ~SIDE_BIT;
	else if (rc)
		return rc;
	rc = cfs_ms_inode_get(t, ino, ret);
	if (!rc && (ret->volume != end->root || !ret->nlink ||
		    ret->flags & (CFS_IF_CONTAINER | CFS_IF_VOLUME)))
		return ENOENT;
	return rc;
}

int cfs_ms_origin_put(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino, uint64_t id)
{
	const struct cfs_origin origin = { end->m.self, id };
	struct cfs_key k;
	int rc;

	t->m->st.mirrors.has_origins = true;
	cfs_key_u64(&k, CFS_KEY_ORIGIN, ino);
	rc = cfs_ms_words_put(t, &k, &origin, sizeof(origin), NULL);
	return rc ? rc :
		    cfs_ms_put_pair(t, CFS_KEY_RECEIVED, origin.end, id, &ino, sizeof(ino), NULL);
}

/* An inode can change its volume, in the trash or by a conversion, so a key leads back to the list. */
int cfs_ms_inexact_drop(struct cfs_tx *t, uint64_t ino)
{
	uint64_t root;
	int rc = t->m->st.mirrors.has_origins && t->version >= CFS_LOG_VERSION_LEVEL_5 ?
			 cfs_ms_get_pair(t, CFS_KEY_INEXACT, 0, ino, &root, sizeof(root)) :
			 ENOENT;

	if (rc)
		return cfs_ms_optional(rc);
	rc = cfs_ms_del_pair(t, CFS_KEY_INEXACT, 0, ino);
	return rc ? rc : cfs_ms_del_pair(t, CFS_KEY_INEXACT, root, ino);
}

int cfs_ms_origin_drop(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_origin origin;
	struct cfs_key k;
	uint64_t ino;
	int rc = cfs_ms_inexact_drop(t, in->ino);

	if (!rc)
		rc = origin_get(t, in->ino, &origin);
	if (rc)
		return cfs_ms_optional(rc);
	cfs_key_u64x2(&k, CFS_KEY_RECEIVED, origin.end, origin.id);
	rc = cfs_ms_optional(cfs_ms_words_at(t, &k, &ino, sizeof(ino), NULL));
	if (!rc && ino == in->ino)
		rc = cfs_ms_db_del(t, &k);
	cfs_key_u64(&k, CFS_KEY_ORIGIN, in->ino);
	return rc ? rc : cfs_ms_vol_del(t, in->volume, &k);
}

/* ---- discarded directories: clients show removed ones as empty, which `rsync --delete` would copy ---- */

int cfs_ms_discarded_put(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_DISCARDED, dir);
	return cfs_ms_db_put(t, &k, "", 0);
}

int cfs_ms_unless_discarded(struct cfs_tx *t, uint64_t dir, int status)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_DISCARDED, dir);
	rc = cfs_ms_db_get(t, &k, &v);
	return rc == ENOENT ? status : rc ? rc : ESTALE;
}
