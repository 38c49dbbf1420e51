/* SPDX-License-Identifier: MIT */
/*
 * lease.h - who holds what: the lease table of a shard leader.
 *
 * Pure bookkeeping: no clock, no messages, nothing durable. A record says that a session holds a mode on
 * an inode (shared or exclusive; the exclusive lease on a directory is a delegation) or has it open, or both. Memory is
 * O(records), about 180 bytes for the only holder of an inode and 80 for each further one. Records
 * whose recall is under way (`breaking`) are never granted more, and stay until it is answered.
 * One thread.
 */
#ifndef CFS_SERVER_SHARD_LEASE_H
#define CFS_SERVER_SHARD_LEASE_H

#include <claudefs/wire_volume.h>

#include "base/htable.h"
#include "server/leader/shard_mem.h"

#define CFS_LEASES_MAX	     (8u << 20) /* records of one shard: about 1 GiB */
#define CFS_LEASES_MIN	     (64u << 10)
#define CFS_LEASE_BYTES	     180u
#define CFS_STORM_BREAKS     8u		/* more than this ... */
#define CFS_STORM_WINDOW_NS  CFS_NSEC_PER_SEC /* ... within this, and nothing is granted ... */
#define CFS_STORM_QUIET_NS   CFS_NSEC_PER_SEC /* ... for this long */
#define CFS_RIVAL_NS         (100 * CFS_NSEC_PER_MSEC) /* see cfs_lease_note_change() */
#define CFS_SCAN_MISSES      32u /* see cfs_lease_note_miss() */
#define CFS_SCAN_WINDOW_NS   (2 * CFS_NSEC_PER_SEC)
#define CFS_SCAN_RECALLS     512u
#define CFS_DECLINES_MAX     32u /* of one lease; each costs a writer 50 ms */
#define CFS_DECLINED_FILES   1021u /* whose last decline is remembered */
#define CFS_RESPITE_NS       (40 * CFS_NSEC_PER_MSEC) /* see cfs_lease_has_respite() */
#define CFS_DECLINED_NS      CFS_NSEC_PER_SEC /* see cfs_lease_awaits_writer() */
#define CFS_CONTEND_PASSES   4u		/* an exclusive lease goes to another session more often than this ... */
#define CFS_CONTEND_WAIT_MS  100u	/* (once more for each time that it was waited for so long) */
#define CFS_CONTEND_WINDOW_MS 5000u	/* ... within this, and the file is contended (each may take a while) ... */
#define CFS_CONTEND_QUIET_MS 1000u	/* ... until no two sessions have written it for this long */

/* What a directory's lease covers, as bits. In a recall storm the parts are granted and recalled separately. */
enum cfs_dir_part {
	CFS_DIR_ATTR = 1,    /* its own attributes */
	CFS_DIR_ABSENT = 2,  /* absent names */
	CFS_DIR_FILES = 4,   /* entries and attributes of non-directories */
	CFS_DIR_SUBDIRS = 8, /* entries of directories */
	CFS_DIR_ACCESS = 16, /* its mode, owner and ACLs, without the other attributes */
	CFS_DIR_NAMES = CFS_DIR_ABSENT | CFS_DIR_FILES | CFS_DIR_SUBDIRS,
	CFS_DIR_ALL = CFS_DIR_ATTR | CFS_DIR_NAMES,
};
#define CFS_DIR_COUNTED_PARTS 3u /* the first ones, which the changes of files concern */

/* a holder of leases: embedded in a session */
struct cfs_lease_owner {
	struct cfs_list leases; /* struct cfs_lease.owner_link */
	uint64_t n, dirs, delegations;
	uint64_t changed_dir, changed_ns; /* its last change of a name in a storm */
	uint64_t scanned_dir, scan_ns; /* where and since when its misses are counted */
	uint32_t misses, recalls_left;
	uint64_t rival_ns; /* it is a rival in that directory until then */
	bool collects; /* CFS_HELLO_COLLECTS: its files stay in `written` after the exclusive lease */
};

/* an inode on which there are records, or which was contended a moment ago */
struct cfs_lease_obj {
	struct cfs_hnode node;
	uint64_t ino;
	struct cfs_list holders; /* struct cfs_lease.obj_link */
	struct cfs_list storm_link; /* in the table's list while it must not be forgotten */
	struct cfs_list kind_link; /* in one of the table's lists for barriers, or in none */
	struct cfs_lease *excl; /* who holds it exclusively, or NULL */
	uint64_t storm_ns;  /* no grants before this time */
	uint64_t writer;     /* session that was given the exclusive lease last, or wrote through, or changed a name in a storm */
	union {
		struct { /* files */
			uint32_t pass_ms;    /* boot time, modulo 2^32: start of the window in which passes are counted */
			uint32_t through_ms; /* contended until then; 0: not */
		};
		uint64_t n_cached; /* directories: for each counted part, a field with the holders that do not lack it */
	};
	/* all: */
	uint32_t window_ms;  /* like pass_ms: start of the second in which breaks are counted */
	uint8_t breaks;
	uint8_t passes;
	/* directories, as enum cfs_dir_part: what the breaks that are being counted change, and those that began the storm */
	uint8_t changing : 4, stormy : 4;
	bool dir : 1;
	bool collected : 1; /* a holder that collects has written it */
	bool through : 1;   /* while it is contended: its attributes are in nobody's lease */
};

struct cfs_lease {
	struct cfs_hnode node;
	struct cfs_list obj_link, owner_link;
	struct cfs_lease_obj *obj;
	struct cfs_lease_owner *owner;
	uint32_t breaking : 22; /* recalls sent and not answered */
	uint32_t clean : 1; /* exclusive, but reported to have no dirty data (wire_silence.h) */
	uint32_t reopened : 1, reopened_beat : 8; /* by OPEN, after that heartbeat of its session */
	uint8_t mode;	   /* enum cfs_lease_mode; as the holder may still believe */
	uint8_t keep : 2;  /* while breaking: the least that these recalls leave */
	uint8_t declines : 6; /* recalls that it has declined since it last had no mode */
	uint8_t open : 1;
	uint8_t overtaken : 1; /* recalled for a holder that has declined: see open_is_void() */
	uint8_t lacks : 5; /* enum cfs_dir_part: what the holder cannot have cached */
	uint8_t told : 1, policy : 7; /* the CFS_V_LIMITED and CFS_V_TRASH of an exclusive lease */
	uint32_t volume_hash, conversions; /* of its inode, as a barrier found it after so many */
};

struct cfs_decline {
	uint64_t ino, at_ns;
};

struct cfs_leases {
	struct cfs_htable objs, leases;
	struct cfs_slab obj_slab, lease_slab;
	struct cfs_list storms;
	struct cfs_list delegated, written; /* exclusive directories and files, by grant */
	struct cfs_list viewed[CFS_SLOT_FIRST + CFS_SNAPSHOTS_MAX]; /* all in snapshots, by slot */
	struct cfs_decline declined[CFS_DECLINED_FILES]; /* by inode number, modulo the size */
	uint32_t conversions; /* odd; grows whenever inodes may change their volume */
	void (*exclusive_ended)(struct cfs_leases *t, uint64_t ino); /* on a file; may be NULL */
	uint64_t max;
	uint64_t dir_leases, file_leases; /* records with a mode */
	uint64_t delegations;
};

/* A shard's table takes a sixteenth of the memory, and no more than a new leader can take back in its grace period. */
static inline uint64_t cfs_leases_for_memory(uint64_t bytes)
{
	const uint64_t fit = cfs_max(bytes / 16 / CFS_LEASE_BYTES, (uint64_t)CFS_LEASES_MIN);

	return cfs_min(fit, (uint64_t)CFS_LEASES_MAX);
}

void cfs_leases_init(struct cfs_leases *t, uint64_t max);
void cfs_leases_free(struct cfs_leases *t); /* every owner dropped before */

static inline void cfs_lease_owner_init(struct cfs_lease_owner *o)
{
	cfs_list_init(&o->leases);
	o->n = o->dirs = o->delegations = 0;
}

struct cfs_lease_obj *cfs_lease_obj(const struct cfs_leases *t, uint64_t ino);
struct cfs_lease *cfs_lease_get(const struct cfs_leases *t, const struct cfs_lease_owner *o, uint64_t ino);

/* what the holder may rely on from now on: its mode, or what a recall under way leaves of it */
static inline unsigned cfs_lease_mode(const struct cfs_lease *l)
{
	return !l ? CFS_LEASE_NONE : l->breaking && l->keep < l->mode ? l->keep : l->mode;
}

/* Can a holder's kernel have written the file without the exclusive lease? */
static inline bool cfs_lease_may_hide_writes(const struct cfs_lease_obj *obj)
{
	return obj->collected || (obj->excl && obj->excl->owner->collects);
}

/**
 * cfs_lease_grant() - raise (never lower) what an owner holds; `open` is set, never cleared.
 * The caller has made sure that nobody holds what conflicts (asserted).
 * Return: the record; NULL when the table is full or there is no memory.
 */
struct cfs_lease *cfs_lease_grant(struct cfs_leases *t, struct cfs_lease_owner *o, uint64_t ino, bool dir,
				  unsigned mode, bool open);
/* lower to `mode` at most and set `open`; a record that says nothing more is freed */
void cfs_lease_lower(struct cfs_leases *t, struct cfs_lease *l, unsigned mode, bool open);
/* Sets the parts of a directory that the holder lacks. One that gains a part goes to the front of the holders. */
void cfs_lease_set_lacks(struct cfs_lease *l, unsigned lacks);
/* The most holders that may have cached any one of the counted @parts. */
uint32_t cfs_lease_most_cached(const struct cfs_lease_obj *dir, unsigned parts);
/* The sum of the holders that may have cached each of @parts. UINT32_MAX if one is not counted. */
uint32_t cfs_lease_sum_cached(const struct cfs_lease_obj *dir, unsigned parts);
/* a recall was sent; it leaves `keep` */
void cfs_lease_break_begin(struct cfs_lease *l, unsigned keep);
/* it was answered: lowers to `keep`, sets open */
void cfs_lease_break_end(struct cfs_leases *t, struct cfs_lease *l, unsigned keep, bool open);
/* The holder has declined it, and keeps its mode. */
void cfs_lease_break_declined(struct cfs_leases *t, struct cfs_lease *l, uint64_t now_ns);
/*
 * Is a writer about to ask again, whose recall the exclusive holder has declined? A reader that came first would leave the holder
 * a shared lease, under which it dirties pages and declines anew.
 */
bool cfs_lease_awaits_writer(const struct cfs_leases *t, uint64_t ino, uint64_t now_ns);
/* Has the holder just declined? The writers that are queued before its own OPEN must not use up its declines. */
bool cfs_lease_has_respite(const struct cfs_leases *t, const struct cfs_lease *l, uint64_t now_ns);
/* the owner is gone: all its records end, recalls under way or not */
void cfs_lease_drop_owner(struct cfs_leases *t, struct cfs_lease_owner *o);

/* a recall of (some of) what this inode's lease covers was necessary: count it. May begin a storm. parts: of a directory */
void cfs_lease_note_break(struct cfs_leases *t, struct cfs_lease_obj *obj, unsigned parts, uint64_t now_ns);
/* Begins or prolongs a storm in these parts of a directory. */
void cfs_lease_begin_storm(struct cfs_leases *t, struct cfs_lease_obj *dir, unsigned parts, uint64_t now_ns);
static inline bool cfs_lease_storm(const struct cfs_lease_obj *obj, uint64_t now_ns)
{
	return obj && obj->storm_ns > now_ns;
}
/*
 * A session changes a name in a directory. If it does so in a storm, within CFS_RIVAL_NS of its last change and in turns with
 * others, it is a rival for as long. Rivals do not get the directory's attributes: recalling them for every change takes longer
 * than fetching them.
 */
void cfs_lease_note_change(struct cfs_lease_obj *dir, struct cfs_lease_owner *o, uint64_t session, uint64_t now_ns);
static inline bool cfs_lease_is_rival(const struct cfs_lease_owner *o, uint64_t dir, uint64_t now_ns)
{
	return o->changed_dir == dir && now_ns < o->rival_ns;
}
/*
 * A storm kept a session from caching an entry of this directory, or its attributes. After CFS_SCAN_MISSES of these within
 * CFS_SCAN_WINDOW_NS the session is scanning, and its requests cost more than recalls would. It is then granted entries until it
 * has had CFS_SCAN_RECALLS recalls of them, or changes the directory.
 */
void cfs_lease_note_miss(const struct cfs_lease_obj *dir, struct cfs_lease_owner *o, uint64_t now_ns);
static inline bool cfs_lease_is_scanning(const struct cfs_lease_owner *o, uint64_t dir)
{
	return o->scanned_dir == dir && o->recalls_left;
}
/* One change has recalled `nth` scanning sessions so far. The more there are, the sooner their scans end. */
static inline void cfs_lease_charge_scan(struct cfs_lease_owner *o, uint32_t nth)
{
	o->recalls_left -= cfs_min(o->recalls_left, nth);
}
/* The parts of a directory that a session is not granted now. The attributes are not among them: every path walk needs them. */
static inline unsigned cfs_lease_withheld(const struct cfs_lease_obj *obj, const struct cfs_lease_owner *o, uint64_t now_ns)
{
	if (!cfs_lease_storm(obj, now_ns))
		return 0;
	return obj->stormy & (cfs_lease_is_scanning(o, obj->ino) ? CFS_DIR_ABSENT : CFS_DIR_NAMES);
}
/*
 * Contended files (docs/internals/lease-protocol.md). note_writer: `session` gets the exclusive lease, which it has waited for, or writes without: was it another one before?
 * through_begin: the file is contended, and its attributes have been taken out of all leases just now.
 */
void cfs_lease_note_writer(struct cfs_leases *t, struct cfs_lease_obj *obj, uint64_t session, uint64_t waited_ns,
			   uint64_t now_ns);
void cfs_lease_through_begin(struct cfs_lease_obj *obj, uint64_t now_ns);
static inline bool cfs_lease_contended(const struct cfs_lease_obj *obj, uint64_t now_ns)
{
	/* cleared by the sweep long before it could seem to lie ahead again */
	return obj && !obj->dir && obj->through_ms && (int32_t)(obj->through_ms - (uint32_t)(now_ns / CFS_NSEC_PER_MSEC)) > 0;
}
static inline bool cfs_lease_through(const struct cfs_lease_obj *obj, uint64_t now_ns)
{
	return cfs_lease_contended(obj, now_ns) && obj->through;
}
/* For a file that has been written under range leases, which the leader has not seen. */
void cfs_lease_stay_contended(struct cfs_leases *t, struct cfs_lease_obj *obj, uint64_t now_ns);
/* forget counters of inodes that nobody holds any more; call about every second */
void cfs_leases_sweep(struct cfs_leases *t, uint64_t now_ns);
uint64_t cfs_leases_bytes(const struct cfs_leases *t);

/* Enters it in the list for barriers, where it keeps its place. */
void cfs_lease_note_written(struct cfs_leases *t, struct cfs_lease_obj *obj);

#endif
