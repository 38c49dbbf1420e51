// SPDX-License-Identifier: MIT
/* check_snapshots.c - checks the saved records of snapshots, their references, and the space they hold. */
#include "server/meta/check/check_i.h"
#include "server/meta/volume/volume_i.h"

#include <inttypes.h>
#include <stdlib.h>

struct saved_ref {
	uint64_t key[3]; /* owner, seq, epoch */
	uint32_t len;
};

struct cfs_ck_snapshots {
	struct saved_ref *refs;
	size_t n_refs, cap_refs;
	struct held {
		uint64_t epoch, bytes;
	} *held; /* of each snapshot, in order */
	size_t n_held, cap_held;
};

void cfs_ck_snapshots_free(struct cfs_ck *c)
{
	if (c->snapshots) {
		free(c->snapshots->refs);
		free(c->snapshots->held);
	}
	free(c->snapshots);
}

static int note_snapshot(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	struct cfs_ck_snapshots *s = c->snapshots;
	struct held *held = cfs_ck_grow(s->held, s->n_held, &s->cap_held, sizeof(*held));

	if (!held)
		return -ENOMEM;
	s->held = held;
	held[s->n_held++] = (struct held){ .epoch = cfs_key_get_u64(it->k.b, 1) };
	return 0;
}

static int compare_held(const void *left, const void *right)
{
	const struct held *a = left, *b = right;

	return (a->epoch > b->epoch) - (a->epoch < b->epoch);
}

/* NULL if there is no such snapshot. */
static struct held *held_by(const struct cfs_ck *c, uint64_t epoch)
{
	const struct cfs_ck_snapshots *s = c->snapshots;
	const struct held key = { .epoch = epoch };

	return s->n_held ? bsearch(&key, s->held, s->n_held, sizeof(key), compare_held) : NULL;
}

static int add_ref(struct cfs_ck *c, const struct cfs_ext *e, uint64_t epoch)
{
	struct cfs_ck_snapshots *s = c->snapshots;
	struct saved_ref *refs = cfs_ck_grow(s->refs, s->n_refs, &s->cap_refs, sizeof(*refs));

	if (!refs)
		return -ENOMEM;
	s->refs = refs;
	refs[s->n_refs++] = (struct saved_ref){
		{ cfs_le64_to_cpu(e->oid.owner), cfs_le64_to_cpu(e->oid.seq), epoch }, e->obj_len
	};
	return cfs_ck_object_seen(c, &e->oid, e->obj_len, false);
}

static int check_record(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	struct cfs_key k, changed;
	struct held *held;
	struct cfs_ext e;
	uint64_t epoch;
	MDB_val v;
	int rc = it->v.mv_size ? cfs_ms_old_decode(&it->key, &k, &epoch) : -EUCLEAN;

	if (rc)
		return rc;
	held = held_by(c, epoch);
	if (!held) {
		cfs_ck_say(c, "snapshot %" PRIu64 ": is gone, but has a saved record", epoch);
		return cfs_ck_iter_del(c, it);
	}
	if (k.b[0] == CFS_KEY_INLINE)
		held->bytes += it->v.mv_size - 1;
	rc = cfs_ms_old_extent(&k, &it->v, &e);
	rc = rc ? cfs_ms_optional(rc) : add_ref(c, &e, epoch);
	cfs_ms_changed_key(&changed, &k, epoch);
	if (!rc)
		rc = cfs_ms_db_get(c->t, &changed, &v);
	if (rc != ENOENT)
		return rc;
	cfs_ck_say(c, "snapshot %" PRIu64 ": a saved record is not in its index", epoch);
	return c->repair ? cfs_ms_db_put(c->t, &changed, "", 0) : 0;
}

static int check_index(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	struct cfs_key k = { .len = 0 }, old;
	uint64_t epoch;
	MDB_val v;
	int rc;

	if (it->key.mv_size < 2 * CFS_KEY_ID_LEN || it->key.mv_size >= CFS_KEY_MAX - 2)
		return -EUCLEAN;
	epoch = cfs_key_get_u64(it->key.mv_data, 1);
	cfs_key_add_bytes(&k, (const uint8_t *)it->key.mv_data + CFS_KEY_ID_LEN,
			  it->key.mv_size - CFS_KEY_ID_LEN);
	cfs_ms_old_key(&old, &k, epoch);
	rc = cfs_ms_db_get(c->t, &old, &v);
	if (rc != ENOENT)
		return rc;
	cfs_ck_say(c, "snapshot %" PRIu64 ": a saved record is missing", epoch);
	return cfs_ck_iter_del(c, it);
}

int cfs_ck_saved(struct cfs_ck *c)
{
	int rc;

	c->snapshots = calloc(1, sizeof(*c->snapshots));
	rc = c->snapshots ? cfs_ck_each(c, CFS_KEY_SNAP, note_snapshot) : -ENOMEM;
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_OLD, check_record);
	return rc ? rc : cfs_ck_each(c, CFS_KEY_CHANGED, check_index);
}

/* ---- references and held space ---- */

static int compare_ref(const void *left, const void *right)
{
	const struct saved_ref *a = left, *b = right;

	for (unsigned i = 0; i < CFS_ARRAY_SIZE(a->key); i++)
		if (a->key[i] != b->key[i])
			return a->key[i] < b->key[i] ? -1 : 1;
	return 0;
}

static int compare_object(const void *left, const void *right)
{
	struct saved_ref b = *(const struct saved_ref *)right;

	b.key[2] = ((const struct saved_ref *)left)->key[2];
	return compare_ref(left, &b);
}

/* A count of 0 means that there is to be no such key. */
static int expect_ref(struct cfs_ck *c, const struct cfs_oid *oid, uint64_t epoch,
		      struct cfs_snap_ref want)
{
	struct cfs_snap_ref have;
	struct cfs_key k;
	int rc;

	cfs_ms_snap_ref_key(&k, oid, epoch);
	rc = cfs_ms_optional(cfs_ms_words_at(c->t, &k, &have, sizeof(have), NULL));
	if (rc || have.count == want.count)
		return rc;
	cfs_ck_say(c, "object %" PRIx64 ".%" PRIx64 ": %s is %" PRIu64 ", counted %" PRIu64,
		   cfs_le64_to_cpu(oid->owner), cfs_le64_to_cpu(oid->seq),
		   epoch ? "the number of saved references" : "the snapshot that holds it",
		   have.count, want.count);
	if (!c->repair)
		return 0;
	return want.count ? cfs_ms_words_put(c->t, &k, &want, sizeof(want), NULL) :
			    cfs_ms_db_del(c->t, &k);
}

static int judge_object(struct cfs_ck *c, const struct saved_ref *refs, size_t n)
{
	const struct cfs_oid oid = { cfs_cpu_to_le64(refs->key[0]), cfs_cpu_to_le64(refs->key[1]) };
	const struct cfs_ck_obj *object = cfs_ck_object(c, &oid);
	const struct saved_ref *newest = &refs[n - 1];
	const bool held = object && object->count == n;
	struct held *holder = held_by(c, newest->key[2]);
	int rc = 0;

	for (size_t first = 0, end = 0; !rc && first < n; first = end) {
		while (end < n && !compare_ref(&refs[first], &refs[end]))
			end++;
		rc = expect_ref(c, &oid, refs[first].key[2],
				(struct cfs_snap_ref){ end - first, refs[first].len });
	}
	if (rc || !holder)
		return rc ? rc : -EUCLEAN;
	holder->bytes += held ? newest->len : 0;
	return expect_ref(c, &oid, 0,
			  (struct cfs_snap_ref){ held ? newest->key[2] : 0, newest->len });
}

static int check_stray_ref(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const struct cfs_ck_snapshots *s = c->snapshots;
	struct saved_ref ref;

	if (it->key.mv_size != 1 + sizeof(ref.key))
		return -EUCLEAN;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(ref.key); i++)
		ref.key[i] = cfs_key_get_u64(it->key.mv_data, 1 + i * (unsigned)sizeof(uint64_t));
	if (s->n_refs && bsearch(&ref, s->refs, s->n_refs, sizeof(ref),
				 ref.key[2] ? compare_ref : compare_object))
		return 0;
	return expect_ref(
		c, &(struct cfs_oid){ cfs_cpu_to_le64(ref.key[0]), cfs_cpu_to_le64(ref.key[1]) },
		ref.key[2], (struct cfs_snap_ref){ 0 });
}

static bool has_slot(struct cfs_ck *c, uint64_t epoch, const struct cfs_snapshot *snap)
{
	uint64_t found;

	return !cfs_ms_slot_epoch(c->t, cfs_ino_in_slot(snap->volume, snap->slot), &found) &&
	       found == epoch;
}

static int check_held(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t epoch = cfs_key_get_u64(it->k.b, 1);
	struct cfs_snapshot snap;
	struct cfs_tail name;
	const struct held *held = held_by(c, epoch);
	uint64_t counted;
	const int rc = cfs_ms_words_decode(&it->v, &snap, sizeof(snap), &name);

	if (rc || !held || snap.slot >= CFS_SLOT_FIRST + CFS_SNAPSHOTS_MAX)
		return -EUCLEAN;
	if (!snap.deleting && snap.slot && !has_slot(c, epoch, &snap))
		cfs_ck_say(c, "snapshot %" PRIu64 ": its slot leads elsewhere", epoch);
	counted = held->bytes;
	c->seen.volumes.snapshots++;
	c->seen.volumes.deleting += snap.deleting;
	c->seen.volumes.snapshot_bytes += counted;
	if (snap.held_bytes == counted)
		return 0;
	cfs_ck_say(c, "snapshot %" PRIu64 ": holds %" PRIu64 " bytes, counted %" PRIu64, epoch,
		   snap.held_bytes, counted);
	snap.held_bytes = counted;
	return c->repair ? cfs_ms_snapshot_put(c->t, epoch, &snap, &name) : 0;
}

int cfs_ck_snapshots(struct cfs_ck *c)
{
	const struct cfs_ck_snapshots *s = c->snapshots;
	int rc = 0;

	if (s->n_refs)
		qsort(s->refs, s->n_refs, sizeof(*s->refs), compare_ref);
	for (size_t first = 0, end = 0; !rc && first < s->n_refs; first = end) {
		while (end < s->n_refs && !compare_object(&s->refs[first], &s->refs[end]))
			end++;
		rc = judge_object(c, &s->refs[first], end - first);
	}
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_SNAP_REF, check_stray_ref);
	return rc ? rc : cfs_ck_each(c, CFS_KEY_SNAP, check_held);
}
