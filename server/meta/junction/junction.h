/* SPDX-License-Identifier: MIT */
/*
 * junction.h - what the leader reads about junctions in the applied state. Functions that return
 * int give 0, a positive errno (ENOENT: there is no such record), or -errno if the state is unreadable.
 */
#ifndef CFS_SERVER_META_JUNCTION_JUNCTION_H
#define CFS_SERVER_META_JUNCTION_JUNCTION_H

#include "server/meta/junction/message.h"
#include "server/meta/junction/records.h"
#include "server/meta/db/keys.h"
#include "server/meta/meta.h"
#include "server/meta/volume/slices.h"

#include <claudefs/wire_volume.h>

const struct cfs_shards_state *cfs_meta_shards(const struct cfs_meta *m);

/* Where a junction is. */
struct cfs_junction_place {
	uint64_t dir;
	uint32_t path_len;
	char path[CFS_JUNCTION_PATH_MAX]; /* absolute, without the first slash and a terminator */
};
uint64_t cfs_junction_place_digest(const struct cfs_junction_place *place);

/* What a client's request needs from another shard. */
struct cfs_junction_plan {
	enum cfs_junction_kind kind; /* CREATE or SEAL */
	uint64_t digest; /* changes with anything that the other shard is told */
	uint64_t shard; /* or CFS_VOLUME_ANY_SHARD */
	uint64_t life, root, junction, trash_seconds; /* SEAL */
	uint64_t trash_terms; /* SEAL: enum cfs_seal_term */
	/* CREATE */
	uint32_t obstacle; /* 0, or why the volume cannot be on another shard */
	struct cfs_junction_place place;
	struct cfs_root_seed seed;
	uint64_t limit_bytes, limit_inodes;
	struct cfs_quota_list quotas;
	const void *acl; /* valid until the state changes */
	uint32_t acl_len;
};
/* False if the request neither creates a volume nor removes a junction, or is going to fail. */
bool cfs_meta_junction_plan(struct cfs_meta *m, uint16_t opcode, const void *body, uint32_t len,
			    struct cfs_junction_plan *ret);
/* Adds the keys that keep @dir and its ancestors from being renamed or delegated. */
int cfs_meta_pin_ancestors(struct cfs_meta *m, uint64_t dir, struct cfs_footprint *fp);
/* Whether a junction with this name could be added to @dir. */
bool cfs_meta_may_attach(struct cfs_meta *m, uint64_t dir, const char *name, uint32_t len);

/* False if junctions, automatic volumes or a default quota could make the directory's nowsync intents fail. */
bool cfs_meta_may_delegate(struct cfs_meta *m, uint64_t dir);
/* The moment (elapsed.h) at which the inode was sealed, or 0. */
uint64_t cfs_meta_sealed_ns(struct cfs_meta *m, uint64_t ino);

/* No later intent has this number or a lower one. */
uint64_t cfs_meta_intent_horizon(const struct cfs_meta *m);
/* Whether no later inode has this number. */
bool cfs_meta_ino_is_spent(const struct cfs_meta *m, uint64_t ino);
/* No intent of @shard with this number or a higher one has arrived. */
uint64_t cfs_meta_peer_ceiling(struct cfs_meta *m, uint32_t shard);

/* The first intent for @shard at or after *id. */
int cfs_meta_next_intent(struct cfs_meta *m, uint32_t shard, uint64_t *id,
			 struct cfs_junction_intent *ret);

enum cfs_junction_side { CFS_SIDE_JUNCTION, CFS_SIDE_ANCHOR, CFS_SIDES };

/* A junction or an anchor. */
struct cfs_junction_end {
	uint64_t root;
	uint64_t life; /* of the other shard */
	uint64_t intent, seal, moved; /* of an anchor */
	uint64_t rename; /* the id of a junction's own open transit, or 0 */
	bool in_transit; /* transit.h */
	bool dangling; /* of a junction */
	bool moving; /* a junction in either copy of a volume that moves, which no audit may correct */
	struct cfs_junction_place place; /* the path is "." if it has become too long */
};
/* The first one with the other end on @shard, from the root @from on. */
int cfs_meta_next_end(struct cfs_meta *m, enum cfs_junction_side side, uint32_t shard,
		      uint64_t from, struct cfs_junction_end *ret);
/* The one of this root. */
int cfs_meta_end(struct cfs_meta *m, enum cfs_junction_side side, uint64_t shard, uint64_t root,
		 struct cfs_junction_end *ret);
/* The other shard's life, by the end with the highest root. */
int cfs_meta_newest_life(struct cfs_meta *m, enum cfs_junction_side side, uint32_t shard,
			 uint64_t *ret_life);

#endif
