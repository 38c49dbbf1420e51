/* SPDX-License-Identifier: MIT */
/*
 * sim_i.h - what the simulator's files share.
 *
 *   main.c    options, TAP, seeds one after the other
 *   world.c   servers, faults, the course of one seed, what must hold at its end
 *   liveness.c elections and catching up without a restart; faults during snapshot transfers
 *   client.c  a protocol client as a step machine: connections, session, heartbeats, recalls
 *   work.c    what clients do: requests made by dice, replies compared with the witness
 *   locks.c   file locks: at the leader, and by the client itself under lock leases
 *   data.c    file contents: reading, writing under exclusive leases, flushing
 *   intents.c `nowsync` clients; intents_check.c checks their guarantees
 *   staged.c  objects that travel inside a COMMIT: their model and coverage
 *   extras.c  the optional faults of a seed; reach.c its rare states
 *   extents.c checks after truncations and compactions
 *   volumes.h lists the files of --volumes
 *   witness.c the order of things: every log entry as it is applied, against a model that knows POSIX, and histories
 *
 * One world at a time (struct simworld *W), one thread. Sizes are fixed: more than fits ends the seed with an error.
 */
#ifndef CFS_SELFTESTS_SIM_I_H
#define CFS_SELFTESTS_SIM_I_H

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/rng.h"
#include "client/cache/leasecheck.h"
#include "client/fs/lock/locktab.h"
#include "rpc/codec.h"
#include "selftests/lib/c/shard_world.h"
#include "selftests/sim/metadata/extras.h"
#include "selftests/sim/metadata/intents.h"
#include "selftests/sim/metadata/reach.h"
#include "selftests/sim/metadata/staged.h"
#include "selftests/sim/metadata/volumes.h"
#include "server/node/node_i.h"
#include "server/store/journal_i.h"
#include "selftests/lib/sim/sim.h"

#define MS		CFS_NSEC_PER_MSEC
#define LEASE_MS	2000u
#define SHORT_TRAILING	8u		/* log entries kept behind a checkpoint, so that lagging servers need snapshots */
#define NODES_MAX	5u
#define CLIENTS_MAX	5u
#define THREADS		5u		/* of a client: slots 0 .. THREADS - 1 */
#define FLUSHERS	2u		/* and those that only answer recalls */
#define SENDER		(THREADS + FLUSHERS)	/* the slot of INTENTS */
#define SLOTS		(SENDER + 1)
#define CONNS		3u		/* two workers, one callback */
#define CALLBACK	2u
#define DATA		CONNS		/* and where there are several servers one to each, for objects */
#define NAMES		6u		/* n0 .. n5 in each directory */
#define INOS_MAX	16384u
#define FILE_MAX	24576u		/* bytes of one file's content */
#define CACHE		512u		/* entries of each of a client's caches */
#define BREAKS		128u		/* recalls that a client owes an answer */
#define LOCK_LEASES	16u		/* that a client has at a time */
#define CELLS		4u		/* lockable parts of a file, of 8 bytes */

/* ---- histories (witness.c) ------------------------------------------------------------------------------ */
struct ver {
	uint64_t t, v[4];
};
struct hist {
	struct ver *ver;
	unsigned n, cap;
};
void hist_add(struct hist *h, uint64_t t, uint64_t a, uint64_t b, uint64_t c, uint64_t d);
/* was there a moment in [from, to] at which the values under `mask` were these? */
bool hist_match(const struct hist *h, uint64_t from, uint64_t to, unsigned mask, const uint64_t v[4]);
char *hist_text(const struct hist *h, uint64_t from, uint64_t to);	/* for people; static */

/* ---- the model (witness.c) ------------------------------------------------------------------------------- */
struct lock {
	uint64_t session, owner;
	unsigned kind;
	struct lock *next;
};

struct inode {
	bool born, exists, has_intents;
	uint64_t ino, size, parent, dotdot, change;
	uint32_t mode, nlink;
	uint8_t *data;			/* committed content: FILE_MAX bytes, zeros beyond size */
	uint64_t ents[NAMES];		/* of a directory: 0 absent */
	unsigned n_ents;
	uint64_t holders[CLIENTS_MAX * 4];	/* sessions that keep it as an orphan */
	unsigned n_holders;
	struct lock *locks[CELLS];
	uint64_t lock_lease;		/* the session that grants locks by itself; 0: none */
	struct hist attr;		/* nlink, mode, parent, change; all 0: not there */
	struct hist bytes;		/* size, hash: as the holder of the exclusive lease sees it */
	struct hist names[NAMES];	/* inode number */
	struct hist list;		/* of a directory: hash over its entries */
	unsigned dirty;			/* 1 + the client that has newer bytes than the log; 0: nobody */
	struct extras extras;
	uint64_t moved_ns, flushed_ns;	/* when it last got a name, and data */
	/* of a directory */
	bool is_volume, trash_on, owns_trash, has_schedule, auto_volumes;
	unsigned depth;		/* in a spread tree, else 0 */
	uint64_t trash_host;		/* of a removed volume: the one that its trash moves to */
	uint64_t trash_seconds, volume_ns;	/* the latter: when it became a volume */
	unsigned n_snapshots;
	uint64_t container_in;		/* it holds a tree that was removed from there; it is never `born` */
};

struct record {
	uint64_t seq, t;
	uint32_t status;
	uint16_t op;
	uint32_t len;
	uint8_t rep[320];		/* beginning of the reply */
};

struct slot_hist {			/* what became of each seq of a slot */
	struct record *rec;
	unsigned n, cap;
};

struct session {
	uint64_t id;
	bool open;
	uint8_t nonce[16];
	struct slot_hist slots[SLOTS];
};

struct object {				/* as it was written; never freed before the end */
	struct cfs_oid oid;
	uint32_t len;
	uint8_t *bytes;
	bool rotten, committed;
	/* so that it may be missing: in a zone that is gone; or a start named it as not whole, which counts until the next one */
	bool lost, cut;
	bool in_commit;			/* sent with CFS_CI_STAGE */
	bool staged;			/* and committed, but not yet destaged */
	uint64_t staged_index;		/* of the entry that staged it; 0: none did */
};

struct entry {				/* a log entry that was applied */
	uint64_t index, hash, reply_hash, t;
};

/* ---- clients ------------------------------------------------------------------------------------------------ */
struct client_s;

struct link {
	struct client_s *c;
	struct cfs_conn *conn;
	unsigned i;
	bool ready;
	uint64_t hello_ns, retry_ns, epoch;
};

struct req {
	bool busy, sent, mutates, bad;	/* bad: its slot is used up, the answer of no interest */
	uint16_t op;
	unsigned via;			/* link it went by */
	uint64_t tag, seq, gen, inv_ns, sent_ns, again_ns;	/* inv: world's time */
	uint64_t after;			/* it waits until this intent is settled */
	uint32_t len;
	uint8_t body[6144] __attribute__((aligned(8)));
	const uint8_t *payload;
	uint32_t payload_len;
};

enum job { JOB_NONE, JOB_READ_META, JOB_MUTATE, JOB_READ, JOB_WRITE, JOB_FLUSH, JOB_LOCK, JOB_TELL, JOB_RELEASE, JOB_NOWSYNC, JOB_VOLUME, JOB_ALLOWANCE };

struct thread {
	enum job job;
	struct req r;
	uint64_t next_ns;		/* idle until then */
	/* what it is about */
	uint64_t dir, dir2, ino;
	unsigned name, name2;
	bool cancelled;
	uint64_t revocations;		/* of the client when it sent DELEGATE; its trims, for ALLOWANCE */
	/* reading and flushing */
	unsigned step, n_ext;
	struct cfs_extent ext[64];
	uint8_t *buf;			/* FILE_MAX */
	uint64_t size, open_inv, open_rep, open_gen, file_ver, lease;
	struct cfs_attr opened;
	uint32_t lock_cells[2];
	bool has_locks;
	uint64_t lock_ino;
	struct cfs_oid oid;		/* of the object it has flushed to */
	bool has_obj;
	bool stage;			/* the COMMIT carries the object */
	bool read_back;			/* reads only ext[0], which it has just staged */
	unsigned copies;		/* of it, written so far */
	uint32_t group[NODES_MAX];	/* to these servers */
	bool through, append;		/* writes without a lease: buf goes to off, or to the end */
	uint64_t off;			/* of the bytes that go into the object; when flushing, they are there in buf, too */
	uint64_t len;
};

struct name_ent {
	uint64_t dir, ino;		/* dir 0: free */
	unsigned name;
};

struct attr_ent {
	struct cfs_attr attr;		/* ino 0: free */
};

struct file_ent {
	uint64_t ino;			/* 0: free */
	unsigned lease;
	bool known, dirty, open, flushing;
	unsigned flusher;		/* thread that flushes it */
	bool in_objects;		/* the server has it so since our last flush: the next one may bring a part */
	uint64_t size, ver;
	uint64_t from, to;		/* written since */
	uint8_t *data;			/* FILE_MAX */
	bool orphan;			/* RELEASE is due */
	bool limited;			/* writing needs an allowance */
	uint64_t ceiling, beyond_size;	/* the latter: at most so many bytes are allocated behind its end */
	uint64_t exclusive_ns;		/* the exclusive lease was asked for no earlier */
};

struct owed {
	uint64_t tag, at_ns;
	uint64_t after;			/* the answer waits until this intent is settled */
	unsigned n;
	struct {
		uint64_t dir, ino;
		uint32_t flags;
		uint8_t to_mode;
	} it[CFS_BREAK_MAX];
};

struct lock_lease {
	uint64_t ino;			/* 0: free */
	bool returning;
	unsigned told;			/* of tab, while it is */
	struct cfs_locktab tab;
};

enum client_state { CL_DEAD, CL_OPENING, CL_UP };

struct client_s {
	unsigned i, life;
	struct cfs_sim_node *sn;
	struct cfs_timer tick;
	enum client_state state;
	unsigned server;		/* asked at present */
	struct link links[CONNS + NODES_MAX];
	uint64_t session, tag, oid_seq;
	uint8_t nonce[16];
	struct req open_req;		/* SESSION_OPEN */
	uint64_t open_ns;
	/* leases */
	uint64_t epoch, seen_epoch, deadline_ns, beat_ns, beat_tag, next_beat_ns;
	uint64_t reclaim_tag, reclaim_gen, reclaim_ns;
	unsigned n_reclaim;
	struct cfs_lease_item reclaim[CFS_LEASE_LIST_MAX / 4];
	bool expired;			/* all was dropped at the deadline */
	struct cfs_breaks breaks;
	struct name_ent names[CACHE];
	struct attr_ent attrs[CACHE];
	uint64_t dirs[CACHE];		/* directories whose lease it has */
	struct file_ent files[CACHE];
	uint64_t mine_ns[INOS_MAX];	/* world's time until which it knew more of a file than the server */
	struct owed owed[BREAKS];
	unsigned n_owed;
	struct lock_lease locks[LOCK_LEASES];
	struct nowsync nowsync;
	uint64_t trims;			/* of any allowance */
	uint64_t made_dir;		/* by its last synchronous mkdir */
	bool lazy;			/* answers late, or never */
	bool leaves;			/* has asked for its session to be closed, which may not get there */
	struct thread th[SLOTS];
};

/* ---- the world ------------------------------------------------------------------------------------------------ */
struct server {
	unsigned i;
	char addr[16], dir[64];
	struct cfs_sim_node *sn;
	struct cfs_sim_disk *disk;
	uint64_t disk_bytes;
	uint32_t n_zones;		/* 0: its disk has none */
	unsigned zones_failed;
	bool root_failed;
	uint64_t steady_ns;		/* a zone went offline: until then nothing else happens to the server */
	struct cfs_dev *dev;
	struct cfs_node *node;
	struct cfs_node_target target;
	struct cfs_reactor_seams data;
	struct cfs_raft_member members[NODES_MAX];
	const char *join[NODES_MAX];
	bool started, stopped, failed, power;
	bool lost;		/* its disk was, and is replaced */
	bool leaving;		/* it is to be removed, or is being */
	bool gone;		/* from the cluster, or with its disk: it does not come back */
	bool sparse;		/* its disk is a file in a file system that runs full */
};

struct stats {
	uint64_t entries, records, replies, reads, cached, kept, breaks, asks, crashes, powers, cuts, partitions, deaths,
		disks, fenced, flushed, through, writes, data_reads, rotten, mended, zones, corrupt, locks, locks_here, lock_leases, lost_sessions, reclaims, expired, full, moved,
		put_off;	/* requests that came again, as space of their file was still being freed */
	uint64_t delegations, delegation_recalls, intents, grace_batches, intents_abandoned, fsyncs;
	uint64_t staged, staged_refused, staged_reads, staged_forwarded;
};

struct simworld {
	uint64_t seed;
	struct cfs_sim *sim;
	bool trace, failed, calm;	/* calm: no new work, no new faults */
	unsigned n_servers, n_clients;
	unsigned n_founders;		/* of the servers; of the others each is added, and then one that was there before it removed */
	unsigned n_joined;		/* of these */
	enum { CHANGE_ADD, CHANGE_REMOVE, CHANGE_WAIT, CHANGE_DONE } change;
	struct server *leaver;		/* the last one that was chosen; NULL: nobody is to go yet */
	struct server servers[NODES_MAX];
	struct client_s clients[CLIENTS_MAX];
	struct cfs_map *map;		/* data.c; NULL: none yet */
	unsigned focus;			/* how many names are in use */
	unsigned readers;		/* per cent of the work that only reads, on top of the rest */
	bool full;			/* disks refuse writes at times */
	bool pieces;			/* few files, written over in pieces all the time, as databases do: so that there is something to compact */
	bool staging;			/* clients send some small objects with CFS_CI_STAGE */
	bool powercut;			/* nothing but power cuts, and many of them */
	bool snapshots;			/* one more fault is aimed at a snapshot transfer */
	bool calm_down, over;		/* faults are over; all clients are gone */
	/* witness */
	struct inode *inos;		/* INOS_MAX */
	uint64_t dirs[64];		/* directories that ever were, the newest */
	unsigned n_dirs;
	struct session *sessions;
	unsigned n_sessions, cap_sessions;
	struct object *objects;
	unsigned n_objects, cap_objects, n_staged;
	struct entry *entries;
	unsigned n_entries, cap_entries;
	struct intent_history intents;
	struct volumes volumes;
	struct extras_state extras;
	bool extents_rearranged;	/* by the entry that is being applied */
	struct stats st;
	uint64_t reached[RARE_STATES];
	uint64_t hot;			/* an inode that is written through: more of that. 0: none */
};
extern struct simworld *W;

/* a failed check: told once, and the seed ends */
CFS_PRINTF(1, 2) void fail(const char *fmt, ...);
CFS_PRINTF(1, 2) void trace(const char *fmt, ...);

static inline uint64_t now(void)
{
	return cfs_sim_now(W->sim);
}
static inline unsigned pick(unsigned n)
{
	return (unsigned)cfs_sim_below(W->sim, n);
}
void *xrealloc(void *p, size_t n);
void *xcalloc(size_t n);

/* world.c */
enum disk_kind { DISK_ANY, DISK_PLAIN, DISK_ZONED, DISK_ATOMIC, DISK_KINDS };	/* ANY: by the seed */
extern const char *const disk_kind_names[DISK_KINDS];
struct options {
	unsigned clients, servers;	/* clients 0: by the seed */
	unsigned ms;			/* of virtual time with faults; 0: by the seed */
	bool trace, full, powercut, snapshots, volumes, basic;
	enum disk_kind disk;
};
/* false: failed, and said so */
bool world_run(uint64_t seed, const struct options *o, struct stats *sum, uint64_t *ret_trace);
void server_start(struct server *s);
void server_crash(struct server *s, enum cfs_sim_crash how);
/* replaces its disk by an empty one, unless that could destroy the last copy of an object */
void server_lose_disk(struct server *s);
struct server *leader(void);	/* NULL: none */
void check_contents(struct cfs_meta *m);

/* liveness.c */
void liveness_check(const char *after);
void liveness_snapshot_fault(void);

/* witness.c */
void witness_init(void);
void witness_fini(void);
struct inode *inode_of(uint64_t ino);			/* NULL: beyond our table */
struct session *session_of(uint64_t id);
struct record *record_of(uint64_t session, unsigned slot, uint64_t seq);
struct object *object_of(const struct cfs_oid *oid);
struct object *object_new(const struct cfs_oid *oid, const void *bytes, uint32_t len);
int name_index(const char *name, size_t len);		/* -1: not one of ours */
const char *name_text(unsigned i);
void bytes_changed(struct inode *in);			/* note the present bytes in the history */
uint64_t bytes_hash(const uint8_t *data, uint64_t size);
/* did the holder's view vanish? */
void dirty_set(struct client_s *c, uint64_t ino);
void dirty_drop(struct client_s *c, uint64_t ino);
void model_compare(struct cfs_meta *m);			/* at the end: everything */

/* data.c: the servers that have an object, as one of them knows; how many. 0: none does */
unsigned object_servers(const struct cfs_oid *oid, uint32_t at[NODES_MAX]);
/* the same, and its previous holders */
unsigned object_sources(const struct cfs_oid *oid, uint32_t at[NODES_MAX]);
/* an object that goes to a server that its group has left: its file is flushed anew. false: it stays */
bool write_elsewhere(struct client_s *c, unsigned t);

/* client.c */
void client_start(struct client_s *c);
void client_kill(struct client_s *c);
void client_reset(struct client_s *c);
bool client_live(struct client_s *c);
uint64_t client_clock(struct client_s *c);
bool client_owes_data(struct client_s *c, uint64_t ino);	/* is a recall of its data not answered yet? */
bool client_idle(struct client_s *c);			/* no request, nothing owed, nothing dirty */
void req_start(struct client_s *c, unsigned t, uint16_t op, uint32_t len);
void req_send(struct client_s *c, unsigned t);
/* on a worker connection, the answer is of no interest */
void req_aside(struct client_s *c, uint16_t op, const void *body, uint32_t len);
void client_close_session(struct client_s *c);

/* caches (client.c) */
struct name_ent *name_find(struct client_s *c, uint64_t dir, unsigned name);
struct attr_ent *attr_find(struct client_s *c, uint64_t ino);
struct file_ent *file_find(struct client_s *c, uint64_t ino);
struct file_ent *file_make(struct client_s *c, uint64_t ino);
void file_drop(struct client_s *c, struct file_ent *f);
void forget_name(struct client_s *c, uint64_t dir, unsigned name);
void forget_attr(struct client_s *c, uint64_t ino);
void forget_dir(struct client_s *c, uint64_t dir);
void forget_all(struct client_s *c);
void keep_dir(struct client_s *c, uint64_t dir);
bool has_dir(struct client_s *c, uint64_t dir);

/* work.c */
uint64_t some_dir(void);
uint64_t some_ino(void);
uint64_t some_file(void);	/* 0: none was found */
void work_start(struct client_s *c, unsigned t);
void work_reply(struct client_s *c, unsigned t, struct cfs_msg *msg);
void mutate(struct client_s *c, unsigned t, uint16_t op, size_t len);
bool own_request(struct client_s *c, uint64_t dir, uint64_t ino);	/* own_change() without intents */
bool own_change(struct client_s *c, uint64_t dir, uint64_t ino);
void note_own(struct client_s *c, const struct thread *th);
void check_attr(struct client_s *c, const struct cfs_attr *a, uint64_t from, bool size, bool change, const char *what);
void keep_attr(struct client_s *c, uint64_t gen, const struct cfs_attr *a);
void keep_lease(struct client_s *c, uint64_t gen, const struct cfs_attr *a, unsigned lease);

/* locks.c */
void locks_ask(struct client_s *c, unsigned t, uint64_t ino);	/* of this file, or of the one where the thread has locks */
void locks_answered(struct client_s *c, unsigned t, struct cfs_msg *msg);
void locks_told(struct client_s *c, unsigned t, struct cfs_msg *msg);
bool locks_return(struct client_s *c, unsigned t);	/* a lease that nobody recalled; false: none was found */
bool locks_owed(struct client_s *c, uint64_t ino);	/* a recalled lease is not returned yet: it is begun */
void locks_lost(struct client_s *c);

/* data.c */
void data_start(struct client_s *c, unsigned t, uint64_t ino, bool write);
void data_reply(struct client_s *c, unsigned t, struct cfs_msg *msg);
bool a_disk_was_lost(void);
bool flush_start(struct client_s *c, unsigned t, struct file_ent *f);	/* false: nothing to do now */

#endif
