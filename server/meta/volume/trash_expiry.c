// SPDX-License-Identifier: MIT
/* trash_expiry.c - the steps that expire and index trash entries. The leader chooses them. */
#include "server/meta/volume/elsewhere.h"
#include "server/meta/volume/trash_i.h"

#define LOOKAHEAD 64u /* entries without data that are skipped to find an owner's oldest data */

int cfs_ms_trash_state_get(struct cfs_tx *t, struct cfs_trash_state *ret)
{
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_TRASH_STATE);
	return cfs_ms_optional(cfs_ms_words_at(t, &k, ret, sizeof(*ret), NULL));
}

int cfs_ms_trash_state_put(struct cfs_tx *t, const struct cfs_trash_state *state)
{
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_TRASH_STATE);
	return cfs_ms_words_put(t, &k, state, sizeof(*state), NULL);
}

struct cfs_trash_state cfs_meta_trash_state(struct cfs_meta *m)
{
	struct cfs_trash_state state = { 0 };
	struct cfs_tx *t;

	if (!cfs_ms_state_rd(m, &t))
		(void)cfs_ms_trash_state_get(t, &state);
	return state;
}

/* ---- by age ---- */

static int expire(struct cfs_tx *t, uint64_t volume, uint64_t before_ns, bool by_wall)
{
	struct cfs_trash_item item;
	uint64_t bytes = 0;
	int rc = 0;

	for (uint32_t left = cfs_ms_step_items(t); !rc && left && bytes < CFS_EXPIRE_BYTES;
	     left--) {
		rc = cfs_ms_trash_first(t, volume, 0, &item);
		if (rc || (by_wall ? item.entry.time_ns : item.info.elapsed_ns) >= before_ns)
			break;
		bytes += item.entry.bytes;
		rc = cfs_ms_trash_drop(t, &item, true);
	}
	return cfs_ms_optional(rc);
}

int cfs_ms_trash_expire(struct cfs_tx *t, uint64_t volume, uint64_t before_ns)
{
	return expire(t, volume, before_ns, true);
}

bool cfs_meta_next_trash(struct cfs_meta *m, uint64_t *id, uint64_t *ret_oldest_ns,
			 uint64_t *ret_seconds)
{
	struct cfs_trash_removed removed = { 0 };
	struct cfs_trash_item item;
	struct cfs_volume volume;
	struct cfs_tx *t;
	MDB_val v;
	int rc;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_next_id(t, CFS_KEY_TRASH, id, &v) ||
	    cfs_ms_trash_first(t, *id, 0, &item))
		return false;
	rc = cfs_ms_volume_get(t, *id, &volume);
	if (rc < 0 || (rc && cfs_ms_trash_removed_get(t, *id, &removed) < 0))
		return false;
	*ret_oldest_ns = cfs_ms_level_3(t) ? item.info.elapsed_ns : item.entry.time_ns;
	*ret_seconds = rc ? removed.seconds : volume.trash_seconds;
	return true;
}

/* ---- early ---- */

static int drop_early(struct cfs_tx *t, const struct cfs_trash_item *item,
		      enum cfs_trash_cause cause)
{
	struct cfs_trash_state state;
	struct cfs_trash_early *early = &state.early[cause];
	int rc = cfs_ms_trash_state_get(t, &state);

	if (cfs_ms_elapsed_ns(t) > early->elapsed_ns + CFS_TRASH_NOTICE_NS)
		early->entries = early->bytes = 0;
	*early = (struct cfs_trash_early){ early->entries + 1, early->bytes + item->entry.bytes,
					   cfs_ms_elapsed_ns(t), item->entry.uid };
	if (!rc)
		rc = cfs_ms_trash_state_put(t, &state);
	return rc ? rc : cfs_ms_trash_drop(t, item, true);
}

/* The tier can take such data off flash without a loss. The first extent stands for the file. */
static bool is_in_bucket(struct cfs_tx *t, const struct cfs_trash_item *item)
{
	struct cfs_tier_object_rec rec;
	struct cfs_inode in;
	struct cfs_ext e;
	struct cfs_key k;
	unsigned n;
	MDB_val v;

	if (!t->m->st.tier.epoch || !item->info.data_bytes ||
	    cfs_ms_inode_get_any(t, item->entry.ino, &in) ||
	    cfs_ms_ext_collect(t, in.map, 0, UINT64_MAX, &e, 1, &n) || !n)
		return false;
	cfs_key_object(&k, &e.oid);
	if (cfs_ms_db_get(t, &k, &v) || v.mv_size != sizeof(rec))
		return false;
	memcpy(&rec, v.mv_data, sizeof(rec));
	return rec.residence == CFS_CACHED || cfs_is_evicted(rec.residence);
}

bool cfs_meta_oldest_trash(struct cfs_meta *m, uint64_t uid, bool frees_data, uint64_t *ret_ns)
{
	struct cfs_trash_item item;
	struct cfs_tx *t;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_trash_first_of(t, uid, 0, &item))
		return false;
	*ret_ns = item.info.elapsed_ns;
	if (!frees_data || !t->m->st.tier.epoch)
		return true;
	for (unsigned left = LOOKAHEAD; left && !item.info.data_bytes; left--)
		if (cfs_ms_trash_first_of(t, uid, item.id + 1, &item))
			return false;
	return !is_in_bucket(t, &item);
}

static int evict(struct cfs_tx *t, uint64_t uid, uint64_t until_ns, bool frees_data)
{
	struct cfs_trash_item item;
	uint64_t bytes = 0;
	int rc = 0;

	for (uint32_t left = cfs_ms_step_items(t); !rc && left && bytes < CFS_EXPIRE_BYTES;
	     left--) {
		rc = cfs_ms_trash_first_of(t, uid, 0, &item);
		if (rc || item.info.elapsed_ns > until_ns || (frees_data && is_in_bucket(t, &item)))
			break;
		bytes += item.entry.bytes;
		rc = drop_early(t, &item, CFS_TRASH_SPACE);
	}
	return cfs_ms_optional(rc);
}

/* ---- upkeep ---- */

static int trim(struct cfs_tx *t, const struct cfs_trash_trim *to)
{
	const uint64_t uid = to->holder.uid, scope = to->holder.scope;
	struct cfs_trash_usage usage;
	struct cfs_trash_item item;
	int rc = 0;

	for (uint32_t left = cfs_ms_step_items(t); !rc && left; left--) {
		rc = cfs_ms_trash_pair(t, CFS_KEY_TRASH_USAGE, uid, scope, &usage, sizeof(usage));
		if (rc || !(cfs_trash_exceeds(&usage) || usage.entries > to->entries ||
			    usage.data_bytes + usage.state_bytes > to->bytes))
			break;
		rc = cfs_ms_required(cfs_ms_trash_first_of(t, uid, usage.first_id, &item));
		if (rc ||
		    (cfs_trash_in_scope(&item.info, scope) && item.info.elapsed_ns > to->until_ns))
			break;
		usage.first_id = item.id + 1;
		rc = cfs_ms_trash_usage_put(t, uid, scope, &usage);
		if (!rc && cfs_trash_in_scope(&item.info, scope))
			rc = drop_early(t, &item, CFS_TRASH_QUOTA);
	}
	return cfs_ms_optional(rc);
}

/* Of nested scopes the inner one is trimmed first, because that may suffice for the outer ones. */
static int smallest_excess(struct cfs_tx *t, uint64_t uid, uint64_t *ret_scope)
{
	struct cfs_trash_usage usage;
	uint64_t scope = 0, fewest = UINT64_MAX;
	MDB_val v;
	int rc = 0;

	for (unsigned left = LOOKAHEAD; !rc && left; left--, scope++) {
		rc = cfs_ms_next_pair(t, CFS_KEY_TRASH_EXCESS, uid, &scope, &v) ?:
			     cfs_ms_trash_pair(t, CFS_KEY_TRASH_USAGE, uid, scope, &usage,
					       sizeof(usage));
		if (!rc && usage.entries < fewest) {
			fewest = usage.entries;
			*ret_scope = scope;
		}
	}
	return cfs_ms_optional(rc);
}

/* Expires the oldest entries of the first usage that is above its bound on this shard alone. */
static int trim_first(struct cfs_tx *t)
{
	struct cfs_trash_trim to = { .bytes = UINT64_MAX,
				     .entries = UINT64_MAX,
				     .until_ns = UINT64_MAX };
	MDB_val v;
	int rc = cfs_ms_next_id(t, CFS_KEY_TRASH_EXCESS, &to.holder.uid, &v);

	if (!rc)
		rc = cfs_ms_next_pair(t, CFS_KEY_TRASH_EXCESS, to.holder.uid, &to.holder.scope, &v);
	if (!rc && t->m->st.level >= CFS_LEVEL_6)
		rc = smallest_excess(t, to.holder.uid, &to.holder.scope);
	return rc ? cfs_ms_optional(rc) : trim(t, &to);
}

int cfs_ms_op_trim(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_trash_trim to;

	if (t->m->st.level < CFS_LEVEL_6)
		return EOPNOTSUPP;
	if (len != sizeof(to))
		return CFS_E_PROTO;
	cfs_words_convert(&to, body, sizeof(to));
	if (!to.holder.scope)
		return CFS_E_PROTO;
	cfs_ms_note_change(t);
	return trim(t, &to);
}

static int index_next(struct cfs_tx *t, struct cfs_trash_state *state)
{
	struct cfs_trash_item item;
	MDB_val v;
	int rc = cfs_ms_trash_first(t, state->next_volume, state->next_id, &item);

	state->next_id = rc ? 0 : item.id + 1;
	if (rc != ENOENT)
		return rc ? rc : cfs_ms_trash_index(t, &item);
	state->next_volume++;
	rc = cfs_ms_next_id(t, CFS_KEY_TRASH, &state->next_volume, &v);
	state->indexed = rc == ENOENT;
	return cfs_ms_optional(rc);
}

static int index_step(struct cfs_tx *t)
{
	struct cfs_trash_state state;
	int rc = cfs_ms_trash_state_get(t, &state);

	if (rc || state.indexed)
		return rc;
	for (uint32_t left = cfs_ms_step_items(t); !rc && left && !state.indexed; left--)
		rc = index_next(t, &state);
	return rc ? rc : cfs_ms_trash_state_put(t, &state);
}

bool cfs_meta_trash_needs_upkeep(struct cfs_meta *m)
{
	uint64_t uid = 0, host = 0;
	struct cfs_tx *t;
	MDB_val v;

	return !cfs_meta_trash_state(m).indexed ||
	       (!cfs_ms_state_rd(m, &t) && (!cfs_ms_next_id(t, CFS_KEY_TRASH_EXCESS, &uid, &v) ||
					    !cfs_ms_next_id(t, CFS_KEY_TRASH_MOVING, &host, &v)));
}

int cfs_ms_trash_step(struct cfs_tx *t, enum cfs_step_kind kind, uint64_t id, uint64_t value)
{
	int rc;

	if (!cfs_ms_level_3(t))
		return CFS_E_PROTO;
	if (kind == CFS_STEP_TRASH_AGE)
		return expire(t, id, value, false);
	if (kind != CFS_STEP_TRASH_UPKEEP)
		return evict(t, id, value, kind == CFS_STEP_TRASH_DATA);
	rc = index_step(t);
	if (!rc)
		rc = cfs_ms_optional(cfs_ms_trash_move_step(t));
	return rc ? rc : trim_first(t);
}
