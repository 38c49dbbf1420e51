// SPDX-License-Identifier: MIT
/*
 * snapshot_rights.c - who may take and delete a snapshot, and how much a user's may hold.
 *
 * Snapshots are not charged, so that deleting files always frees quota. Instead a user gets no
 * further one once the files and that user's snapshots together exceed twice the quota. The
 * leader adds what other shards hold (elsewhere.h).
 */
#include "server/meta/volume/elsewhere.h"
#include "server/meta/volume/slices_i.h"

#define ADMIN_SLOTS 512u /* that users leave free */
#define LIMITS_MAX 64u /* the innermost ones apply */

static int dir_has_room(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_dirsum sum;
	const int rc = cfs_ms_required(cfs_ms_dirsum_get(t, dir, &sum, NULL));

	return !rc && sum.snapshots >= CFS_DIR_SNAPSHOTS_MAX ? EMLINK : rc;
}

/* Below format level 3, snapshots count against the directory's owner. */
static int owner_has_room(struct cfs_tx *t, uint32_t uid)
{
	struct cfs_snapshot snap;
	uint32_t count = 0;
	MDB_val v;
	int rc = 0;

	if (!uid || cfs_ms_volumes(t)->snapshots < CFS_USER_SNAPSHOTS_MAX)
		return 0;
	for (uint64_t epoch = 0; !rc && !(rc = cfs_ms_next_id(t, CFS_KEY_SNAP, &epoch, &v));
	     epoch++) {
		rc = cfs_ms_words_decode(&v, &snap, sizeof(snap), NULL);
		count += !rc && (uint32_t)snap.uid == uid;
	}
	return rc < 0 ? rc : count >= CFS_USER_SNAPSHOTS_MAX ? EMLINK : 0;
}

/* The owner's snapshots do not count here. */
static int admin_has_room(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_snapshot snap;
	uint32_t count = 0;
	MDB_val v;
	int rc = dir_has_room(t, dir);

	if (rc != EMLINK)
		return rc;
	for (uint64_t epoch = 0; !(rc = cfs_ms_next_pair(t, CFS_KEY_DIR_SNAP, dir, &epoch, &v));
	     epoch++) {
		rc = cfs_ms_required(cfs_ms_snapshot_get(t, epoch, &snap, NULL));
		if (rc)
			return rc;
		count += !!(snap.uid & CFS_SNAP_PROTECTED);
	}
	return rc < 0 ? rc : count >= CFS_DIR_SNAPSHOTS_MAX ? EMLINK : 0;
}

static int is_under(struct cfs_tx *t, uint64_t dir, uint64_t quota)
{
	struct cfs_quota_list above;
	const int rc = cfs_ms_quotas_above(t, dir, &above);

	return rc ?: cfs_quota_list_has(&above, cfs_cpu_to_le64(quota)) ? 0 : ENOENT;
}

/* The data and metadata that the user's snapshots hold in a volume, or under a directory's quota. */
static int kept_by(struct cfs_tx *t, uint32_t uid, uint64_t volume, uint64_t quota,
		   uint64_t *ret_bytes)
{
	struct cfs_snapshot snap;
	uint64_t metadata;
	int rc = 0;

	*ret_bytes = 0;
	for (uint64_t epoch = 0;
	     !rc && !(rc = cfs_ms_owned_next(t, CFS_OWNED_SNAPSHOT, uid, &epoch, &metadata));
	     epoch++) {
		rc = cfs_ms_snapshot_get(t, epoch, &snap, NULL);
		if (rc || snap.deleting)
			continue;
		if (snap.volume != volume)
			rc = quota ? is_under(t, snap.dir, quota) : ENOENT;
		*ret_bytes += rc ? 0 : snap.held_bytes + metadata;
		rc = cfs_min(rc, 0);
	}
	return cfs_ms_optional(rc);
}

uint64_t cfs_meta_kept_under(struct cfs_meta *m, uint32_t uid, uint64_t quota)
{
	struct cfs_quota_span span;
	struct cfs_limit limit;
	struct cfs_tx *t;
	uint64_t kept;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_quota(t, quota, &limit, &span) ||
	    kept_by(t, uid, 0, quota, &kept))
		return 0;
	return kept + limit.here.v[CFS_MEASURE_BYTES];
}

static int within_quota(struct cfs_tx *t, const struct cfs_inode *dir, uint32_t uid)
{
	const struct cfs_account account = { dir->ino, dir->volume, uid, dir->gid };
	struct cfs_limit limits[LIMITS_MAX];
	unsigned n;
	int rc = cfs_ms_limits(t, &account, limits, LIMITS_MAX, &n);

	for (const struct cfs_limit *l = limits; !rc && l < limits + cfs_min(n, LIMITS_MAX); l++) {
		const bool has_tree = l->kind == CFS_LIMIT_DIR && t->m->st.level >= CFS_LEVEL_6;
		uint64_t kept = 0;

		if (l->usage.limit_bytes)
			rc = kept_by(t, uid, dir->volume, has_tree ? l->id : 0, &kept);
		if (!rc && kept &&
		    (kept + l->usage.bytes) / CFS_SNAPSHOT_QUOTA_FACTOR > l->usage.limit_bytes)
			rc = EDQUOT;
	}
	return rc;
}

/*
 * A snapshot holds what is deleted anywhere in its volume. So by default a user may take one only
 * in a volume that is theirs. Root on a restricted client must name the volume itself.
 */
int cfs_ms_taker_allowed(struct cfs_tx *t, const struct cfs_inode *dir,
			 const struct cfs_taker *taker)
{
	enum cfs_snap_policy policy;
	struct cfs_inode root;
	int rc;

	if (taker->admin || !cfs_ms_level_3(t))
		return 0;
	if (cfs_ms_covers(t, dir))
		return EPERM;
	rc = cfs_ms_snap_policy(t, dir->ino, &policy);
	if (rc || policy != CFS_SNAP_POLICY_VOLUME_OWNERS)
		return !rc && policy == CFS_SNAP_POLICY_ADMIN ? EPERM : rc;
	if (dir->volume == dir->ino)
		return 0;
	rc = cfs_ms_inode_get(t, dir->volume, &root);
	return !rc && (!taker->uid || root.uid != taker->uid) ? EPERM : rc;
}

int cfs_ms_taker_may_add(struct cfs_tx *t, const struct cfs_inode *dir,
			 const struct cfs_taker *taker)
{
	int rc;

	if (!cfs_ms_level_3(t)) {
		rc = owner_has_room(t, dir->uid);
		return rc ? rc : dir_has_room(t, dir->ino);
	}
	rc = cfs_ms_taker_allowed(t, dir, taker);
	if (!rc)
		rc = cfs_ms_slots_free(t, dir, taker->admin ? 1 : ADMIN_SLOTS + 1);
	if (rc || taker->admin)
		return rc ? rc : admin_has_room(t, dir->ino);
	rc = dir_has_room(t, dir->ino);
	if (!rc)
		rc = cfs_ms_owned_below(t, CFS_OWNED_SNAPSHOT, taker->uid, CFS_USER_SNAPSHOTS_MAX);
	return rc ? rc : within_quota(t, dir, taker->uid);
}

int cfs_ms_snapshot_claim(struct cfs_tx *t, uint64_t epoch, const struct cfs_taker *taker)
{
	struct cfs_snapshot snap;
	struct cfs_tail name;
	int rc;

	if (!cfs_ms_level_3(t))
		return 0;
	rc = cfs_ms_required(cfs_ms_snapshot_get(t, epoch, &snap, &name));
	snap.uid &= ~(uint64_t)UINT32_MAX;
	snap.uid |= taker->admin ? CFS_SNAP_PROTECTED : CFS_SNAP_CHARGED | taker->uid;
	snap.uid |= taker->managed ? CFS_SNAP_MANAGED : 0;
	if (!rc && !taker->admin)
		rc = cfs_ms_owned_add(t, CFS_OWNED_SNAPSHOT, taker->uid, epoch);
	return rc ? rc : cfs_ms_snapshot_put(t, epoch, &snap, &name);
}

/* Root on an older client cannot be told from the owner, and may delete what root took by hand. */
int cfs_ms_may_delete_snapshot(struct cfs_tx *t, uint64_t epoch, enum cfs_snap_caller caller)
{
	struct cfs_snapshot snap;
	const int rc = cfs_ms_required(cfs_ms_snapshot_get(t, epoch, &snap, NULL));

	if (rc || !(snap.uid & CFS_SNAP_PROTECTED) || caller == CFS_SNAP_BY_ROOT)
		return rc;
	return caller == CFS_SNAP_BY_UNKNOWN && !(snap.uid & CFS_SNAP_MANAGED) ? 0 : EPERM;
}
