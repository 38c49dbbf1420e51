// SPDX-License-Identifier: MIT
/* kcopy.c - see kcopy.h. */
#include "client/fuse/pages/kcopy.h"

#include "client/data/data.h"
#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"

#include <string.h>
#include <unistd.h>

static struct cfs_kcopy *state_of(struct cfs_inode *inode)
{
	return &cfs_fuse_inode(inode)->kcopy;
}

static struct cfs_kcopy *begin_event(struct cfs_inode *inode)
{
	pthread_mutex_lock(&inode->lock);
	return state_of(inode);
}

static void end_event(struct cfs_kcopy *const *state)
{
	const struct cfs_kcopy *copy = *state;

	CFS_ASSERT(copy->tail_off <= copy->tail_end);
	CFS_ASSERT(copy->size.n_raising || !copy->size.raising_to);
	CFS_ASSERT(copy->replies.count <= CFS_SIZE_REPLIES_MAX);
	CFS_ASSERT(copy->writers.any || !copy->writers.tids[0]);
	pthread_mutex_unlock(&cfs_container_of(*state, struct cfs_fuse_inode, kcopy)->base.lock);
}

/* Declares the state, and holds the inode's lock until the end of the block. */
#define EVENT(copy, inode) \
	[[gnu::cleanup(end_event)]] struct cfs_kcopy *const copy = begin_event(inode)

/* A cut can damage any later write, so no phase without cuts follows one with them. */
static void enter(struct cfs_kcopy *copy, enum cfs_kcopy_phase phase)
{
	static const bool allowed[CFS_KCOPY_PHASES][CFS_KCOPY_PHASES] = {
		[CFS_KCOPY_PLAIN] = { [CFS_KCOPY_IN_STEP] = true,
				      [CFS_KCOPY_RESIZED] = true,
				      [CFS_KCOPY_INHERITED] = true },
		[CFS_KCOPY_IN_STEP] = { [CFS_KCOPY_PLAIN] = true, [CFS_KCOPY_RESIZED] = true },
		[CFS_KCOPY_INHERITED] = { [CFS_KCOPY_RESIZED] = true },
	};

	CFS_ASSERT(phase == copy->phase || allowed[copy->phase][phase]);
	copy->phase = phase;
}

/* ---- reading the state ---- */

const struct cfs_kcopy *cfs_kcopy_of(struct cfs_inode *inode)
{
	return state_of(inode);
}

uint64_t cfs_kcopy_least_size(struct cfs_inode *inode)
{
	return cfs_max(state_of(inode)->size.announced, state_of(inode)->size.local);
}

static bool is_shared(struct cfs_inode *inode)
{
	uint64_t own_size;

	return cfs_fuse_inode(inode)->io.mode == CFS_IO_CACHED &&
	       !cfs_data_exclusive_size(inode->data, &own_size);
}

bool cfs_kcopy_is_shared(struct cfs_inode *inode)
{
	CFS_LOCKED(&inode->lock);
	return is_shared(inode);
}

bool cfs_kcopy_was_read(struct cfs_inode *inode, uint64_t off)
{
	return off < __atomic_load_n(&state_of(inode)->read_end, __ATOMIC_SEQ_CST);
}

/* ---- the file is opened ---- */

void cfs_kcopy_opened(struct cfs_inode *inode, uint64_t generation, uint64_t size, uint32_t events)
{
	struct cfs_kcopy *copy = state_of(inode);

	copy->generation = generation;
	copy->size.local = copy->size.expected = copy->size.verified = size;
	copy->size.verified_events = events;
	copy->size.is_local_doubtful = size && events;
}

void cfs_kcopy_inherited(struct cfs_inode *inode)
{
	EVENT(copy, inode);
	enter(copy, CFS_KCOPY_INHERITED);
	copy->size.verified = UINT64_MAX;
}

static void remember_writer(struct cfs_page_writers *writers, uint32_t tid)
{
	unsigned at = 0;

	if (!tid)
		return;
	writers->any = true;
	while (at < CFS_PAGE_WRITERS_MAX - 1 && writers->tids[at] != tid)
		at++;
	memmove(writers->tids + 1, writers->tids, at * sizeof(tid));
	writers->tids[0] = tid;
}

void cfs_kcopy_opened_by_writer(struct cfs_inode *inode, uint32_t tid)
{
	const struct cfs_page_events events = cfs_data_page_events(inode->data);

	EVENT(copy, inode);
	if (!copy->writers.any) {
		copy->writers.any = true;
		copy->writers.answered_writes = events.writes;
		copy->writers.checked_drops = events.drops_ended;
	}
	remember_writer(&copy->writers, tid);
}

void cfs_kcopy_opened_by_unknown_writer(struct cfs_inode *inode)
{
	EVENT(copy, inode);
	copy->writers.any_unknown = true;
}

/* ---- a request arrives ---- */

void cfs_kcopy_read_arrives(struct cfs_inode *inode, uint64_t end)
{
	uint64_t *highest = &state_of(inode)->read_end;
	uint64_t seen = __atomic_load_n(highest, __ATOMIC_SEQ_CST);

	while (seen < end && !__atomic_compare_exchange_n(highest, &seen, end, true,
							  __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST))
		;
}

bool cfs_kcopy_write_arrives(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid)
{
	const uint32_t seq = cfs_data_exclusive_seq(c, inode->ino);
	uint64_t size;

	EVENT(copy, inode);
	copy->writers.any_unknown |= !tid;
	if (copy->phase >= CFS_KCOPY_RESIZED)
		return true;
	copy->in_step_seq = seq;
	enter(copy, cfs_data_exclusive_size(inode->data, &size) && size == copy->size.expected ?
			    CFS_KCOPY_IN_STEP :
			    CFS_KCOPY_PLAIN);
	return copy->phase != CFS_KCOPY_IN_STEP;
}

void cfs_kcopy_writer_held(struct cfs_inode *inode, uint32_t tid, bool held)
{
	EVENT(copy, inode);
	for (unsigned i = 0; held && i < CFS_PAGE_WRITERS_MAX && copy->writers.tids[i]; i++)
		if (copy->writers.tids[i] == tid)
			copy->writers.held_tid = tid;
	if (!held && copy->writers.held_tid == tid)
		copy->writers.held_tid = 0;
}

/* ---- a reply is about to be sent ---- */

static void lower_bounds(struct cfs_kcopy *copy, uint64_t size)
{
	copy->size.has_shrunk |= size < copy->size.local || size < copy->size.announced;
	copy->size.falls += size < copy->size.announced;
	copy->size.local = cfs_min(copy->size.local, size);
	copy->size.announced = cfs_min(copy->size.announced, size);
	copy->tail_off = cfs_min(copy->tail_off, size);
}

static void raise_expected(struct cfs_kcopy *copy, uint64_t size)
{
	if (size <= copy->size.expected)
		return;
	copy->size.expected = size;
	copy->size.raised_ns = cfs_boot_ns();
}

void cfs_kcopy_attr_sent(struct cfs_inode *inode, const struct cfs_attr *attr)
{
	EVENT(copy, inode);
	copy->has_mtime = true;
	copy->mtime = attr->mtime;
	copy->generation = cfs_le64_to_cpu(attr->gen); /* unknown after a takeover */
	lower_bounds(copy, cfs_le64_to_cpu(attr->size));
}

struct cfs_time cfs_kcopy_mtime_kept(struct cfs_inode *inode, struct cfs_time mtime)
{
	EVENT(copy, inode);
	if (!copy->has_mtime)
		copy->mtime = mtime;
	copy->has_mtime = true;
	return copy->mtime;
}

void cfs_kcopy_size_sent(struct cfs_inode *inode, uint64_t size)
{
	EVENT(copy, inode);
	lower_bounds(copy, size);
}

static struct cfs_page_cut *cut_at(struct cfs_cuts *cuts, uint64_t size)
{
	struct cfs_page_cut *cut;

	for (cut = cuts->recent; cut < cuts->recent + CFS_CUTS_MAX; cut++)
		if (cut->size == size)
			return cut;
	cut = &cuts->recent[cuts->next++ % CFS_CUTS_MAX];
	*cut = (struct cfs_page_cut){ .size = size };
	return cut;
}

enum cfs_kcopy_cut cfs_kcopy_cut(struct cfs_client *c, struct cfs_inode *inode, uint64_t size,
				 bool grows, uint64_t asked_ns)
{
	bool changes;

	EVENT(copy, inode);
	/* A different size then stems from a local call in progress, and the kernel discards it. */
	if (copy->phase == CFS_KCOPY_IN_STEP &&
	    copy->in_step_seq == cfs_data_exclusive_seq(c, inode->ino))
		return CFS_CUT_KEEPS_SIZE;
	if (size < copy->size.expected && copy->size.raised_ns >= asked_ns)
		return CFS_CUT_OVERTAKEN;
	changes = grows || copy->phase == CFS_KCOPY_INHERITED || size < copy->size.expected;
	if (changes) {
		copy->size.expected = size;
		enter(copy, CFS_KCOPY_RESIZED);
	}
	if (copy->phase == CFS_KCOPY_RESIZED && size % (uint64_t)getpagesize()) {
		struct cfs_page_cut *cut = cut_at(&copy->cuts, size);

		cut->awaited = false;
		cut->sent_ns = cfs_boot_ns();
		if (changes)
			cut->changed_ns = cut->sent_ns;
	}
	return changes ? CFS_CUT_CHANGES_SIZE : CFS_CUT_KEEPS_SIZE;
}

void cfs_kcopy_read_sent(struct cfs_inode *inode, uint64_t end)
{
	EVENT(copy, inode);
	/* The kernel asks for no page beyond its size. */
	if (end > copy->size.local && end > copy->tail_end) {
		copy->tail_off = cfs_align_down(end - 1, (uint64_t)getpagesize());
		copy->tail_end = end;
	}
}

void cfs_kcopy_write_sent(struct cfs_inode *inode, uint32_t tid)
{
	EVENT(copy, inode);
	const struct cfs_page_events events = cfs_data_page_events(inode->data);
	struct cfs_page_writers *writers = &copy->writers;

	if (writers->answered_writes != events.writes) {
		writers->pauses_due += writers->pauses_asked;
		writers->pauses_asked = 0;
		writers->pause_seq++;
	}
	writers->answered_writes = events.writes;
	writers->timed_out = false;
	writers->unobserved_ns = tid || writers->tids[0] ? 0 : cfs_boot_ns();
	if (tid)
		writers->checked_drops = events.drops_ended;
	remember_writer(writers, tid);
}

struct cfs_range cfs_kcopy_extended(struct cfs_inode *inode, uint64_t off, uint64_t end)
{
	EVENT(copy, inode);
	const struct cfs_range gap = { cfs_max(copy->tail_off, copy->size.local),
				       cfs_min(copy->tail_end, off) };

	raise_expected(copy, end);
	copy->size.local = cfs_max(copy->size.local, end);
	return gap;
}

void cfs_kcopy_truncated(struct cfs_inode *inode, uint64_t size)
{
	EVENT(copy, inode);
	copy->size.expected = size;
	copy->size.is_local_doubtful = false;
	if (copy->phase == CFS_KCOPY_INHERITED)
		enter(copy, CFS_KCOPY_RESIZED);
}

/* ---- a thread gets a size, and applies it ---- */

static void remove_reply(struct cfs_size_replies *replies, unsigned at)
{
	replies->count--;
	memmove(replies->sent + at, replies->sent + at + 1,
		(replies->count - at) * sizeof(replies->sent[0]));
}

static bool must_be_awaited(struct cfs_inode *inode, const struct cfs_size_reply *reply)
{
	const struct cfs_kcopy *copy = state_of(inode);
	const bool is_unobserved = !reply->tid && !reply->reserved;

	return reply->forced_size || is_shared(inode) ||
	       (copy->writers.any && (is_unobserved || reply->size != copy->size.local));
}

/* Replaces the thread's record, unless that is reserved. */
static void record(struct cfs_inode *inode, struct cfs_size_reply reply)
{
	struct cfs_size_replies *replies = &state_of(inode)->replies;

	for (unsigned i = replies->count; reply.tid && i-- > 0;)
		if (replies->sent[i].tid == reply.tid && !replies->sent[i].reserved)
			remove_reply(replies, i);
	if (!must_be_awaited(inode, &reply))
		return;
	if (replies->count == CFS_SIZE_REPLIES_MAX)
		remove_reply(replies, replies->sent[0].reserved ? 1 : 0);
	reply.sent_ns = cfs_boot_ns();
	reply.serial = ++replies->serial;
	replies->sent[replies->count++] = reply;
}

/* Once the size is on record. */
static uint64_t limit_by_lease(struct cfs_inode *inode, uint64_t size)
{
	struct cfs_kcopy *copy = state_of(inode);

	if (cfs_fuse_inode(inode)->io.mode == CFS_IO_CACHED)
		size = cfs_min(size, cfs_data_leased_size(inode->data));
	copy->size.verified = cfs_max(copy->size.verified, size);
	return size;
}

void cfs_kcopy_reply_given(struct cfs_inode *inode, uint32_t tid, uint64_t size)
{
	EVENT(copy, inode);
	record(inode, (struct cfs_size_reply){ .size = size, .tid = tid });
}

void cfs_kcopy_reply_reserved(struct cfs_inode *inode, uint32_t tid)
{
	EVENT(copy, inode);
	record(inode, (struct cfs_size_reply){ .tid = tid, .reserved = true });
}

uint64_t cfs_kcopy_reply_forced(struct cfs_inode *inode, uint64_t size)
{
	EVENT(copy, inode);
	size = limit_by_lease(inode, size);
	for (unsigned i = 0; i < copy->replies.count; i++)
		if (copy->replies.sent[i].reserved)
			copy->replies.sent[i].forced_size = size;
	return size;
}

void cfs_kcopy_reply_released(struct cfs_inode *inode, uint32_t tid)
{
	EVENT(copy, inode);
	/* The oldest: the thread may have sent its next request already. */
	for (unsigned i = 0; i < copy->replies.count; i++) {
		struct cfs_size_reply *reply = &copy->replies.sent[i];

		if (reply->tid == tid && reply->reserved) {
			reply->reserved = false;
			reply->sent_ns = cfs_boot_ns();
			return;
		}
	}
}

void cfs_kcopy_reply_applied(struct cfs_inode *inode, uint32_t serial)
{
	EVENT(copy, inode);
	for (unsigned i = copy->replies.count; i-- > 0;)
		if (copy->replies.sent[i].serial == serial)
			remove_reply(&copy->replies, i);
}

void cfs_kcopy_cuts_applied(struct cfs_inode *inode, uint64_t since_ns, bool taken)
{
	EVENT(copy, inode);
	for (unsigned i = 0; i < CFS_CUTS_MAX; i++) {
		struct cfs_page_cut *cut = &copy->cuts.recent[i];

		cut->awaited |= cut->sent_ns <= since_ns;
		if (taken && cut->changed_ns <= since_ns)
			cut->changed_ns = 0;
	}
}

/* ---- a notification raises the size ---- */

uint64_t cfs_kcopy_raise_begins(struct cfs_inode *inode, uint64_t size)
{
	EVENT(copy, inode);
	copy->size.n_raising++;
	copy->size.raising_to = cfs_max(copy->size.raising_to, size);
	return copy->size.falls;
}

void cfs_kcopy_raise_ends(struct cfs_inode *inode, uint64_t ticket, uint64_t size)
{
	EVENT(copy, inode);
	CFS_ASSERT(copy->size.n_raising > 0);
	copy->size.n_raising--;
	if (!copy->size.n_raising)
		copy->size.raising_to = 0;
	if (copy->size.falls != ticket) /* the kernel may apply that smaller size afterwards */
		return;
	copy->size.announced = cfs_max(copy->size.announced, size);
	copy->size.has_shrunk = false;
	copy->size.is_local_doubtful &= size < copy->size.local;
}

uint32_t cfs_kcopy_notifying(struct cfs_inode *inode, uint32_t tid, uint64_t *size)
{
	EVENT(copy, inode);
	CFS_ASSERT(*size > 0);
	record(inode,
	       (struct cfs_size_reply){ .size = UINT64_MAX, .forced_size = *size, .tid = tid });
	*size = limit_by_lease(inode, *size);
	raise_expected(copy, *size);
	return copy->replies.serial;
}

struct cfs_page_writers cfs_kcopy_writers_paused(struct cfs_inode *inode)
{
	EVENT(copy, inode);
	copy->writers.pauses_asked++;
	return copy->writers;
}

void cfs_kcopy_writers_resumed(struct cfs_inode *inode, uint32_t pause_seq)
{
	EVENT(copy, inode);
	struct cfs_page_writers *writers = &copy->writers;
	uint32_t *pauses =
		pause_seq == writers->pause_seq ? &writers->pauses_asked : &writers->pauses_due;

	CFS_ASSERT(*pauses > 0);
	(*pauses)--;
}

/* ---- the client has examined the kernel ---- */

void cfs_kcopy_identified(struct cfs_inode *inode, uint64_t generation)
{
	EVENT(copy, inode);
	copy->generation = generation;
}

void cfs_kcopy_inherited_size_seen(struct cfs_inode *inode, uint64_t size)
{
	EVENT(copy, inode);
	CFS_ASSERT(copy->phase >= CFS_KCOPY_RESIZED);
	copy->size.expected = cfs_max(copy->size.expected, size);
	enter(copy, CFS_KCOPY_RESIZED);
}

void cfs_kcopy_size_verified(struct cfs_inode *inode, uint64_t size, uint32_t events)
{
	EVENT(copy, inode);
	copy->size.verified = size;
	copy->size.verified_events = events;
}

void cfs_kcopy_writers_checked(struct cfs_inode *inode, const struct cfs_page_writers *known,
			       const struct cfs_page_events *events, bool in_time)
{
	EVENT(copy, inode);
	copy->writers.checked_drops = events->drops_ended;
	copy->writers.timed_out |=
		!in_time && copy->writers.answered_writes == known->answered_writes;
}
