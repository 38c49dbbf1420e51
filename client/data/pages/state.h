/* SPDX-License-Identifier: MIT */
/* state.h - what the client knows of the kernel's pages. Only this folder names the state. */
#ifndef CFS_CLIENT_DATA_PAGES_STATE_H
#define CFS_CLIENT_DATA_PAGES_STATE_H

#include "base/list.h"
#include "client/data/cachefile/cache_record.h"
#include "client/data/data_coherence.h"

#include <pthread.h>

#define CFS_DATA_INVAL_MAX 1024u /* each blocked write can hold up two */

/* The pages between an eviction and their invalidation, which writes back mapped ones. */
enum cfs_pages_state {
	CFS_PAGES_CURRENT,
	CFS_PAGES_LAPSED, /* no lease covers them */
	CFS_PAGES_OUTDATED, /* and another client has changed the file */
};

/* Some requests, and a range that includes all their pages. */
struct cfs_page_users {
	unsigned n;
	uint64_t off, end;
};

/* The latest drops of drop_ahead.c */
struct cfs_drop_window {
	uint64_t end;
	uint32_t shift; /* each covers 2^shift pages */
	uint32_t writes; /* since they were posted */
};

/* NOLINTNEXTLINE(clang-analyzer-optin.performance.Padding): the fields are grouped by their use */
struct cfs_data_pages {
	enum cfs_pages_state state;
	bool inherited; /* the kernel may have some under a lease of the previous daemon */
	bool ever_read; /* a READ has filled pages */
	bool suspect; /* pages outlive the lease until the blocked writes have ended */
	bool mapping_blocked; /* one of those writes comes from a mapping */
	bool aside; /* one of them waits for other files: see cfs_pages_stand_aside() */
	bool truncation_aside; /* a truncation does so, while the kernel holds WRITEs back */
	bool outlived; /* a recall has left pages behind, and no later drop of all has ended */
	bool overtaken; /* a read timed out waiting for a write, and no write has ended since */
	struct cfs_folios *folios; /* folios.c; NULL unless it is tracked */

	/* The pages of a closed file have outlived its lease, and have not been validated since. */
	bool kept;
	struct cfs_cache_key kept_key;

	/* Writes that wait without the exclusive lease, and the pages that they hold locked */
	struct cfs_page_users blocked;
	struct cfs_rangeset blocked_pages; /* the same without the gaps */
	uint32_t blocked_seq;

	/* parked.c */
	unsigned n_mapped_writes; /* that are under way, and have yet to look for parked ones */
	uint32_t parked_seq; /* counts the parked writes */
	struct cfs_parking *parking; /* NULL while no write is parked */

	/* Writes that have arrived and are not applied */
	struct cfs_page_users writing;
	unsigned n_arrived; /* atomic: buffered WRITEs, also those that are not admitted yet */
	uint64_t arrived_end; /* atomic: of the latest one */
	uint64_t held_end; /* of the page that the latest write may hold locked; 0: none */
	uint64_t append_until_ms; /* when the next piece of a split append is due; 0: none */
	uint32_t append_tid; /* its caller; 0: unknown */

	/* Reads that wait for those writes, and the pages that they hold locked */
	struct cfs_page_users overtaking;
	struct cfs_rangeset waiting_reads; /* of READs that wait for a write or a recall */
	struct cfs_rangeset locked_reads; /* of all READs */
	struct cfs_rangeset answering; /* of READs that have their bytes, until the reply is sent */
	uint32_t waiting_reads_seq, locked_reads_seq;

	/* A recall drops the pages in rounds. */
	uint32_t recall_round;
	uint32_t sweep_seq; /* counts its drops */
	struct cfs_rangeset due; /* what this round drops; if it is empty, the whole file */
	struct cfs_range sweep; /* the drop in progress */
	struct cfs_drop_window ahead;
	struct cfs_rangeset served; /* requests that were let past: the next round drops these */

	/* Drops */
	bool dropped; /* and a write(2) that had filled pages before may still be unanswered */
	bool tail_read; /* the last page was read since the last append */
	struct cfs_rangeset reread; /* read during a write, or while @dropped is set */
	struct cfs_rangeset dropping; /* taken from @reread by the drops under way */
	uint32_t drop_tid; /* the thread of the latest one that was posted */
	uint32_t drops_before; /* those that had begun when pages last outlived a recall */
	uint32_t write_drops_begun, write_drops_ended;
	uint32_t writes_begun, drops_begun, drops_ended; /* struct cfs_page_events */

	struct { /* cfs_pages_drop_later(); under the mount's inval_lock */
		struct cfs_list link; /* in the mount's inval_later, with a reference */
		bool queued; /* or a thread is at work */
		struct cfs_rangeset set;
	} inval;
};

/* The hashes of large folios, for all files: folio_hashes.h */
struct cfs_mount_folios {
	uint64_t n_chunks, n_used, n_copies; /* atomic */
	/* Where a persistent mount saves them. These are set before any request. */
	struct cfs_hash_area area;
	pthread_mutex_t lock; /* for the rest; nests inside an inode's lock */
	struct cfs_list used; /* the chunks that are not retired, the oldest first */
	uint32_t n_places; /* in the area */
	uint32_t *free_places, n_free, max_free;
};

struct cfs_mount_pages {
	uint64_t parked_bytes; /* atomic */
	unsigned n_mapped_writes; /* atomic: of all files */
	struct cfs_mount_folios folios;
	pthread_mutex_t inval_lock; /* for the rest; nests inside an inode's lock */
	pthread_cond_t inval_cond;
	struct cfs_list inval_now, inval_later; /* struct cfs_data_inval; struct cfs_data */
	pthread_t inval_threads[CFS_DATA_INVAL_MAX];
	unsigned n_inval, n_inval_idle, n_inval_queued;
	bool inval_stop;
};

#endif
