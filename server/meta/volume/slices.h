/* SPDX-License-Identifier: MIT */
/*
 * slices.h - the state of directory quotas that span shards, from format level 5 on.
 * docs/internals/volumes.md specifies the protocol.
 *
 * A quota is known by the number of its directory, which names its *home* shard. An anchored volume
 * is *enrolled* in all quotas above its junction. On any other shard than the home, those volumes
 * can use only the *slice* that the shard has borrowed. The home records each slice as a *loan*.
 *
 * type      key               value, as little-endian 64-bit words
 * ENROLLED  anchored root     the directories of its quotas, innermost first. It ends with the DIRSUM
 * SPAN      directory         cfs_quota_span; absent without enrolled volumes, loans and doubt
 * LOAN      directory, shard  cfs_loan
 *
 * Functions that return int give 0, a positive errno (ENOENT: there is no such record), or -errno if
 * the state is unreadable.
 */
#ifndef CFS_SERVER_META_VOLUME_SLICES_H
#define CFS_SERVER_META_VOLUME_SLICES_H

#include "server/meta/volume/volume.h"

#define CFS_LOG_SLICE 0x1044u /* body: cfs_slice_change */

/* Above a junction, whose path has no more directories than this. */
#define CFS_QUOTAS_MAX (CFS_JUNCTION_PATH_MAX / 2)
/* The slice of a measure without a limit. The sum of all slices cannot overflow. */
#define CFS_SLICE_MAX (1ull << 56)

struct cfs_quota_list {
	uint32_t n;
	cfs_le64 dirs[CFS_QUOTAS_MAX];
};

/* False unless the bytes are a list of directories. */
[[nodiscard]] bool cfs_quota_list_decode(const void *bytes, size_t len, struct cfs_quota_list *ret);
bool cfs_quota_list_has(const struct cfs_quota_list *list, cfs_le64 dir);

/* A borrower's terms. The amount includes what is in use. */
struct cfs_slice {
	uint64_t version; /* the log index at which it began or last shrank */
	uint64_t life; /* of the home; 0 until that has answered */
	struct cfs_amount amount;
	struct cfs_amount limit, elsewhere; /* of the whole quota, as the home last told them */
};

/* One shard's part in a quota. */
struct cfs_quota_span {
	uint64_t volumes; /* enrolled on this shard */
	struct cfs_amount used; /* by those */
	uint64_t detached; /* of their inodes */
	/* on the home */
	uint64_t loans;
	struct cfs_amount used_by_borrowers;
	uint64_t doubtful; /* 1: this state was restored, and may lack loans */
	/* on any other shard */
	struct cfs_slice slice;
};
_Static_assert(sizeof(struct cfs_quota_span) == 128, "cfs_quota_span");

struct cfs_loan {
	uint64_t life, stamp; /* of the borrower, and its log index at the report */
	uint64_t version; /* of its slice, which cannot exceed `slice` under this version */
	struct cfs_amount slice;
	struct cfs_amount charge; /* that, or more if its usage and holds exceed it */
	struct cfs_amount used;
};
_Static_assert(sizeof(struct cfs_loan) == 72, "cfs_loan");

enum cfs_slice_step : uint32_t {
	/* on the home */
	CFS_SLICE_LEND = 1, /* stores `loan` */
	CFS_SLICE_SETTLE, /* deletes the loan */
	CFS_SLICE_TRUST, /* ends the doubt */
	/* on a borrower, if its slice has the version of `slice`; else ESTALE */
	CFS_SLICE_ACCEPT, /* stores the terms, but never lowers the amount */
	CFS_SLICE_SHRINK, /* lowers the amount, under a new version */
};

struct cfs_slice_change {
	uint64_t step; /* enum cfs_slice_step */
	uint64_t dir;
	uint64_t shard; /* the borrower */
	union {
		struct cfs_loan loan;
		struct cfs_slice slice;
	};
};
_Static_assert(sizeof(struct cfs_slice_change) == 96, "cfs_slice_change");

/* A quota as this shard knows it. A directory that has none, or is gone, gives zero limits. */
int cfs_meta_quota(struct cfs_meta *m, uint64_t dir, struct cfs_limit *ret,
		   struct cfs_quota_span *ret_span);
/* The first quota with a SPAN record, from *dir on. */
int cfs_meta_next_span(struct cfs_meta *m, uint64_t *dir);
/* The first loan of that quota, from *shard on. */
int cfs_meta_next_loan(struct cfs_meta *m, uint64_t dir, uint64_t *shard, struct cfs_loan *ret);
/* The list is empty for a root without the record. */
int cfs_meta_enrolled(struct cfs_meta *m, uint64_t root, struct cfs_quota_list *ret);
/* The quotas in which a volume with its junction at or in @dir has to be enrolled. */
int cfs_meta_quotas_above(struct cfs_meta *m, uint64_t dir, struct cfs_quota_list *ret);
/* Whether a junction is below the directory. An error counts as yes. */
bool cfs_meta_has_junctions(struct cfs_meta *m, uint64_t dir);

#endif
