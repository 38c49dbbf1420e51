// SPDX-License-Identifier: MIT
/* retention.c - see retention.h. */
#include "server/meta/retention.h"

#include "server/meta/history.h"
#include "server/meta/rewrite_i.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/volume_i.h"

#define OPEN_NS (10 * CFS_NSEC_PER_SEC) /* from CFS_RETENTION_BEGIN to its image, at most */
#define HEADER_BYTES 4096u /* of an object on its target */

_Static_assert(sizeof(struct cfs_retention) == 48, "cfs_retention");
_Static_assert(sizeof(struct cfs_retained) == 24, "cfs_retained");

/* ---- records ---- */

static int state_get(struct cfs_tx *t, struct cfs_retention *ret)
{
	struct cfs_key k;

	*ret = (struct cfs_retention){ .bytes = 0 };
	cfs_key_init(&k, CFS_KEY_RETENTION);
	return cfs_ms_optional(cfs_ms_words_at(t, &k, ret, sizeof(*ret), NULL));
}

static int state_put(struct cfs_tx *t, const struct cfs_retention *state)
{
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_RETENTION);
	return cfs_ms_words_put(t, &k, state, sizeof(*state), NULL);
}

static void object_key(struct cfs_key *k, const struct cfs_oid *oid)
{
	cfs_key_u64x2(k, CFS_KEY_RETAINED, cfs_le64_to_cpu(oid->owner), cfs_le64_to_cpu(oid->seq));
}

static struct cfs_oid oid_in(const void *key)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(cfs_key_get_u64(key, 1)),
				 cfs_cpu_to_le64(cfs_key_get_u64(key, CFS_KEY_ID_LEN)) };
}

static int object_get(struct cfs_tx *t, const struct cfs_oid *oid, struct cfs_retained *ret)
{
	struct cfs_key k;

	object_key(&k, oid);
	return cfs_ms_words_at(t, &k, ret, sizeof(*ret), NULL);
}

static int object_put(struct cfs_tx *t, const struct cfs_oid *oid,
		      const struct cfs_retained *object)
{
	struct cfs_key k;

	object_key(&k, oid);
	return cfs_ms_words_put(t, &k, object, sizeof(*object), NULL);
}

/* ---- retaining ---- */

/*
 * 0 if the latest backup may have the file as it is, else ENOENT. A client's clock can set the
 * times, and a survey the index of the WORN key, so only both together prove a later write.
 */
static int check_unchanged(struct cfs_tx *t, const struct cfs_retention *state, uint64_t ino)
{
	const struct cfs_ts image = cfs_ns_ts(state->begun_stamp_ns + OPEN_NS);
	struct cfs_inode in;
	uint64_t worn_index;
	int rc;

	if (!state->since_ns)
		return ENOENT;
	rc = ino ? cfs_ms_inode_get(t, ino, &in) : ENOENT;
	if (!rc)
		rc = cfs_ms_words_get(t, CFS_KEY_WORN, ino, &worn_index, sizeof(worn_index), NULL);
	if (rc || worn_index <= state->begun_index)
		return cfs_ms_optional(rc);
	return cfs_ts_cmp(in.mtime, image) > 0 && cfs_ts_cmp(in.ctime, image) > 0 ? ENOENT : 0;
}

/* The record of an object that is not retained yet. ENOENT: it is dead. */
static int object_new(struct cfs_tx *t, const struct cfs_oid *oid, struct cfs_retained *ret)
{
	struct cfs_tier_object entry;
	const int rc = cfs_ms_object_get(t, oid, &entry);

	if (rc || !entry.len)
		return rc ? rc : ENOENT;
	*ret = (struct cfs_retained){ .bytes = entry.len + HEADER_BYTES };
	return 0;
}

static int retain(struct cfs_tx *t, struct cfs_retention *state, const struct cfs_oid *oid)
{
	struct cfs_retained object;
	int rc = object_get(t, oid, &object);

	if (rc == ENOENT) {
		rc = object_new(t, oid, &object);
		state->bytes += rc ? 0 : object.bytes;
	}
	if (rc || object.index == t->index)
		return cfs_ms_optional(rc);
	object.index = t->index;
	return object_put(t, oid, &object);
}

int cfs_ms_retain_pieces(struct cfs_tx *t, uint64_t ino, const uint8_t *pieces, uint32_t count)
{
	struct cfs_retention state;
	int rc = state_get(t, &state);

	if (!rc)
		rc = check_unchanged(t, &state, ino);
	for (uint32_t i = 0; !rc && i < count; i++) {
		struct cfs_relocate_piece piece;

		memcpy(&piece, pieces + i * sizeof(piece), sizeof(piece));
		rc = retain(t, &state, &piece.oid);
	}
	return rc ? cfs_ms_optional(rc) : state_put(t, &state);
}

int cfs_ms_retain_unused(struct cfs_tx *t, const struct cfs_oid *oid)
{
	struct cfs_retained object;
	const int rc = object_get(t, oid, &object);

	object.unused = true;
	return rc ? rc : object_put(t, oid, &object);
}

bool cfs_ms_is_only_retained(struct cfs_tx *t, const struct cfs_oid *oid)
{
	struct cfs_retained object;

	return !object_get(t, oid, &object) && object.unused;
}

/* ---- releasing ---- */

static int release(struct cfs_tx *t, struct cfs_retention *state, const struct cfs_oid *oid)
{
	struct cfs_retained object;
	struct cfs_key k;
	int rc = object_get(t, oid, &object);

	if (rc || object.index > state->floor)
		return cfs_ms_optional(rc);
	state->bytes -= cfs_min(state->bytes, object.bytes);
	object_key(&k, oid);
	rc = cfs_ms_db_del(t, &k);
	return rc || !object.unused ? rc : cfs_ms_object_dead(t, oid);
}

static int apply_step(struct cfs_tx *t, struct cfs_retention *state,
		      const struct cfs_retention_step *step, size_t count)
{
	const uint64_t value = cfs_le64_to_cpu(step->value);
	int rc = 0;

	switch (cfs_le64_to_cpu(step->kind)) {
	case CFS_RETENTION_BEGIN:
		if (!state->since_ns)
			state->since_ns = cfs_ms_elapsed_ns(t);
		state->begun_index = t->index;
		state->begun_stamp_ns = cfs_meta_time_ns(t->m);
		return 0;
	case CFS_RETENTION_SAVED:
		if (!state->since_ns || value < state->floor || value >= t->index)
			return ESTALE;
		state->since_ns = cfs_ms_elapsed_ns(t);
		state->floor = value;
		state->aged = CFS_AGED_NOT;
		return 0;
	case CFS_RETENTION_AGE_OUT:
		if (value != CFS_AGED_BY_TIME && value != CFS_AGED_BY_SPACE)
			return CFS_E_PROTO;
		state->since_ns = 0;
		state->floor = t->index;
		state->aged = value;
		return 0;
	case CFS_RETENTION_RELEASE:
		for (size_t i = 0; !rc && i < count; i++)
			rc = release(t, state, &step->oids[i]);
		return rc;
	default:
		return CFS_E_PROTO;
	}
}

int cfs_ms_op_retention(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	const size_t head = offsetof(struct cfs_retention_step, oids);
	struct cfs_retention_step step;
	struct cfs_retention state;
	int rc;

	if (t->version < CFS_LOG_VERSION_LEVEL_4 || len < head || len > sizeof(step) ||
	    (len - head) % sizeof(step.oids[0]))
		return CFS_E_PROTO;
	memcpy(&step, body, len);
	rc = state_get(t, &state);
	if (!rc)
		rc = apply_step(t, &state, &step, (len - head) / sizeof(step.oids[0]));
	return rc ? rc : state_put(t, &state);
}

static int release_key(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *value)
{
	const struct cfs_oid oid = oid_in(k->b);

	(void)value;
	return release(t, &(struct cfs_retention){ .floor = UINT64_MAX }, &oid);
}

static int store_state(struct cfs_tx *t, void *state)
{
	return state_put(t, state);
}

int cfs_ms_retention_restored(struct cfs_meta *m, bool from_bucket)
{
	struct cfs_retention state = cfs_meta_retention(m);
	int rc;

	if (from_bucket ? !state.begun_index : !cfs_meta_retention_has_begun(m))
		return 0;
	state.since_ns = cfs_meta_elapsed_ns(m);
	state.floor = m->st.applied;
	state.aged = CFS_AGED_NOT;
	state.bytes = 0;
	if (from_bucket)
		state = (struct cfs_retention){};
	rc = cfs_ms_for_each(m, CFS_KEY_RETAINED, CFS_RELEASE_MAX, release_key);
	return rc ? rc : cfs_ms_transact(m, store_state, &state);
}

/* ---- queries ---- */

struct cfs_retention cfs_meta_retention(struct cfs_meta *m)
{
	struct cfs_retention state;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || state_get(t, &state))
		return (struct cfs_retention){ .bytes = 0 };
	return state;
}

bool cfs_meta_retention_has_begun(struct cfs_meta *m)
{
	const struct cfs_retention state = cfs_meta_retention(m);

	return state.begun_index > state.floor &&
	       cfs_meta_time_ns(m) <= state.begun_stamp_ns + OPEN_NS;
}

bool cfs_meta_retains_file(struct cfs_meta *m, uint64_t ino)
{
	const struct cfs_retention state = cfs_meta_retention(m);
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && !check_unchanged(t, &state, ino);
}

uint64_t cfs_meta_retention_cost(struct cfs_meta *m, const struct cfs_oid *oid)
{
	struct cfs_retained object;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || object_get(t, oid, &object) != ENOENT)
		return 0;
	return object_new(t, oid, &object) ? 0 : object.bytes;
}

bool cfs_meta_is_only_retained(struct cfs_meta *m, const struct cfs_oid *oid)
{
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && cfs_ms_is_only_retained(t, oid);
}

int cfs_meta_releasable(struct cfs_meta *m, struct cfs_oid *cursor,
			struct cfs_oid ret[CFS_RELEASE_MAX])
{
	const uint64_t floor = cfs_meta_retention(m).floor;
	struct cfs_retained object;
	struct cfs_key k;
	struct cfs_tx *t;
	MDB_val key, value;
	int count = 0, rc = cfs_ms_state_rd(m, &t);

	object_key(&k, cursor);
	cfs_key_add_u8(&k, 0);
	if (!rc)
		rc = cfs_ms_db_seek(t, &k, 1, &key, &value);
	for (unsigned seen = 0; !rc && seen < CFS_RELEASE_MAX; seen++) {
		if (key.mv_size != 1 + sizeof(*cursor) ||
		    cfs_ms_words_decode(&value, &object, sizeof(object), NULL))
			return -EUCLEAN;
		*cursor = oid_in(key.mv_data);
		if (object.index <= floor)
			ret[count++] = *cursor;
		rc = cfs_ms_db_next(t, &k, 1, &key, &value);
	}
	if (rc == ENOENT)
		*cursor = (struct cfs_oid){ 0 };
	return rc < 0 ? rc : count;
}
