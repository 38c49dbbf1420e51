/* SPDX-License-Identifier: MIT */
/*
 * data_coherence.h - the events, other than open, close and fsync, at which data that the kernel
 * holds must meet the cluster's. Each function takes the inode's lock and returns 0 or -errno
 * unless noted. Those about locks do nothing for a file without a backing file (backing.h).
 */
#ifndef CFS_CLIENT_DATA_COHERENCE_H
#define CFS_CLIENT_DATA_COHERENCE_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_data;

/* A write lock is about to be requested. */
void cfs_data_write_locking(struct cfs_data *d);
/* Before a lock may be released or downgraded: makes the writes so far visible to other mounts. */
int cfs_data_unlocking(struct cfs_data *d);
/* After a lock was granted: fetches what other mounts have changed. */
int cfs_data_locked(struct cfs_data *d);
/* Under cache=cto: can a descriptor splice from the page cache, whose end the kernel never checks? */
bool cfs_data_needs_size(struct cfs_data *d);
/* Is there anything to do after a lock is granted? Makes no request. */
bool cfs_data_needs_refresh(struct cfs_data *d);

/* Before the server is asked about the content: has other mounts store their changes. */
int cfs_data_recall_writers(struct cfs_data *d);

/*
 * Has a contended file no set-id bit and no capability, by a range lease or a reply of the last
 * second? Asking the server would recall all range leases.
 */
bool cfs_data_lacks_privileges(struct cfs_data *d);

/* For CFS_BRK_RANGES. */
void cfs_data_break_ranges(struct cfs_client *c, uint64_t ino);

/* For CFS_BRK_COLLECT. The writer learns of a failure when it closes or syncs the file. */
void cfs_data_collect(struct cfs_client *c, uint64_t ino);

/*
 * For CFS_BRK_WRITERS. True if the kernel can write the backing file, or has and still needs the
 * exclusive lease for that. Otherwise later opens write through requests.
 */
bool cfs_data_seal(struct cfs_client *c, uint64_t ino);

/* Before an mtime is set: takes the stores through mappings, which would replace it later. */
int cfs_data_take_stores(struct cfs_data *d);

/*
 * Before a rename makes @ino replace another file: stores all its data. An earlier loss that no
 * call has reported fails it once.
 */
int cfs_data_store_replacement(struct cfs_client *c, uint64_t ino);
/* After a recall: are accepted writes missing from the cluster, without the writer knowing? */
bool cfs_data_lacks_writes(struct cfs_client *c, uint64_t ino);

/*
 * Makes the kernel drop the pages of [off, end). Waits up to 100 ms; locked ones follow later.
 * @by_write: for the latest write, which is not answered yet and may hold its last page.
 */
void cfs_data_drop_pages(struct cfs_data *d, uint64_t off, uint64_t end, bool by_write);
/* The same for the bytes that a buffered WRITE has not stored, which the kernel would keep as valid. */
void cfs_data_drop_refused(struct cfs_data *d, uint64_t off, uint64_t end);
/*
 * These enclose a buffered WRITE, however long it waits before it reaches the data. Its bytes are
 * in the kernel's pages already, so a READ meanwhile may replace them with the old ones.
 */
void cfs_data_page_write_arrives(struct cfs_data *d, uint64_t end);
void cfs_data_page_write_leaves(struct cfs_data *d);
/* Keeps the pages of a mapping whose WRITE fails with @err in the recovery directory. */
void cfs_data_rescue_pages(struct cfs_data *d, const void *bytes, uint64_t size, uint64_t off,
			   int err);
/* Has all pages dropped without waiting, for a request that may hold one locked. */
void cfs_data_drop_pages_later(struct cfs_client *c, uint64_t ino);
/* Waits as long for the drops that follow writes. Until then, a page may lack appended bytes. */
void cfs_data_await_drops(struct cfs_data *d);

/* Whether a READ or WRITE may hold the lock of one of the file's pages. */
bool cfs_data_has_locked_pages(struct cfs_data *d);

/* The current size if a lease covers it, else UINT64_MAX. */
uint64_t cfs_data_leased_size(struct cfs_data *d);
/* Changes whenever this client gives up the exclusive lease of @ino, or quota under it. */
uint32_t cfs_data_exclusive_seq(struct cfs_client *c, uint64_t ino);

/* Counters that wrap. */
struct cfs_page_events {
	uint32_t writes; /* that have begun, except from mappings: later reads wait for them */
	uint32_t drops_begun, drops_ended; /* of the kernel's pages */
};

/* Takes no lock. */
struct cfs_page_events cfs_data_page_events(const struct cfs_data *d);

/* Can the content change without the kernel updating the FUSE page cache? */
bool cfs_data_bypasses_pages(struct cfs_data *d);
/* Has the kernel written the backing file since this was last asked, or the mode last set? */
bool cfs_data_take_unchecked_write(struct cfs_data *d);

/*
 * Around a READ for the page cache. It can wait through an outage, or for the recall of an
 * inherited lease, and drops must then skip its pages. They hold no data yet.
 */
void cfs_data_pages_locked(struct cfs_data *d, uint64_t off, uint64_t end, bool locked);
/*
 * From when such a READ has its bytes until its reply has unlocked the pages. A drop must not take
 * that lock for a write's. If the first function returns false, the second is not needed.
 */
bool cfs_data_answer_begins(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_data_answer_ends(struct cfs_client *c, uint64_t ino, uint64_t off, uint64_t end);

/*
 * The kernel's pages have no timeout, and are read without asking the client. So those of open files
 * are dropped when their session's deadline passes: the leader may then evict it. This starts the
 * invalidations for one metadata shard, and waits for none.
 */
void cfs_data_expire_pages(struct cfs_client *c, uint32_t mds);

/* Drops pages that have outlived a recall, after their write-back. No page may be locked. */
int cfs_data_refresh_pages(struct cfs_data *d);
/* The kernel will zero or remove these bytes of its pages when the current request is answered. */
void cfs_data_pages_erased(struct cfs_data *d, uint64_t off, uint64_t len);
/* The servers have what a mapping has written back to this range, and its WRITE is unanswered. */
void cfs_data_pages_committed(struct cfs_data *d, uint64_t off, uint64_t len);

/* The end of a file that outlives the daemon. */
struct cfs_hash_area {
	int fd;
	uint32_t life; /* the number of this daemon; 0: there is no area */
	uint64_t off;
};

/*
 * Loads the previous daemon's hashes of large folios, and saves this one's from now on. It is called
 * when the open files are restored, before any request or recall.
 */
void cfs_data_share_hashes(struct cfs_client *c, struct cfs_hash_area area);
/* After a takeover, drops the large folios of open files, which may have blocks without a hash. */
void cfs_data_track_inherited(struct cfs_client *c);

#endif
