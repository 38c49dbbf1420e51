// SPDX-License-Identifier: MIT
/*
 * cover.c - applies the steps of covers; see cover.h.
 *
 * A shard sends another one its covers in the order of their epochs, so the highest epoch that has
 * arrived tells a new cover from a repeated message. A volume whose snapshot cannot be taken is
 * recorded as missed, and does not hold up the others.
 */
#include "server/meta/cover/cover_i.h"

#define RESULT_FLAGS (CFS_SNAP_INCOMPLETE | CFS_SNAP_PARTIAL)

static const struct cfs_taker admin = { .admin = true, .managed = true };

struct step {
	enum cfs_cover_step_kind kind;
	uint64_t root, value;
	bool dropping;
	const uint8_t *text;
	uint32_t text_len;
	struct cfs_cover_state s;
};

static int store(struct cfs_tx *t, const struct cfs_cover_state *s)
{
	struct cfs_tail text;

	cfs_ms_tail_set(&text, s->text, s->text_len);
	return cfs_ms_put_pair(t, CFS_KEY_COVER, s->id.origin, s->id.epoch, &s->cover,
			       sizeof(s->cover), &text);
}

static int covered_put(struct cfs_tx *t, struct cfs_cover_id id, uint64_t root,
		       struct cfs_covered covered)
{
	struct cfs_key k;

	cfs_ms_covered_key(&k, id, root);
	return cfs_ms_words_put(t, &k, &covered, sizeof(covered), NULL);
}

static int del_if_present(struct cfs_tx *t, const struct cfs_key *k)
{
	MDB_val v;
	const int rc = cfs_ms_db_get(t, k, &v);

	return rc ? cfs_ms_optional(rc) : cfs_ms_db_del(t, k);
}

static int add_flags(struct cfs_tx *t, uint64_t epoch, uint64_t flags, struct cfs_snapshot *ret)
{
	struct cfs_tail name;
	const int rc = cfs_ms_required(cfs_ms_snapshot_get(t, epoch, ret, &name));

	ret->uid |= flags;
	return rc ? rc : cfs_ms_snapshot_put(t, epoch, ret, &name);
}

static struct cfs_cover new_work(const struct cfs_tx *t, bool dropping, bool spans)
{
	return (struct cfs_cover){
		.dropping = dropping,
		.local = true,
		.shards = spans ? ~(1ull << t->m->shard) : 0,
		.frontier = (uint64_t)t->m->shard << CFS_INO_SHARD_SHIFT | t->m->st.next_ino,
		.since_ns = cfs_ms_elapsed_ns(t),
	};
}

/* ---- beginning ---- */

int cfs_ms_cover_begin(struct cfs_tx *t, uint64_t epoch)
{
	struct cfs_junction_place place = { .path_len = 0 };
	struct cfs_cover_state s = { .id.epoch = epoch };
	struct cfs_snapshot snap;
	struct cfs_dirsum sum;
	struct cfs_tail name;
	bool spans;
	int rc = cfs_ms_snapshot_get(t, epoch, &snap, &name);

	if (!rc)
		rc = cfs_ms_dirsum_get(t, snap.dir, &sum, NULL);
	if (rc || !sum.total.v[CFS_TOTAL_VOLUMES])
		return cfs_ms_required(rc);
	spans = sum.total.v[CFS_TOTAL_VOLUMES] >= CFS_TOTAL_JUNCTION_UNIT;
	rc = spans ? cfs_ms_place_of(t, snap.dir, "", 0, &place) : 0;
	if (rc < 0)
		return rc;
	s.cover = new_work(t, false, spans && !rc);
	s.cover.result = rc ? CFS_SNAP_PARTIAL : 0;
	s.cover.by_path = s.cover.shards != 0;
	s.cover.dir = snap.dir;
	s.cover.seconds = snap.seconds;
	s.cover.name_len = name.len;
	s.text_len = name.len + place.path_len;
	memcpy(s.text, name.bytes, name.len);
	memcpy(s.text + name.len, place.path, place.path_len);
	rc = add_flags(t, epoch, CFS_SNAP_COVERS | (s.cover.by_path ? CFS_SNAP_SPANS : 0), &snap);
	return rc ? rc : store(t, &s);
}

int cfs_ms_cover_drop(struct cfs_tx *t, uint64_t epoch, const struct cfs_snapshot *snap)
{
	const struct cfs_cover_state s = { .id.epoch = epoch,
					   .cover = new_work(t, true, snap->uid & CFS_SNAP_SPANS) };

	return store(t, &s);
}

static int accept_cover(struct cfs_tx *t, struct step *step)
{
	const bool dropping = step->kind == CFS_COVER_ACCEPT_DROP;
	struct cfs_cover_state *s = &step->s;
	const struct cfs_cover_id all = { .origin = s->id.origin };
	struct cfs_covered highest;
	int rc = cfs_ms_optional(cfs_ms_covered_get(t, all, 0, &highest));

	if (rc || !s->id.origin || !s->id.epoch)
		return rc ? rc : CFS_E_PROTO;
	if (!dropping && (step->text_len > sizeof(s->text) || step->root > step->text_len ||
			  cfs_ms_dent_name_check((const char *)step->text, (uint32_t)step->root)))
		return CFS_E_PROTO;
	if (dropping ? s->cover.dropping : s->id.epoch <= highest.epoch)
		return 0;
	s->cover = new_work(t, dropping, false);
	s->cover.by_path = true;
	s->cover.seconds = step->value;
	s->cover.name_len = dropping ? 0 : step->root;
	s->text_len = dropping ? 0 : step->text_len;
	memcpy(s->text, step->text, s->text_len);
	highest.epoch = cfs_max(highest.epoch, s->id.epoch);
	rc = covered_put(t, all, 0, highest);
	return rc ? rc : store(t, s);
}

/* ---- one volume ---- */

/* 0, or why the volume cannot have the snapshot. */
static int plan_take(struct cfs_tx *t, const struct step *step, struct cfs_inode *ret_root,
		     struct cfs_entry_name *ret_name)
{
	const int rc = cfs_ms_snapdir_may_take(t, step->root, &admin, ret_root);

	ret_name->len = (uint32_t)step->s.cover.name_len;
	memcpy(ret_name->bytes, step->s.text, ret_name->len);
	return rc ? rc : cfs_ms_snapdir_free_name(t, step->root, ret_name);
}

static int note_missed(struct cfs_tx *t, const struct step *step, int status)
{
	const struct cfs_missed missed = { step->s.id, (uint64_t)status };
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_MISSED, step->root);
	return status ? cfs_ms_words_put(t, &k, &missed, sizeof(missed), NULL) :
			del_if_present(t, &k);
}

static int take(struct cfs_tx *t, struct step *step)
{
	struct cfs_cover *cover = &step->s.cover;
	struct cfs_entry_name name;
	struct cfs_snapshot snap = { 0 };
	struct cfs_covered covered;
	struct cfs_inode root;
	int status, rc = cfs_ms_covered_get(t, step->s.id, step->root, &covered);

	if (rc != ENOENT)
		return rc;
	status = plan_take(t, step, &root, &name);
	if (status < 0 || status == ENOENT)
		return cfs_ms_optional(status);
	rc = note_missed(t, step, status);
	if (!rc && !status)
		rc = cfs_ms_snapdir_take(t, &root, name.bytes, name.len, cover->seconds, &admin,
					 &covered.epoch);
	if (!rc && !status)
		rc = add_flags(t, covered.epoch, CFS_SNAP_COVERED, &snap);
	covered.result = status ? CFS_SNAP_PARTIAL : snap.uid & RESULT_FLAGS;
	if (!rc && covered.result & ~cover->result) {
		cover->result |= covered.result;
		rc = store(t, &step->s);
	}
	return rc ? rc : covered_put(t, step->s.id, step->root, covered);
}

/* The volume's snapshot, or ENOENT: an administrator may have deleted it already. */
static int find_taken(struct cfs_tx *t, const struct step *step, uint64_t *ret_epoch,
		      struct cfs_tail *ret_name)
{
	struct cfs_covered covered;
	struct cfs_snapshot snap;
	int rc = cfs_ms_covered_get(t, step->s.id, step->root, &covered);

	*ret_epoch = covered.epoch;
	if (!rc)
		rc = cfs_ms_snapshot_get(t, covered.epoch, &snap, ret_name);
	return !rc && (snap.deleting || ret_name->len > CFS_NAME_MAX) ? ENOENT : rc;
}

static int drop(struct cfs_tx *t, const struct step *step)
{
	struct cfs_missed missed;
	struct cfs_tail name;
	struct cfs_key k;
	uint64_t epoch;
	int rc = find_taken(t, step, &epoch, &name);

	if (!rc)
		rc = cfs_ms_snapdir_remove(t, step->root, epoch);
	if (rc >= 0)
		rc = cfs_ms_words_get(t, CFS_KEY_MISSED, step->root, &missed, sizeof(missed), NULL);
	if (!rc && missed.by.origin == step->s.id.origin && missed.by.epoch == step->s.id.epoch)
		rc = note_missed(t, step, 0);
	cfs_ms_covered_key(&k, step->s.id, step->root);
	return rc < 0 ? rc : del_if_present(t, &k);
}

/* ---- ending ---- */

/* After the rename of a junction above, other shards may not have known the directory's path. */
static int check_path(struct cfs_tx *t, struct cfs_cover_state *s)
{
	struct cfs_junction_place place;
	const int rc = cfs_ms_place_of(t, s->cover.dir, "", 0, &place);

	if (rc || place.path_len != s->text_len - s->cover.name_len ||
	    memcmp(place.path, s->text + s->cover.name_len, place.path_len) != 0)
		s->cover.result |= CFS_SNAP_PARTIAL;
	return rc < 0 ? rc : 0;
}

static int advance(struct cfs_tx *t, struct step *step)
{
	const struct cfs_cover_id id = step->s.id;
	struct cfs_cover *cover = &step->s.cover;
	struct cfs_snapshot snap;
	struct cfs_key k;
	int rc;

	if (step->kind == CFS_COVER_DONE) {
		cover->local = false;
	} else {
		cover->shards &= ~step->root;
		cover->result |= step->value & RESULT_FLAGS;
	}
	if (cover->local || cover->shards)
		return store(t, &step->s);
	rc = cover->dir && cover->by_path ? check_path(t, &step->s) : 0;
	if (rc)
		return rc;
	cfs_ms_covered_key(&k, id, 0);
	if (cover->dropping)
		rc = del_if_present(t, &k);
	else if (id.origin)
		rc = covered_put(t, id, 0, (struct cfs_covered){ .result = cover->result });
	else
		rc = add_flags(t, id.epoch, cover->result, &snap);
	return rc ? rc : cfs_ms_del_pair(t, CFS_KEY_COVER, id.origin, id.epoch);
}

/* ---- records ---- */

static int decode(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct step *ret)
{
	struct cfs_cover_step head;
	int rc = cfs_ms_level_3(t) ? cfs_ms_volumes_ready(t) : EOPNOTSUPP;

	if (rc || len < sizeof(head))
		return rc ? rc : CFS_E_PROTO;
	memcpy(&head, body, sizeof(head));
	if (cfs_le64_to_cpu(head.kind) > CFS_COVER_ANSWERED)
		return CFS_E_PROTO;
	ret->kind = (enum cfs_cover_step_kind)cfs_le64_to_cpu(head.kind);
	ret->root = cfs_le64_to_cpu(head.root);
	ret->value = cfs_le64_to_cpu(head.value);
	ret->dropping = head.dropping;
	ret->text = body + sizeof(head);
	ret->text_len = len - (uint32_t)sizeof(head);
	rc = cfs_ms_cover_get(t,
			      (struct cfs_cover_id){ cfs_le64_to_cpu(head.origin),
						     cfs_le64_to_cpu(head.epoch) },
			      &ret->s);
	if (ret->kind <= CFS_COVER_ACCEPT_DROP)
		return cfs_ms_optional(rc);
	return !rc && ret->dropping != (bool)ret->s.cover.dropping ? ENOENT : rc;
}

int cfs_ms_op_cover(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct step step;
	int rc = decode(t, body, len, &step);

	if (rc)
		return rc;
	if (step.kind <= CFS_COVER_ACCEPT_DROP)
		rc = accept_cover(t, &step);
	else if (step.kind >= CFS_COVER_DONE)
		rc = advance(t, &step);
	else
		rc = step.dropping ? drop(t, &step) : take(t, &step);
	if (!rc)
		cfs_ms_note_change(t);
	return rc;
}

/* A volume that seems to be refused still gets its cut, because that may change before the log. */
int cfs_ms_fp_cover(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_tail name;
	struct step step;
	uint64_t epoch;
	int rc = decode(t, body, len, &step);

	if (rc || step.kind <= CFS_COVER_ACCEPT_DROP || step.kind >= CFS_COVER_DONE)
		return rc;
	if (step.dropping)
		rc = find_taken(t, &step, &epoch, &name);
	else
		cfs_ms_tail_set(&name, step.s.text, (uint32_t)step.s.cover.name_len);
	if (rc)
		return cfs_ms_optional(rc);
	fp->name.len = name.len;
	memcpy(fp->name.bytes, name.bytes, name.len);
	rc = step.dropping ? 0 : cfs_ms_snapdir_free_name(t, step.root, &fp->name);
	return rc ? rc :
		    cfs_ms_snapdir_footprint(t, step.root, fp->name.bytes, fp->name.len,
					     !step.dropping, fp);
}
