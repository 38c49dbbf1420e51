/* SPDX-License-Identifier: MIT */
/*
 * slots.h - the slots of a session, by which the server tells a request that comes again from a new one: a mutation takes one, and
 * counts its seq. Thread-safe.
 */
#ifndef CFS_CLIENT_SLOTS_H
#define CFS_CLIENT_SLOTS_H

#include <claudefs/wire.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct cfs_pst_slot;

struct cfs_slot {
	uint32_t slot;			/* CFS_SLOT_NONE: none */
	uint32_t shard;
	uint64_t seq;
	uint64_t gen;			/* of the slot table: one per session */
};

/* what a slot is taken for, as the process that takes over will want to know */
struct cfs_slot_use {
	uint64_t unique;		/* of the kernel's request; 0: none */
	uint64_t key;
	uint16_t opcode;
	const struct cfs_lock_req *lock; /* LOCK with wait, else NULL */
};

struct cfs_slots {
	pthread_mutex_t lock;
	pthread_cond_t cond;
	uint32_t shard;
	struct cfs_pst_slot *saved;	/* NULL: nobody will take over */
	uint32_t *saved_n;
	uint64_t gen;
	uint32_t n, n_free;
	/* held by requests of the process that was here before, whose outcome is not known; atomic. Of them: for no FUSE request */
	uint32_t n_inherited, n_inherited_bg;
	uint64_t seq[CFS_SLOTS_MAX];
	uint16_t free[CFS_SLOTS_MAX];
	bool inherited[CFS_SLOTS_MAX];
};
void cfs_slots_init(struct cfs_slots *s);
void cfs_slots_destroy(struct cfs_slots *s);
/* a new session: n fresh slots; slots of the old one become worthless */
void cfs_slots_reset(struct cfs_slots *s, uint32_t n);
/* 0, or -EAGAIN: none became free within wait_ms */
int cfs_slots_get(struct cfs_slots *s, uint32_t wait_ms, const struct cfs_slot_use *use, struct cfs_slot *ret_slot);
/* used: the server has seen its seq (or may have) */
void cfs_slots_put(struct cfs_slots *s, const struct cfs_slot *slot, bool used);
bool cfs_slots_current(struct cfs_slots *s, const struct cfs_slot *slot);
/* a session that another process opened: its slots as they are in s->saved */
void cfs_slots_inherit(struct cfs_slots *s);
/* the inherited slot of a request that comes again; its seq too. false: there is none */
bool cfs_slots_claim(struct cfs_slots *s, const struct cfs_slot_use *use, struct cfs_slot *ret_slot);
/* was the process before waiting for a lock, for this request of the kernel? Then it may have it by now */
bool cfs_slots_lock_waits(struct cfs_slots *s, uint64_t unique);
/* any inherited slot (bg: only of those that were for no FUSE request); *ret_lock: as cfs_pst_slot.lock, wait 0: none */
bool cfs_slots_claim_any(struct cfs_slots *s, bool bg, struct cfs_slot *ret_slot, struct cfs_lock_req *ret_lock);
/* what was taken for this request of the kernel is for none any more */
void cfs_slots_forsake(struct cfs_slots *s, uint64_t unique);
/* it was: its outcome is known, and what it may have changed is forgotten. Used, and free again */
void cfs_slots_resolved(struct cfs_slots *s, const struct cfs_slot *slot, bool bg);

#endif
