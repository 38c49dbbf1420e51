/* SPDX-License-Identifier: MIT */
/*
 * fleet.h - the fleet simulator: placement and recovery on 3 to 50 nodes (docs/internals/simulation.md).
 *
 *   world.c      creates a cluster and advances time
 *   server.c     a node's disks, start and crash
 *   client.c     connections, session and map of a client; work.c its operations
 *   truth.c      which replicas really exist, and what harm they allow
 *   faults.c     seeded failures; admin.c seeded administration
 *   watch.c      checks that hold at all times; settle.c those that hold at the end
 *   scenarios.c  the course of a seed, and directed tests; measure.c costs by cluster size
 *   script.h     single requests, for the directed tests of moves.c, and for fill.c
 *   operator.h   mistakes with disks and state directories
 *   gray.h       disks, links and clocks that half work
 *   bucket.h     the S3 tier
 *   search/      the operations search
 */
#ifndef CFS_SELFTESTS_FLEET_FLEET_H
#define CFS_SELFTESTS_FLEET_FLEET_H

#include "placement/map_feed.h"
#include "server/node/node_i.h"
#include "selftests/lib/sim/sim.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS CFS_NSEC_PER_MSEC
#define SECOND CFS_NSEC_PER_SEC
#define NODES_MAX 50u
#define SPARES 3u /* nodes that can be added */
#define SERVERS_MAX (NODES_MAX + SPARES)
#define METADATA_MAX 5u
#define DISKS_MAX 2u
#define DISK_ID_STEP 64u /* a target's id is its server's index plus this for each earlier disk */
#define CLIENTS 4u
#define OBJECTS_MAX 16384u
#define OBJECT_BYTES_MAX (40u << 10)
#define FILES_MAX 2048u /* of a client */
#define ROTS_MAX 64u
#define SHARD_FREE_BYTES (6u << 20) /* that the target of a shard's new member needs */
#define LEASE_MS 2000u
#define OPCODES 128u
#define CALL_BODY_MAX (64u << 10)

struct server {
	unsigned index, n_disks;
	char addr[16], rack[8], dir[40];
	struct cfs_sim_node *machine;
	struct cfs_sim_disk *disks[DISKS_MAX];
	uint64_t disk_bytes[DISKS_MAX];
	struct cfs_sim_disk *wired[DISKS_MAX + 1]; /* a wrong configuration; NULL: a missing device */
	unsigned n_wired; /* 0: the configuration has `disks` */
	bool may_refuse, refused; /* to run with it */
	struct cfs_node_target targets[DISKS_MAX + 1];
	unsigned n_targets;
	struct cfs_reactor_seams data;
	struct cfs_node *node; /* NULL: stopped */
	bool serving, isolated;
	bool joins_metadata; /* it is a metadata server, but no founder */
	bool lost; /* with its disks */
	bool has_damaged_state; /* so it may give up */
	bool leaving, removed;
	uint64_t back_ns; /* when its crash or partition ends; 0: there is none */
};

enum object_state {
	OBJECT_WRITING,
	OBJECT_WRITTEN,
	OBJECT_LIVE, /* its commit was acknowledged */
	OBJECT_UNSURE, /* a request that decides its fate has no answer */
	OBJECT_DEAD,
};

struct object {
	struct cfs_oid oid;
	uint32_t len;
	enum object_state state;
	uint32_t unsent; /* while it is written: a bit for each slot that is still to come */
	bool in_file; /* by the leader's extents, at the end */
	uint64_t live_ns; /* since when the search has known it as live */
	uint64_t lacking_ns; /* since when it lacks a replica; 0: it has all */
	uint64_t blob; /* these two: as the leader last had it */
	bool evicted;
	bool written_in_isolation; /* to a server that a fault had already made unreachable */
	bool misread; /* a drive has been made to misread it */
	bool relocated; /* compaction may have replaced it */
	bool staged; /* the log has it, and its targets need not */
	uint64_t map_epoch; /* that its COMMIT states; 0, as from a client of 0.5: none */
	bool destroyed; /* before its commit, and the leaders know of the new drive */
	bool doomed; /* more of it has been destroyed than its redundancy covers */
};

struct file {
	uint64_t ino; /* 0: none */
	uint32_t name, len;
	enum cfs_pool_id pool;
	struct object *object; /* its whole content, or NULL */
};

struct client;
/* @reply is NULL if the server has not answered. */
typedef void reply_fn(struct client *c, uint32_t status, const struct cfs_msg *reply);

struct link {
	struct client *client;
	struct cfs_conn *conn;
	bool ready;
};

struct client {
	unsigned index;
	bool dormant; /* it opens no session */
	uint32_t shard;
	struct grant {
		uint64_t used, unused, need;
		bool refused;
	} grant; /* only in the search */
	struct cfs_sim_node *machine;
	struct link worker, callback, data[SERVERS_MAX];
	unsigned leader;
	uint64_t session, seq, tag, leader_epoch, beat_ns, beat_tag, heard_epoch;
	struct cfs_map *map;
	struct cfs_map_fetch fetch;
	uint64_t commit_epoch; /* for the header of its next COMMIT */
	struct call {
		reply_fn *done; /* NULL: idle */
		struct link *link;
		struct cfs_msg_hdr hdr;
		uint8_t body[CALL_BODY_MAX];
		uint32_t body_len, payload_len;
		const uint8_t *payload;
		uint64_t sent_ns; /* 0: to be sent */
	} call;
	void (*next)(struct client *c); /* the step after a pause or a new map */
	uint64_t wake_ns;
	/* the operation under way */
	struct file files[FILES_MAX], *file;
	uint32_t names, oid_seq;
	struct object *object;
	struct cfs_placement group;
	uint32_t at, have, have_slots[CFS_EC_WIDTH_MAX];
	bool transient, mutating;
	uint64_t began_ns;
	uint8_t fragments[CFS_EC_WIDTH_MAX][OBJECT_BYTES_MAX];
};

enum workload {
	WORK_NONE,
	WORK_MIXED,
	WORK_FILL, /* one file of the same size in each replicated group, written and read */
};

struct shape {
	unsigned nodes, metadata, copies, racks;
	bool uniform; /* one disk each, all of one size */
	bool gentle; /* the clients pause longer, and background work has its full rate */
	bool two_disks; /* on most nodes */
	uint32_t disk_bytes; /* of the smallest disk; 0: 64 MiB */
	const struct cfs_s3_policy *s3; /* NULL: no S3 tier */
	bool compacts;
	bool search; /* any node can run a shard, and clients use space grants */
};

struct rot {
	uint32_t target;
	struct cfs_oid stored;
};

struct command {
	enum cfs_member_action action; /* 0: none */
	uint32_t id, value;
	bool with_addr;
};

struct world {
	uint64_t seed;
	struct shape shape;
	struct cfs_sim *sim;
	bool failed, stormy;
	const struct server *failing; /* whose disk fails writes, or NULL */
	bool outage; /* more is down than the redundancy covers, though nothing is destroyed */
	uint64_t down_out_ms, scrub_ms, background_rate, harmed_ns;
	uint32_t split_slots;
	struct cfs_raft_member members[METADATA_MAX];
	const char *join[METADATA_MAX];
	unsigned n_servers, n_objects, n_rots, filled;
	struct server servers[SERVERS_MAX];
	struct client clients[CLIENTS];
	struct object objects[OBJECTS_MAX];
	struct rot rots[ROTS_MAX];
	struct cfs_map *map; /* the newest that any node has */
	enum workload workload;
	struct command command;
	void (*on_pull)(uint32_t pg);
	void (*on_request)(const struct cfs_sim_node *from, uint16_t opcode);
	struct bucket *bucket;
	struct counts {
		uint64_t commits, reads, degraded_reads, faults, commands, approved_stops;
		uint64_t messages, client_requests, requests[OPCODES];
	} counts;
};

extern struct world *world;
extern bool tracing;

static inline uint64_t now(void)
{
	return cfs_sim_now(world->sim);
}

static inline uint32_t pick(uint32_t n)
{
	return (uint32_t)cfs_sim_below(world->sim, n);
}

static inline struct server *server_of(uint32_t target)
{
	return &world->servers[target % DISK_ID_STEP];
}

static inline bool is_founder(const struct server *s)
{
	return s->index < world->shape.metadata;
}

static inline bool is_metadata(const struct server *s)
{
	return is_founder(s) || s->joins_metadata;
}

static inline bool is_reachable(const struct server *s)
{
	return s->node && s->serving && !s->isolated;
}

#define for_each_server(s) \
	for (struct server * (s) = world->servers; (s) < world->servers + world->n_servers; (s)++)
#define for_each_object(o) \
	for (struct object * (o) = world->objects; (o) < world->objects + world->n_objects; (o)++)
#define OID_FORMAT "%" PRIx64 ".%" PRIx64
#define OID_ARGS(oid) cfs_le64_to_cpu((oid).owner), cfs_le64_to_cpu((oid).seq)

/* world.c */
void fail(const char *format, ...) CFS_PRINTF(1, 2);
void trace(const char *format, ...) CFS_PRINTF(1, 2);
/* Creates the nodes, and starts none. */
void world_create(uint64_t seed, const struct shape *shape);
/* Also starts them, and adds them to the map. */
void world_begin(uint64_t seed, const struct shape *shape);
/* True unless a check has failed. */
bool world_end(void);
void run_for(uint64_t ns);
/* False after @limit_ns, or if a check has failed. */
bool run_until(bool (*condition)(void), uint64_t limit_ns);
/* NULL unless a reachable server leads. */
struct server *leader(void);
struct server *leader_of(uint32_t shard);
void follow_map(void);

/* server.c */
struct server *server_create(void);
void server_add_disk(struct server *s);
/* With its state directory, for a server that has its index and address. */
void server_create_machine(struct server *s);
void server_format(struct server *s, unsigned disk);
void server_format_as(struct server *s, struct cfs_sim_disk *disk,
		      const struct cfs_format_params *params);
void server_empty_state(const struct server *s);
void server_start(struct server *s);
void server_crash(struct server *s, enum cfs_sim_crash how);
void server_destroy(struct server *s);
/* NULL unless the target's node is running. */
struct cfs_store *store_of(uint32_t target);
/* NULL unless the server runs a member of the shard. */
struct cfs_member *member_of(const struct server *s, uint32_t shard);

/* client.c */
void client_start(struct client *c, unsigned index);
/* Forgets session and connections without a word, as a crash does. */
void client_reset(struct client *c);
void client_pause(struct client *c, uint64_t ns, void (*next)(struct client *c));
void client_fetch_map(struct client *c, void (*next)(struct client *c));
/* Repeated until a leader answers, or the session is lost. */
void call_leader(struct client *c, enum cfs_opcode opcode, const void *body, size_t len,
		 reply_fn *done);
/* Sent once. The payload is that of c->call. */
void call_target(struct client *c, uint32_t target, enum cfs_opcode opcode, const void *body,
		 size_t len, reply_fn *done);

/* work.c */
void work_next(struct client *c);
void work_abandon(struct client *c);

/* truth.c */
/* Writes what the holder of @slot must store, and returns its length. */
uint32_t truth_bytes(const struct object *o, uint32_t slot, uint8_t out[OBJECT_BYTES_MAX]);
struct object *truth_find(const struct cfs_oid *oid);
struct harm {
	const struct server *server; /* all of it, or NULL */
	const struct rot *rot; /* or one replica */
	bool ignore_rot;
	bool ignore_isolation; /* clients also write to servers that are cut off or starting */
};
/* Different good replicas or fragments on reachable holders, after @harm. */
uint32_t truth_good(const struct object *o, const struct harm *harm);
/* An object that @harm would make unreadable, or NULL. */
const struct object *truth_victim(const struct harm *harm, bool only_live);
bool truth_keeps_quorum(const struct server *without);
void truth_forget_rot(uint32_t target);

/* faults.c */
/* Without @random, it only brings back the nodes that others stop. */
void faults_start(bool random);
void faults_end(void);
void fault_stop(struct server *s, enum cfs_sim_crash how);
/* Reconnects the node, and starts it. */
void fault_end(struct server *s);

/* admin.c */
void admin_start(void);
/* One attempt. EAGAIN: it has to be repeated. */
uint32_t admin_attempt(const struct command *command, char why[CFS_MEMBER_WHY_MAX]);
/* The same for its preview, as --dry-run asks for it. */
uint32_t admin_preview(const struct command *command, char why[CFS_MEMBER_WHY_MAX],
		       struct json_t **ret_reply);
/* Switches off the nodes that have left the map. */
void admin_retire_removed(void);
/* Repeats the command until it is done, and fails if it is refused. */
void admin_run(struct command command);

/* watch.c */
void watch_start(void);
/* Before a fault, so that two shortages with a repair in between do not count as one. */
void watch_now(void);
/* Recounts what each running store has. */
void watch_stores(void);
bool says_healthy(const struct server *s);
/* Whether a warning of the leader's health report contains @text. */
bool warns_of(const char *text);

/* settle.c */
/* Runs until redundancy and placement are right and, with @no_leaks, nothing else is stored. */
void settle(bool no_leaks);
void verify_stored_bytes(void);

/* scenarios.c */
/* @nodes 0: the seed chooses. */
void scenario_storm(uint64_t seed, unsigned nodes);
void scenario_repair_order(uint64_t seed);
void scenario_quiet_restart(uint64_t seed);
struct shape storm_shape(uint64_t seed, unsigned nodes);
void fill_groups(void);
void dismiss_clients(void);

/* split.c: @nodes as above */
void scenario_split(uint64_t seed, unsigned nodes);

/* budget.c */
void scenario_drive_budget(uint64_t seed);
void scenario_rebuild_first(uint64_t seed);

/* collision.c */
void scenario_collision(uint64_t seed);

/* moves.c */
void scenario_previous_holders_down(uint64_t seed);
void scenario_clean_and_move(uint64_t seed);
void scenario_uncommitted_replica(uint64_t seed);
void scenario_commit_after_loss(uint64_t seed);
void scenario_commit_after_departure(uint64_t seed);
void scenario_read_of_missing_object(uint64_t seed);

/* fill.c */
void scenario_fill(uint64_t seed);

/* search/course.c: @nodes as above */
extern bool search_stays_basic; /* no seed has a feature from BASIC_FEATURES on */
void scenario_search(uint64_t seed, unsigned nodes);
/* search/record.c: the rare states that the seeds so far have reached */
void search_print_reached(void);
bool search_has_reached_all(void);

/* measure.c */
bool measure_costs(bool report);

#endif
