/* SPDX-License-Identifier: MIT */
/*
 * service_i.h - what the files of the target service share.
 *
 *   service.c    reactors and their life cycle
 *   open.c       opening targets in parallel
 *   target.c     loading a store
 *   publish.c    publishing its status
 *   attach.c     targets that come and go while the service runs
 *   relabel.c    keeping its label current, and noticing failed writes
 *   progress.c   noticing requests that hang
 *   damage.c     a store's corrupt replicas; reread.c reads them again
 *   digest.c     the digests of a store's groups
 *   request.c    operations on a store, from any reactor
 *   serve.c      OBJ_* messages; serve_read.c OBJ_READ
 *   data_conn.c  connections on data reactors
 *   fetch.c      reading from any holder; pull.c backfill and repair; scrub.c
 */
#ifndef CFS_SERVER_TARGET_SERVICE_I_H
#define CFS_SERVER_TARGET_SERVICE_I_H

#include "server/reactor/opstat.h"
#include "base/limit.h"
#include "server/target/heat.h"
#include "server/target/oid_set.h"
#include "server/target/request.h"

#include <pthread.h>
#include <stdatomic.h>

CFS_LIMIT(CFS_CORRUPT_MAX, 1u << 20, 4); /* that a target lists, in 24 MiB */
CFS_LIMIT(CFS_CORRUPT_FEW, 1024u, 1); /* up to here, the leader hears of each one at once */

/* Only its own thread writes to it. */
struct cfs_reactor {
	struct cfs_service *service;
	struct cfs_clock *clock;
	struct cfs_net *net;
	struct cfs_peers *peers; /* data connections to other nodes */
	struct cfs_peers *relay_peers[CFS_RELAY_HOPS];
	struct cfs_map *map; /* see cfs_reactor_map() */
	unsigned n_targets; /* its copy of the service's table */
	struct cfs_local_target *targets[CFS_NODE_TARGETS_MAX];
	struct cfs_store *journal_reader; /* of targets[0], or NULL */
	struct cfs_list jobs, conns;
	struct cfs_timer deadline_timer;
	unsigned n_pulls;
	bool closed;
	struct cfs_server_opstat *opstat;
	_Atomic uint64_t counters[CFS_COUNTERS];
};

struct cfs_damage {
	uint64_t generation; /* 0: none was found */
	unsigned untracked_passes; /* of the scrub, until all that did not fit was found again */
	unsigned surprises; /* corrupt replicas found since the last verification */
	struct cfs_oid_set corrupt;
	struct cfs_oid_set promising; /* of those: a read has succeeded, perhaps of a part */
	struct cfs_oid_filter filter; /* of those */
	uint64_t groups, recount_groups; /* as in cfs_target_report */
	_Atomic uint64_t hashes; /* bit cfs_oid_hash() % 64 of each, for other threads */
	_Atomic uint64_t missed_groups; /* clean ones in which a client has missed an object */
	uint64_t misses_told_ns, misses_pause_ns;
	bool shrunk; /* `filter`, `groups` and `hashes` cover former members too */
	uint32_t replacing; /* repairs between the deletion of a replica and the end of its write */
	bool untold; /* the list has changed since the last touch */
	bool was_missed; /* a reader has needed one of those since then */
	uint64_t changed_ns, reminded_ns;
	uint64_t round_ns; /* when the last round of rereads ended */
	uint32_t round_left;
	struct cfs_oid_filter doubtful; /* from before this start; constant, for the scrub to read */
};

struct cfs_relabel {
	struct cfs_timer timer;
	uint64_t due_ns, began_ns, failing_until_ns;
	uint64_t inode; /* that the path named at the start, if the target is a file */
	uint32_t generation; /* changes by an earlier one are refused, even without a map */
	bool marked, urgent;
	bool failed; /* the last write; no object is tried, since each would cost a segment */
	uint64_t inventory, digest, stable_ns; /* the last pair seen, and when it may be recorded */
};

struct cfs_local_target {
	struct cfs_service *service;
	struct cfs_reactor *home;
	uint32_t id;
	const char *path;
	struct cfs_dev *dev;
	bool fresh; /* as in cfs_store_params */
	struct cfs_local_target *next_detached;
	_Atomic uint64_t advanced_ns; /* when loading last made progress */
	uint64_t progress_ns; /* of its last report while it is loaded */
	/* home's */
	struct cfs_store *store;
	struct cfs_list changes; /* cfs_request.change_link: writes and deletions in flight */
	struct cfs_damage damage;
	unsigned n_reads; /* in flight, or not yet released */
	struct cfs_timer publish, closing, digests;
	struct cfs_relabel label;
	struct {
		unsigned late_ticks, stalled_ticks;
		uint64_t cancelled_ns;
	} progress;
	uint64_t passes_seen, start_bits, inventory;
	int write_error;
	bool was_suspect, detached, stopping, stopped;
	/* any thread's */
	struct cfs_scrub *scrub;
	struct cfs_reread *reread;
	struct cfs_drive_budget budget;
	struct cfs_drive_state drive;
	_Atomic uint64_t scrub_passes, scrub_lag_ns;
	_Atomic unsigned lent; /* see guest.h */
	_Atomic uint64_t damaged_chunks[CFS_SHARDS_MAX]; /* the same; `seq` of the object, or 0 */
	_Atomic bool closed; /* a detached one has neither store nor device any more */
	_Atomic bool verifying; /* the scrub has yet to read all doubtful objects */
	_Atomic bool doubts_all; /* every object is doubtful, whatever the filter says */
	pthread_mutex_t status_lock;
	struct cfs_target_status status;
};

struct cfs_service {
	struct cfs_service_params p;
	uint8_t cluster[16];
	unsigned n_reactors, next_reactor;
	struct cfs_reactor reactors[1 + CFS_DATA_REACTORS_MAX]; /* the first is the main one */
	struct cfs_reactor guests[CFS_SHARDS_MAX]; /* unused without `opstat` */
	unsigned n_targets, n_absent;
	unsigned n_fixed; /* 1 if the first target has the journal */
	struct cfs_local_target *targets[CFS_NODE_TARGETS_MAX];
	struct cfs_local_target *detached; /* a list */
	const char *absent[CFS_NODE_TARGETS_MAX];
	const struct cfs_node_target *watched;
	unsigned n_watched;
	struct cfs_list openings; /* deferred or abandoned; each holds a drive exclusively */
	struct cfs_timer reap_timer;
	struct cfs_timer room_timer;
	struct cfs_link_table links;
	struct cfs_heat *heat;
	/* published by the main reactor */
	pthread_mutex_t map_lock;
	struct cfs_map *map;
	struct cfs_node_label label; /* under map_lock, too */
	_Atomic uint64_t epoch;
	_Atomic bool room_coming;
};

static inline bool cfs_reactor_is_main(const struct cfs_reactor *r)
{
	return r == r->service->reactors;
}

static inline void cfs_reactor_count(struct cfs_reactor *r, enum cfs_service_counter counter,
				     int64_t by)
{
	atomic_fetch_add_explicit(&r->counters[counter], (uint64_t)by, memory_order_relaxed);
}

/* service.c */
/* False if out of memory. */
bool cfs_reactor_init(struct cfs_reactor *r, struct cfs_service *s,
		      const struct cfs_reactor_seams *seams);
/* A data reactor if there is one, each in turn. Main reactor only. */
struct cfs_reactor *cfs_service_next_worker(struct cfs_service *s);
struct cfs_node_label cfs_service_label(struct cfs_service *s);
/* Where the bulk work for a target runs. */
struct cfs_reactor *cfs_target_worker(const struct cfs_local_target *t);
void cfs_service_insert_target(struct cfs_service *s, struct cfs_local_target *t);
/* Copies the table of targets to every reactor. */
void cfs_service_publish_targets(struct cfs_service *s);

/* open.c: waits, starts the store on its home, and frees @o. 0, or -errno and the reason. */
int cfs_opening_end(struct cfs_opening *o, struct cfs_local_target **ret_target, char *why,
		    size_t len);
void cfs_target_progress(void *target, enum cfs_open_phase phase, uint32_t percent);

/* attach.c: at home. Closes store and device. */
void cfs_detached_close(struct cfs_local_target *t);

/* target.c, publish.c: at home, except for loading, cfs_target_snapshot() and freeing */
int cfs_target_load(struct cfs_local_target *t, char *errbuf, size_t errlen);
void cfs_target_start(struct cfs_local_target *t);
/* 0 once it is ready; -ETIMEDOUT if it stalls and @may_be_late; -EINTR if @is_cancelled says so. */
int cfs_opening_await(const struct cfs_opening *opening, bool may_be_late,
		      bool (*is_cancelled)(void));
bool cfs_service_is_loading(const struct cfs_service *s);
void cfs_service_cancel_openings(struct cfs_service *s);
void cfs_target_free(struct cfs_local_target *t);
void cfs_target_publish(struct cfs_local_target *t);
void cfs_target_snapshot(struct cfs_local_target *t, struct cfs_target_status *ret);
void cfs_target_stop(struct cfs_local_target *t);
void cfs_target_close(struct cfs_local_target *t);

/* relabel.c: at home */
void cfs_relabel_start(struct cfs_local_target *t);
/* Leaves the newest label for the store's close. */
void cfs_relabel_stop(struct cfs_local_target *t);
void cfs_target_label_written(void *target, int err);
/* Takes the result of writing or deleting objects, and returns the one to report. */
int cfs_target_wrote(struct cfs_local_target *t, int err);

/* progress.c */
/* At home, four times a second. */
void cfs_progress_tick(struct cfs_local_target *t);
/* At home. Whether it hangs, and the map sends new data elsewhere. */
bool cfs_target_refuses(struct cfs_local_target *t);
/* Starts the reactor's `deadline_timer`. */
void cfs_progress_start(struct cfs_reactor *r);

/* damage.c: at home */
/* Takes over what the label remembers. */
void cfs_damage_load(struct cfs_local_target *t);
/* What the label must remember. */
struct cfs_oid_filter cfs_damage_filter(const struct cfs_local_target *t);
/* Four times a second. Has all objects verified if the damage may be larger than is known. */
void cfs_damage_review(struct cfs_local_target *t);
void cfs_damage_touch(struct cfs_local_target *t);
void cfs_damage_add(struct cfs_local_target *t, const struct cfs_oid *oid);
bool cfs_damage_has(const struct cfs_damage *damage, const struct cfs_oid *oid);
/* Forgets those of these replicas that the store no longer has. */
void cfs_damage_prune(struct cfs_local_target *t, const struct cfs_oid *oids, uint32_t count);
/* Ends one of `replacing`. */
void cfs_damage_replaced(struct cfs_local_target *t, const struct cfs_oid *oid, int err);
/* A read of the replica, or of a part of it, has succeeded. */
void cfs_damage_note_read(struct cfs_damage *damage, const struct cfs_oid *oid);
/* Any reactor: a client has asked for an object that is neither here nor at another source. */
void cfs_damage_note_miss(struct cfs_damage *damage, const struct cfs_map *map,
			  const struct cfs_oid *oid);
void cfs_damage_note_failure(struct cfs_local_target *t, const struct cfs_oid *oid);
/* After failed reads of its replicas, has the list reported again. The pauses double up to 300 s. */
void cfs_damage_remind(struct cfs_local_target *t);
/* Takes the next corrupt replica that is due to be read again. False if there is none. */
bool cfs_damage_next_due(struct cfs_local_target *t, struct cfs_oid *ret);
/* Has the leader count the group of this replica again. */
void cfs_damage_recount(struct cfs_local_target *t, const struct cfs_oid *oid);
/* The whole replica has been read and verified. */
void cfs_damage_withdraw(struct cfs_local_target *t, const struct cfs_oid *oid);
/* Any thread. False if the replica is certainly not in the list. */
bool cfs_damage_may_have(const struct cfs_damage *damage, const struct cfs_oid *oid);
void cfs_damage_free(struct cfs_damage *damage);
uint64_t cfs_damage_groups(const struct cfs_damage *damage);

/* request.c: completes a request, on the reactor that executes it */
void cfs_request_finish(struct cfs_request *r, uint32_t status);

/* list_filter.c: at home. Returns the status of a CFS_REQUEST_LIST with a filter. */
uint32_t cfs_list_filtered(struct cfs_request *r);

/* digest.c: at home, with its map or NULL */
/* Four times a second. */
void cfs_digests_follow(struct cfs_local_target *t, const struct cfs_map *map);
/* Returns the status of a CFS_REQUEST_DIGEST. */
uint32_t cfs_digest_execute(struct cfs_request *r, const struct cfs_map *map);

/* pull.c */
void cfs_pull_execute(struct cfs_request *request);

/* data_conn.c */
void cfs_data_conns_close(struct cfs_reactor *r);

/* scrub.c: on the target's worker */
int cfs_scrub_start(struct cfs_local_target *t);
void cfs_scrub_close(struct cfs_local_target *t);

/* reread.c: on the target's worker. It starts and ends with the scrub. */
int cfs_reread_start(struct cfs_local_target *t);
void cfs_reread_close(struct cfs_local_target *t);

#endif
