/* SPDX-License-Identifier: MIT */
/*
 * delegations.h - which directories are delegated to this client. The owner serializes all calls.
 *
 * The table is set-associative, and a full set forgets its oldest entry. That is safe, because a
 * recall flushes every intent and the leader grants the delegation again on request.
 */
#ifndef CFS_CLIENT_DELEGATIONS_H
#define CFS_CLIENT_DELEGATIONS_H

#include <claudefs/wire_intent.h>
#include <stdbool.h>
#include <stdint.h>

enum { CFS_DELEGATION_SETS = 4096, CFS_DELEGATION_WAYS = 4 };

struct cfs_delegation_terms {
	uint32_t policy; /* CFS_V_* for the files created there */
	uint64_t scope; /* of its credits; 0: no quota applies */
};

struct cfs_delegations {
	uint64_t generation; /* entries of another one are void */
	uint64_t revocations; /* a grant counts only if this did not change during its request */
	struct cfs_delegation {
		uint64_t dir, generation;
		uint64_t retry_ns; /* 0: held */
		struct cfs_delegation_terms terms;
	} sets[CFS_DELEGATION_SETS][CFS_DELEGATION_WAYS]; /* each with its newest entry first */
};

enum cfs_delegation_state { CFS_DELEGATION_UNKNOWN, CFS_DELEGATION_HELD, CFS_DELEGATION_DENIED };

enum cfs_delegation_state cfs_delegation_state(const struct cfs_delegations *table, uint64_t dir);
/* Also makes an entry the newest of its set. */
void cfs_delegation_grant(struct cfs_delegations *table, uint64_t dir,
			  struct cfs_delegation_terms terms);
/* Of a delegation that is held. */
struct cfs_delegation_terms cfs_delegation_terms(const struct cfs_delegations *table, uint64_t dir);
/* It is not asked for during the next @ms. */
void cfs_delegation_deny(struct cfs_delegations *table, uint64_t dir, uint32_t ms);
/* The same if it is held. Also voids the grants under way. @dir 0: all, without a delay. */
void cfs_delegation_revoke(struct cfs_delegations *table, uint64_t dir, uint32_t ms);

/* ---- credits: the quota that the leader holds for intents (wire_intent.h) ---- */

struct cfs_credit_key {
	uint64_t scope; /* of the directory's delegation */
	uint32_t uid, gid;
};

/* Starts as zeros. */
struct cfs_credits {
	uint64_t revocations; /* a grant counts only if this did not change during its request */
	uint64_t clock;
	struct cfs_credit {
		struct cfs_credit_key key;
		uint32_t left; /* intents */
		bool asking;
		uint64_t retry_ns, used;
	} slots[CFS_CREDIT_SLOTS];
};

/* The key's slot, or NULL. */
struct cfs_credit *cfs_credit_find(struct cfs_credits *table, const struct cfs_credit_key *key);
/* An empty slot to ask for, marked as `asking`. NULL if no request may be sent now. */
struct cfs_credit *cfs_credit_claim(struct cfs_credits *table, const struct cfs_credit_key *key);
/* Empties all slots, for at least @ms, and voids the grants under way. */
void cfs_credits_revoke(struct cfs_credits *table, uint32_t ms);

#endif
