// SPDX-License-Identifier: MIT
/* tier_object.c - keeps an object's entry, its queue, its blob and the tier's counters in step. */
#include "server/meta/tier/tally.h"
#include "server/meta/tier/tier_i.h"

#define STATE_WORDS (sizeof(struct cfs_s3_state) / sizeof(uint64_t))

int cfs_ms_tier_load(struct cfs_tx *t)
{
	uint64_t words[STATE_WORDS] = { 0 };
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_TIER);
	rc = cfs_ms_db_get_fixed(t, &k, words, sizeof(words) - sizeof(words[0]));
	if (rc == -EUCLEAN)
		rc = cfs_ms_db_get_fixed(t, &k, words, sizeof(words));
	for (size_t i = 0; i < STATE_WORDS; i++)
		words[i] = cfs_le64_to_cpu(words[i]);
	memcpy(&t->m->st.tier, words, sizeof(words));
	return rc < 0 ? rc : 0;
}

int cfs_ms_tier_store(struct cfs_tx *t)
{
	uint64_t words[STATE_WORDS];
	struct cfs_key k;

	if (!cfs_ms_tier_on(t))
		return 0;
	memcpy(words, &t->m->st.tier, sizeof(words));
	for (size_t i = 0; i < STATE_WORDS; i++)
		words[i] = cfs_cpu_to_le64(words[i]);
	cfs_key_init(&k, CFS_KEY_TIER);
	return cfs_ms_db_put(t, &k, words,
			     sizeof(words) - (t->m->st.tier.audited_blob ? 0 : sizeof(words[0])));
}

void cfs_ms_note_change(struct cfs_tx *t)
{
	if (cfs_ms_tier_on(t))
		t->m->st.tier.changed_index = t->index;
}

static void count_in(struct cfs_tier_usage *usage, uint32_t len, int sign)
{
	usage->objects += (uint64_t)(int64_t)sign;
	usage->bytes += (uint64_t)((int64_t)sign * len);
}

void cfs_ms_tier_count(struct cfs_s3_state *state, const struct cfs_tier_object *o, int sign)
{
	if (o->residence != CFS_UNTRACKED)
		count_in(&state->residences[o->residence], o->len, sign);
	if (o->queue != CFS_QUEUE_NONE)
		count_in(&state->queues[o->queue], o->len, sign);
	if (o->pins)
		count_in(&state->pinned, o->len, sign);
}

static int change_queue(struct cfs_tx *t, const struct cfs_tier_object *old,
			const struct cfs_tier_object *o)
{
	const struct cfs_queue_rec rec = { o->oid, cfs_cpu_to_le64(cfs_ms_now_ms(t)) };
	struct cfs_key k;
	int rc = 0;

	if (old->queue == o->queue && old->ticket == o->ticket)
		return 0;
	if (old->queue != CFS_QUEUE_NONE) {
		cfs_key_listed(&k, CFS_KEY_QUEUE, old->queue, old->ticket);
		rc = cfs_ms_db_del(t, &k);
	}
	if (rc || o->queue == CFS_QUEUE_NONE)
		return rc;
	cfs_key_listed(&k, CFS_KEY_QUEUE, o->queue, o->ticket);
	return cfs_ms_db_put(t, &k, &rec, sizeof(rec));
}

static int change(struct cfs_tx *t, const struct cfs_tier_object *old,
		  const struct cfs_tier_object *o)
{
	int rc = change_queue(t, old, o);

	cfs_ms_tier_count(&t->m->st.tier, old, -1);
	cfs_ms_tier_count(&t->m->st.tier, o, 1);
	if (!rc && old->blob && old->blob != o->blob)
		rc = cfs_ms_blob_leave(t, old);
	if (!rc && o->blob && old->blob != o->blob)
		rc = cfs_ms_blob_join(t, o);
	return rc;
}

int cfs_ms_tier_update(struct cfs_tx *t, const struct cfs_tier_object *old,
		       const struct cfs_tier_object *o)
{
	const struct cfs_tier_object_rec rec = { .len = cfs_cpu_to_le32(o->len),
						 .residence = (uint8_t)o->residence,
						 .queue = (uint8_t)o->queue,
						 .pins = cfs_cpu_to_le32(o->pins),
						 .offset = cfs_cpu_to_le32(o->offset),
						 .ticket = cfs_cpu_to_le64(o->ticket),
						 .blob = cfs_cpu_to_le64(o->blob) };
	const int rc = change(t, old, o);
	struct cfs_key k;

	cfs_ms_tally_change(t->m, old, o);
	cfs_key_object(&k, &o->oid);
	return rc ? rc : cfs_ms_db_put(t, &k, &rec, sizeof(rec));
}

int cfs_ms_tier_forget(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	return change(t, o, &(struct cfs_tier_object){ .residence = CFS_UNTRACKED });
}

static enum cfs_tier_queue usual_queue(const struct cfs_tier_object *o)
{
	switch (o->residence) {
	case CFS_LOCAL:
		return CFS_QUEUE_LOCAL;
	case CFS_CACHED:
		return o->pins ? CFS_QUEUE_NONE : CFS_QUEUE_CACHED;
	case CFS_EVICTED:
		return o->pins ? CFS_QUEUE_PROMOTE : CFS_QUEUE_NONE;
	default:
		return CFS_QUEUE_NONE;
	}
}

static void requeue(struct cfs_tx *t, struct cfs_tier_object *o)
{
	o->queue = usual_queue(o);
	o->ticket = t->m->st.tier.next_ticket++;
}

int cfs_ms_tier_move(struct cfs_tx *t, const struct cfs_tier_object *old,
		     enum cfs_residence residence)
{
	struct cfs_tier_object o = *old;

	o.residence = residence;
	requeue(t, &o);
	return cfs_ms_tier_update(t, old, &o);
}

int cfs_ms_tier_adopt(struct cfs_tx *t, struct cfs_tier_object *o)
{
	const struct cfs_tier_object old = *o;

	o->residence = CFS_LOCAL;
	requeue(t, o);
	return cfs_ms_tier_update(t, &old, o);
}

int cfs_ms_tier_get(struct cfs_tx *t, const struct cfs_oid *oid, struct cfs_tier_object *ret)
{
	const int rc = cfs_ms_object_get(t, oid, ret);

	if (rc || !ret->len)
		return rc ? rc : ENOENT;
	return ret->residence == CFS_UNTRACKED ? cfs_ms_tier_adopt(t, ret) : 0;
}

int cfs_ms_tier_pin(struct cfs_tx *t, const struct cfs_oid *oid, int delta)
{
	struct cfs_tier_object old, o;
	const int rc = cfs_ms_tier_get(t, oid, &old);

	if (rc)
		return rc == ENOENT ? 0 : rc;
	o = old;
	o.pins = (uint32_t)cfs_max((int64_t)old.pins + delta, (int64_t)0);
	/* A LOCAL object keeps its ticket, because a recovery point may be waiting for it. */
	if (o.residence == CFS_LOCAL && o.pins)
		o.queue = CFS_QUEUE_LOCAL;
	else if (o.residence != CFS_LOCAL && !old.pins != !o.pins)
		requeue(t, &o);
	return cfs_ms_tier_update(t, &old, &o);
}

int cfs_ms_tier_hold(struct cfs_tx *t, const struct cfs_oid *oid, bool *ret_held)
{
	struct cfs_tier_object old, o;
	const int rc = t->m->st.tier.hold ? cfs_ms_object_get(t, oid, &old) : ENOENT;

	*ret_held = !rc && old.residence == CFS_LOCAL && old.ticket < t->m->st.tier.hold;
	if (!*ret_held)
		return rc < 0 ? rc : 0;
	o = old;
	o.queue = CFS_QUEUE_HELD;
	return cfs_ms_tier_update(t, &old, &o);
}

int cfs_ms_tier_evicted(struct cfs_tx *t, const struct cfs_oid *oid)
{
	struct cfs_tier_object o;
	const int rc = cfs_ms_object_get(t, oid, &o);

	if (rc || o.residence != CFS_EVICTING)
		return rc < 0 ? rc : 0;
	return cfs_ms_tier_move(t, &o, CFS_EVICTED);
}
