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
	const struct cfs_end *end;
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

/* A shard that fails stops no other. */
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
			rc = -EHOSTDOWN;
		} else if (!(asked >> id & 1)) {
			asked |= UINT64_C(1) << id;
			rc = list_shard(&shard, args, fn, arg) ?: rc;
		}
	}
	return rc;
}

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

static int collect(void *arg, const struct cfs_setting_item *item)
{
	struct offers *offers = arg;
	const struct cfs_end *end = offers->end;

	if (!item->offer.value.is_set)
		return 0;
	if (offers->n == CFS_MIRROR_SETTINGS_MAX)
		return -E2BIG;
	offers->of[offers->n++] = end->own.mirror.role == CFS_MIRROR_REPLICA ?
					  item->offer :
					  for_peer(end, item->offer);
	return 0;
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

/* ---- the primary ---- */

static int announce(struct cfs_end *end, const struct offers *own, bool is_complete)
{
	struct announcement head = { .n = own->n, .is_complete = is_complete };
	uint64_t theirs;

	if (cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_SETTINGS, &theirs, sizeof(theirs)))
		return -ECANCELED;
	head.differs = hash(own) != theirs;
	if (cfs_tunnel_send_words(&end->tunnel, CFS_TUNNEL_SETTINGS, &head, sizeof(head)))
		return -ECANCELED;
	convert(own);
	return head.differs && own->n ? cfs_tunnel_send(&end->tunnel, CFS_TUNNEL_SETTINGS, own->of,
							own->n * sizeof(*own->of)) :
					0;
}

/* ---- the replica ---- */

/* The changed offers of one member that are yet to be stored. */
struct batch {
	const struct cfs_end *end;
	const struct cfs_tree_survey *survey; /* or NULL */
	struct cfs_offer of[CFS_OFFERS_AT_ONCE];
	size_t n;
};

static void store(struct batch *batch)
{
	const struct cfs_site_request request = { .name = batch->of,
						  .name_len = batch->n * sizeof(batch->of[0]) };
	struct cfs_site site = batch->end->site;

	if (batch->n && batch->of[0].member)
		site.root =
			batch->survey ? cfs_survey_root_of(batch->survey, batch->of[0].member) : 0;
	cfs_words_convert(batch->of, batch->of, request.name_len);
	if (batch->n && site.root && batch->end->tunnel.state == CFS_TUNNEL_OPEN)
		cfs_site_control(&site, CFS_MIRROR_OFFER, request, nullptr);
	batch->n = 0;
}

static void add(struct batch *batch, const struct cfs_offer *offer)
{
	if (batch->n == CFS_OFFERS_AT_ONCE || (batch->n && batch->of[0].member != offer->member))
		store(batch);
	batch->of[batch->n++] = *offer;
}

static void store_differences(struct batch *batch, const struct offers *stored,
			      const struct offers *sent, bool is_complete)
{
	for (const struct cfs_offer *offer = sent->of; offer < sent->of + sent->n; offer++) {
		const struct cfs_offer *old =
			bsearch(offer, stored->of, stored->n, sizeof(*offer), compare);

		if (!old || memcmp(old, offer, sizeof(*old)) != 0)
			add(batch, offer);
	}
	for (size_t i = 0; is_complete && i < stored->n; i++) {
		struct cfs_offer ended = stored->of[i];

		ended.value = (struct cfs_setting_value){};
		if (!bsearch(&ended, sent->of, sent->n, sizeof(ended), compare))
			add(batch, &ended);
	}
	store(batch);
}

/* The pass has made replicas that its survey lacks. */
static int receive(struct cfs_end *end, struct cfs_surveys *surveys, const struct offers *stored,
		   struct offers *sent)
{
	struct cfs_tree_survey *survey = surveys ? &surveys->of[end->own.mirror.side] : nullptr;
	struct announcement head;

	if (cfs_tunnel_send_words(&end->tunnel, CFS_TUNNEL_SETTINGS, &(uint64_t){ hash(stored) },
				  sizeof(uint64_t)) ||
	    cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_SETTINGS, &head, sizeof(head)))
		return -ECANCELED;
	if (!head.differs)
		return 0;
	const size_t size = head.n * sizeof(*sent->of);

	if (head.n > CFS_MIRROR_SETTINGS_MAX ||
	    (size &&
	     cfs_tunnel_receive(&end->tunnel, CFS_TUNNEL_SETTINGS, sent->of, size) != (int)size))
		return cfs_tunnel_reject(&end->tunnel, "list of settings");
	sent->n = head.n;
	convert(sent);
	if (survey && cfs_survey_take(end, &surveys->flusher, CFS_FLUSH_NONE, survey))
		return -ECANCELED;
	store_differences(&(struct batch){ .end = end, .survey = survey }, stored, sent,
			  head.is_complete != 0);
	return 0;
}

int cfs_settings_exchange(struct cfs_end *end, struct cfs_surveys *surveys, bool has_all_members)
{
	const bool is_replica = end->own.mirror.role == CFS_MIRROR_REPLICA;
	/* Only the part that is used gets pages. */
	struct cfs_offer *memory = malloc(sizeof(*memory) * 2 * CFS_MIRROR_SETTINGS_MAX);
	struct offers own = { .of = memory, .end = end };

	if (!memory)
		return cfs_end_check(end, -ENOMEM, "list the settings");
	const bool is_complete = !list(end, surveys, is_replica, collect, &own);

	qsort(own.of, own.n, sizeof(*own.of), compare);
	const int rc = is_replica ?
			       receive(end, surveys, &own,
				       &(struct offers){ .of = memory + CFS_MIRROR_SETTINGS_MAX }) :
			       announce(end, &own, is_complete && has_all_members);

	free(memory);
	return rc;
}

/* ---- lifting ---- */

static int lift(void *arg, const struct cfs_setting_item *item)
{
	struct cfs_end *end = arg;
	const struct cfs_site dir = { .fs = end->site.fs, .root = item->ino };
	union cfs_volume_args args;

	if (!cfs_offer_limits_rounds(item->offer.kind) || !item->adopted.is_set ||
	    !cfs_setting_follows(item) || (!item->present.first && !item->present.second))
		return 0;
	const enum cfs_volume_action action =
		cfs_offer_request(&(struct cfs_offer){ .kind = item->offer.kind }, &args);

	end->has_lifted &= !cfs_site_set(&dir, action, args);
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
