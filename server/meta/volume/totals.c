// SPDX-License-Identifier: MIT
/*
 * totals.c - recursive totals of directories, and usage by owner.
 *
 * Each inode is charged to one directory, its home, and so to all above that. Every write of an inode
 * passes through here, and charges the difference. An inode without a name keeps its home, so an open
 * file still counts against its quota. An inode with volume 0 has not been counted yet.
 */
#include "base/limit.h"
#include "base/hash.h"
#include "server/meta/volume/slices_i.h"

CFS_LIMIT(PENDING_MAX, CFS_PENDING_MAX, 1);
#define XATTR_KEY_BYTES 32u
#define LINK_BYTES 320u /* an entry with the longest name, and its LINK record */

void cfs_totals_add(struct cfs_totals *to, const struct cfs_totals *more, int sign)
{
	for (unsigned i = 0; i < CFS_TOTALS; i++)
		to->v[i] += (uint64_t)sign * more->v[i];
}

static bool is_zero(const struct cfs_totals *total)
{
	static const struct cfs_totals nothing;

	return !memcmp(total, &nothing, sizeof(nothing));
}

/* A tree's sum is that of one user's hash only if that user has full access to all its directories. */
uint64_t cfs_ms_owner_hash(const struct cfs_tx *t, uint32_t uid, uint32_t mode)
{
	return cfs_hash_u64(t->m->name_seed + ((uint64_t)(mode & S_IRWXU) << 32 | uid));
}

void cfs_ms_xattr_resized(const struct cfs_tx *t, struct cfs_inode *in, size_t from, size_t to)
{
	const size_t rest = in->n_xattrs && in->xattr_bytes > from ? in->xattr_bytes - from : 0;

	if (cfs_ms_level_3(t))
		in->xattr_bytes = (uint32_t)(rest + to);
}

/* Rounded down, so that an ACL or a few links cost nothing. */
uint32_t cfs_ms_meta_blocks(const struct cfs_tx *t, const struct cfs_inode *in)
{
	const uint64_t links = S_ISDIR(in->mode) || !in->nlink ? 0 : in->nlink - 1;
	const uint64_t xattrs = (uint64_t)in->n_xattrs * XATTR_KEY_BYTES + in->xattr_list_len +
				(in->n_xattrs ? in->xattr_bytes : 0);

	return cfs_ms_level_3(t) ? (uint32_t)((links * LINK_BYTES + xattrs) / CFS_ALLOC_BLOCK) : 0;
}

struct cfs_totals cfs_ms_charge_of(const struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_totals charge = { { 0 } };

	charge.v[CFS_TOTAL_JOBS] = !!(in->flags & CFS_IF_CONTAINER);
	if (!in->volume || in->flags & (CFS_IF_HIDDEN | CFS_IF_CONTAINER))
		return charge;
	charge.v[CFS_TOTAL_BYTES] = cfs_ms_charged_bytes(in);
	charge.v[S_ISDIR(in->mode) ? CFS_TOTAL_DIRS : CFS_TOTAL_FILES] = 1;
	charge.v[CFS_TOTAL_VOLUMES] = in->flags & CFS_IF_JUNCTION ? CFS_TOTAL_JUNCTION_UNIT :
								    !!(in->flags & CFS_IF_VOLUME);
	charge.v[CFS_TOTAL_SNAPSHOT_DIRS] = !!(in->flags & CFS_IF_SNAPSHOTS);
	charge.v[CFS_TOTAL_IMMUTABLE] = !!(in->flags & (CFS_IF_IMMUTABLE | CFS_IF_EXPORTED));
	if (S_ISDIR(in->mode))
		charge.v[CFS_TOTAL_OWNERS] = cfs_ms_owner_hash(t, in->uid, in->mode);
	return charge;
}

struct cfs_totals cfs_ms_detached(const struct cfs_totals *total)
{
	const uint64_t *v = total->v;

	return (struct cfs_totals){ {
		[CFS_TOTAL_DETACHED_BYTES] = v[CFS_TOTAL_BYTES] + v[CFS_TOTAL_DETACHED_BYTES],
		[CFS_TOTAL_DETACHED_INODES] =
			v[CFS_TOTAL_FILES] + v[CFS_TOTAL_DIRS] + v[CFS_TOTAL_DETACHED_INODES],
		[CFS_TOTAL_TRASH_BYTES] = v[CFS_TOTAL_TRASH_BYTES],
		[CFS_TOTAL_TRASH_ENTRIES] = v[CFS_TOTAL_TRASH_ENTRIES],
		[CFS_TOTAL_JOBS] = v[CFS_TOTAL_JOBS],
	} };
}

/* ---- collecting and writing changes ---- */

static struct cfs_pending_dir *find_pending(struct cfs_pending *p, uint64_t dir)
{
	for (unsigned i = p->n_dirs; i--;)
		if (p->dirs[i].dir == dir)
			return &p->dirs[i];
	return NULL;
}

/* Ends at the top, or at a directory that has a change of its own waiting. */
static int propagate(struct cfs_tx *t, struct cfs_pending_dir change)
{
	struct cfs_dirsum sum;
	struct cfs_tail name;

	for (uint32_t left = CFS_DEPTH_MAX; change.dir && !is_zero(&change.total); left--) {
		struct cfs_pending_dir *waiting = find_pending(&t->m->pending, change.dir);
		int rc;

		if (waiting) {
			cfs_totals_add(&waiting->total, &change.total, 1);
			break;
		}
		rc = left ? cfs_ms_optional(cfs_ms_dirsum_get(t, change.dir, &sum, &name)) :
			    -EUCLEAN;
		if (!rc && sum.up == CFS_DIR_ANCHORS)
			rc = cfs_ms_enrolled_charge(t, change.dir, &change.total);
		if (rc)
			return rc;
		cfs_totals_add(&sum.total, &change.total, 1);
		rc = cfs_ms_dirsum_put(t, change.dir, &sum, &name);
		if (rc)
			return rc;
		if (sum.flags & CFS_DIRSUM_CONTAINER)
			change.total = cfs_ms_detached(&change.total);
		change.dir = sum.up;
	}
	return 0;
}

static int flush_owner(struct cfs_tx *t, const struct cfs_pending_owner *change)
{
	struct cfs_usage usage;
	struct cfs_key k;
	int rc;

	if (!change->bytes && !change->inodes)
		return 0;
	cfs_ms_usage_key(&k, change->volume, change->kind, change->id);
	rc = cfs_ms_usage_get(t, &k, &usage);
	usage.bytes += change->bytes;
	usage.inodes += change->inodes;
	return rc ? rc : cfs_ms_usage_put(t, &k, &usage);
}

int cfs_ms_totals_flush(struct cfs_tx *t)
{
	struct cfs_pending *p = &t->m->pending;
	int rc = 0;

	while (!rc && p->n_dirs)
		rc = propagate(t, p->dirs[--p->n_dirs]);
	while (!rc && p->n_owners)
		rc = flush_owner(t, &p->owners[--p->n_owners]);
	return rc;
}

int cfs_ms_totals_settle(struct cfs_tx *t)
{
	const uint64_t writes = t->writes;
	const int rc = cfs_ms_totals_flush(t);

	t->writes = writes;
	return rc;
}

int cfs_ms_totals_add(struct cfs_tx *t, uint64_t dir, const struct cfs_totals *more, int sign)
{
	struct cfs_pending *p = &t->m->pending;
	struct cfs_pending_dir *change = find_pending(p, dir);

	if (!dir || is_zero(more))
		return 0;
	if (!change) {
		const int rc = p->n_dirs == PENDING_MAX ? cfs_ms_totals_flush(t) : 0;

		if (rc)
			return rc;
		change = &p->dirs[p->n_dirs++];
		*change = (struct cfs_pending_dir){ .dir = dir };
	}
	cfs_totals_add(&change->total, more, sign);
	return 0;
}

static int owner_add(struct cfs_tx *t, const struct cfs_inode *in, enum cfs_limit_kind kind,
		     int sign)
{
	const uint32_t id = kind == CFS_LIMIT_USER ? in->uid : in->gid;
	struct cfs_pending *p = &t->m->pending;
	struct cfs_pending_owner *change = p->owners;

	while (change < p->owners + p->n_owners &&
	       (change->volume != in->volume || change->kind != kind || change->id != id))
		change++;
	if (change == p->owners + p->n_owners) {
		const int rc = p->n_owners == PENDING_MAX ? cfs_ms_totals_flush(t) : 0;

		if (rc)
			return rc;
		change = &p->owners[p->n_owners++];
		*change =
			(struct cfs_pending_owner){ .volume = in->volume, .kind = kind, .id = id };
	}
	change->bytes += (uint64_t)sign * cfs_ms_charged_bytes(in);
	change->inodes += (uint64_t)sign;
	return 0;
}

/* ---- inodes ---- */

static int charge(struct cfs_tx *t, const struct cfs_inode *in, int sign)
{
	const struct cfs_totals own = cfs_ms_charge_of(t, in);
	int rc;

	if (is_zero(&own))
		return 0;
	rc = cfs_ms_totals_add(t, in->home, &own, sign);
	if (rc || in->flags & CFS_IF_CONTAINER)
		return rc;
	rc = owner_add(t, in, CFS_LIMIT_USER, sign);
	return rc ? rc : owner_add(t, in, CFS_LIMIT_GROUP, sign);
}

static bool same_charge(const struct cfs_inode *a, const struct cfs_inode *b)
{
	return a->volume == b->volume && a->home == b->home &&
	       cfs_ms_charged_bytes(a) == cfs_ms_charged_bytes(b) && a->uid == b->uid &&
	       a->gid == b->gid && a->mode == b->mode && a->flags == b->flags;
}

/* A file with several names stays at home while it has a name there. */
static int choose_home(struct cfs_tx *t, struct cfs_inode *in)
{
	uint64_t dir = in->home;
	MDB_val v;
	int rc = 0;

	if (in->ino == CFS_INO_ROOT || cfs_ms_is_anchored(in) || in->flags & CFS_IF_CONTAINER)
		return 0;
	if (in->nlink && in->parent) {
		in->home = in->parent;
	} else if (in->nlink) {
		rc = cfs_ms_next_pair(t, CFS_KEY_LINK, in->ino, &dir, &v);
		if (rc == ENOENT) {
			dir = 0;
			rc = cfs_ms_next_pair(t, CFS_KEY_LINK, in->ino, &dir, &v);
		}
		if (!rc)
			in->home = dir;
	}
	if (!in->home)
		in->home = CFS_INO_ROOT;
	return cfs_ms_optional(rc);
}

/*
 * A new directory takes the default quota at once, however it is made. One that has moved may have
 * writers, so the leader gives it the settings of its new place behind a barrier.
 */
static int follow_parent(struct cfs_tx *t, const struct cfs_inode *dir,
			 const struct cfs_dirsum *sum, bool is_new)
{
	struct cfs_dir_settings parent;

	if (t->m->st.level < CFS_LEVEL_6 || dir->flags & CFS_IF_CONTAINER)
		return 0;
	const int rc = cfs_ms_settings_get(t, sum->up, &parent);
	const bool has_default = cfs_has_default_quota(&parent);

	if (rc)
		return rc;
	if (is_new)
		return has_default && !(dir->flags & CFS_IF_JUNCTION) ?
			       cfs_ms_limit_new_volume(t, dir->ino, &parent) :
			       0;
	if (has_default || sum->limit_bytes || sum->limit_inodes || dir->flags & CFS_IF_JUNCTION ||
	    sum->total.v[CFS_TOTAL_VOLUMES] >= CFS_TOTAL_JUNCTION_UNIT)
		cfs_ms_note_changed_tree(t, dir->ino);
	return 0;
}

/* Moves the totals below a directory with it. */
static int place_dir(struct cfs_tx *t, const struct cfs_inode *dir, bool is_new)
{
	struct cfs_totals moved;
	struct cfs_dirsum sum;
	struct cfs_tail name;
	int rc = is_new ? 0 : cfs_ms_totals_flush(t);
	uint64_t from;

	if (!rc)
		rc = cfs_ms_optional(cfs_ms_dirsum_get(t, dir->ino, &sum, &name));
	if (rc)
		return rc;
	from = sum.up;
	moved = sum.total;
	sum.up = dir->home;
	sum.volume = dir->volume;
	if (dir->flags & CFS_IF_CONTAINER)
		sum.flags |= CFS_DIRSUM_CONTAINER;
	rc = cfs_ms_dirsum_put(t, dir->ino, &sum, &name);
	if (rc || from == sum.up)
		return rc;
	rc = follow_parent(t, dir, &sum, is_new);
	if (!rc)
		rc = cfs_ms_totals_add(t, sum.up, &moved, 1);
	return rc ? rc : cfs_ms_totals_add(t, from, &moved, -1);
}

static int bury_dir(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_dirsum sum;
	struct cfs_tail name;
	int rc = cfs_ms_totals_flush(t);

	if (!rc)
		rc = cfs_ms_dirsum_get(t, dir, &sum, &name);
	if (rc)
		return cfs_ms_optional(rc);
	sum.flags |= CFS_DIRSUM_GONE;
	return cfs_ms_dirsum_put(t, dir, &sum, &name);
}

int cfs_ms_unaccount(struct cfs_tx *t, const struct cfs_inode *old)
{
	const int rc =
		S_ISDIR(old->mode) && !(old->flags & CFS_IF_HIDDEN) ? bury_dir(t, old->ino) : 0;

	return rc ? rc : charge(t, old, -1);
}

int cfs_ms_account(struct cfs_tx *t, const struct cfs_inode *old, struct cfs_inode *in)
{
	int rc;

	if (old && !in->volume) {
		in->volume = old->volume;
		in->home = in->home ? in->home : old->home;
	}
	if (!in->volume)
		in->volume = CFS_INO_ROOT;
	in->meta_blocks = cfs_ms_meta_blocks(t, in);
	if (in->flags & CFS_IF_HIDDEN)
		return old ? cfs_ms_unaccount(t, old) : 0;
	rc = choose_home(t, in);
	if (!rc && cfs_ms_volumes(t)->converting)
		rc = cfs_ms_convert_inode(t, in);
	if (rc || (old && same_charge(old, in)))
		return rc;
	if (S_ISDIR(in->mode) && (!old || old->home != in->home || old->volume != in->volume))
		rc = place_dir(t, in, !old);
	if (!rc)
		rc = charge(t, in, 1);
	return rc || !old ? rc : charge(t, old, -1);
}

int cfs_ms_dir_named(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len)
{
	struct cfs_dirsum sum;
	struct cfs_tail tail;
	int rc;

	if (cfs_ms_volumes(t)->phase == CFS_COUNT_ABSENT)
		return 0;
	rc = cfs_ms_optional(cfs_ms_dirsum_get(t, dir, &sum, NULL));
	cfs_ms_tail_set(&tail, name, len);
	return rc ? rc : cfs_ms_dirsum_put(t, dir, &sum, &tail);
}

int cfs_ms_tree_totals(struct cfs_tx *t, const struct cfs_inode *top, struct cfs_totals *ret)
{
	struct cfs_dirsum sum = { 0 };
	const int rc = S_ISDIR(top->mode) ? cfs_ms_dirsum_get(t, top->ino, &sum, NULL) : 0;

	*ret = cfs_ms_charge_of(t, top);
	cfs_totals_add(ret, &sum.total, 1);
	return cfs_ms_optional(rc);
}
