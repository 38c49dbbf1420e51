/* SPDX-License-Identifier: MIT */
/*
 * compact.c - gives back the room of objects of which little is left: files that are written over
 * in small pieces.
 *
 * The state says which files are due (cfs_meta_worn(): server/meta/relocate.c). The leader looks at
 * one after the other. It adds up what the file still has of each of its objects, and chooses those
 * that take at least twice the room of that. Their pieces are copied in the order of the file, so
 * that reading it gains, too, into new objects, and RELOCATE brings each of these into the file.
 * When nothing is left of an old object the state calls it dead, and it goes the way of all such:
 * after a time of grace, for who still reads it.
 *
 * That leaves every second page of the file where it was. Once nobody has written to it for some
 * minutes, all that lies there in small pieces side by side is moved, so that it can be read in
 * long ones: once, since it costs what it moves.
 *
 * Here and not in a client, because few bytes have to travel, no lease is needed, and what nobody
 * has open is seen to as well.
 *
 * Bytes are read from this server's copy of an object, if it has one; a new object is written to
 * all targets of its group before the file gets it.
 *
 * A file that a snapshot or the trash has is compacted in place, together with its saved extents
 * (server/meta/repack.h). That joins nothing.
 *
 * Objects that survive fewer failures than their file's layout are moved too,
 * even if another file shares them: those of older releases, of copies, and of a pool's outage.
 *
 * What is left alone: objects that another file shares, unless this one has only a sliver of
 * them; what cannot be read, so rot is never copied as good data. A file with more objects than
 * the largest table holds is done in parts, by the objects' names, and its pieces are not joined.
 *
 * It is a task of the server's runner, and throttled as such, unless less than a quarter of the
 * targets is free: then clients may be waiting for the room that this makes. It takes no more than
 * a quarter of what is free before it gives something back.
 *
 * The old objects of a file that the latest metadata backup has are retained (retainer.h). When
 * their share of the space is used up, such files wait for the next backup, unless space is short.
 *
 * A leader that dies may leave an object that no file has: garbage, which a sweep finds once the
 * next one has taken a number of its own. So it does that at once, also when it is to leave files
 * alone.
 */
#include "server/recovery/compact.h"
#include "server/meta/generation.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/errname.h"
#include "base/hash.h"
#include "base/limit.h"
#include "server/leader/trash.h"
#include "server/meta/level.h"
#include "server/meta/pack/pack.h"
#include "server/meta/repack.h"
#include "server/meta/staged.h"
#include "server/meta/tier/tier.h"
#include "server/meta/volume/kept.h"
#include "server/meta/volume/volume.h"
#include "server/recovery/retainer.h"
#include "server/store/codec.h"
#include "server/target/copies.h"

CFS_LIMIT(TABLE_MIN_SHIFT, 10u, 1); /* of its places; half of them are used */
CFS_LIMIT(TABLE_MAX, 262144u, 2);
CFS_LIMIT(SCAN_EXTENTS, 256u, 1); /* of one step */
CFS_LIMIT(LOOKED_MAX, 64u, 1);
CFS_LIMIT(WAITING_MAX, 1024u, 1);
#define START_NS	CFS_NSEC_PER_SEC	/* to the first look */
#define EVERY_NS	CFS_NSEC_PER_SEC	/* between rounds */
#define HURRY_NS	(CFS_NSEC_PER_SEC / 5)	/* the same when there is little room, or the last one moved data */
#define RETRY_NS	(60 * CFS_NSEC_PER_SEC)	/* after one that came to nothing */
#define REST_NS		(300 * CFS_NSEC_PER_SEC)	/* no change for so long: pieces are joined */
#define SCAN_PAUSE_NS	CFS_NSEC_PER_MSEC
#define MAP_RECORD_NS	100000u			/* of pause before CFS_WORN_MAP keys, for each record that their last scan read */
#define ALIVE_NS	CFS_NSEC_PER_SEC	/* waiting for the log: do we still lead? */
#define GAIN_MIN	(64 * CFS_KIB)		/* of a part of a file */
#define SHARES		8u
CFS_LIMIT(SPAN_MAX, 1u << 20, 4096); /* bytes that are read at once */
#define SMALL		(64 * CFS_KIB)		/* shorter pieces, on average, are worth joining */

struct object {
	struct cfs_oid oid;
	uint32_t len;				/* 0: a free place */
	uint32_t live;				/* bytes that the file has of it */
	uint32_t extents;
	uint64_t run_end, run_shift;		/* its last range in the file, which later records may repeat */
	bool move;
	bool weak;				/* less safe than the file's layout */
	bool bad;				/* another file's, too, or damaged */
	bool sure;				/* that it is not bad */
};

struct piece {
	uint64_t off;				/* in the file */
	uint32_t len, obj_off, new_off;
	struct cfs_oid oid;
};

/* while a file is looked at */
struct work {
	struct piece pieces[CFS_RELOCATE_MAX];
	uint16_t order[CFS_RELOCATE_MAX];	/* by the old objects */
	struct cfs_extent ext[SCAN_EXTENTS_FULL];
	struct cfs_map_cursor after[SCAN_EXTENTS_FULL];
	struct {
		struct cfs_relocate hdr;
		struct cfs_relocate_piece pieces[CFS_RELOCATE_MAX];
	} body;
};

struct cfs_compact {
	struct cfs_replica *r;
	cfs_target_reports_fn *reports;
	void *arg;
	struct cfs_task task;
	enum { C_IDLE, C_SCAN, C_MOVE, C_READ, C_WRITE, C_NAME, C_LOG } what;
	bool closed;
	bool io;				/* an object is being read or written */
	bool logging;				/* the log has a record that is waited for */
	unsigned unapplied;			/* MOVER and RELOCATE records, with the destager's */
	uint64_t epoch;				/* of the leader that this work is for */
	uint64_t owner, seq;			/* of the objects we write; owner 0: none yet */
	uint64_t next_ino;
	struct cfs_worn looked[LOOKED_MAX_FULL];
	struct cfs_worn waiting[WAITING_MAX_FULL];	/* until they are at rest */
	unsigned n_looked, n_waiting;
	bool short_of_room, failed, moved;	/* in this round */
	bool stuck;				/* the last one could not do what there was to do */
	bool hurry;				/* there is little room */
	bool in_maps;				/* this round has reached the CFS_WORN_MAP keys */
	uint64_t maps_due_ns;
	struct cfs_retainer retainer;
	uint64_t retained_due_ns;		/* files whose old objects are retained wait until then */
	/* the file */
	struct cfs_worn file;
	struct cfs_repack_plan plan;
	enum cfs_pool_id layout;
	bool recode;				/* this part has weak objects */
	bool again;				/* it is not done with */
	bool rest;				/* nobody writes to it */
	bool join;				/* its pieces are being joined */
	struct work *w;
	struct object *table;
	uint32_t places, n_objects;		/* of the table */
	uint32_t parts, part;
	uint64_t off;				/* looked at up to here */
	uint64_t off_epoch;			/* and in place, the records at `off` up to this one */
	/* the new object */
	uint8_t *buf;				/* CFS_OBJECT_MAX */
	uint32_t len, len_max;			/* len_max: of any */
	uint64_t batch_off, batch_epoch;	/* where it was begun */
	unsigned n_pieces;
	uint32_t repack_work;			/* of those pieces, in place */
	unsigned read;				/* of `order` */
	unsigned span;				/* how many of them the present request brings */
	struct cfs_copy_read rd;
	struct cfs_copy_write wr;
	/* figures */
	uint64_t files, objects, read_bytes, written_bytes, n_failed;
};

static void later(struct cfs_compact *c, uint64_t ns)
{
	cfs_task_run(&c->task, ns, 0);
}

static uint64_t every_ns(const struct cfs_compact *c)
{
	return c->r->host->p.compact_ms ? c->r->host->p.compact_ms * CFS_NSEC_PER_MSEC : EVERY_NS;
}

/* ---- rounds ------------------------------------------------------------------ */

static void work_free(struct cfs_compact *c)
{
	CFS_ASSERT(!c->io);
	free(c->w);
	free(c->table);
	free(c->buf);
	c->w = NULL;
	c->table = NULL;
	c->buf = NULL;
}

static void tell_looked(struct cfs_compact *c)
{
	/* when it gets lost they are looked at again */
	if (c->n_looked)
		(void)cfs_shard_propose(c->r->shard, CFS_LOG_LOOKED, c->looked,
					c->n_looked * sizeof(c->looked[0]));
	c->n_looked = 0;
}

static void round_over(struct cfs_compact *c)
{
	uint64_t pause_ns;

	work_free(c);
	c->what = C_IDLE;
	c->next_ino = 0;
	c->in_maps = false;
	if (c->closed)
		return;
	tell_looked(c);
	c->stuck = c->failed || (c->short_of_room && !c->moved);
	pause_ns = c->stuck	? cfs_max(RETRY_NS, every_ns(c)) :
		   c->hurry || c->moved ? cfs_min(HURRY_NS, every_ns(c)) :
				  every_ns(c);
	later(c, pause_ns);
	c->failed = c->short_of_room = c->moved = false;
}

/* 0, or -ENOMEM */
static int scan_begin(struct cfs_compact *c)
{
	free(c->table);
	c->table = calloc(c->places, sizeof(c->table[0]));
	c->off = c->off_epoch = 0;
	c->n_objects = 0;
	c->recode = false;
	c->what = C_SCAN;
	later(c, SCAN_PAUSE_NS);
	return c->table ? 0 : -ENOMEM;
}

static enum cfs_pool_id layout_of_file(const struct cfs_compact *c)
{
	struct cfs_attr a;

	if (!c->plan.has_file || cfs_meta_getattr(c->r->meta, cfs_le64_to_cpu(c->file.ino), &a))
		return CFS_POOL_REPLICATED;
	return cfs_attr_layout(&a) < CFS_POOLS ? (enum cfs_pool_id)cfs_attr_layout(&a) : CFS_POOL_REPLICATED;
}

static int file_begin(struct cfs_compact *c)
{
	if (!c->w)
		c->w = malloc(sizeof(*c->w));
	if (!c->buf)
		c->buf = aligned_alloc(CFS_DISK_BLOCK, CFS_OBJECT_MAX);
	if (!c->w || !c->buf)
		return -ENOMEM;
	c->again = false;
	c->layout = layout_of_file(c);
	c->places = 1u << TABLE_MIN_SHIFT;
	c->parts = 1;
	c->part = 0;
	return scan_begin(c);
}

static struct cfs_worn *waits(struct cfs_compact *c, const struct cfs_worn *w)
{
	for (unsigned i = 0; i < c->n_waiting; i++)
		if (c->waiting[i].ino == w->ino)
			return &c->waiting[i];
	return NULL;
}

static uint64_t rest_ns(const struct cfs_compact *c)
{
	return c->r->host->p.compact_ms ? 10 * every_ns(c) : REST_NS;
}

/* A file stays on the waiting list until its snapshots are gone, and is then examined again. */
static bool at_rest(const struct cfs_compact *c, const struct cfs_worn *w)
{
	const uint64_t now_s = cfs_clock_real_ns(c->r->host->p.clock) / CFS_NSEC_PER_SEC, rest_s = rest_ns(c) / CFS_NSEC_PER_SEC;
	struct cfs_attr a;

	if (cfs_meta_volumes(c->r->meta)->deleting ||
	    cfs_meta_in_snapshot(c->r->meta, cfs_le64_to_cpu(w->ino)))
		return false;
	/* A wrong clock may have dated it in the future. */
	return !cfs_meta_getattr(c->r->meta, cfs_le64_to_cpu(w->ino), &a) &&
	       (cfs_le64_to_cpu(a.ctime.sec) + rest_s < now_s || cfs_le64_to_cpu(a.ctime.sec) > now_s + rest_s + 1);
}

static bool retains(const struct cfs_compact *c, const struct cfs_worn *w)
{
	const uint64_t ino = cfs_le64_to_cpu(w->ino);

	return cfs_meta_retains_file(c->r->meta, cfs_meta_repack_plan(c->r->meta, ino).map ? 0 : ino);
}

static bool waits_for_backup(const struct cfs_compact *c, const struct cfs_worn *w)
{
	return cfs_clock_boot_ns(c->r->host->p.clock) < c->retained_due_ns && retains(c, w) &&
	       !cfs_shard_lacks_space(c->r->shard);
}

/* it has been written over since the last look, or has come to rest */
static bool is_due(struct cfs_compact *c, const struct cfs_worn *w)
{
	const struct cfs_worn *was = waits(c, w);

	c->plan = cfs_meta_repack_plan(c->r->meta, cfs_le64_to_cpu(w->ino));
	c->rest = c->plan.has_file && at_rest(c, w);
	if (c->plan.purging || (c->plan.has_file && cfs_meta_shrinks(c->r->meta, cfs_le64_to_cpu(w->ino))))
		return false;	/* nothing of it can be moved at the moment */
	if (waits_for_backup(c, w))
		return false;
	return !was || was->index != w->index || c->rest || !c->plan.has_file;
}

static uint64_t room_look(struct cfs_compact *c);

/* Each deleted snapshot marks its maps again, so their scans are paced. Their keys come last. */
static bool maps_are_due(struct cfs_compact *c)
{
	const uint64_t now_ns = cfs_clock_boot_ns(c->r->host->p.clock);

	if (c->in_maps)
		return true;
	room_look(c);
	c->in_maps = c->hurry || now_ns >= c->maps_due_ns;
	if (c->in_maps)
		c->maps_due_ns = now_ns;
	return c->in_maps;
}

/* One step for each round, which has dealt with the files of the last step. */
static void continue_survey(struct cfs_compact *c)
{
	bool needed = false;

	for (enum cfs_pool_id pool = CFS_POOL_REPLICATED; pool < CFS_POOLS; pool++)
		needed |= cfs_layout_exceeds_replicas(pool) && c->r->host->map->pools[pool].n_pgs;
	if (needed && cfs_meta_survey_is_due(c->r->meta))
		c->looked[c->n_looked++] = (struct cfs_worn){ .ino = cfs_cpu_to_le64(CFS_WORN_SURVEY) };
}

/* the next file that is due, or the end of the round */
static void next_file(struct cfs_compact *c)
{
	struct cfs_worn w[LOOKED_MAX_FULL];
	int n = c->r->host->p.no_compact ? 0 : cfs_meta_worn(c->r->meta, c->next_ino, w, LOOKED_MAX);

	if (n < 0)
		cfs_err("files that are to be compacted cannot be read: %s", strerror(-n));
	for (int i = 0; i < n; i++) {
		c->next_ino = cfs_le64_to_cpu(w[i].ino) + 1;
		if (c->next_ino & CFS_WORN_MAP && !maps_are_due(c)) {
			n = 0;
			break;
		}
		if (!is_due(c, &w[i]))
			continue;
		c->file = w[i];
		if (!file_begin(c))
			return;
		c->failed = true;
		n = 0;
	}
	if (n == (int)LOOKED_MAX) {
		c->what = C_IDLE;
		later(c, SCAN_PAUSE_NS);
	} else {
		if (c->r->host->map)
			continue_survey(c);
		round_over(c);
	}
}

/*
 * what is not at rest yet is looked at once more when it is; without room to remember it, never
 * mind
 */
static void file_over(struct cfs_compact *c)
{
	struct cfs_worn *was = waits(c, &c->file);

	c->files++;
	if (!c->again && !c->rest && c->plan.has_file && (was || c->n_waiting < WAITING_MAX)) {
		*(was ? was : &c->waiting[c->n_waiting++]) = c->file;
	} else if (!c->again) {
		if (was)
			*was = c->waiting[--c->n_waiting];
		c->looked[c->n_looked++] = c->file;
	}
	if (c->n_looked == LOOKED_MAX)
		tell_looked(c);
	next_file(c);
}

/* something is wrong that will not be better with the next file */
static void give_up(struct cfs_compact *c, const char *what, int err)
{
	cfs_warn("cannot compact inode %" PRIu64 ": %s: %s; trying again in a minute",
		 cfs_le64_to_cpu(c->file.ino), what, strerror(-err));
	c->n_failed++;
	c->failed = true;
	round_over(c);
}

static void next_part(struct cfs_compact *c)
{
	if (++c->part == c->parts)
		file_over(c);
	else if (scan_begin(c))
		give_up(c, "no memory", -ENOMEM);
}

/* ---- which objects ----------------------------------------------------------- */

static uint64_t room(uint32_t len)
{
	return (uint64_t)cfs_obj_blocks(len, true) * CFS_DISK_BLOCK;
}

/* its place, or the free one where it would be */
static struct object *find(struct cfs_compact *c, const struct cfs_oid *oid)
{
	uint64_t h = cfs_hash_u64(cfs_le64_to_cpu(oid->seq) * 31 + cfs_le64_to_cpu(oid->owner));

	/* ends: at most half of the places are taken */
	for (;; h++) {
		struct object *o = &c->table[h % c->places];

		if (!o->len || cfs_oid_eq(&o->oid, oid))
			return o;
	}
}

static bool in_part(const struct cfs_compact *c, const struct cfs_extent *x)
{
	uint64_t h = cfs_hash_u64(cfs_le64_to_cpu(x->oid.seq) ^
				  cfs_hash_u64(cfs_le64_to_cpu(x->oid.owner)));

	return !(cfs_le32_to_cpu(x->flags) & CFS_EXT_UNWRITTEN) && x->obj_len &&
	       (h & (c->parts - 1)) == c->part;
}

static bool snapshot_has(const struct cfs_compact *c, const struct cfs_extent *x)
{
	return !c->plan.map && cfs_meta_extent_in_snapshot(c->r->meta, cfs_le64_to_cpu(c->file.ino),
							   cfs_le64_to_cpu(x->file_off));
}

/* the next SCAN_EXTENTS; as cfs_meta_file_extents() */
static int list_extents(struct cfs_compact *c)
{
	if (!c->plan.map)
		return cfs_meta_file_extents(c->r->meta, cfs_le64_to_cpu(c->file.ino), c->off, c->w->ext,
					     SCAN_EXTENTS);
	return cfs_meta_map_extents(c->r->meta, c->plan.map, (struct cfs_map_cursor){ c->off, c->off_epoch },
				    c->w->ext, c->w->after, SCAN_EXTENTS);
}

static void pass_extent(struct cfs_compact *c, int i)
{
	const struct cfs_extent *x = &c->w->ext[i];

	c->off = c->plan.map ? c->w->after[i].off : cfs_le64_to_cpu(x->file_off) + cfs_le32_to_cpu(x->len);
	c->off_epoch = c->plan.map ? c->w->after[i].epoch : 0;
}

/* how much of x earlier records have not had. Extents only shrink, so the longest comes first */
static uint32_t cover(struct object *o, const struct cfs_extent *x)
{
	const uint64_t off = cfs_le64_to_cpu(x->file_off), end = off + cfs_le32_to_cpu(x->len);
	const uint64_t shift = off - cfs_le32_to_cpu(x->obj_off);
	const uint64_t from = shift == o->run_shift ? cfs_max(off, o->run_end) : off;

	o->run_shift = shift;
	o->run_end = cfs_max(from, end);
	return (uint32_t)(o->run_end - from);
}

static void forget_runs(struct cfs_compact *c)
{
	for (uint32_t i = 0; i < c->places; i++)
		c->table[i].run_end = 0;
}

static uint32_t failures_survived(const struct cfs_compact *c, enum cfs_pool_id pool)
{
	return pool == CFS_POOL_REPLICATED ? cfs_map_replicas(c->r->host->map) - 1 : cfs_pool_code(pool).parity;
}

/* An object that is in the bucket does not depend on its targets. */
static bool is_weak(const struct cfs_compact *c, const struct cfs_oid *oid)
{
	const enum cfs_pool_id pool = cfs_pg_pool(cfs_oid_pg(oid));
	struct cfs_tier_object object;

	return c->layout != CFS_POOL_REPLICATED && pool < CFS_POOLS &&
	       failures_survived(c, pool) < failures_survived(c, c->layout) &&
	       (cfs_meta_tier_object(c->r->meta, oid, &object) || !object.blob);
}

/* false: the table is full */
static bool add_up(struct cfs_compact *c, const struct cfs_extent *x)
{
	struct object *o = find(c, &x->oid);
	uint32_t fresh;

	if (!o->len) {
		if (c->n_objects == c->places / 2)
			return false;
		c->n_objects++;
		o->oid = x->oid;
		o->len = cfs_le32_to_cpu(x->obj_len);
		o->weak = is_weak(c, &x->oid);
		o->bad = !o->weak && cfs_meta_is_staged(c->r->meta, &x->oid); /* the destager may join it */
		o->bad |= !o->weak && cfs_oid_is_pack(&x->oid); /* the packer compacts it */
		c->recode |= o->weak;
	}
	fresh = cover(o, x);
	o->live += cfs_min(fresh, o->len - o->live); /* a file may have bytes of an object twice */
	o->extents++;
	o->bad = o->bad || snapshot_has(c, x);
	return true;
}

/* what is free, what is kept from users for such as us, too: for one copy of each object */
static uint64_t room_look(struct cfs_compact *c)
{
	const struct cfs_target_report *const *reports = c->reports(c->arg);
	const struct cfs_map *map = c->r->host->map;
	uint64_t total = 0, free_bytes = 0;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		if (!reports[i] || map->targets[i].state != CFS_TARGET_IN)
			continue;
		total += cfs_le64_to_cpu(reports[i]->total_bytes);
		free_bytes += cfs_le64_to_cpu(reports[i]->free_bytes);
	}
	c->hurry = free_bytes < total / 4;
	return free_bytes / cfs_map_replicas(map);
}

static void batch_begin(struct cfs_compact *c)
{
	c->batch_off = c->off;
	c->batch_epoch = c->off_epoch;
	c->n_pieces = c->read = c->span = 0;
	c->len = c->repack_work = 0;
	room_look(c);
}

/*
 * of an object: 0 to SHARES - 1, by how much of its room is in use; SHARES: more than half, it
 * stays
 */
static unsigned share(const struct object *o)
{
	if (o->weak && !o->bad && o->live * 2ull > room(o->len))
		return SHARES - 1;
	return !o->bad && o->live * 2ull <= room(o->len) ?
		       (unsigned)(o->live * 2ull * (SHARES - 1) / room(o->len)) :
		       SHARES;
}

/*
 * Those of which at most half the room is in use, the emptiest first, as far as there is room to
 * work in: their gain comes back when the last of their pieces has been moved. Returns the gain.
 */
static uint64_t choose_objects(struct cfs_compact *c, uint64_t free_bytes)
{
	uint64_t live[SHARES + 1] = { 0 }, gain = 0, sum = 0;
	unsigned most = 0;

	for (uint32_t i = 0; i < c->places; i++)
		if (c->table[i].len)
			live[share(&c->table[i])] += c->table[i].live;
	while (most < SHARES && sum + live[most] <= free_bytes / 4)
		sum += live[most++];
	for (uint32_t i = 0; i < c->places; i++) {
		struct object *o = &c->table[i];

		if (!o->len || share(o) > most || share(o) == SHARES)
			continue;
		if (share(o) == most) { /* not all of these */
			c->again = c->short_of_room = true;
			if (sum + o->live > free_bytes / 4)
				continue;
			sum += o->live;
		}
		o->move = true;
		gain += room(o->len) - o->live;
	}
	return gain;
}

static bool place(struct cfs_compact *c, enum cfs_pool_id pool, struct cfs_oid *ret_oid);

/* Its pool cannot be written. The file keeps its key, and the round goes on with the others. */
static void postpone(struct cfs_compact *c)
{
	c->again = c->short_of_room = true;
	file_over(c);
}

static void choose(struct cfs_compact *c)
{
	uint64_t free_bytes = room_look(c);
	uint64_t gain = choose_objects(c, free_bytes);
	struct cfs_attr a;
	struct cfs_oid oid;

	batch_begin(c);
	if (c->recode && !place(c, c->layout, &oid)) {
		postpone(c);
		return;
	}
	c->join = c->rest && !c->plan.map && c->parts == 1 && !c->again &&
		  !cfs_meta_getattr(c->r->meta, cfs_le64_to_cpu(c->file.ino), &a) &&
		  cfs_le64_to_cpu(a.alloc) <= free_bytes / 4;
	if (!c->join && !c->recode && gain < (c->r->host->p.compact_ms ? 1 : GAIN_MIN)) {
		next_part(c);
		return;
	}
	c->off = c->off_epoch = 0;
	forget_runs(c);
	batch_begin(c);
	c->what = C_MOVE;
	later(c, SCAN_PAUSE_NS);
}

static void scan_some(struct cfs_compact *c)
{
	int n = list_extents(c);

	if (n == -ENOENT) {
		file_over(c);
		return;
	}
	if (n < 0) {
		give_up(c, "its extents cannot be read", n);
		return;
	}
	if (c->in_maps)
		c->maps_due_ns += (uint64_t)n * MAP_RECORD_NS;
	for (int i = 0; i < n; i++) {
		const struct cfs_extent *x = &c->w->ext[i];

		pass_extent(c, i);
		if (!in_part(c, x) || add_up(c, x))
			continue;
		if (c->places < TABLE_MAX)
			c->places *= 4;
		else
			c->parts *= 2;
		c->part = UINT32_MAX; /* from the beginning */
		next_part(c);
		return;
	}
	if (n == (int)SCAN_EXTENTS)
		later(c, SCAN_PAUSE_NS);
	else
		choose(c);
}

/* ---- pieces for one new object ----------------------------------------------- */

/* so a shared object stays only while some file is charged for a fair part of it */
static bool is_sliver(const struct cfs_compact *c, const struct object *o)
{
	return o->move && o->live <= o->len / CFS_SLIVER_DIVISOR &&
	       (c->plan.map || !cfs_meta_in_snapshot(c->r->meta, cfs_le64_to_cpu(c->file.ino)));
}

/* join: whatever is left of its object */
static bool may_move(struct cfs_compact *c, const struct cfs_extent *x, bool join)
{
	struct object *o = find(c, &x->oid);

	if (!o->len || o->bad || (!o->move && !join))
		return false;
	if (!o->sure) {
		o->sure = true;
		o->bad = !o->weak && cfs_meta_object_extents(c->r->meta, &o->oid) > o->extents && !is_sliver(c, o);
	}
	o->bad = o->bad || snapshot_has(c, x); /* one that was taken since the scan */
	return !o->bad;
}

/* do these extents, most of them, lie side by side in the file, and are they small? */
static bool are_crumbs(const struct cfs_extent *x, int n)
{
	uint64_t end = 0, bytes = 0;
	int joints = 0;

	for (int i = 0; i < n; i++) {
		joints += i && cfs_le64_to_cpu(x[i].file_off) == end;
		end = cfs_le64_to_cpu(x[i].file_off) + cfs_le32_to_cpu(x[i].len);
		bytes += cfs_le32_to_cpu(x[i].len);
	}
	return joints > n / 2 && bytes < (uint64_t)n * SMALL;
}

/* what of extent x is not in a piece yet. false: the object is full */
static bool add_piece(struct cfs_compact *c, const struct cfs_extent *x)
{
	uint64_t off = cfs_le64_to_cpu(x->file_off), from = cfs_max(off, c->off);
	uint32_t len = (uint32_t)cfs_min(off + cfs_le32_to_cpu(x->len) - from,
					 (uint64_t)(c->len_max - c->len));

	if (!len || c->n_pieces == CFS_RELOCATE_MAX)
		return false;
	c->w->order[c->n_pieces] = (uint16_t)c->n_pieces;
	c->w->pieces[c->n_pieces++] = (struct piece){
		.off = from,
		.len = len,
		.obj_off = cfs_le32_to_cpu(x->obj_off) + (uint32_t)(from - off),
		.new_off = c->len,
		.oid = x->oid,
	};
	c->len += len;
	c->off = from + len;
	return c->off == off + cfs_le32_to_cpu(x->len);
}

/* the same in place, where an extent is never split */
static bool add_record(struct cfs_compact *c, int i)
{
	const struct cfs_extent *x = &c->w->ext[i];
	struct object *o = find(c, &x->oid), covered = *o;
	const uint32_t len = cfs_le32_to_cpu(x->len);

	if (cover(&covered, x) && len <= c->len_max) {
		if (len > c->len_max - c->len || c->n_pieces == CFS_RELOCATE_MAX ||
		    !cfs_meta_repack_takes(c->r->meta, c->plan.map, x, &c->repack_work))
			return false;
		c->off = cfs_le64_to_cpu(x->file_off);
		add_piece(c, x);
		*o = covered;
	}
	pass_extent(c, i);
	return true;
}

static int by_object(const void *a, const void *b, void *arg)
{
	const struct piece *pieces = arg, *x = &pieces[*(const uint16_t *)a],
			   *y = &pieces[*(const uint16_t *)b];
	int cmp = memcmp(&x->oid, &y->oid, sizeof(x->oid));

	return cmp ? cmp : (x->obj_off > y->obj_off) - (x->obj_off < y->obj_off);
}

/* Whether the old objects of the batch, which is sorted, need no more space than a backup gets. */
static bool fits_retention(const struct cfs_compact *c)
{
	const struct cfs_oid *last = NULL;
	uint64_t bytes = 0;

	if (!retains(c, &c->file))
		return true;
	for (unsigned i = 0; i < c->n_pieces; i++) {
		const struct cfs_oid *oid = &c->w->pieces[c->w->order[i]].oid;

		if (!last || !cfs_oid_eq(last, oid))
			bytes += cfs_meta_retention_cost(c->r->meta, oid);
		last = oid;
	}
	return !bytes || cfs_retention_has_space(c->r, bytes);
}

static void collect_again(struct cfs_compact *c);

/* Only a gain of space that is needed is worth the backup. Joining gains none. */
static void start_batch(struct cfs_compact *c)
{
	const uint64_t now_ns = cfs_clock_boot_ns(c->r->host->p.clock);
	const bool urgent = cfs_shard_lacks_space(c->r->shard);

	if ((urgent && !c->join) || fits_retention(c)) {
		c->what = C_READ;
		later(c, 0);
	} else if (urgent) {
		c->join = false;
		collect_again(c);
	} else {
		c->retained_due_ns = now_ns + RETRY_NS;
		c->again = true;
		file_over(c);
	}
}

static void collect_some(struct cfs_compact *c)
{
	int n = list_extents(c);
	bool full = false, join;

	if (n == -ENOENT) {
		file_over(c);
		return;
	}
	if (n < 0) {
		give_up(c, "its extents cannot be read", n);
		return;
	}
	join = c->join && are_crumbs(c->w->ext, n);
	for (int i = 0; i < n && !full; i++) {
		const struct cfs_extent *x = &c->w->ext[i];

		if (in_part(c, x) && may_move(c, x, join))
			full = !(c->plan.map ? add_record(c, i) : add_piece(c, x));
		else
			pass_extent(c, i);
	}
	if (!full && n == (int)SCAN_EXTENTS) {
		later(c, SCAN_PAUSE_NS);
	} else if (!c->n_pieces) {
		next_part(c);
	} else {
		qsort_r(c->w->order, c->n_pieces, sizeof(c->w->order[0]), by_object, c->w->pieces);
		start_batch(c);
	}
}

/* the same range again, without an object that turned out to be of no use */
static void collect_again(struct cfs_compact *c)
{
	c->off = c->batch_off;
	c->off_epoch = c->batch_epoch;
	forget_runs(c);
	batch_begin(c);
	c->what = C_MOVE;
	later(c, SCAN_PAUSE_NS);
}

/* ---- reading ----------------------------------------------------------------- */

static const struct piece *nth(const struct cfs_compact *c, unsigned i)
{
	return &c->w->pieces[c->w->order[i]];
}

static void read_done(struct cfs_copy_read *r, int err, const uint8_t *data)
{
	struct cfs_compact *c = cfs_container_of(r, struct cfs_compact, rd);

	c->io = false;
	if (c->closed) {
		work_free(c);
		return;
	}
	if (err == -ERANGE)
		cfs_err("inode %" PRIu64 " has an extent beyond the end of its object", cfs_le64_to_cpu(c->file.ino));
	if (err) { /* stores tell of rot. Gone: all of it was written over since */
		find(c, &r->oid)->bad = true;
		c->n_failed += err != -ENOENT;
		if (err != -ENOENT && err != -EBADMSG && err != -ERANGE && find(c, &r->oid)->weak) /* its targets may return */
			c->again = c->short_of_room = true;
		collect_again(c);
		return;
	}
	c->read_bytes += r->len;
	for (unsigned i = c->read; i < c->read + c->span; i++)
		memcpy(c->buf + nth(c, i)->new_off, data + (nth(c, i)->obj_off - r->off), nth(c, i)->len);
	c->read += c->span;
	if (c->read == c->n_pieces)
		c->what = C_WRITE;
	later(c, 0);
}

/* pieces that lie close to each other in an old object, with one request */
static void read_some(struct cfs_compact *c)
{
	const struct piece *first = nth(c, c->read);
	uint32_t end = first->obj_off + first->len;
	struct cfs_tier_object object;
	struct cfs_staged staged;

	for (c->span = 1; c->read + c->span < c->n_pieces; c->span++) {
		const struct piece *p = nth(c, c->read + c->span);

		if (!cfs_oid_eq(&p->oid, &first->oid) ||
		    p->obj_off > cfs_align_up(end, CFS_CRC_BLOCK) ||
		    p->obj_off + p->len > first->obj_off + SPAN_MAX)
			break;
		end = cfs_max(end, p->obj_off + p->len);
	}
	c->rd = (struct cfs_copy_read){ .oid = first->oid,
					.obj_len = find(c, &first->oid)->len,
					.off = first->obj_off,
					.len = end - first->obj_off,
					.done = read_done };
	c->io = true;
	c->rd.evicted = !cfs_meta_tier_object(c->r->meta, &first->oid, &object) && cfs_is_evicted(object.residence);
	if (!cfs_meta_staged_get(c->r->meta, &first->oid, &staged) && staged.len == c->rd.obj_len && end <= staged.len)
		read_done(&c->rd, 0, staged.data + c->rd.off);
	else
		cfs_copy_read(c->r->host->reactor, &c->rd);
}

/* ---- writing, and the log ---------------------------------------------------- */

static int log_record(struct cfs_compact *c, uint16_t opcode, const void *body, size_t len)
{
	int rc;

	c->unapplied++;
	rc = cfs_shard_propose(c->r->shard, opcode, body, len);
	c->unapplied -= rc != 0;
	return rc;
}

static void propose(struct cfs_compact *c, uint16_t opcode, const void *body, size_t len)
{
	int rc = log_record(c, opcode, body, len);

	if (rc) {
		give_up(c, "the log takes nothing", rc);
		return;
	}
	c->logging = true;
	later(c, ALIVE_NS);
}

/* the new object comes into the file; not used: it is known to the state, and will be deleted */
static void relocate(struct cfs_compact *c, bool used)
{
	unsigned n = used ? c->n_pieces : 0;

	c->w->body.hdr = (struct cfs_relocate){
		.ino = c->plan.map ? cfs_cpu_to_le64(c->plan.map) : c->file.ino,
		.oid = c->wr.oid,
		.len = cfs_cpu_to_le32(c->len),
		.n = cfs_cpu_to_le32(n | (c->plan.map ? CFS_RELOCATE_IN_PLACE : 0)),
	};
	for (unsigned i = 0; i < n; i++) {
		const struct piece *p = &c->w->pieces[i];

		c->w->body.pieces[i] = (struct cfs_relocate_piece){
			.file_off = cfs_cpu_to_le64(p->off),
			.len = cfs_cpu_to_le32(p->len),
			.obj_off = cfs_cpu_to_le32(p->obj_off),
			.oid = p->oid,
		};
	}
	c->what = C_LOG;
	propose(c, CFS_LOG_RELOCATE, &c->w->body,
		sizeof(c->w->body.hdr) + n * sizeof(c->w->body.pieces[0]));
}

static void written(struct cfs_copy_write *w, int err)
{
	struct cfs_compact *c = w->user;

	c->io = false;
	if (c->closed) {
		work_free(c);
		return;
	}
	if (!err) {
		c->objects++;
		c->moved = true;
		c->written_bytes += c->len;
		relocate(c, true);
		return;
	}
	if (err == -EFBIG && c->len_max > CFS_CRC_BLOCK) { /* a small target has small segments */
		c->len_max /= 2;
		c->again |= w->some;
		if (w->some) /* on a larger one: this batch comes another time */
			relocate(c, false);
		else
			collect_again(c);
		return;
	}
	if (w->some) /* who knows what is there */
		relocate(c, false);
	if (c->what != C_IDLE)
		give_up(c, "a new object cannot be written", err);
}

/* all of its targets are there, and have room */
static bool will_do(const struct cfs_compact *c, const struct cfs_target_report *const *reports, uint32_t pg, uint32_t len)
{
	struct cfs_placement group;

	if (cfs_map_access(c->r->host->map, pg) == CFS_GROUP_UNWRITABLE || !cfs_map_locate(c->r->host->map, pg, &group))
		return false;
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.width; h++)
		if (h->up && (!reports[h->index] || cfs_le64_to_cpu(reports[h->index]->free_bytes) <= 2 * room(len)))
			return false;
	return true;
}

/* as clients do: from a group that the name chooses on, the first that will do. False: none will */
static bool place(struct cfs_compact *c, enum cfs_pool_id pool, struct cfs_oid *ret_oid)
{
	const struct cfs_target_report *const *reports = c->reports(c->arg);
	uint32_t n_pgs = cfs_pool_names(&c->r->host->map->pools[pool]);
	uint64_t seq = ++c->seq, first = cfs_hash_u64(seq ^ cfs_hash_u64(c->owner)) >> 1;

	ret_oid->owner = cfs_cpu_to_le64(c->owner);
	for (uint32_t i = 0; i < n_pgs; i++) {
		uint32_t pg = cfs_pg_make(pool, (uint32_t)((first + i) % n_pgs));

		ret_oid->seq = cfs_cpu_to_le64(seq | (uint64_t)pg << CFS_OID_PG_SHIFT);
		if (will_do(c, reports, cfs_map_group(c->r->host->map, ret_oid), c->len))
			return true;
	}
	return false;
}

/* by the file's layout, or without a file by the widest code among the old objects */
static enum cfs_pool_id pool_of_batch(const struct cfs_compact *c)
{
	enum cfs_pool_id layout = c->layout;

	for (unsigned i = 0; !c->plan.has_file && i < c->n_pieces; i++)
		layout = cfs_max(layout, cfs_pg_pool(cfs_oid_pg(&c->w->pieces[i].oid)));
	return cfs_object_pool(layout, c->len);
}

static void write_it(struct cfs_compact *c)
{
	const enum cfs_pool_id pool = pool_of_batch(c);
	struct cfs_oid oid;
	bool placed;

	if (!c->owner) { /* the first one of this leader */
		c->what = C_NAME;
		propose(c, CFS_LOG_MOVER, NULL, 0);
		return;
	}
	placed = place(c, pool, &oid);
	if (!placed && failures_survived(c, CFS_POOL_REPLICATED) < failures_survived(c, pool)) {
		postpone(c);
		return;
	}
	if (!placed && !place(c, CFS_POOL_REPLICATED, &oid)) {
		c->short_of_room = true;
		round_over(c);
		return;
	}
	c->wr.oid = oid;
	c->wr.data = c->buf;
	c->wr.len = c->len;
	c->wr.done = written;
	c->wr.user = c;
	c->io = true;
	cfs_copy_write(c->r->host->reactor, &c->wr);
}

/* from inside the shard: only noted */
void cfs_compact_proposed(struct cfs_compact *c, uint16_t opcode, uint32_t status)
{
	if (opcode == CFS_LOG_LOOKED || !c->unapplied)
		return;
	c->unapplied--;
	if (status)
		cfs_err("compacting: the state refuses a record: %s", cfs_error_name(status));
	if (c->unapplied || !c->logging)
		return;
	c->logging = false;
	if (c->what != C_IDLE)
		later(c, 0);
}

static void relocated(struct cfs_compact *c)
{
	uint64_t cost = c->len;

	c->rest = c->rest && at_rest(c, &c->file); /* else it comes again */
	c->join = c->join && c->rest;
	batch_begin(c);
	c->what = C_MOVE;
	cfs_task_run(&c->task, 0, c->hurry ? 0 : cost);
}

/* ---- time -------------------------------------------------------------------- */

static void new_leader(struct cfs_compact *c, bool we)
{
	c->owner = c->seq = 0;
	c->logging = false;
	c->n_looked = c->n_waiting = c->unapplied = 0;
	c->epoch = 0;
	round_over(c);
	if (!we ||
	    (cfs_meta_mover(c->r->meta) && log_record(c, CFS_LOG_MOVER, NULL, 0)))
		return; /* the next look tries again */
	c->epoch = cfs_shard_leader_epoch(c->r->shard);
	if (cfs_meta_mover(c->r->meta)) {
		c->logging = true;
		c->what = C_NAME;
	}
}

static void step(struct cfs_task *t)
{
	struct cfs_compact *c = cfs_container_of(t, struct cfs_compact, task);
	bool leads = cfs_replica_leads(c->r);

	if (!leads || c->epoch != cfs_shard_leader_epoch(c->r->shard)) {
		new_leader(c, leads);
		return;
	}
	if (c->logging) {
		later(c, ALIVE_NS);
		return;
	}
	switch (c->what) {
	case C_IDLE:
		if (c->r->host->p.no_compact || cfs_meta_holds_deletion(c->r->meta))
			round_over(c);
		else
			next_file(c);
		break;
	case C_SCAN:
		scan_some(c);
		break;
	case C_MOVE:
		collect_some(c);
		break;
	case C_READ:
		read_some(c);
		break;
	case C_NAME:
		c->owner = cfs_meta_mover(c->r->meta);
		c->what = c->w ? C_WRITE : C_IDLE;
		later(c, 0);
		break;
	case C_WRITE:
		write_it(c);
		break;
	case C_LOG:
		relocated(c);
		break;
	}
}

/* somebody finds no room */
bool cfs_compact_making_room(struct cfs_compact *c)
{
	const struct cfs_replica *r = c->r;
	struct cfs_worn w[LOOKED_MAX_FULL];
	int due = 0, n;

	if (cfs_retainer_frees_space(&c->retainer))
		return true;
	if (r->host->p.no_compact || c->closed || !c->epoch || c->stuck)
		return false;
	c->maps_due_ns = 0;
	if (c->what != C_IDLE)
		return true;
	/* Ends within WAITING_MAX files, because any other one is due. */
	for (uint64_t from = 0; !due && (n = cfs_meta_worn(r->meta, from, w, LOOKED_MAX)) > 0;) {
		for (int i = 0; i < n; i++) {
			const struct cfs_worn *was = waits(c, &w[i]);

			if (was && was->index == w[i].index)
				continue;
			if (!due && waits_for_backup(c, &w[i]))
				return false;
			due++;
		}
		from = cfs_le64_to_cpu(w[n - 1].ino) + 1;
	}
	if (due && c->what == C_IDLE)
		later(c, 0);
	return due;
}

/* ---- for the destager -------------------------------------------------------- */

static bool is_current(const struct cfs_compact *c)
{
	return !c->closed && cfs_replica_leads(c->r) && c->epoch && c->epoch == cfs_shard_leader_epoch(c->r->shard);
}

int cfs_compact_name_object(struct cfs_compact *c, uint32_t pg, struct cfs_oid *ret_oid)
{
	if (!is_current(c) || c->r->host->p.no_compact || cfs_meta_holds_deletion(c->r->meta))
		return -EPERM;
	if (!c->owner && c->what == C_IDLE && !c->w && !c->logging && !log_record(c, CFS_LOG_MOVER, NULL, 0)) {
		c->what = C_NAME;
		c->logging = true;
	}
	if (!c->owner && c->what == C_NAME) {
		if (c->logging)
			return -EAGAIN;
		c->owner = cfs_meta_mover(c->r->meta); /* the next step may be throttled */
	}
	if (!c->owner)
		return -EPERM;
	c->seq++;
	ret_oid->owner = cfs_cpu_to_le64(c->owner);
	ret_oid->seq = cfs_cpu_to_le64(c->seq | (uint64_t)pg << CFS_OID_PG_SHIFT);
	return 0;
}

static bool is_whole(const struct cfs_map *map, uint32_t pg)
{
	struct cfs_placement group;

	if (!cfs_map_locate(map, pg, &group))
		return false;
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.width; h++)
		if (!h->up)
			return false;
	return true;
}

int cfs_compact_place(struct cfs_compact *c, enum cfs_pool_id pool, uint32_t len, uint64_t mark,
		      struct cfs_oid *ret_oid)
{
	const struct cfs_map *map = c->r->host->map;
	const uint32_t n_pgs = cfs_pool_names(&map->pools[pool]);
	const int rc = cfs_compact_name_object(c, 0, ret_oid);
	const uint64_t first = cfs_hash_u64(c->seq ^ cfs_hash_u64(c->owner)) >> 1;
	const struct cfs_target_report *const *reports;

	if (rc)
		return rc;
	reports = c->reports(c->arg);
	for (uint32_t i = 0; i < n_pgs; i++) {
		const uint64_t pg = cfs_pg_make(pool, (uint32_t)((first + i) % n_pgs));
		uint32_t group;

		ret_oid->seq = cfs_cpu_to_le64(c->seq | mark | pg << CFS_OID_PG_SHIFT);
		group = cfs_map_group(map, ret_oid);
		if (is_whole(map, group) && will_do(c, reports, group, len))
			return 0;
	}
	return -ENOSPC;
}

int cfs_compact_relocate(struct cfs_compact *c, const struct cfs_relocate *body, size_t len)
{
	if (!is_current(c) || cfs_le64_to_cpu(body->oid.owner) != c->owner)
		return -ESTALE;
	return log_record(c, CFS_LOG_RELOCATE, body, len);
}

bool cfs_compact_is_logging(const struct cfs_compact *c)
{
	return is_current(c) && c->unapplied;
}

/* ---- life -------------------------------------------------------------------- */

struct cfs_compact *cfs_compact_new(struct cfs_replica *r, cfs_target_reports_fn *reports, void *arg)
{
	struct cfs_compact *c = calloc(1, sizeof(*c));

	if (!c)
		return NULL;
	c->r = r;
	c->reports = reports;
	c->arg = arg;
	cfs_task_init(&c->task, r->host->tasks, r->host->p.clock, step);
	c->len_max = CFS_OBJECT_MAX;
	return c;
}

void cfs_compact_start(struct cfs_compact *c)
{
	later(c, cfs_min(every_ns(c), START_NS));
	cfs_retainer_start(&c->retainer, c->r);
}

void cfs_compact_close(struct cfs_compact *c)
{
	if (!c)
		return;
	c->closed = true;
	cfs_task_close(&c->task);
	cfs_retainer_close(&c->retainer);
	if (!c->io)
		work_free(c);
}

void cfs_compact_abandon(struct cfs_compact *c)
{
	if (!c)
		return;
	CFS_ASSERT(c->closed);
	c->io = false;
	work_free(c);
}

bool cfs_compact_busy(const struct cfs_compact *c)
{
	return c && c->io;
}

void cfs_compact_free(struct cfs_compact *c)
{
	if (!c)
		return;
	cfs_task_close(&c->task);
	cfs_retainer_close(&c->retainer);
	work_free(c);
	free(c);
}

json_t *cfs_compact_json(const struct cfs_compact *c)
{
	if (!c)
		return json_null();
	return json_pack("{s:b, s:b, s:I, s:I, s:I, s:I, s:I}", "on", !c->r->host->p.no_compact, "busy",
			 c->what != C_IDLE, "files", (json_int_t)c->files, "objects",
			 (json_int_t)c->objects, "read_bytes", (json_int_t)c->read_bytes,
			 "written_bytes", (json_int_t)c->written_bytes, "failures",
			 (json_int_t)c->n_failed);
}
