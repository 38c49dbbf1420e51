/* SPDX-License-Identifier: MIT */
/*
 * shard_table.h - which added shards exist, and where their members run. Shard 0 stores the table.
 *
 * These structures and those of shard_view.h consist of 64-bit words, and are encoded by making each
 * word little-endian. The table is encoded up to its last entry in use.
 */
#ifndef CFS_SERVER_REPLICA_SHARD_TABLE_H
#define CFS_SERVER_REPLICA_SHARD_TABLE_H

#include "rpc/codec.h"

#include <claudefs/wire_shard.h>

#define CFS_SHARD_TABLE_FORMAT 2u
#define CFS_SHARD_FORMER_MAX 32u

enum cfs_shard_state {
	CFS_SHARD_UNUSED,
	CFS_SHARD_FOUNDING, /* its first member may start an empty log as the only voter */
	CFS_SHARD_FORMING, /* the others are joining */
	CFS_SHARD_ACTIVE,
	CFS_SHARD_DRAINING, /* it gets no new volumes */
	CFS_SHARD_RETIRING, /* its leader closes it once it is empty */
	CFS_SHARD_REMOVED, /* the objects of this life and of earlier ones may be deleted */
	CFS_SHARD_STATES
};

enum cfs_member_state {
	CFS_MEMBER_STAYS,
	CFS_MEMBER_LEAVES, /* once the others are voters */
	CFS_MEMBER_IS_LOST, /* leaves at once, because it can never vote again */
};

enum cfs_member_flag {
	CFS_MEMBER_DEDICATED = 1, /* the target was drained already, so that does not move it */
	CFS_MEMBER_PINNED = 2, /* it was chosen although a better rack existed */
	CFS_MEMBER_AWAITS_DEDICATED = 4, /* one is not replaced yet */
};

/* A member that loses its journal is replaced by one with a new id, so no vote is ever forgotten. */
struct cfs_shard_member {
	uint64_t id; /* 32 bits: random, with the shard in the lowest six. Its journal's group. */
	uint64_t target, incarnation; /* that has the journal */
	uint64_t state; /* enum cfs_member_state */
	uint64_t flags; /* enum cfs_member_flag; with any, it is not moved to a better rack */
};

struct cfs_journal_ref {
	uint64_t id, target;
};

/* Journals of this shard id, in any life, that are not those of members. */
struct cfs_shard_journals {
	uint64_t former[CFS_SHARD_FORMER_MAX]; /* may be erased; the newest first; 0: none */
	uint64_t n_unknown; /* while there are any, nothing of this shard id is deleted */
	struct cfs_journal_ref unknown[CFS_SHARD_MEMBERS_MAX]; /* probably of a lost history */
};

struct cfs_shard_entry {
	uint64_t state; /* enum cfs_shard_state */
	uint64_t life; /* the table's version when it was added */
	uint64_t request; /* that added it */
	uint64_t generation; /* where its counters start; once removed, those of a successor */
	uint64_t voters; /* wanted */
	uint64_t floor; /* an index that is committed: a shorter log was rolled back */
	uint64_t reserved_bytes, volumes, has_blobs; /* as last reported */
	uint64_t n_members;
	struct cfs_shard_member members[CFS_SHARD_MEMBERS_MAX];
	struct cfs_shard_journals journals;
};

struct cfs_shard_table {
	uint64_t version; /* 0: there has never been an added shard */
	uint64_t format;
	uint64_t n_shards; /* entry 0 counts, and stays unused */
	struct cfs_shard_entry shards[CFS_SHARDS_MAX];
};

static inline bool cfs_shard_exists(const struct cfs_shard_entry *e)
{
	return e->state != CFS_SHARD_UNUSED && e->state != CFS_SHARD_REMOVED;
}

static inline bool cfs_shard_may_have_files(const struct cfs_shard_entry *e)
{
	return e->state >= CFS_SHARD_ACTIVE && e->state != CFS_SHARD_REMOVED;
}

static inline uint32_t cfs_member_shard(uint64_t member)
{
	return (uint32_t)(member % CFS_SHARDS_MAX);
}

/* NULL if there is none with that id. */
const struct cfs_shard_member *cfs_shard_member(const struct cfs_shard_entry *e, uint64_t id);

enum cfs_journal_standing {
	CFS_JOURNAL_CURRENT, /* of a member, or of shard 0 */
	CFS_JOURNAL_FORMER,
	CFS_JOURNAL_UNKNOWN,
	CFS_JOURNAL_UNRECORDED, /* not even as unknown */
};
enum cfs_journal_standing cfs_journal_standing(const struct cfs_shard_table *t, uint64_t id);
/* Whether it is unrecorded, and its entry can take another unknown journal. */
bool cfs_journal_is_news(const struct cfs_shard_table *t, uint64_t id);

/* Returns @bytes. */
size_t cfs_words_put(void *out, const void *words, size_t bytes);
/* Leaves @words alone if the cursor fails. */
void cfs_words_take(struct cfs_cursor *c, void *words, size_t bytes);

/* Returns the length, at most sizeof(*t). */
size_t cfs_shard_table_put(void *out, const struct cfs_shard_table *t);
/* Checks untrusted bytes, and fails the cursor if they are no table. */
void cfs_shard_table_take(struct cfs_cursor *c, struct cfs_shard_table *ret);

struct cfs_meta;
/* From the state of shard 0; empty if that has none. Return: 0 or -errno. */
int cfs_shard_table_read(struct cfs_meta *meta, struct cfs_shard_table *ret);

#endif
