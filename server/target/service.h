/* SPDX-License-Identifier: MIT */
/*
 * service.h - the target service: a node's stores, and the reactors that serve objects from them.
 *
 * The *main* reactor accepts connections and, on a metadata server, runs Raft. *Data* reactors take
 * over data connections and do the bulk work: socket copies, TLS, checksums, scrub and backfill.
 * Each store has one reactor as its home, and other reactors reach it by mail (request.h). The store
 * with the journal stays on the main reactor, because journal and objects share its segments, but
 * each data reactor reads its objects directly (server/store/reader.h).
 *
 * The service knows the cluster map, and nothing of the metadata. Unless a function says otherwise,
 * it is called on the main reactor.
 */
#ifndef CFS_SERVER_TARGET_SERVICE_H
#define CFS_SERVER_TARGET_SERVICE_H

#include <claudefs/wire_s3.h>

#include <claudefs/wire_access.h>
#include <claudefs/wire_shard.h>

#include "dev/nvme.h"
#include "dev/serial.h"
#include "net/link_table.h"
#include "net/net.h"
#include "placement/map.h"
#include "server/reactor/peer.h"
#include "server/reactor/task.h"
#include "server/store/label.h"
#include "server/target/progress.h"

#define CFS_NODE_TARGETS_MAX 64u
#define CFS_DATA_REACTORS_MAX 64u
#define CFS_TARGET_ID_BLOCK 16u /* target ids are given to nodes in blocks of this size */

struct cfs_service;
struct cfs_reactor;
struct json_t;

/* A running thread, or in the simulator the main reactor's own clock and net. */
struct cfs_reactor_seams {
	struct cfs_clock *clock;
	struct cfs_net *net;
};

/* What the main reactor knows of a target's drive. Zero means unknown. */
struct cfs_drive_facts {
	char serial[CFS_SERIAL_BYTES];
	uint64_t size_bytes;
	struct cfs_nvme_health smart;
	bool on_luks;
};

struct cfs_node_target {
	struct cfs_dev *dev; /* borrowed; NULL: the device is missing */
	const char *path;
	unsigned reactor; /* that the device was opened on: 0 main, or 1 + an index into `data` */
	struct cfs_dev *const *readers; /* the journal's: a read-only handle for each of `data` */
	struct cfs_drive_facts facts;
	bool failed; /* its drive is there, but could not be opened or loaded */
	bool may_be_late; /* the start does not wait for it if loading stalls */
	bool (*is_start_cancelled)(void); /* polled while the start waits for it; may be NULL */
};

/* Asks the metadata for an object that is still staged there. The caller's memory until done(). */
struct cfs_staged_query {
	struct cfs_oid oid;
	bool ask_leader; /* if the local state lacks it */
	/* @err: 0, with @data borrowed for the call; -ENOENT: not staged; -EAGAIN: no leader answered */
	void (*done)(struct cfs_staged_query *query, int err, const uint8_t *data, uint32_t len);
};

/* Asks the metadata about a client's request. The caller's memory until done(). */
struct cfs_access_query {
	struct cfs_access_req req;
	struct cfs_access_rep rep; /* zeros at the start */
	void (*done)(struct cfs_access_query *query, uint32_t status);
};

/* Asks the S3 tier for a range that is not on flash. The caller's memory until done(). */
struct cfs_recall_query {
	struct cfs_oid oid; /* of an object or a fragment */
	uint32_t off, len;
	struct cfs_file_pos pos; /* ino 0: unknown */
	uint32_t flags; /* those of wire_s3.h, as received */
	struct cfs_blob_place place; /* with CFS_OBJ_READ_PLACED */
	bool background; /* no client reads it */
	/*
	 * @err: 0; -ENOENT: it is in no blob; -EAGAIN: ask again; -EINPROGRESS: the same, because it
	 * waits for the bucket; -EBADMSG; or another -errno
	 */
	void (*done)(struct cfs_recall_query *query, int err);
	/* Results: the whole checksum blocks of the range, verified. The caller frees `data`. */
	uint8_t *data;
	uint32_t ret_off, ret_len, obj_len;
};

/* All but the first are called on the main reactor. The last three concern its stores. */
struct cfs_service_hooks {
	void (*recall)(void *arg, struct cfs_recall_query *query); /* on cfs_service_bulk() */
	void (*read_staged)(void *arg, struct cfs_staged_query *query);
	void (*check_access)(void *arg, struct cfs_access_query *query);
	bool (*room_coming)(void *arg); /* as in cfs_store_params */
	void (*zones_lost)(void *arg);
	void (*checkpoint_damaged)(void *arg, const struct cfs_oid *oid);
	/* A request failed because the device is gone. True if that ends the node. */
	bool (*device_gone)(void *arg, uint32_t target);
};

struct cfs_service_params {
	struct cfs_reactor_seams main;
	const struct cfs_reactor_seams *data;
	unsigned n_data; /* 0: the main reactor does everything */
	struct cfs_net *local_net; /* these three: as in cfs_peers_params */
	const char *advertise, *local_listen;
	const struct cfs_node_target *targets;
	unsigned n_targets;
	struct cfs_tasks *tasks;
	uint64_t scrub_ms;
	bool save_index; /* as in cfs_store_params */
	uint64_t cache_bytes; /* of each store; see cfs_store_params */
	const struct cfs_service_hooks *hooks;
	void *arg;
};

/* NULL if out of memory. */
struct cfs_service *cfs_service_new(const struct cfs_service_params *p);
/* Calls @fn for each configured target, on the thread of its device, and waits for it. */
void cfs_service_visit_devices(struct cfs_service *s,
			       void (*fn)(void *arg, const struct cfs_node_target *target),
			       void *arg);
/* Whether this error of one target among several leaves the others usable. */
bool cfs_target_is_broken(int err);
/*
 * Opens the stores in parallel, and waits. They must be of one cluster and have different ids. A broken one is
 * left out, unless it is @first (the journal's, or NULL) or the only one. 0, or -errno and one line.
 */
int cfs_service_open(struct cfs_service *s, const struct cfs_node_target *first, char *errbuf,
		     size_t errlen);
void cfs_service_start(struct cfs_service *s);

/* Calls @fn on the thread of a reactor, numbered as in cfs_node_target, and waits for it. */
void cfs_service_run(struct cfs_service *s, unsigned reactor, void (*fn)(void *arg), void *arg);
/*
 * Drops the target with this very @path, which is not the journal's or the only one, and closes its
 * device in the background. False if it was not open: then only its absence is forgotten.
 */
bool cfs_service_detach(struct cfs_service *s, const char *path);
/* The same, but it is then reported as absent. */
bool cfs_service_set_absent(struct cfs_service *s, const char *path);

/*
 * Adds a target after the start, and detaches one with the same id. The store is loaded in the
 * background. It begins with NULL if out of memory.
 */
struct cfs_opening;
struct cfs_opening *cfs_opening_begin(struct cfs_service *s, const struct cfs_node_target *config,
				      bool fresh);
bool cfs_opening_is_ready(const struct cfs_opening *opening);
/* Whether loading has made no progress for 15 s. */
bool cfs_opening_is_stalled(const struct cfs_opening *opening);
/* The service keeps the opening of an absent target, until it is attached or abandoned. */
void cfs_opening_defer(struct cfs_opening *opening);
struct cfs_opening *cfs_service_deferred(const struct cfs_service *s, const char *path);
/* Does not wait. The service takes the device, and closes it later. The path must stay valid. */
void cfs_opening_abandon(struct cfs_opening *opening);
/* Both wait until it is ready, and free it. A deferred one replaces no target. */
void cfs_opening_cancel(struct cfs_opening *opening);
int cfs_service_attach_opening(struct cfs_service *s, struct cfs_opening *opening, char *errbuf,
			       size_t errlen);

/* How many detached targets still have their devices. */
unsigned cfs_service_closing(const struct cfs_service *s);

/* What the node wants in the labels of all its targets. They keep what is zero here. */
struct cfs_node_label {
	enum cfs_label_role role;
	uint32_t journal_target;
	struct cfs_mark mark;
	uint32_t generation;
	uint64_t inventory;
};
void cfs_service_set_label(struct cfs_service *s, const struct cfs_node_label *label);

/* Stopping: close, poll until not busy, stop the stores, poll again, free. */
void cfs_service_close(struct cfs_service *s);
/* Static text, or NULL. Blocks for a turn of each data reactor. */
const char *cfs_service_busy(struct cfs_service *s);
void cfs_service_stop_stores(struct cfs_service *s);
/* After close, when the simulated machine is gone: drops everything in flight. */
void cfs_service_abandon(struct cfs_service *s);
void cfs_service_free(struct cfs_service *s);

void cfs_service_set_map(struct cfs_service *s, struct cfs_map *map);

struct cfs_reactor *cfs_service_main(struct cfs_service *s);
/* For bulk work that belongs to no target: a data reactor, if there is one. */
struct cfs_reactor *cfs_service_bulk(struct cfs_service *s);
const uint8_t *cfs_service_cluster(const struct cfs_service *s);

/* ---- the open targets: the journal's, then in the order of their ids ---- */

struct cfs_target_status {
	uint32_t id;
	const char *path;
	const struct cfs_dev *dev; /* only `ops` and `info` may be read on the main reactor */
	struct cfs_dev_stat dev_stat;
	struct cfs_drive_facts facts; /* only from cfs_service_status() */
	struct cfs_store_stat store;
	uint64_t incarnation, damage, damaged_groups; /* as in cfs_target_report */
	uint64_t inventory; /* that it was complete for when it was opened; 0: none */
	struct cfs_io_totals io[CFS_IO_CLASSES];
	struct cfs_drive_state *drive; /* live; valid as long as the service */
	int write_error; /* 0: it can be written */
	bool untracked, verifying;
};

unsigned cfs_service_n_targets(const struct cfs_service *s);
/* For a store on a data reactor, as of its last completed change or 250 ms ago. */
void cfs_service_status(struct cfs_service *s, unsigned index, struct cfs_target_status *ret);
/* Borrows the targets, whose facts the caller keeps current. */
void cfs_service_watch(struct cfs_service *s, const struct cfs_node_target *targets,
		       unsigned count);
struct cfs_drive_facts cfs_service_drive_facts(const struct cfs_service *s, const char *path);
/* NULL unless the store lives on the main reactor. */
struct cfs_store *cfs_service_store(struct cfs_service *s, unsigned index);
/* The paths of the configured targets that are not open, and then NULL. */
const char *cfs_service_absent(const struct cfs_service *s, unsigned index);

/* ---- statistics ---- */

enum cfs_service_counter {
	CFS_COUNT_CONNECTIONS, /* these three: on data reactors */
	CFS_COUNT_REQUESTS,
	CFS_COUNT_REFUSED,
	CFS_COUNT_UNDER_WAY,
	CFS_COUNT_WRITES,
	CFS_COUNT_READS,
	CFS_COUNT_MAIN_READS, /* of a store, that the main reactor has executed */
	CFS_COUNT_BYTES_IN,
	CFS_COUNT_BYTES_OUT,
	CFS_COUNT_BACKFILLED,
	CFS_COUNT_BACKFILLED_BYTES,
	CFS_COUNT_MENDED,
	CFS_COUNT_SCRUBBED,
	CFS_COUNT_SCRUBBED_BYTES,
	CFS_COUNT_SCRUB_DAMAGED,
	CFS_COUNTERS
};
uint64_t cfs_service_count(const struct cfs_service *s, enum cfs_service_counter counter);
/* The incoming connections of the data reactors. */
struct cfs_link_table *cfs_service_links(struct cfs_service *s);
uint64_t cfs_service_scrub_passes(const struct cfs_service *s);
struct json_t *cfs_service_opstat_json(const struct cfs_service *s);

#endif
