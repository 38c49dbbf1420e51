/* SPDX-License-Identifier: MIT */
/*
 * kcopy.h - the kernel's copy of an open file: its size, its pages, and the threads that are
 * about to change either.
 *
 * Only kcopy.c changes this state, on the events below. Each event takes the inode's lock, and never
 * waits or talks to the kernel. The other files of this folder read the state, wait for threads,
 * send notifications, and report what they have done as further events.
 *
 * FUSE does not say whether the kernel has applied a size, so the state has bounds instead of one.
 */
#ifndef CFS_CLIENT_FUSE_PAGES_KCOPY_H
#define CFS_CLIENT_FUSE_PAGES_KCOPY_H

#include "client/data/data_coherence.h"
#include "client/data/rangeset.h"

#include <claudefs/types.h>
#include <stdint.h>

constexpr unsigned CFS_CUTS_MAX = 16;
constexpr unsigned CFS_SIZE_REPLIES_MAX = 16;
constexpr unsigned CFS_PAGE_WRITERS_MAX = 16;

struct cfs_client;
struct cfs_inode;

/* What may have changed the kernel's size. */
enum cfs_kcopy_phase : uint8_t {
	CFS_KCOPY_PLAIN, /* only local calls and notifications, which zero nothing */
	CFS_KCOPY_IN_STEP, /* and the latest write found it equal to that under the exclusive lease */
	CFS_KCOPY_RESIZED, /* a reply, which zeroes the rest of the last page */
	CFS_KCOPY_INHERITED, /* a previous daemon, so it may be larger than any bound */
	CFS_KCOPY_PHASES,
};

enum cfs_kcopy_cut : uint8_t {
	CFS_CUT_KEEPS_SIZE,
	CFS_CUT_CHANGES_SIZE, /* probably */
	CFS_CUT_OVERTAKEN, /* by a larger size, so the caller has the kernel discard the reply */
};

struct cfs_kcopy_size {
	uint64_t announced; /* a lower bound, from notifications */
	uint64_t local; /* a lower bound, from the first open and local calls */
	bool is_local_doubtful; /* the kernel may have discarded the size before the first open */
	uint64_t expected; /* the kernel's size, unless it has discarded a reply */
	uint64_t raised_ns; /* when a local call or a notification last raised that */
	uint64_t verified; /* an upper bound, which was right after so many events: */
	uint32_t verified_events; /* see short_read.h */
	uint64_t falls; /* of `announced` */
	bool has_shrunk; /* since the last announcement */
	uint32_t n_raising; /* announcements under way */
	uint64_t raising_to; /* their largest size */
};

/* The sizes within a page that replies have given. */
struct cfs_cuts {
	struct cfs_page_cut {
		uint64_t size; /* 0: unused */
		uint64_t changed_ns; /* when it differed from the previous size; 0: harmless */
		uint64_t sent_ns; /* the last time */
		bool awaited; /* the next write has waited until it was applied */
	} recent[CFS_CUTS_MAX];
	uint32_t next;
};

/* The sizes that threads may have yet to apply. */
struct cfs_size_replies {
	struct cfs_size_reply {
		uint64_t size; /* UINT64_MAX: a notification, which tid is sending */
		uint64_t forced_size; /* 0: the kernel discards it if it is outdated */
		uint64_t sent_ns; /* decides if tid is 0: a thread that cannot be observed */
		uint32_t tid, serial;
		bool reserved; /* the reply is not sent yet */
	} sent[CFS_SIZE_REPLIES_MAX]; /* the oldest first */
	uint32_t count, serial;
};

/* The threads that may be filling a page for a write. The counts are of struct cfs_page_events. */
struct cfs_page_writers {
	uint32_t tids[CFS_PAGE_WRITERS_MAX]; /* the most recent first; 0 ends the list */
	uint32_t held_tid; /* the client delays its write before it fills a page */
	uint32_t answered_writes;
	uint32_t checked_drops;
	uint32_t pauses_asked, pauses_due; /* of the next answer, and of the current one */
	uint32_t pause_seq;
	uint64_t unobserved_ns; /* the last answer while no thread was known */
	bool any; /* also if its thread is unknown */
	bool any_unknown; /* one is outside the daemon's PID namespace */
	bool timed_out; /* and no WRITE has been answered since */
};

/* Of an open inode, under its lock. Starts as zeros. */
struct cfs_kcopy {
	enum cfs_kcopy_phase phase;
	uint32_t in_step_seq; /* cfs_data_exclusive_seq() in CFS_KCOPY_IN_STEP */
	uint64_t generation; /* of the inode, for its file handle */
	bool has_mtime;
	struct cfs_time mtime;
	struct cfs_kcopy_size size;
	uint64_t tail_off, tail_end; /* bytes of a READ that may lie beyond the kernel's size */
	uint64_t read_end; /* atomic: no READ for the page cache has reached beyond it */
	struct cfs_cuts cuts;
	struct cfs_size_replies replies;
	struct cfs_page_writers writers;
};

/* ---- reading the state ---- */

/* These two need the inode's lock. */
const struct cfs_kcopy *cfs_kcopy_of(struct cfs_inode *inode);
uint64_t cfs_kcopy_least_size(struct cfs_inode *inode);
/* Whether the kernel caches the file, and another mount may change its size. */
bool cfs_kcopy_is_shared(struct cfs_inode *inode);
/* Whether a READ for the page cache has reached @off. Takes no lock. */
bool cfs_kcopy_was_read(struct cfs_inode *inode, uint64_t off);

/* ---- the file is opened ---- */

/* For the first time, with the inode's lock held. @events: as `verified_events`. */
void cfs_kcopy_opened(struct cfs_inode *inode, uint64_t generation, uint64_t size, uint32_t events);
void cfs_kcopy_inherited(struct cfs_inode *inode);
/* By thread @tid, for buffered writes. */
void cfs_kcopy_opened_by_writer(struct cfs_inode *inode, uint32_t tid);
/* The same by a thread outside the daemon's PID namespace. */
void cfs_kcopy_opened_by_unknown_writer(struct cfs_inode *inode);

/* ---- a request arrives ---- */

/* For the page cache. Takes no lock. */
void cfs_kcopy_read_arrives(struct cfs_inode *inode, uint64_t end);
/* A buffered one. True if a reply may have zeroed some of its bytes. */
bool cfs_kcopy_write_arrives(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid);
/* Around a delay of @tid before it fills a page, which may depend on a READ. */
void cfs_kcopy_writer_held(struct cfs_inode *inode, uint32_t tid, bool held);

/* ---- a reply is about to be sent ---- */

void cfs_kcopy_attr_sent(struct cfs_inode *inode, const struct cfs_attr *attr);
/* For a reply that must not change the mtime: returns the kernel's, or @mtime if it has none. */
struct cfs_time cfs_kcopy_mtime_kept(struct cfs_inode *inode, struct cfs_time mtime);
/* The size without the other attributes, as in a short READ. */
void cfs_kcopy_size_sent(struct cfs_inode *inode, uint64_t size);
/*
 * The kernel may apply @size. @grows: it is larger than the kernel's, and was not announced.
 * @asked_ns: when the request arrived, or UINT64_MAX if the reply must not be discarded.
 */
enum cfs_kcopy_cut cfs_kcopy_cut(struct cfs_client *c, struct cfs_inode *inode, uint64_t size,
				 bool grows, uint64_t asked_ns);
/* The bytes of a READ stop at @end. */
void cfs_kcopy_read_sent(struct cfs_inode *inode, uint64_t end);
/* To a write. @tid is 0 if it bypassed the page cache. */
void cfs_kcopy_write_sent(struct cfs_inode *inode, uint32_t tid);
/* To a call that leaves a size of at least @end. Returns the bytes of a READ in its gap up to @off. */
struct cfs_range cfs_kcopy_extended(struct cfs_inode *inode, uint64_t off, uint64_t end);
void cfs_kcopy_truncated(struct cfs_inode *inode, uint64_t size);

/* ---- a thread gets a size, and applies it ---- */

/* @tid is 0 if it cannot be observed. Replaces the thread's previous record. */
void cfs_kcopy_reply_given(struct cfs_inode *inode, uint32_t tid, uint64_t size);
/* A reply that the kernel cannot discard is reserved, gets its size, and is released once sent. */
void cfs_kcopy_reply_reserved(struct cfs_inode *inode, uint32_t tid);
/* Returns @size, lowered to what a lease proves. */
uint64_t cfs_kcopy_reply_forced(struct cfs_inode *inode, uint64_t size);
void cfs_kcopy_reply_released(struct cfs_inode *inode, uint32_t tid);
void cfs_kcopy_reply_applied(struct cfs_inode *inode, uint32_t serial);
/* The cuts up to @since_ns. @taken: the kernel had the newest size then, so it zeroes no more. */
void cfs_kcopy_cuts_applied(struct cfs_inode *inode, uint64_t since_ns, bool taken);

/* ---- a notification raises the size ---- */

/* Returns the ticket for the end, which gets the size that was sent. */
uint64_t cfs_kcopy_raise_begins(struct cfs_inode *inode, uint64_t size);
void cfs_kcopy_raise_ends(struct cfs_inode *inode, uint64_t ticket, uint64_t size);
/* Thread @tid sends it. Lowers @size as cfs_kcopy_reply_forced(), and returns the record's serial. */
uint32_t cfs_kcopy_notifying(struct cfs_inode *inode, uint32_t tid, uint64_t *size);
/* The answer to the next write waits from the first of these to the second, which takes a ticket. */
struct cfs_page_writers cfs_kcopy_writers_paused(struct cfs_inode *inode);
void cfs_kcopy_writers_resumed(struct cfs_inode *inode, uint32_t pause_seq);

/* ---- the client has examined the kernel ---- */

/* Before a probe of an inherited file. */
void cfs_kcopy_identified(struct cfs_inode *inode, uint64_t generation);
/* The size of an inherited file is at most @size. */
void cfs_kcopy_inherited_size_seen(struct cfs_inode *inode, uint64_t size);
void cfs_kcopy_size_verified(struct cfs_inode *inode, uint64_t size, uint32_t events);
/* A READ has waited for the writers that were @known after these @events. */
void cfs_kcopy_writers_checked(struct cfs_inode *inode, const struct cfs_page_writers *known,
			       const struct cfs_page_events *events, bool in_time);

#endif
