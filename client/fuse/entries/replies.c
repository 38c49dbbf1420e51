// SPDX-License-Identifier: MIT
/*
 * replies.c - see replies.h. A thread awaits one reply at a time, so the records are indexed by
 * thread. They are in the gate, which the BPF program writes too (claudefs/bpf_shared.h).
 */
#include "client/fuse/entries/replies.h"

#include "base/cond.h"
#include "client/core/client.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/kernel.h"
#include "client/fuse/snapshot/frozen.h"
#include "uapi/fuse_new.h"
#include "uapi/fuse_statx.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define UNSENT 1u /* flags of a record's state */
#define FORCED 2u
#define LISTING (CFS_BPF_REPLY_NO_INO - 1) /* in place of the inode */
#define ENTRY_CPU_NS 10000u /* for the kernel to link one entry of a listing */
#define PAUSE_US 200u

struct listing {
	size_t n;
	uint64_t inos[]; /* at most CFS_BODY_MAX / sizeof(struct fuse_direntplus) */
};

/* Timeouts that were given from @since_ns on may run until @until_ns. */
struct lateness {
	uint64_t since_ns, until_ns;
};

struct cfs_replies {
	pthread_mutex_t lock; /* for the listings */
	struct listing *listings[CFS_BPF_REPLIES]; /* the last one of each record */

	/* cfs_replies_check() owns the rest. */
	struct seen {
		uint64_t state, since_ns;
		struct cfs_task_watch watch;
	} seen[CFS_BPF_REPLIES];
	uint64_t checked_ns; /* when the last check began */
	uint64_t applied_ns; /* all earlier replies are applied */
	struct lateness late[2]; /* only the second grows, so that the first ends */
};

int cfs_replies_create(struct cfs_replies **ret_replies)
{
	struct cfs_replies *replies = calloc(1, sizeof(*replies));

	if (!replies)
		return -ENOMEM;
	pthread_mutex_init(&replies->lock, NULL);
	replies->checked_ns = replies->applied_ns = cfs_boot_ns();
	*ret_replies = replies;
	return 0;
}

void cfs_replies_destroy(struct cfs_replies *replies)
{
	for (unsigned i = 0; replies && i < CFS_BPF_REPLIES; i++)
		free(replies->listings[i]);
	free(replies);
}

static uint64_t load(const uint64_t *word)
{
	return __atomic_load_n(word, __ATOMIC_SEQ_CST);
}

static void release(struct cfs_bpf_reply *record, uint64_t state)
{
	__sync_val_compare_and_swap(&record->state, state, (uint32_t)state);
}

/* A reply wakes its caller, which is past it once it sleeps elsewhere. */
static bool may_be_applying(const struct cfs_client *c, uint64_t state, bool serving)
{
	const uint32_t tid = cfs_bpf_reply_tid(state);
	const enum cfs_task_state task = state & UNSENT ? CFS_TASK_RUNNABLE : cfs_task_state(tid);

	/* A blocked thread may be waiting for the request that this one is @serving. */
	return !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE) &&
	       (task == CFS_TASK_RUNNABLE ||
		(task == CFS_TASK_BLOCKED && !serving && cfs_task_awaits_cache(tid)));
}

static struct cfs_bpf_reply *claim(struct cfs_client *c, uint32_t tid, uint32_t flags)
{
	struct cfs_bpf_reply *record = &c->gate->replies[tid % CFS_BPF_REPLIES];
	const uint64_t state = load(&record->state);

	if (!tid || !c->sees_callers)
		return NULL;
	if (!cfs_bpf_reply_is_free_for(state, tid) && !may_be_applying(c, state, false))
		release(record, state);
	return cfs_bpf_reply_claim(record, tid, flags | UNSENT) ? record : NULL;
}

/* Returns the inode. Unless the reply is @recorded, it gets no timeouts. */
static uint64_t note_entry(const struct cfs_client *c, struct fuse_entry_out *entry, bool recorded)
{
	if (!recorded) {
		entry->entry_valid = entry->attr_valid = 0;
		entry->entry_valid_nsec = entry->attr_valid_nsec = 0;
	}
	return cfs_ino_of_node(c, entry->nodeid);
}

static void note_listing(struct cfs_client *c, const struct iovec *body,
			 const struct cfs_bpf_reply *record)
{
	const size_t max = body->iov_len / sizeof(struct fuse_direntplus);
	struct listing *listing =
		record ? calloc(1, sizeof(*listing) + max * sizeof(uint64_t)) : NULL;
	struct cfs_replies *replies = c->kernel->replies;

	for (size_t at = 0; at < body->iov_len;) {
		struct fuse_direntplus *item = (void *)((char *)body->iov_base + at);
		const uint64_t ino = note_entry(c, &item->entry_out, listing);

		if (listing)
			listing->inos[listing->n++] = ino;
		at += FUSE_DIRENTPLUS_SIZE(item);
	}
	if (!listing)
		return;
	CFS_LOCKED(&replies->lock);
	free(replies->listings[record - c->gate->replies]);
	replies->listings[record - c->gate->replies] = listing;
}

enum reply_kind { REPLY_OTHER, REPLY_ATTR, REPLY_SETATTR, REPLY_LOOKUP, REPLY_MADE, REPLY_LISTING };

static const enum reply_kind kinds[] = {
	[FUSE_GETATTR] = REPLY_ATTR,	    [CFS_FUSE_STATX] = REPLY_ATTR,
	[FUSE_SETATTR] = REPLY_SETATTR,	    [FUSE_LOOKUP] = REPLY_LOOKUP,
	[FUSE_CREATE] = REPLY_MADE,	    [FUSE_TMPFILE] = REPLY_MADE,
	[FUSE_MKNOD] = REPLY_MADE,	    [FUSE_MKDIR] = REPLY_MADE,
	[FUSE_SYMLINK] = REPLY_MADE,	    [FUSE_LINK] = REPLY_MADE,
	[FUSE_READDIRPLUS] = REPLY_LISTING,
};

uint64_t cfs_reply_record(struct cfs_client *c, const struct fuse_in_header *request,
			  const struct iovec *body)
{
	const enum reply_kind kind =
		request->opcode < CFS_ARRAY_SIZE(kinds) ? kinds[request->opcode] : REPLY_OTHER;
	uint64_t dir = request->nodeid, ino = LISTING;
	struct cfs_bpf_reply *record;

	if (kind == REPLY_OTHER || !body->iov_len || cfs_frozen_of(c))
		return 0;
	record = claim(c, request->pid, kind == REPLY_SETATTR || kind == REPLY_MADE ? FORCED : 0);
	if (kind == REPLY_LISTING) {
		note_listing(c, body, record);
	} else if (kind == REPLY_LOOKUP || kind == REPLY_MADE) {
		ino = note_entry(c, body->iov_base, record);
	} else {
		struct fuse_attr_out *attr = body->iov_base; /* STATX starts the same way */

		if (!record)
			attr->attr_valid = attr->attr_valid_nsec = 0;
		/* An invalidation makes the kernel discard a reply to GETATTR. */
		ino = kind == REPLY_SETATTR ? request->nodeid : CFS_BPF_REPLY_NO_INO;
		dir = 0;
	}
	if (!record)
		return 0;
	__atomic_store_n(&record->dir, dir, __ATOMIC_RELEASE);
	__atomic_store_n(&record->ino, ino, __ATOMIC_RELEASE);
	return load(&record->state);
}

/* The thread may have its next reply already. */
void cfs_reply_sent(struct cfs_client *c, uint64_t ticket)
{
	if (ticket)
		__sync_val_compare_and_swap(
			&c->gate->replies[cfs_bpf_reply_tid(ticket) % CFS_BPF_REPLIES].state,
			ticket, ticket & ~(uint64_t)UNSENT);
}

/* Whether the record's listing contains @ino. Sets @ret_cpu_ns to the time for applying it. */
static bool lists(struct cfs_replies *replies, unsigned index, uint64_t ino, uint64_t *ret_cpu_ns)
{
	const struct listing *listing;
	bool found = false;

	CFS_LOCKED(&replies->lock);
	listing = replies->listings[index];
	for (size_t i = 0; listing && i < listing->n && !found; i++)
		found = listing->inos[i] == ino;
	*ret_cpu_ns = listing ? listing->n * ENTRY_CPU_NS : 0;
	return found;
}

bool cfs_replies_find(struct cfs_client *c, struct cfs_reply_search *search)
{
	while (search->next < CFS_BPF_REPLIES) {
		const unsigned index = search->next++;
		const struct cfs_bpf_reply *record = &c->gate->replies[index];
		const uint64_t state = load(&record->state), ino = load(&record->ino);
		uint64_t extra_ns = 0;
		bool matches;

		if (!cfs_bpf_reply_tid(state))
			continue;
		if (ino == LISTING)
			matches = search->ino &&
				  lists(c->kernel->replies, index, search->ino, &extra_ns);
		else if (ino == CFS_BPF_REPLY_NO_INO) /* BPF may not have found the name yet */
			matches = search->dir && search->dir == load(&record->dir);
		else
			matches = ino == search->ino && (ino || search->dir == load(&record->dir));
		if (!matches)
			continue;
		search->state = state;
		search->forced = state & FORCED;
		search->watch = (struct cfs_task_watch){ .tid = cfs_bpf_reply_tid(state),
							 .extra_ns = extra_ns };
		return true;
	}
	return false;
}

static bool is_pending(struct cfs_client *c, unsigned index, uint64_t state,
		       struct cfs_task_watch *watch, bool serving)
{
	struct cfs_bpf_reply *record = &c->gate->replies[index];
	const uint64_t now = load(&record->state);

	if ((now | UNSENT) != (state | UNSENT))
		return false;
	if (may_be_applying(c, now, serving) && ((now & UNSENT) || !cfs_task_has_run(watch)))
		return true;
	if (!serving)
		release(record, now);
	return false;
}

bool cfs_reply_pause(struct cfs_client *c, struct cfs_reply_search *search)
{
	const bool serving = cfs_thread_self(c)->in;

	if (!is_pending(c, search->next - 1, search->state, &search->watch, serving))
		return false;
	usleep(PAUSE_US);
	return true;
}

/* Returns the time before which all replies are applied. */
static uint64_t check_records(struct cfs_client *c, struct cfs_replies *replies)
{
	const uint64_t start_ns = cfs_boot_ns();
	uint64_t applied_ns = start_ns;

	for (unsigned i = 0; i < CFS_BPF_REPLIES; i++) {
		const uint64_t state = load(&c->gate->replies[i].state) | UNSENT;
		struct seen *seen = &replies->seen[i];

		if (!cfs_bpf_reply_tid(state))
			continue;
		if (seen->state != state)
			*seen = (struct seen){ .state = state,
					       .since_ns = replies->checked_ns,
					       .watch.tid = cfs_bpf_reply_tid(state) };
		if (load(&c->gate->replies[i].ino) == LISTING)
			lists(replies, i, 0, &seen->watch.extra_ns);
		if (is_pending(c, i, state, &seen->watch, false))
			applied_ns = cfs_min(applied_ns, seen->since_ns);
	}
	replies->checked_ns = start_ns;
	return applied_ns;
}

uint64_t cfs_replies_check(struct cfs_client *c)
{
	struct cfs_replies *replies = c->kernel->replies;
	const uint64_t applied_ns = check_records(c, replies), now_ns = cfs_boot_ns();
	const uint64_t lease_ns =
		__atomic_load_n(&c->lease_ms, __ATOMIC_RELAXED) * CFS_NSEC_PER_MSEC;
	struct lateness *late = replies->late;

	if (now_ns - replies->applied_ns > CFS_KERNEL_PROMPT_NS) {
		late[1].since_ns = late[1].since_ns ? late[1].since_ns : replies->applied_ns;
		late[1].until_ns = now_ns + lease_ns;
	}
	if (now_ns > late[0].until_ns) {
		late[0] = late[1];
		late[1] = (struct lateness){ 0 };
	}
	replies->applied_ns = applied_ns;
	cfs_dcache_hold_kernel_clock(c->dcache, late[0].since_ns ? late[0].since_ns : applied_ns);
	return cfs_max(late[0].until_ns, late[1].until_ns);
}
