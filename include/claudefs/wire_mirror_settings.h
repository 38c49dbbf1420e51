/* SPDX-License-Identifier: MIT */
/*
 * wire_mirror_settings.h - the settings that travel with a mirror, from format level 6 on.
 *
 * The replica stores the primary's settings as *offers*, which have no effect. A promotion *adopts*
 * them with the ordinary requests. Each end also records the value that it has last adopted, or has
 * had stored at the other site. A directory with any other value keeps that.
 *
 * What side 1 sets while it is the replica is its *own*, as is a directory limit that either
 * replica removes. In place of that, and of an offer that it has yet to adopt, a primary sends the
 * offer back.
 */
#ifndef CLAUDEFS_WIRE_MIRROR_SETTINGS_H
#define CLAUDEFS_WIRE_MIRROR_SETTINGS_H

#include <claudefs/wire_mirror.h>

#define CFS_MIRROR_SETTINGS_MAX 262144u /* of a mirror with all its members */

/* The comments name the key, if there is one, and then the values. */
enum cfs_offer_kind {
	CFS_OFFER_TRASH, /* the retention in seconds, or 0 */
	CFS_OFFER_BYTES, /* the directory's limit */
	CFS_OFFER_INODES,
	CFS_OFFER_DEFAULT, /* bytes, inodes */
	CFS_OFFER_USER, /* the ID; bytes, inodes */
	CFS_OFFER_GROUP,
	CFS_OFFER_POLICY, /* enum cfs_snap_policy */
	CFS_OFFER_SCHEDULE, /* the interval; the snapshots to keep, the author's UID plus 1 or else 0 */
	CFS_OFFER_NOWSYNC, /* 0 or 1 */
	CFS_OFFER_PACK,
	/* These cannot be adopted. */
	CFS_OFFER_OUTER_QUOTA, /* of a directory above the mirror */
	CFS_OFFER_OUTER_SCHEDULE,
	CFS_OFFER_UNMAPPED, /* a unique number; the ID that an identity map lacks */
	CFS_OFFER_KINDS,
};

struct cfs_setting_value {
	uint64_t is_set; /* 0: it is inherited or absent, and the rest is 0 too */
	uint64_t first, second;
};

struct cfs_offer {
	uint64_t member; /* its id, or 0 for a top and for an end by itself */
	uint64_t dir; /* its id in that end */
	uint64_t kind; /* enum cfs_offer_kind */
	uint64_t key;
	struct cfs_setting_value value;
};

/*
 * CFS_QUERY_MIRROR_SETTINGS lists the part of the tree `tree` that is on the shard of `ino`, or with
 * 0 only the end `ino`. It lists the present settings, or with `offers` the stored offers. A member
 * lists those that it does not inherit. The reply is this, as words, without its unused items.
 * EINVAL below format level 6.
 */
#define CFS_SETTING_ITEMS_MAX 64u
struct cfs_settings_rep {
	struct cfs_setting_place next; /* for the next request; an `ino` of 0 is the end */
	uint64_t n;
	struct cfs_setting_item {
		struct cfs_offer offer;
		uint64_t root, ino; /* the end and the directory, at this site */
		/* Only for a stored offer: */
		struct cfs_setting_value present, adopted;
		uint64_t is_own; /* `adopted` then has that value */
	} items[CFS_SETTING_ITEMS_MAX];
};

#define CFS_OFFERS_AT_ONCE 256u /* in a CFS_MIRROR_OFFER */

/* What the values in a CFS_MIRROR_OFFER are. */
enum cfs_offer_mode {
	CFS_OFFERS_RECEIVED,
	CFS_OFFERS_SENT, /* the other site has stored them, so they count as adopted too */
	CFS_OFFERS_OWN, /* of a replica. One that is not set ends that */
};

/* A value that is explicitly 0 does for one that is absent. */
static inline bool cfs_setting_satisfies(const struct cfs_setting_value *value,
					 const struct cfs_setting_value *wanted)
{
	return value->first == wanted->first && value->second == wanted->second &&
	       (value->is_set || !wanted->is_set);
}

/* Whether it could make a round fail. An agent lifts such a limit while its end is a replica. */
static inline bool cfs_offer_limits_rounds(uint64_t kind)
{
	return kind == CFS_OFFER_BYTES || kind == CFS_OFFER_INODES || kind == CFS_OFFER_DEFAULT;
}

/* A move copies such a limit, but not its offer. */
static inline bool cfs_setting_is_lifted(uint64_t kind, const struct cfs_setting_value *value)
{
	return cfs_offer_limits_rounds(kind) && !value->first && !value->second;
}

/* Whether this site has left the setting to the mirror. */
static inline bool cfs_setting_follows(const struct cfs_setting_item *item)
{
	return !item->is_own && (cfs_setting_is_lifted(item->offer.kind, &item->present) ||
				 cfs_setting_satisfies(&item->adopted, &item->present));
}

/* The request that gives a directory the value of @offer, or 0 if there is none. */
static inline enum cfs_volume_action cfs_offer_request(const struct cfs_offer *offer,
						       union cfs_volume_args *ret_args)
{
	const uint64_t first = offer->value.first, second = offer->value.second;

	*ret_args = (union cfs_volume_args){ .limit = { .owner = offer->key,
							.bytes = first,
							.inodes = second,
							.by_mirror = true } };
	switch (offer->kind) {
	case CFS_OFFER_TRASH:
		ret_args->trash = (struct cfs_trash_args){ .keep_s = first };
		return CFS_CONTROL_TRASH;
	case CFS_OFFER_BYTES:
		ret_args->limit.inodes = CFS_LIMIT_KEEP;
		return CFS_CONTROL_LIMIT_DIR;
	case CFS_OFFER_INODES:
		ret_args->limit.bytes = CFS_LIMIT_KEEP;
		ret_args->limit.inodes = first;
		return CFS_CONTROL_LIMIT_DIR;
	case CFS_OFFER_DEFAULT:
		return CFS_CONTROL_LIMIT_DEFAULT;
	case CFS_OFFER_USER:
		return CFS_CONTROL_LIMIT_USER;
	case CFS_OFFER_GROUP:
		return CFS_CONTROL_LIMIT_GROUP;
	case CFS_OFFER_POLICY:
		ret_args->snapshot_policy = (struct cfs_snapshot_policy_args){ .policy = first };
		return CFS_CONTROL_SNAPSHOT_POLICY;
	case CFS_OFFER_SCHEDULE:
		ret_args->schedule = (struct cfs_schedule_args){ .as_user = second != 0,
								 .uid = second - (second != 0),
								 .interval_s = offer->key,
								 .keep = first };
		return CFS_CONTROL_SCHEDULE;
	case CFS_OFFER_NOWSYNC:
		ret_args->nowsync = (struct cfs_nowsync_args){ .enable = first };
		return CFS_CONTROL_NOWSYNC;
	case CFS_OFFER_PACK:
		ret_args->pack = (struct cfs_pack_args){ .enable = first };
		return CFS_CONTROL_PACK;
	default:
		return 0;
	}
}

#endif
