// SPDX-License-Identifier: MIT
/* settings.c - lists the settings of a mirror, and stores its offers; see wire_mirror_settings.h. */
#include "base/limit.h"
#include "server/meta/mirror/mirror_i.h"
#include "server/meta/volume/slices_i.h"

CFS_LIMIT(SCAN_STEPS, 1024u, 1); /* of one request */

/* A directory in an end. */
struct owner {
	struct cfs_meta_end end;
	uint64_t dir;
	struct cfs_dirsum sum;
	struct cfs_dir_settings settings;
	struct cfs_volume volume; /* zeros unless the directory is its root */
	bool is_outermost; /* so what it inherits travels too */
};

/* ENOKEY: the directory is in no end. */
static int load_owner(struct cfs_tx *t, uint64_t dir, struct owner *ret)
{
	int rc = cfs_ms_dirsum_get(t, dir, &ret->sum, nullptr)	       ?:
			 cfs_ms_end_get(t, ret->sum.volume, &ret->end) ?:
			 cfs_ms_settings_get(t, dir, &ret->settings);

	ret->dir = dir;
	ret->volume = (struct cfs_volume){};
	if (!rc && dir == ret->end.root)
		rc = cfs_ms_volume_get(t, dir, &ret->volume);
	ret->is_outermost = !rc && dir == ret->end.root && !(ret->end.m.orders & CFS_ORDER_MEMBER);
	return rc == ENOENT ? ENOKEY : rc;
}

/* ---- the present values ---- */

static struct cfs_setting_value unless_zero(uint64_t first, uint64_t second)
{
	return (struct cfs_setting_value){ first || second, first, second };
}

static struct cfs_setting_value heritable(const struct owner *o, enum cfs_setting setting,
					  uint64_t value)
{
	if (o->settings.own & setting)
		return (struct cfs_setting_value){ .is_set = true, .first = value };
	return unless_zero(o->is_outermost ? value : 0, 0);
}

static int owner_limit(struct cfs_tx *t, const struct cfs_key *k, struct cfs_setting_value *ret)
{
	struct cfs_usage usage;
	const int rc = cfs_ms_usage_get(t, k, &usage);

	*ret = unless_zero(usage.limit_bytes, usage.limit_inodes);
	return rc;
}

static int policy(struct cfs_tx *t, const struct owner *o, struct cfs_setting_value *ret)
{
	enum cfs_snap_policy above = CFS_SNAP_POLICY_OWNERS;
	const int rc = o->is_outermost ? cfs_ms_snap_policy(t, o->dir, &above) : 0;

	*ret = unless_zero(above == CFS_SNAP_POLICY_OWNERS ? o->settings.policy : above, 0);
	return rc;
}

static int schedule(struct cfs_tx *t, uint64_t dir, uint64_t seconds, struct cfs_setting_value *ret)
{
	struct cfs_schedule_state s = { .dir = dir, .seconds = seconds };
	const int rc = cfs_ms_schedule_get(t, &s);

	if (rc || !s.rule.keep)
		return cfs_ms_optional(rc);
	const struct cfs_taker author = cfs_ms_schedule_taker(t, &s);

	*ret = unless_zero(s.rule.keep, author.admin ? 0 : (uint64_t)author.uid + 1);
	return 0;
}

static int packing(struct cfs_tx *t, const struct owner *o, struct cfs_setting_value *ret)
{
	const int rc =
		o->is_outermost ? cfs_ms_pack_applies(t, o->dir) : cfs_ms_pack_is_top(t, o->dir);

	*ret = o->dir == o->end.root ? heritable(o, CFS_SETTING_PACK, !rc) : unless_zero(!rc, 0);
	return cfs_ms_optional(rc);
}

static int outer_quota(struct cfs_tx *t, const struct owner *o, struct cfs_setting_value *ret)
{
	struct cfs_quota_list quotas;
	const int rc = cfs_ms_quotas_above(t, o->dir, &quotas);

	*ret = unless_zero(!rc && quotas.n > cfs_quota_list_has(&quotas, cfs_cpu_to_le64(o->dir)),
			   0);
	return rc;
}

/* The schedule may be on another shard, so only its snapshots tell of it. */
static int outer_schedule(struct cfs_tx *t, const struct owner *o, struct cfs_setting_value *ret)
{
	struct cfs_snapshot snap;
	MDB_val v;
	int rc = 0;

	for (uint64_t epoch = 0; !rc && !ret->is_set; epoch++) {
		rc = cfs_ms_next_pair(t, CFS_KEY_DIR_SNAP, o->dir, &epoch, &v) ?:
			     cfs_ms_snapshot_get(t, epoch, &snap, nullptr);
		*ret = unless_zero(!rc && snap.seconds && snap.uid & CFS_SNAP_COVERED, 0);
	}
	return cfs_ms_optional(rc);
}

static void usage_key(struct cfs_key *k, const struct cfs_setting_place *at)
{
	cfs_ms_usage_key(k, at->ino, at->kind == CFS_OFFER_USER ? CFS_LIMIT_USER : CFS_LIMIT_GROUP,
			 at->key);
}

static int present_value(struct cfs_tx *t, const struct owner *o,
			 const struct cfs_setting_place *at, struct cfs_setting_value *ret)
{
	const struct cfs_volume *volume = &o->volume;
	struct cfs_key k;

	*ret = (struct cfs_setting_value){};
	switch (at->kind) {
	case CFS_OFFER_TRASH:
		*ret = heritable(o, CFS_SETTING_TRASH,
				 volume->trash_on ? volume->trash_seconds : 0);
		return 0;
	case CFS_OFFER_BYTES:
		*ret = heritable(o, CFS_SETTING_BYTES, o->sum.limit_bytes);
		return 0;
	case CFS_OFFER_INODES:
		*ret = heritable(o, CFS_SETTING_INODES, o->sum.limit_inodes);
		return 0;
	case CFS_OFFER_DEFAULT:
		*ret = unless_zero(o->settings.default_bytes, o->settings.default_inodes);
		return 0;
	case CFS_OFFER_USER:
	case CFS_OFFER_GROUP:
		usage_key(&k, at);
		return owner_limit(t, &k, ret);
	case CFS_OFFER_POLICY:
		return policy(t, o, ret);
	case CFS_OFFER_SCHEDULE:
		return schedule(t, o->dir, at->key, ret);
	case CFS_OFFER_NOWSYNC:
		*ret = heritable(o, CFS_SETTING_NOWSYNC, volume->nowsync);
		return 0;
	case CFS_OFFER_PACK:
		return packing(t, o, ret);
	case CFS_OFFER_OUTER_QUOTA:
		return o->is_outermost ? outer_quota(t, o, ret) : 0;
	case CFS_OFFER_OUTER_SCHEDULE:
		return o->is_outermost ? outer_schedule(t, o, ret) : 0;
	default:
		return 0;
	}
}

/* ---- the offers ---- */

static void offer_key(struct cfs_key *k, const struct cfs_setting_place *at)
{
	cfs_key_u64x2(k, CFS_KEY_MIRROR_OFFER, at->root, at->ino);
	cfs_key_add_u64(k, at->kind);
	cfs_key_add_u64(k, at->key);
}

/* Moves @at to the first offer at or after it, whose key has the same first @prefix_len bytes. */
static int next_offer(struct cfs_tx *t, struct cfs_setting_place *at, unsigned prefix_len,
		      struct cfs_stored_offer *ret)
{
	struct cfs_key k;
	MDB_val key, v;

	offer_key(&k, at);
	const int rc = cfs_ms_db_seek(t, &k, prefix_len, &key, &v);

	if (rc || key.mv_size != k.len)
		return rc ?: -EUCLEAN;
	uint64_t *const words[] = { &at->root, &at->ino, &at->kind, &at->key };

	for (unsigned i = 0; i < CFS_ARRAY_SIZE(words); i++)
		*words[i] = cfs_key_get_u64(key.mv_data, 1 + i * (unsigned)sizeof(uint64_t));
	return cfs_ms_words_decode(&v, ret, sizeof(*ret), nullptr);
}

int cfs_ms_offers_drop(struct cfs_tx *t, uint64_t root, uint64_t dir)
{
	const unsigned prefix_len = CFS_KEY_ID_LEN + (dir ? (unsigned)sizeof(dir) : 0);
	struct cfs_setting_place at = { .root = root, .ino = dir };
	struct cfs_stored_offer stored;
	struct cfs_key k;
	int rc = t->m->st.mirrors.ends && t->m->st.level >= CFS_LEVEL_6 ? 0 : ENOENT;

	while (!rc && !(rc = next_offer(t, &at, prefix_len, &stored))) {
		offer_key(&k, &at);
		rc = cfs_ms_db_del(t, &k);
	}
	return cfs_ms_optional(rc);
}

/* Zeros if there is none. */
static int offer_get(struct cfs_tx *t, const struct cfs_setting_place *at,
		     struct cfs_stored_offer *ret)
{
	struct cfs_key k;

	offer_key(&k, at);
	return cfs_ms_optional(cfs_ms_words_at(t, &k, ret, sizeof(*ret), nullptr));
}

static int offer_put(struct cfs_tx *t, const struct cfs_setting_place *at,
		     const struct cfs_stored_offer *stored)
{
	struct cfs_key k;

	offer_key(&k, at);
	return stored->offered.is_set || stored->adopted.is_set ?
		       cfs_ms_words_put(t, &k, stored, sizeof(*stored), nullptr) :
		       cfs_ms_clear_key(t, &k);
}

/* A promotion may have adopted a value since the agent took it for the site's own. */
static int take_offer(struct cfs_mirror_call *c, uint64_t dir, const struct cfs_offer *offer)
{
	const struct cfs_setting_place at = { c->end.root, dir, offer->kind, offer->key };
	const uint64_t mode = c->call->args.mirror.offer.mode;
	struct cfs_stored_offer stored;
	const int rc = offer_get(c->t, &at, &stored);

	if (mode == CFS_OFFERS_RECEIVED) {
		stored.offered = offer->value;
	} else if (mode == CFS_OFFERS_SENT) {
		stored = (struct cfs_stored_offer){ .offered = offer->value,
						    .adopted = offer->value };
	} else if (c->end.m.role == CFS_MIRROR_REPLICA &&
		   memcmp(&stored.adopted, &offer->value, sizeof(offer->value)) != 0) {
		stored.adopted = offer->value;
		stored.is_own = offer->value.is_set;
	}
	return rc ?: offer_put(c->t, &at, &stored);
}

/* The agent offers a setting again until its directory has arrived. */
int cfs_ms_mirror_offer(struct cfs_mirror_call *c)
{
	const size_t len = c->call->name_len;
	struct cfs_offer offer;
	struct cfs_inode dir;
	int rc = len % sizeof(offer) || len > CFS_OFFERS_AT_ONCE * sizeof(offer) ? EINVAL : 0;

	for (size_t at = 0; !rc && at < len; at += sizeof(offer)) {
		cfs_words_convert(&offer, c->call->name + at, sizeof(offer));
		rc = cfs_ms_id_resolve(c->t, &c->end, offer.dir, &dir);
		if (!rc && S_ISDIR(dir.mode) && offer.kind < CFS_OFFER_KINDS)
			rc = take_offer(c, dir.ino, &offer);
		rc = cfs_ms_optional(rc);
	}
	return rc;
}

int cfs_ms_mirror_adopted(struct cfs_mirror_call *c)
{
	const struct cfs_mirror_adopted_args *args = &c->call->args.mirror.adopted;
	struct cfs_setting_place at = args->place;
	struct cfs_stored_offer stored;
	struct cfs_inode dir;
	struct owner o;

	at.root = c->end.root;
	int rc = cfs_ms_live_dir(c->t, at.ino, &dir)  ?:
			 load_owner(c->t, at.ino, &o) ?:
							offer_get(c->t, &at, &stored);

	if (rc || o.end.root != at.root)
		return rc ?: ENOENT;
	stored = (struct cfs_stored_offer){ .offered = stored.offered, .adopted = stored.offered };
	if (!args->declined)
		rc = present_value(c->t, &o, &at, &stored.adopted);
	stored.adopted.is_set |= stored.offered.is_set; /* so a lifted quota can come back */
	return rc ?: offer_put(c->t, &at, &stored);
}

static int own_no_limit(struct cfs_tx *t, const struct owner *o, enum cfs_offer_kind kind)
{
	const struct cfs_setting_place at = { .root = o->end.root, .ino = o->dir, .kind = kind };
	struct cfs_stored_offer stored;
	const int rc = offer_get(t, &at, &stored);

	stored.adopted = (struct cfs_setting_value){ .is_set = true };
	stored.is_own = true;
	return rc ?: offer_put(t, &at, &stored);
}

/* Only the request tells an administrator's "no limit" from a limit that the mirror has lifted. */
int cfs_ms_control_dir_limit(struct cfs_tx *t, const struct cfs_volume_call *call,
			     struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_limit_args *limit = &call->args.limit;
	struct owner o;
	int rc = cfs_ms_control_own_limit(t, call, dir, rep);

	if (rc || t->m->st.level < CFS_LEVEL_6 || !t->m->st.mirrors.read_only || limit->by_mirror)
		return rc;
	rc = load_owner(t, dir->ino, &o);
	if (rc || o.end.m.role != CFS_MIRROR_REPLICA || o.end.extra.move)
		return rc == ENOKEY ? 0 : rc;
	rc = limit->bytes ? 0 : own_no_limit(t, &o, CFS_OFFER_BYTES);
	return rc || limit->inodes ? rc : own_no_limit(t, &o, CFS_OFFER_INODES);
}

/* ---- listing ---- */

struct listing {
	struct cfs_tx *t;
	uint64_t tree, root; /* one of them is 0 */
	struct owner owner; /* of the last step */
	bool is_listed; /* that owner */
	struct cfs_settings_rep rep;
};

static int visit(struct listing *l, uint64_t dir)
{
	if (dir == l->owner.dir)
		return 0;
	const int rc = load_owner(l->t, dir, &l->owner);

	l->is_listed =
		!rc && (l->tree ? l->owner.end.tree.top == l->tree : l->owner.end.root == l->root);
	return rc == ENOKEY ? 0 : rc;
}

/* The item has its values already. */
static int add_item(struct listing *l)
{
	struct cfs_setting_item *item = &l->rep.items[l->rep.n++];

	item->offer.member = l->owner.end.tree.id;
	item->offer.kind = l->rep.next.kind;
	item->offer.key = l->rep.next.key;
	item->root = l->owner.end.root;
	item->ino = l->owner.dir;
	return cfs_ms_id_of(l->t, &l->owner.end, item->ino, &item->offer.dir);
}

static int offer_step(struct listing *l)
{
	struct cfs_setting_item *item = &l->rep.items[l->rep.n];
	struct cfs_setting_place *at = &l->rep.next;
	struct cfs_stored_offer stored;
	int rc = next_offer(l->t, at, l->tree ? 1 : CFS_KEY_ID_LEN, &stored) ?: visit(l, at->ino);

	if (!rc && l->is_listed) {
		item->offer.value = stored.offered;
		item->adopted = stored.adopted;
		item->is_own = stored.is_own;
		rc = present_value(l->t, &l->owner, at, &item->present) ?: add_item(l);
	}
	at->kind += !++at->key;
	return rc;
}

/* The first directory at or after *dir that may have a setting. */
static int next_dir(const struct listing *l, uint64_t *dir)
{
	static const enum cfs_key_type tables[] = { CFS_KEY_SETTINGS, CFS_KEY_SCHEDULE,
						    CFS_KEY_PACK_TREE, CFS_KEY_MIRROR_TREE };
	uint64_t first = l->root >= *dir ? l->root : UINT64_MAX;
	MDB_val v;

	for (size_t i = 0; i < CFS_ARRAY_SIZE(tables) - !l->tree; i++) {
		uint64_t found = *dir;
		const int rc = cfs_ms_next_id(l->t, tables[i], &found, &v);

		if (rc < 0)
			return rc;
		first = rc ? first : cfs_min(first, found);
	}
	*dir = first;
	return first == UINT64_MAX ? ENOENT : 0;
}

/* The first key of this kind at or after at->key. */
static int next_key(const struct listing *l, struct cfs_setting_place *at)
{
	struct cfs_key k;
	MDB_val key, v;

	if (at->kind == CFS_OFFER_SCHEDULE)
		return cfs_ms_next_pair(l->t, CFS_KEY_SCHEDULE, at->ino, &at->key, &v);
	if (at->kind != CFS_OFFER_USER && at->kind != CFS_OFFER_GROUP)
		return at->key ? ENOENT : 0;
	usage_key(&k, at);
	const unsigned prefix_len = k.len - (unsigned)sizeof(at->key);
	const int rc = l->owner.volume.owner_limits ?
			       cfs_ms_db_seek(l->t, &k, prefix_len, &key, &v) :
			       ENOENT;

	if (rc || key.mv_size != k.len)
		return rc ?: -EUCLEAN;
	at->key = cfs_key_get_u64(key.mv_data, prefix_len);
	return 0;
}

static int setting_step(struct listing *l)
{
	struct cfs_setting_value *value = &l->rep.items[l->rep.n].offer.value;
	struct cfs_setting_place *at = &l->rep.next;
	int rc = at->kind || at->key ? 0 : next_dir(l, &at->ino);

	if (rc || (rc = visit(l, at->ino)))
		return rc;
	if (!l->is_listed || at->kind >= CFS_OFFER_KINDS) {
		*at = (struct cfs_setting_place){ .ino = at->ino + 1 };
		return 0;
	}
	rc = next_key(l, at);
	if (rc) {
		*at = (struct cfs_setting_place){ .ino = at->ino, .kind = at->kind + 1 };
		return cfs_ms_optional(rc);
	}
	rc = present_value(l->t, &l->owner, at, value);
	if (!rc && value->is_set)
		rc = add_item(l);
	at->key++;
	return rc;
}

int cfs_ms_list_settings(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_ms_out *o)
{
	const struct cfs_mirror_settings_args *args = &call->args.mirror_settings;
	struct listing l = { .t = t,
			     .tree = args->tree,
			     .root = args->tree ? 0 : call->ino,
			     .rep.next = args->from };
	int rc = t->m->st.level < CFS_LEVEL_6 ? EINVAL : args->offers ? 0 : cfs_ms_decided(t);

	if (rc)
		return rc;
	l.rep.next.root = l.root ?: l.rep.next.root;
	l.rep.next.ino = l.rep.next.ino ?: CFS_INO_ROOT;
	for (unsigned left = SCAN_STEPS; !rc && left && l.rep.n < CFS_SETTING_ITEMS_MAX; left--)
		rc = args->offers ? offer_step(&l) : setting_step(&l);
	if (rc)
		l.rep.next.ino = 0;
	const size_t size =
		offsetof(struct cfs_settings_rep, items) + l.rep.n * sizeof(l.rep.items[0]);

	cfs_words_convert(&l.rep, &l.rep, size);
	cfs_ms_out_add(o, &l.rep, size);
	return cfs_ms_optional(rc);
}
