// SPDX-License-Identifier: MIT
/*
 * slot.c - the slots that give the inodes of snapshots their numbers.
 *
 * An inode belongs to one volume for as long as a snapshot has it, so volumes can share a slot: the
 * inode tells which of them is meant. That fails for the stub of a nested volume, which has that
 * volume's root as its number. A snapshot with stubs therefore has an exclusive slot, as all have
 * below format level 3. The upper slots are never shared, so some always remain for those.
 */
#include "server/meta/volume/volume_i.h"

#define SHARED_SLOTS 2048u
#define UPPER_SLOTS (CFS_SNAPSHOTS_MAX - SHARED_SLOTS)

/* Slots count from 0 here. */
struct search {
	struct cfs_tx *t;
	uint64_t volume; /* 0: the slot must be exclusive */
	uint32_t start, tried;
	uint64_t slot;
	bool shared;
};

static int is_unused(struct cfs_tx *t, uint64_t slot)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_VIEW, slot);
	rc = cfs_ms_db_seek(t, &k, k.len, &key, &v);
	return rc ? cfs_ms_optional(rc) : EBUSY;
}

int cfs_ms_slot_is_exclusive(struct cfs_tx *t, uint64_t slot)
{
	uint64_t epoch;

	return cfs_ms_words_get(t, CFS_KEY_VIEW, slot, &epoch, sizeof(epoch), NULL);
}

static int may_share(struct cfs_tx *t, uint64_t slot, uint64_t volume)
{
	uint64_t epoch;
	int rc = cfs_ms_slot_is_exclusive(t, slot);

	if (rc == ENOENT)
		rc = cfs_ms_get_pair(t, CFS_KEY_VIEW, slot, volume, &epoch, sizeof(epoch));
	return rc ? cfs_ms_optional(rc) : EBUSY;
}

/*
 * The next free slot, or EMLINK. A volume tries the shared slots and then the upper ones. For an
 * exclusive slot it is the other way round.
 */
static int next_free(struct search *s)
{
	const uint32_t first = s->volume ? SHARED_SLOTS : UPPER_SLOTS;
	int rc = EBUSY;

	for (; rc == EBUSY && s->tried < CFS_SNAPSHOTS_MAX; s->tried++) {
		const bool lower = (s->tried < first) == !!s->volume;
		const uint32_t turn = s->start + s->tried - (s->tried < first ? 0 : first);

		s->slot = CFS_SLOT_FIRST;
		if (!cfs_ms_level_3(s->t))
			s->slot += (s->start + s->tried) % CFS_SNAPSHOTS_MAX;
		else
			s->slot += lower ? turn % SHARED_SLOTS : SHARED_SLOTS + turn % UPPER_SLOTS;
		s->shared = s->volume && lower;
		rc = s->shared ? may_share(s->t, s->slot, s->volume) : is_unused(s->t, s->slot);
	}
	return rc == EBUSY ? EMLINK : rc;
}

/* A volume goes on after its newest snapshot, so that a number is reused as late as possible. */
static int begin(struct cfs_tx *t, uint64_t volume, uint64_t dir, struct search *ret)
{
	struct cfs_snapshot newest;
	struct cfs_dirsum sum;
	uint64_t epoch;
	int rc;

	*ret = (struct search){ .t = t, .start = (uint32_t)cfs_ms_volumes(t)->last_slot };
	if (!volume || !cfs_ms_level_3(t))
		return 0;
	rc = cfs_ms_optional(cfs_ms_dirsum_get(t, dir, &sum, NULL));
	if (rc || sum.total.v[CFS_TOTAL_VOLUMES] % CFS_TOTAL_JUNCTION_UNIT)
		return rc;
	ret->volume = volume;
	rc = cfs_ms_snapshot_before(t, volume, UINT64_MAX, &epoch, &newest);
	if (epoch && newest.slot < CFS_SLOT_FIRST + SHARED_SLOTS)
		ret->start = (uint32_t)newest.slot - CFS_SLOT_FIRST + 1;
	return rc;
}

int cfs_ms_slots_free(struct cfs_tx *t, const struct cfs_inode *top, uint32_t count)
{
	struct search s;
	int rc;

	if (cfs_ms_volumes(t)->snapshots + count > cfs_snapshots_max(t->m->st.level))
		return EMLINK;
	if (cfs_ms_volumes(t)->snapshots + count <= UPPER_SLOTS || !cfs_ms_level_3(t))
		return 0;
	rc = begin(t, top ? top->volume : 0, top ? top->ino : 0, &s);
	while (!rc && count--)
		rc = next_free(&s);
	return rc;
}

int cfs_ms_slot_take(struct cfs_tx *t, uint64_t epoch, struct cfs_snapshot *snap)
{
	uint64_t *last_slot = &cfs_ms_volumes(t)->last_slot;
	struct search s;
	struct cfs_key k;
	int rc = begin(t, snap->volume, snap->dir, &s);

	if (!rc)
		rc = cfs_ms_required(next_free(&s));
	if (rc)
		return rc;
	*last_slot = (*last_slot + (s.volume ? 1 : s.tried)) % CFS_SNAPSHOTS_MAX;
	snap->slot = s.slot;
	cfs_key_u64(&k, CFS_KEY_VIEW, s.slot);
	if (s.shared)
		cfs_key_add_u64(&k, snap->volume);
	return cfs_ms_words_put(t, &k, &epoch, sizeof(epoch), NULL);
}

int cfs_ms_slot_free(struct cfs_tx *t, const struct cfs_snapshot *snap)
{
	const int rc = cfs_ms_slot_is_exclusive(t, snap->slot);

	if (rc == ENOENT)
		return cfs_ms_del_pair(t, CFS_KEY_VIEW, snap->slot, snap->volume);
	return rc ? rc : cfs_ms_del_id(t, CFS_KEY_VIEW, snap->slot);
}

/* Only the snapshots of its own volume have saved an inode that is gone. */
static int volume_of(struct cfs_tx *t, uint64_t ino, uint64_t *ret_volume)
{
	struct cfs_snapshot snap = { 0 };
	struct cfs_inode in = { 0 };
	struct cfs_key k;
	uint64_t epoch;
	int rc = cfs_ms_inode_get_any(t, ino, &in);

	*ret_volume = in.volume;
	if (rc != ENOENT)
		return rc;
	cfs_key_u64(&k, CFS_KEY_INODE, ino);
	rc = cfs_ms_first_saved(t, &k, &epoch);
	if (!rc)
		rc = cfs_ms_snapshot_get(t, epoch, &snap, NULL);
	*ret_volume = snap.volume;
	return rc;
}

int cfs_ms_slot_epoch(struct cfs_tx *t, uint64_t ino, uint64_t *ret_epoch)
{
	const uint32_t slot = cfs_ino_slot(ino);
	uint64_t volume;
	int rc = cfs_ms_words_get(t, CFS_KEY_VIEW, slot, ret_epoch, sizeof(*ret_epoch), NULL);

	if (rc != ENOENT)
		return rc;
	rc = volume_of(t, cfs_ino_live(ino), &volume);
	return rc ? rc :
		    cfs_ms_get_pair(t, CFS_KEY_VIEW, slot, volume, ret_epoch, sizeof(*ret_epoch));
}

uint64_t cfs_meta_epoch_of(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_tx *t;
	uint64_t epoch;

	return cfs_ms_state_rd(m, &t) || cfs_ms_slot_epoch(t, ino, &epoch) ? 0 : epoch;
}
