// SPDX-License-Identifier: MIT
/* records.c - reads and writes the keys of rollback.h. */
#include "server/meta/rollback/rollback_i.h"

int cfs_rb_load(struct cfs_tx *t, uint64_t id, struct cfs_rb *ret)
{
	const struct cfs_rollback *job = &ret->job;
	const int rc = cfs_ms_words_get(t, CFS_KEY_ROLLBACK, id, &ret->job, sizeof(ret->job),
					&ret->groups);

	ret->t = t;
	ret->id = id;
	ret->work = 0;
	ret->caller = (struct cfs_meta_caller){
		.uid = (uint32_t)job->uid,
		.gid = (uint32_t)job->gid,
		.privileged = job->privileged,
		.groups = (const uint8_t *)ret->groups.bytes,
		.n_groups = ret->groups.len / (uint32_t)sizeof(cfs_le32),
	};
	return !rc && job->phase > CFS_ROLLBACK_EXPIRING ? -EUCLEAN : rc;
}

int cfs_rb_open_views(struct cfs_rb *r)
{
	int rc = cfs_ms_view_open(r->t, r->job.epoch, &r->saved);

	if (!rc && r->job.backup)
		rc = cfs_ms_view_open(r->t, r->job.backup, &r->backup);
	return rc > 0 ? ESTALE : rc;
}

int cfs_rb_store(struct cfs_rb *r)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_ROLLBACK, r->id);
	return cfs_ms_words_put(r->t, &k, &r->job, sizeof(r->job), &r->groups);
}

bool cfs_meta_next_rollback(struct cfs_meta *m, uint64_t *id, struct cfs_rollback *ret)
{
	struct cfs_tx *t;
	MDB_val v;

	return !cfs_ms_state_rd(m, &t) && !cfs_ms_next_id(t, CFS_KEY_ROLLBACK, id, &v) &&
	       !cfs_ms_words_decode(&v, ret, sizeof(*ret), NULL);
}

/* ---- items ---- */

static struct cfs_key key_of(const struct cfs_rb *r, struct cfs_rb_key key)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_ROLLBACK_ITEM, r->id);
	cfs_key_add_u8(&k, (uint8_t)key.kind);
	cfs_key_add_u64(&k, key.a);
	cfs_key_add_u64(&k, key.b);
	return k;
}

int cfs_rb_get(struct cfs_rb *r, struct cfs_rb_key key, void *words, size_t size,
	       struct cfs_entry_name *ret_name)
{
	const struct cfs_key k = key_of(r, key);
	struct cfs_tail tail;
	uint64_t none;
	const int rc = cfs_ms_words_at(r->t, &k, size ? words : &none, size, &tail);

	if (tail.len > CFS_NAME_MAX)
		return -EUCLEAN;
	if (ret_name) {
		ret_name->len = tail.len;
		memcpy(ret_name->bytes, tail.bytes, tail.len);
	}
	return rc;
}

int cfs_rb_put(struct cfs_rb *r, struct cfs_rb_key key, const void *words, size_t size,
	       const struct cfs_entry_name *name)
{
	const struct cfs_key k = key_of(r, key);
	struct cfs_tail tail;

	cfs_ms_tail_set(&tail, name ? name->bytes : "", name ? name->len : 0);
	return cfs_ms_words_put(r->t, &k, words, size, &tail);
}

int cfs_rb_del(struct cfs_rb *r, struct cfs_rb_key key)
{
	const struct cfs_key k = key_of(r, key);

	return cfs_ms_db_del(r->t, &k);
}

int cfs_rb_next(struct cfs_rb *r, struct cfs_rb_key *key)
{
	const struct cfs_key k = key_of(r, *key);
	MDB_val found, v;
	const int rc = cfs_ms_db_seek(r->t, &k, CFS_KEY_ID_LEN, &found, &v);

	if (rc || found.mv_size != CFS_RB_KEY_LEN)
		return rc ? rc : -EUCLEAN;
	key->kind = ((const uint8_t *)found.mv_data)[CFS_KEY_ID_LEN];
	key->a = cfs_key_get_u64(found.mv_data, CFS_KEY_ID_LEN + 1);
	key->b = cfs_key_get_u64(found.mv_data, 2 * CFS_KEY_ID_LEN);
	return 0;
}

int cfs_rb_drop(struct cfs_rb *r, enum cfs_rollback_item first, uint32_t max)
{
	struct cfs_rb_key key = { .kind = first };
	int rc = 0;

	while (!rc && max-- && !(rc = cfs_rb_next(r, &key)))
		rc = cfs_rb_del(r, key);
	return rc;
}

int cfs_rb_delete(struct cfs_rb *r)
{
	const int rc = cfs_ms_optional(cfs_rb_drop(r, CFS_ROLLBACK_MISS, UINT32_MAX));

	return rc ? rc : cfs_ms_del_id(r->t, CFS_KEY_ROLLBACK, r->id);
}

int cfs_rb_miss(struct cfs_rb *r, uint64_t dir, const struct cfs_entry_name *name, int status)
{
	const struct cfs_rollback_miss miss = { .dir = dir, .status = (uint64_t)status };
	const uint64_t index = r->job.misses++;

	return index < CFS_ROLLBACK_MISSES_MAX ?
		       cfs_rb_put(r, CFS_RB_KEY(MISS, index), &miss, sizeof(miss), name) :
		       0;
}

/* ---- actions ---- */

static const char *take_name(struct cfs_entry_name *name, const char *bytes, uint64_t len)
{
	name->len = (uint32_t)len;
	memcpy(name->bytes, bytes, len);
	return bytes + len;
}

int cfs_rb_action_get(struct cfs_rb *r, uint64_t index, struct cfs_rb_action *ret)
{
	const struct cfs_key k = key_of(r, CFS_RB_KEY(ACTION, index));
	const struct cfs_rollback_change *c = &ret->a.change;
	struct cfs_tail tail;
	const char *at = tail.bytes;
	const int rc = cfs_ms_words_at(r->t, &k, &ret->a, sizeof(ret->a), &tail);

	if (rc)
		return rc;
	if (c->name_len > CFS_NAME_MAX || c->from_len > CFS_NAME_MAX ||
	    c->aside_len > CFS_NAME_MAX || c->name_len + c->from_len + c->aside_len != tail.len)
		return -EUCLEAN;
	at = take_name(&ret->name, at, c->name_len);
	at = take_name(&ret->from, at, c->from_len);
	take_name(&ret->aside, at, c->aside_len);
	return 0;
}

static uint32_t pack_names(const struct cfs_rb_action *action, char *ret)
{
	char *at = mempcpy(ret, action->name.bytes, action->name.len);

	at = mempcpy(at, action->from.bytes, action->from.len);
	at = mempcpy(at, action->aside.bytes, action->aside.len);
	return (uint32_t)(at - ret);
}

int cfs_rb_action_put(struct cfs_rb *r, uint64_t index, const struct cfs_rb_action *action)
{
	const struct cfs_key k = key_of(r, CFS_RB_KEY(ACTION, index));
	struct cfs_tail tail;

	tail.len = pack_names(action, tail.bytes);
	return cfs_ms_words_put(r->t, &k, &action->a, sizeof(action->a), &tail);
}

void cfs_meta_rollback_actions(struct cfs_meta *m, uint64_t job, cfs_rollback_record_fn *fn,
			       void *arg)
{
	struct cfs_rb_key key = CFS_RB_KEY(ACTION, 0);
	struct cfs_rb_action action;
	const struct cfs_rollback_change *c = &action.a.change;
	struct {
		struct cfs_rollback_record head;
		char names[3 * CFS_NAME_MAX];
	} body;
	struct cfs_tx *t;
	struct cfs_rb r;

	if (cfs_ms_state_rd(m, &t) || cfs_rb_load(t, job, &r))
		return;
	for (; !cfs_rb_next(&r, &key) && key.kind == CFS_ROLLBACK_ACTION &&
	       !cfs_rb_action_get(&r, key.a, &action);
	     key.a++) {
		const uint64_t dir = action.a.place.dir.live;
		const uint64_t from = c->verb == CFS_ROLLBACK_LINK ? c->live : c->from;

		body.head =
			(struct cfs_rollback_record){ .from = cfs_cpu_to_le64(from ? from : dir),
						      .to = cfs_cpu_to_le64(dir),
						      .job = cfs_cpu_to_le64(job),
						      .index = cfs_cpu_to_le64(key.a) };
		fn(arg, &body, (uint32_t)sizeof(body.head) + pack_names(&action, body.names));
	}
}
