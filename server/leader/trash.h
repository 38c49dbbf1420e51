/* SPDX-License-Identifier: MIT */
/* trash.h - how shards agree on the trash that expires first when space is short. */
#ifndef CFS_SERVER_LEADER_TRASH_H
#define CFS_SERVER_LEADER_TRASH_H

#include <claudefs/wire_shard.h>

struct cfs_shard;

/* Zeros: the shard has no trash whose expiry would free space on the targets. */
struct cfs_trash_offer {
	uint64_t uid, bytes; /* of its largest holder */
	uint64_t age_ns; /* of the entry that it would expire first; 0: none */
};

/* The same offer, @ns after it was made. */
static inline struct cfs_trash_offer cfs_trash_offer_later(struct cfs_trash_offer offer,
							   uint64_t ns)
{
	offer.age_ns += offer.age_ns ? ns : 0;
	return offer;
}

struct cfs_trash_offer cfs_shard_trash_offer(struct cfs_shard *s);
/* The present offer of another shard; zeros if that is down. */
void cfs_shard_set_trash_offer(struct cfs_shard *s, uint32_t shard, struct cfs_trash_offer offer);
/* The shard is being removed, so the trash of its removed volumes can never be restored. */
void cfs_shard_abandon_trash(struct cfs_shard *s);

/* ---- private to volume/trash.c ---- */

enum trash_phase { TRASH_IDLE, TRASH_AGES, TRASH_LARGEST, TRASH_OLDEST };

struct trash_choice {
	uint64_t largest_uid, largest_bytes; /* on this shard */
	bool found;
	uint64_t uid, elapsed_ns; /* of the entry to expire first */
	bool frees_data; /* or else metadata */
	uint64_t last_id; /* of the state when the pass began */
};

struct shard_trash {
	uint64_t spared_until_ns; /* because the S3 tier frees flash */
	uint64_t epoch; /* of the leadership that `pass` belongs to */
	struct {
		enum trash_phase phase;
		uint64_t cursor, looked, due_ns;
		uint64_t largest_bytes; /* of one user on all shards */
		struct trash_choice next, last;
		uint64_t until_ns; /* this shard had the oldest entry, and may expire up to here */
		struct trash_relief {
			uint64_t needed_bytes, expired_bytes; /* when it began */
			uint64_t reported_ns; /* the free space shows its last step by then */
		} relief;
		bool abandons;
	} pass;
	struct {
		struct cfs_trash_offer offer;
		uint64_t heard_ns;
	} others[CFS_SHARDS_MAX];
};

/* Whether file data is so short of space that the trash expires early. */
bool cfs_shard_lacks_space(struct cfs_shard *s);

#endif
