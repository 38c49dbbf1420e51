// SPDX-License-Identifier: MIT
/* settings.c - see settings.h. */
#include "tools/mirror-agent/settings.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

/* The primary's answer, as words. The offers follow in a second message. */
struct announcement {
	uint64_t differs;
	uint64_t n;
	uint64_t is_complete;
};

/* In the order of compare(), once they are all listed. */
struct offers {
	struct cfs_offer *of;
	size_t n;
};

/* The offers of one member that are yet to be stored. */
struct batch {
	enum cfs_offer_mode mode;
	struct cfs_offer of[CFS_OFFERS_AT_ONCE];
	size_t n;
};

enum { LISTS = 4 };

struct exchange {
	struct cfs_end *end;
	struct cfs_surveys *surveys; /* or NULL */
	struct offers stored; /* at this site; of a primary only those that count as adopted */
	struct offers skipped; /* the settings whose present values need no attention */
	struct offers current; /* of a primary: the other values, as far as they can travel */
	struct offers sent; /* with the IDs of the replica's site */
	struct batch batch;
	int store_rc; /* the last failure */
};

typedef int item_fn(void *arg, const struct cfs_setting_item *item);

/* ---- listing ---- */

static int list_shard(const struct cfs_site *site, struct cfs_mirror_settings_args args,
		      item_fn *fn, void *arg)
{
	struct cfs_settings_rep rep;
	int rc;

	do {
		rc = cfs_site_settings(site, args, &rep);
		for (uint64_t i = 0; !rc && i < rep.n; i++)
			rc = fn(arg, &rep.items[i]);
		args.from = rep.next;
	} while (!rc && args.from.ino);
	return rc;
}

/* A shard that fails stops no other. -EHOSTDOWN: only the unreachable ones are missing. */
static int list(const struct cfs_end *end, const struct cfs_surveys *surveys, bool offers,
		item_fn *fn, void *arg)
{
	if (!surveys)
		return list_shard(&end->site, (struct cfs_mirror_settings_args){ .offers = offers },
				  fn, arg);
	const struct cfs_mirror_settings_args args = { .tree = end->site.root, .offers = offers };
	const struct cfs_tree_survey *survey = &surveys->of[end->own.mirror.side];
	uint64_t asked = 0;
	int rc = 0;

	for (const struct cfs_surveyed *row = survey->rows; row < survey->rows + survey->n; row++) {
		const uint32_t id = cfs_shard_of(row->item.root);
		const struct cfs_site shard = cfs_site_of_shard(end->site.fs, id);

		if (row->item.flags & CFS_SURVEY_UNREACHABLE) {
			rc = rc ?: -EHOSTDOWN;
		} else if (!(asked >> id & 1)) {
			asked |= UINT64_C(1) << id;
			rc = list_shard(&shard, args, fn, arg) ?: rc;
		}
	}
	return rc;
}

static int compare(const void *first, const void *second)
{
	const struct cfs_offer *a = first, *b = second;
	const uint64_t words[][2] = { { a->member, b->member },
				      { a->dir, b->dir },
				      { a->kind, b->kind },
				      { a->key, b->key } };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(words); i++)
		if (words[i][0] != words[i][1])
			return words[i][0] < words[i][1] ? -1 : 1;
	return 0;
}

static void convert(const struct offers *offers)
{
	cfs_words_convert(offers->of, offers->of, offers->n * sizeof(*offers->of));
}

static uint64_t hash(const struct offers *offers)
{
	convert(offers);
	const uint64_t digest = XXH3_64bits(offers->of, offers->n * sizeof(*offers->of));

	convert(offers);
	return digest;
}

static int append(struct offers *offers, struct cfs_offer offer)
{
	if (offers->n == CFS_MIRROR_SETTINGS_MAX)
		return -E2BIG;
	offers->of[offers->n++] = offer;
	return 0;
}

static void sort(const struct offers *offers)
{
	qsort(offers->of, offers->n, sizeof(*offers->of), compare);
}

static const struct cfs_offer *find(const struct offers *offers, const struct cfs_offer *offer)
{
	return bsearch(offer, offers->of, offers->n, sizeof(*offer), compare);
}

/* Fills x->stored and x->skipped. */
static int list_stored(struct exchange *x, item_fn *fn)
{
	x->stored.n = x->skipped.n = 0;
	const int rc = list(x->end, x->surveys, true, fn, x);

	sort(&x->stored);
	sort(&x->skipped);
	return rc;
}

/* ---- storing ---- */

static void store(struct exchange *x)
{
	struct batch *batch = &x->batch;
	const struct cfs_site_request request = { .args.mirror.offer.mode = batch->mode,
						  .name = batch->of,
						  .name_len = batch->n * sizeof(batch->of[0]) };
	uint64_t root = x->end->site.root;

	if (batch->n && batch->of[0].member)
		root = x->surveys ? cfs_survey_root_of(&x->surveys->of[x->end->own.mirror.side],
						       batch->of[0].member) :
				    0;
	cfs_words_convert(batch->of, batch->of, request.name_len);
	if (batch->n && root && x->end->tunnel.state == CFS_TUNNEL_OPEN)
		x->store_rc =
			cfs_end_attempt(x->end, root, CFS_MIRROR_OFFER, request) ?: x->store_rc;
	batch->n = 0;
}

static void add(struct exchange *x, enum cfs_offer_mode mode, struct cfs_offer offer)
{
	struct batch *batch = &x->batch;

	if (batch->n == CFS_OFFERS_AT_ONCE || batch->mode != mode ||
	    batch->of[0].member != offer.member)
		store(x);
	batch->mode = mode;
	batch->of[batch->n++] = offer;
}

static struct cfs_offer ended(struct cfs_offer offer)
{
	offer.value = (struct cfs_setting_value){};
	return offer;
}

/* The pass may have added members that its survey lacks. */
static int store_differences(struct exchange *x, enum cfs_offer_mode mode,
			     const struct offers *wanted, bool is_complete)
{
	if (hash(wanted) == hash(&x->stored))
		return 0;
	if (x->surveys && cfs_survey_take(x->end, &x->surveys->flusher, CFS_FLUSH_NONE,
					  &x->surveys->of[x->end->own.mirror.side]))
		return -ECANCELED;
	for (const struct cfs_offer *offer = wanted->of; offer < wanted->of + wanted->n; offer++) {
		const struct cfs_offer *old = find(&x->stored, offer);

		if (!old || memcmp(old, offer, sizeof(*old)) != 0)
			add(x, mode, *offer);
	}
	for (size_t i = 0; is_complete && i < x->stored.n; i++)
		if (!find(wanted, &x->stored.of[i]))
			add(x, mode, ended(x->stored.of[i]));
	store(x);
	return 0;
}

/* ---- the primary ---- */

static bool translate(const struct cfs_end *end, const struct cfs_idmap *map, uint64_t *id)
{
	uint32_t mapped = (uint32_t)*id;

	if (!cfs_idmap_translate(map, (unsigned)end->own.mirror.side, &mapped))
		return false;
	*id = mapped;
	return true;
}

static struct cfs_offer for_peer(const struct cfs_end *end, struct cfs_offer offer)
{
	const bool has_author = offer.kind == CFS_OFFER_SCHEDULE && offer.value.second;
	uint64_t id = has_author ? offer.value.second - 1 : offer.key;

	if (!has_author && offer.kind != CFS_OFFER_USER && offer.kind != CFS_OFFER_GROUP)
		return offer;
	if (!translate(end, offer.kind == CFS_OFFER_GROUP ? &end->config.gids : &end->config.uids,
		       &id)) {
		offer.key = offer.key * CFS_OFFER_KINDS + offer.kind;
		offer.kind = CFS_OFFER_UNMAPPED;
		offer.value = (struct cfs_setting_value){ .is_set = true, .first = id };
	} else if (has_author) {
		offer.value.second = id + 1;
	} else {
		offer.key = id;
	}
	return offer;
}

static int note_primary_offer(void *arg, const struct cfs_setting_item *item)
{
	const struct cfs_offer *offer = &item->offer;
	const bool goes_back = item->is_own ?
				       cfs_setting_satisfies(&item->adopted, &item->present) :
				       !cfs_setting_satisfies(&item->adopted, &offer->value);
	struct exchange *x = arg;

	if (offer->kind >= CFS_OFFER_OUTER_QUOTA)
		return 0;
	if (!goes_back)
		return append(&x->stored, item->is_own ? ended(*offer) : *offer);
	return append(&x->skipped, *offer) ?:
		       offer->value.is_set ? append(&x->sent, for_peer(x->end, *offer)) :
					     0;
}

static int note_primary_value(void *arg, const struct cfs_setting_item *item)
{
	struct exchange *x = arg;
	const struct cfs_offer offer = for_peer(x->end, item->offer);

	if (find(&x->skipped, &item->offer))
		return 0;
	return append(&x->sent, offer)			  ?:
		       offer.kind < CFS_OFFER_OUTER_QUOTA ? append(&x->current, item->offer) :
							    0;
}

static int send_offers(struct cfs_tunnel *tunnel, const struct offers *offers)
{
	convert(offers);
	return offers->n ? cfs_tunnel_send(tunnel, CFS_TUNNEL_SETTINGS, offers->of,
					   offers->n * sizeof(*offers->of)) :
			   0;
}

static int announce(struct exchange *x, bool has_all_members)
{
	struct cfs_tunnel *tunnel = &x->end->tunnel;
	uint64_t theirs;
	int rc = list_stored(x, note_primary_offer);

	if (!rc || rc == -EHOSTDOWN)
		rc = list(x->end, x->surveys, false, note_primary_value, x);
	sort(&x->current);
	sort(&x->sent);
	struct announcement head = { .n = x->sent.n, .is_complete = !rc && has_all_members };
	const uint64_t ours = hash(&x->sent);

	if (cfs_tunnel_receive_words(tunnel, CFS_TUNNEL_SETTINGS, &theirs, sizeof(theirs)))
		return -ECANCELED;
	head.differs = ours != theirs;
	if (cfs_tunnel_send_words(tunnel, CFS_TUNNEL_SETTINGS, &head, sizeof(head)))
		return -ECANCELED;
	if (head.differs &&
	    (send_offers(tunnel, &x->sent) ||
	     cfs_tunnel_receive_words(tunnel, CFS_TUNNEL_SETTINGS, &theirs, sizeof(theirs))))
		return -ECANCELED;
	return ours == theirs && head.is_complete ?
		       store_differences(x, CFS_OFFERS_SENT, &x->current, true) :
		       0;
}

/* ---- the replica ---- */

static int note_replica_offer(void *arg, const struct cfs_setting_item *item)
{
	const bool is_known = item->is_own ? cfs_setting_satisfies(&item->adopted, &item->present) :
					     cfs_setting_follows(item);
	struct exchange *x = arg;
	const int rc = is_known ? append(&x->skipped, item->offer) : 0;

	if (item->is_own && !item->present.is_set)
		add(x, CFS_OFFERS_OWN, ended(item->offer));
	return rc ?: item->offer.value.is_set ? append(&x->stored, item->offer) : 0;
}

static int note_replica_value(void *arg, const struct cfs_setting_item *item)
{
	struct exchange *x = arg;

	if (item->offer.kind < CFS_OFFER_OUTER_QUOTA && !find(&x->skipped, &item->offer) &&
	    !cfs_setting_is_lifted(item->offer.kind, &item->offer.value))
		add(x, CFS_OFFERS_OWN, item->offer);
	return 0;
}

static int send_hash(struct exchange *x)
{
	const uint64_t digest = hash(&x->stored);

	return cfs_tunnel_send_words(&x->end->tunnel, CFS_TUNNEL_SETTINGS, &digest, sizeof(digest));
}

static int receive(struct exchange *x)
{
	struct cfs_tunnel *tunnel = &x->end->tunnel;
	struct announcement head;

	if (!list_stored(x, note_replica_offer) && x->end->own.mirror.side)
		list(x->end, x->surveys, false, note_replica_value, x);
	store(x);
	if (send_hash(x) ||
	    cfs_tunnel_receive_words(tunnel, CFS_TUNNEL_SETTINGS, &head, sizeof(head)))
		return -ECANCELED;
	if (!head.differs)
		return 0;
	const size_t size = head.n * sizeof(*x->sent.of);

	if (head.n > CFS_MIRROR_SETTINGS_MAX ||
	    (size &&
	     cfs_tunnel_receive(tunnel, CFS_TUNNEL_SETTINGS, x->sent.of, size) != (int)size))
		return cfs_tunnel_reject(tunnel, "list of settings");
	x->sent.n = head.n;
	convert(&x->sent);
	if (store_differences(x, CFS_OFFERS_RECEIVED, &x->sent, head.is_complete != 0))
		return -ECANCELED;
	list_stored(x, note_replica_offer);
	return send_hash(x);
}

int cfs_settings_exchange(struct cfs_end *end, struct cfs_surveys *surveys, bool has_all_members)
{
	/* Only the part that is used gets pages. */
	struct cfs_offer(*memory)[CFS_MIRROR_SETTINGS_MAX] = malloc(LISTS * sizeof(*memory));

	if (!memory)
		return cfs_end_check(end, -ENOMEM, "list the settings");
	struct exchange x = { .end = end,
			      .surveys = surveys,
			      .stored.of = memory[0],
			      .skipped.of = memory[1],
			      .current.of = memory[2],
			      .sent.of = memory[3] };
	const int rc = end->own.mirror.role == CFS_MIRROR_REPLICA ? receive(&x) :
								    announce(&x, has_all_members);

	end->offers_rc = x.store_rc;
	free(memory);
	return rc;
}

/* ---- lifting ---- */

static int lift(void *arg, const struct cfs_setting_item *item)
{
	const struct cfs_site_request lifted = {
		.args.mirror.adopted.place = { .ino = item->ino, .kind = item->offer.kind }
	};
	struct cfs_end *end = arg;
	struct claudefs *fs = end->site.fs;
	union cfs_volume_args args;

	if (!cfs_offer_limits_rounds(item->offer.kind) || !cfs_setting_follows(item) ||
	    (!item->adopted.first && !item->adopted.second))
		return 0;
	const enum cfs_volume_action action =
		cfs_offer_request(&(struct cfs_offer){ .kind = item->offer.kind }, &args);

	if (cfs_site_set(&(struct cfs_site){ .fs = fs, .root = item->ino }, action, args) ||
	    cfs_site_control(&(struct cfs_site){ .fs = fs, .root = item->root }, CFS_MIRROR_ADOPTED,
			     lifted, nullptr))
		end->has_lifted = false;
	return end->tunnel.state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}

void cfs_settings_lift(struct cfs_end *end, const struct cfs_surveys *surveys)
{
	const struct cfs_mirror *m = &end->own.mirror;

	if (end->has_lifted || !end->is_at_level_6 || m->role != CFS_MIRROR_REPLICA ||
	    m->orders & CFS_ORDER_MEMBER)
		return;
	end->has_lifted = true;
	if (list(end, surveys, true, lift, end))
		end->has_lifted = false;
}
