// SPDX-License-Identifier: MIT
/* load.c - see load.h. */
#include "server/member/load.h"

#include "server/meta/level.h"
#include "server/meta/objects.h"
#include "server/meta/shards.h"

/* For a shortage to reach the other shards, and for their answer to come back. */
#define ROUND_TRIP_NS (3 * CFS_NSEC_PER_SEC)
#define EVICTABLE_DIVISOR 100u /* less than this part of flash is not worth waiting for */

static uint64_t now(const struct cfs_replica *r)
{
	return cfs_clock_boot_ns(r->host->p.clock);
}

/* Sums the space of the other shards. False if there is none. */
static bool sum_others(const struct cfs_replica *r, struct cfs_shard_load *ret)
{
	const struct cfs_shard_view *view = cfs_directory_view(r->host->directory);
	bool any = false;

	*ret = (struct cfs_shard_load){ 0 };
	for (uint32_t i = 0; i < view->table.n_shards; i++) {
		const struct cfs_shard_load *load = &view->status[i].load;

		if (i == r->id || (i && !cfs_shard_exists(&view->table.shards[i])))
			continue;
		any = true;
		ret->claim.reserved += load->claim.reserved;
		if (!view->status[i].up || !cfs_directory_is_fresh(r->host->directory))
			continue;
		ret->evictable_bytes += load->evictable_bytes;
		ret->claim.wanted += load->claim.wanted;
		ret->short_of_space |= load->short_of_space;
		ret->frees_space |= load->frees_space;
	}
	return any;
}

static void pass_trash_offers(struct cfs_replica *r)
{
	const struct cfs_shard_view *view = cfs_directory_view(r->host->directory);
	const bool fresh = cfs_directory_is_fresh(r->host->directory);

	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++) {
		struct cfs_trash_offer offer = { 0 };

		if (fresh && i != r->id && i < view->table.n_shards && view->status[i].up)
			offer = cfs_trash_offer_later(view->status[i].load.trash,
						      now(r) - view->made_ns);
		cfs_shard_set_trash_offer(r->shard, i, offer);
	}
}

void cfs_replica_follow_view(struct cfs_replica *r)
{
	const struct cfs_directory *d = r->host->directory;
	struct cfs_shard_load others;
	const bool shared = sum_others(r, &others);

	cfs_shard_set_budget(r->shard, &(struct cfs_budget){
					       .limited = shared,
					       .stale = r->id && !cfs_directory_is_fresh(d),
					       .limit = cfs_directory_view(d)->status[r->id].budget,
					       .others_reserved = others.claim.reserved });
	pass_trash_offers(r);
	if (others.short_of_space ||
	    (cfs_directory_is_fresh(d) && cfs_directory_view(d)->rebuild_waits))
		cfs_shard_space_is_awaited(r->shard);
	r->shortage.helping = true;
	if (cfs_replica_leads(r) &&
	    (others.short_of_space ?
		     (others.claim.wanted ? cfs_shard_give_way : cfs_shard_room_coming)(r->shard) :
		     cfs_meta_dying(r->meta) != 0))
		r->shortage.frees_until_ns =
			now(r) + ROUND_TRIP_NS; /* until the targets report it */
	r->shortage.helping = false;
}

static bool is_short(const struct cfs_replica *r)
{
	return r->shortage.last_ns && now(r) < r->shortage.last_ns + ROUND_TRIP_NS;
}

bool cfs_replica_others_make_room(struct cfs_replica *r)
{
	struct cfs_shard_load others;

	if (r->shortage.helping || !sum_others(r, &others))
		return false;
	if (!is_short(r))
		r->shortage.first_ns = now(r);
	r->shortage.last_ns = now(r);
	return others.frees_space || now(r) < r->shortage.first_ns + ROUND_TRIP_NS;
}

static uint64_t evictable_bytes(const struct cfs_replica *r)
{
	const struct cfs_s3_state *s = cfs_meta_tier(r->meta);
	const uint64_t bytes = s->residences[CFS_LOCAL].bytes + s->residences[CFS_CACHED].bytes +
			       s->residences[CFS_EVICTING].bytes;

	return r->host->p.bucket ? bytes - cfs_min(bytes, s->pinned.bytes) : 0;
}

double cfs_replica_flash_share(const struct cfs_replica *r)
{
	const double own = (double)evictable_bytes(r);
	struct cfs_shard_load others;

	sum_others(r, &others);
	return others.evictable_bytes ? own / (own + (double)others.evictable_bytes) : 1;
}

uint64_t cfs_replica_evictable_in_cluster(struct cfs_replica *r)
{
	struct cfs_shard_load others;

	if (!r->host->p.bucket || r->jobs->tier_is_stuck(r))
		return 0;
	sum_others(r, &others);
	return evictable_bytes(r) + others.evictable_bytes;
}

uint64_t cfs_replica_reserved_in_cluster(struct cfs_replica *r)
{
	struct cfs_shard_load others;

	sum_others(r, &others);
	return cfs_meta_reserved(r->meta) + others.claim.reserved;
}

static bool has_evictable_data(struct cfs_replica *r)
{
	struct cfs_shard_load others;
	uint64_t total, free_bytes;

	if (sum_others(r, &others) && !cfs_directory_is_fresh(r->host->directory))
		return true;
	r->hooks->space(r->arg, &total, &free_bytes);
	return evictable_bytes(r) + others.evictable_bytes > total / EVICTABLE_DIVISOR;
}

bool cfs_replica_tier_frees_flash(struct cfs_replica *r)
{
	return r->host->p.bucket && !r->jobs->tier_is_stuck(r) && has_evictable_data(r);
}

bool cfs_replica_tier_is_evicting(struct cfs_replica *r)
{
	return r->host->p.bucket && !r->jobs->tier_is_stuck(r) && has_evictable_data(r);
}

struct cfs_shard_load cfs_replica_load(struct cfs_replica *r)
{
	struct cfs_meta_stat meta = { 0 };
	struct cfs_shard_stat shard;

	(void)cfs_meta_stat(r->meta, &meta);
	cfs_shard_stat(r->shard, &shard);
	return (struct cfs_shard_load){
		.volumes = cfs_meta_shard_volumes(r->meta),
		.inodes = meta.inodes,
		.objects = cfs_meta_objects_live(r->meta),
		.sessions = meta.sessions,
		.requests = shard.requests,
		.state_bytes = r->space.used_bytes,
		.evictable_bytes = evictable_bytes(r),
		.has_blobs = cfs_meta_tier(r->meta)->blob_bytes != 0,
		.garbage = cfs_meta_sessions_ended(r->meta),
		.full = r->state_full ||
			cfs_shard_state_is_full(r->space.used_bytes, cfs_replica_space_limit(r)),
		.short_of_space = is_short(r),
		.frees_space = now(r) < r->shortage.frees_until_ns,
		.claim = cfs_shard_claim(r->shard),
		.trash = cfs_shard_trash_offer(r->shard),
	};
}
