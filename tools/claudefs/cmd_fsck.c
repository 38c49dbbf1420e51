/* SPDX-License-Identifier: MIT */
/*
 * cmd_fsck.c - `claudefs fsck --config FILE`: checks the data of a server that is not running.
 *
 *  1. every target by itself: headers, records, the content of every object (nothing is changed);
 *  2. recovery: a node is started on these targets without a network, which brings the state up to
 *     the last log entry as every start does, and stopped;
 *  3. the metadata by itself;
 *  4. metadata against objects: every extent has its object, which can be read, and every object is an
 *     extent's, is on the list of the dead, or belongs to a checkpoint. Files are told by name;
 *  5. metadata against the blobs in S3 (fsck_s3.h).
 * Steps 3 to 5 are repeated for the added shards that have a member here (fsck_shards.h), without repair.
 * One of several servers is not started: what the log's end is, only a majority of them knows. Its metadata is looked at as it was left, and
 * says which objects should be here. What is missing it gets from the others when it starts, what is too much it deletes by itself.
 * With --repair, wrong counts are set right and objects that nothing refers to are deleted. What is called fixed was
 * looked for again, and not found.
 * Exit codes are fsck(8)'s.
 */
#include "cmd.h"
#include "fsck_node.h"
#include "fsck_s3.h"
#include "fsck_shards.h"
#include "progress.h"

#include "base/escape.h"
#include "server/config/config.h"
#include "placement/map.h"
#include "server/meta/generation.h"
#include "server/meta/db/proof.h"
#include "server/meta/staged.h"
#include "server/store/store.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define FSCK_OK 0
#define FSCK_FIXED 1
#define FSCK_ERRORS 4
#define FSCK_OPERATIONAL 8
#define FSCK_USAGE 16

#define FINDINGS_PRINTED_MAX 1000u	/* lines; the rest is only counted */
#define LIST_BATCH 4096u
#define DELETE_BATCH 4096u		/* objects */
#define PROGRESS_NS (2 * CFS_NSEC_PER_SEC)

struct object {
	struct cfs_oid oid;	/* little-endian, as everywhere */
	uint32_t len;
	uint32_t target;	/* index */
	bool used;
};

/* a record of an object that is not whole */
struct damaged {
	struct cfs_store_finding found;
	bool replaced;		/* there is a good one, too */
	bool needed;		/* else, and a file has it, or a checkpoint */
};

struct fsck {
	struct cfs_config cfg;
	bool repair, accept_rollback, json, no_s3, read_s3;
	uint64_t errors, fixed, notes, printed;
	json_t *findings;
	json_t *faults;		/* keys: what was wrong with the metadata, while it is not known what --repair made of it */
	uint64_t faults_untold;	/* beyond those */
	bool mended;
	struct cfs_store *stores[CFS_NODE_TARGETS_MAX];
	struct cfs_dev *devs[CFS_NODE_TARGETS_MAX];
	uint32_t ids[CFS_NODE_TARGETS_MAX];	/* of the targets */
	struct cfs_meta *meta;
	uint32_t shard;		/* of `meta` */
	uint64_t shards_checked;	/* a bit for each added shard whose extents were compared */
	int shards_s3_rc;
	struct cfs_map *map;	/* NULL: this server is the only one */
	uint64_t missing;	/* copies that should be here, of one of several servers */
	uint64_t left_over;	/* extents whose object is evicted, but still here */
	struct damaged *damaged;
	size_t n_damaged, cap_damaged;
	uint64_t named;		/* the inode whose path is in `name` */
	char name[PATH_MAX];
	struct object *objects;
	size_t n_objects, cap_objects;
	uint64_t extents, checked_bytes, garbage, garbage_bytes, told_ns;
	uint8_t cluster[16];
	struct progress bar;
};

CFS_PRINTF(3, 4) static void finding(struct fsck *f, const char *kind, const char *fmt, ...)
{
	char text[PATH_MAX + 256];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	cfs_make_printable(text);
	progress_hide(&f->bar);
	if (!strcmp(kind, "error"))
		f->errors++;
	else if (!strcmp(kind, "fixed"))
		f->fixed++;
	else
		f->notes++;
	if (f->printed++ >= FINDINGS_PRINTED_MAX)
		return;
	if (f->json)
		json_array_append_new(f->findings, json_pack("{s:s, s:s}", "kind", kind, "text", text));
	else
		printf("%s: %s\n", kind, text);
}

/* ---- 1. targets ------------------------------------------------------------------------------- */
/* told when it is known whether anybody needs it. False: no memory */
static bool damaged_add(struct fsck *f, const struct cfs_store_finding *s)
{
	if (f->n_damaged == f->cap_damaged) {
		size_t cap = f->cap_damaged ? f->cap_damaged * 2 : 64;
		struct damaged *d = realloc(f->damaged, cap * sizeof(*d));

		if (!d)
			return false;
		f->damaged = d;
		f->cap_damaged = cap;
	}
	f->damaged[f->n_damaged++] = (struct damaged){ .found = *s, .needed = true };
	return true;
}

static void tell(struct fsck *f, const struct cfs_store_finding *s, bool error, const char *more)
{
	finding(f, error ? "error" : "note", "segment %u, offset %" PRIu64 ": %s%s", s->segment, s->offset, s->text, more);
}

static uint32_t shard_of_object(const struct cfs_oid *oid)
{
	return cfs_shard_of(cfs_le64_to_cpu(oid->owner));
}

/* Without its shard's metadata, an object counts as needed. A storage node cannot identify erasure-coded fragments. */
static bool is_needed(const struct fsck *f, const struct damaged *d)
{
	const uint32_t shard = shard_of_object(&d->found.oid);
	const bool checked = !shard || (shard < CFS_SHARDS_MAX && f->shards_checked >> shard & 1);

	return d->needed || (!d->replaced && (!checked || f->cfg.storage));
}

static void tell_damaged(struct fsck *f)
{
	for (size_t i = 0; i < f->n_damaged; i++) {
		const bool needed = is_needed(f, &f->damaged[i]);

		tell(f, &f->damaged[i].found, needed, needed ? "" : "; nothing needs it any more");
	}
	f->n_damaged = 0;
}

static void on_store_finding(void *arg, const struct cfs_store_finding *s)
{
	if (!s->error || !(s->oid.owner || s->oid.seq) || !damaged_add(arg, s))
		tell(arg, s, s->error, "");
}

static void on_store_progress(void *arg, uint64_t done_bytes, uint64_t total_bytes)
{
	struct fsck *f = arg;

	if (!f->json)
		progress_update(&f->bar, done_bytes, total_bytes);
}

static int check_targets(struct fsck *f, struct cfs_loop *loop)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		struct cfs_store_checked c = { 0 };
		struct cfs_dev *dev = NULL;
		char err[256] = "";
		int rc;

		if (!f->cfg.targets[i])
			continue;
		rc = cfs_dev_open(loop, f->cfg.targets[i], 0, &dev);
		if (!rc)
			rc = cfs_store_check_watched(dev, on_store_finding, on_store_progress, f, &c, err, sizeof(err));
		progress_hide(&f->bar);
		f->bar.start_ns = 0;
		cfs_dev_close(dev);
		if (rc)
			return cmd_fail(FSCK_OPERATIONAL, "fsck", "%s: %s", f->cfg.targets[i],
					err[0] ? err : rc == -EBUSY ? "is in use: stop the server first" : strerror(-rc));
		f->checked_bytes += c.bytes;
	}
	return 0;
}

/* ---- 4. objects ---------------------------------------------------------------------------------- */
static int object_cmp(const void *a, const void *b)
{
	return memcmp(&((const struct object *)a)->oid, &((const struct object *)b)->oid, sizeof(struct cfs_oid));
}

static int object_add(struct fsck *f, const struct cfs_oid *oid, uint32_t len, unsigned target)
{
	if (f->n_objects == f->cap_objects) {
		size_t cap = f->cap_objects ? f->cap_objects * 2 : 1024;
		struct object *o = realloc(f->objects, cap * sizeof(*o));

		if (!o)
			return -ENOMEM;
		f->objects = o;
		f->cap_objects = cap;
	}
	f->objects[f->n_objects++] = (struct object){ .oid = *oid, .len = len, .target = target };
	return 0;
}

static int list_store(struct fsck *f, struct cfs_store *st, unsigned target)
{
	struct cfs_oid *oids = malloc(LIST_BATCH * sizeof(*oids));
	uint32_t *lens = malloc(LIST_BATCH * sizeof(*lens));
	uint64_t cursor = 0;
	int n, rc = oids && lens ? 0 : -ENOMEM;

	while (!rc && (n = cfs_store_list(st, &cursor, oids, lens, LIST_BATCH)) > 0)
		for (int i = 0; i < n && !rc; i++)
			rc = object_add(f, &oids[i], lens[i], target);
	free(oids);
	free(lens);
	return rc;
}

static struct object *object_find(struct fsck *f, const struct cfs_oid *oid)
{
	struct object key = { .oid = *oid };

	return f->n_objects ? bsearch(&key, f->objects, f->n_objects, sizeof(key), object_cmp) : NULL;
}

static int damaged_cmp(const void *a, const void *b)
{
	return memcmp(&((const struct damaged *)a)->found.oid, &((const struct damaged *)b)->found.oid, sizeof(struct cfs_oid));
}

/* which of them another record stands in for: the cleaner has left an old one, or it was written again. The others are needed if a file has them */
static void sort_damaged(struct fsck *f, struct cfs_loop *loop)
{
	if (f->n_damaged)
		qsort(f->damaged, f->n_damaged, sizeof(*f->damaged), damaged_cmp);
	for (size_t i = 0; i < f->n_damaged; i++) {
		struct damaged *d = &f->damaged[i];
		const struct object *o = object_find(f, &d->found.oid);

		d->replaced = o && !fsck_read_object(loop, f->stores[o->target], &o->oid, o->len);
		d->needed = !d->replaced && cfs_le64_to_cpu(d->found.oid.owner) == CFS_OID_OWNER_META;
	}
}

/* a file has this object: is it damaged? */
static bool need_damaged(struct fsck *f, const struct cfs_oid *oid)
{
	struct damaged key = { .found.oid = *oid };
	struct damaged *d = f->n_damaged ? bsearch(&key, f->damaged, f->n_damaged, sizeof(key), damaged_cmp) : NULL;

	if (!d || d->replaced)
		return false;
	while (d > f->damaged && !damaged_cmp(d - 1, &key))
		d--;
	for (; d < f->damaged + f->n_damaged && !damaged_cmp(d, &key); d++)
		d->needed = true;
	return true;
}

/* what people know a file by; for lines that are printed: it takes its time */
static const char *file_name(struct fsck *f, uint64_t ino)
{
	if (f->named == ino && f->name[0])
		return f->name;
	f->named = ino;
	if (f->printed >= FINDINGS_PRINTED_MAX || cfs_meta_path(f->meta, ino, f->name, sizeof(f->name)))
		snprintf(f->name, sizeof(f->name), "inode %" PRIu64 "%s", ino, ino ? "" : " (deleted)");
	return f->name;
}

/* is one of this server's targets to have a copy? Then *ret_stored is the id under which */
static bool belongs_here(const struct fsck *f, const struct cfs_oid *oid, struct cfs_oid *ret_stored)
{
	struct cfs_placement group;

	*ret_stored = *oid;
	if (!f->map || !cfs_map_locate(f->map, cfs_oid_pg(oid), &group))
		return !f->map;
	for (uint32_t slot = 0; slot < group.width; slot++)
		for (unsigned t = 0; t < CFS_NODE_TARGETS_MAX; t++)
			if (f->stores[t] && f->ids[t] == group.holders[slot].target) {
				*ret_stored = cfs_oid_stored(oid, slot);
				return true;
			}
	return false;
}

static int on_extent(void *arg, uint64_t ino, const struct cfs_extent *e)
{
	uint64_t off = cfs_le64_to_cpu(e->file_off), owner = cfs_le64_to_cpu(e->oid.owner), seq = cfs_le64_to_cpu(e->oid.seq);
	uint32_t len = cfs_stored_len(&e->oid, cfs_le32_to_cpu(e->obj_len));
	struct fsck *f = arg;
	struct cfs_oid stored;
	bool here = belongs_here(f, &e->oid, &stored);
	struct cfs_tier_object tier = { .residence = CFS_UNTRACKED };
	const char *elsewhere;
	struct object *o;

	f->extents++;
	if (cfs_le32_to_cpu(e->flags) & CFS_EXT_UNWRITTEN)
		return 0;
	o = object_find(f, &stored);
	if (o)
		o->used = true;
	if (!o && cfs_meta_is_staged(f->meta, &e->oid))
		return 0;
	if (!cfs_meta_tier_object(f->meta, &e->oid, &tier) && cfs_is_evicted(tier.residence)) {
		f->left_over += o != NULL;
		return 0;
	}
	elsewhere = tier.blob ? "; S3 has a copy" : "";
	if (need_damaged(f, &stored))
		finding(f, "error", "%s, offset %" PRIu64 ": object %" PRIx64 ".%" PRIx64 " cannot be read%s", file_name(f, ino), off,
			owner, seq, f->map && cfs_map_replicas(f->map) > 1 ? " here; other servers have copies" : elsewhere);
	else if (!o && (f->map || f->cfg.storage))
		f->missing += f->map && here;
	else if (!o)
		finding(f, "error", "%s, offset %" PRIu64 ": object %" PRIx64 ".%" PRIx64 " is on no target%s", file_name(f, ino), off,
			owner, seq, elsewhere);
	else if (o->len != len)
		finding(f, "error", "%s, offset %" PRIu64 ": object %" PRIx64 ".%" PRIx64 " has %u bytes, the extent says %u",
			file_name(f, ino), off, owner, seq, o->len, len);
	return 0;
}

static void mark_dead(struct fsck *f, struct cfs_meta *m)
{
	struct cfs_time never = { .sec = cfs_cpu_to_le64(INT64_MAX) };
	unsigned max = 1u << 20;
	struct cfs_dead *dead = malloc(max * sizeof(*dead));
	int n = dead ? cfs_meta_dead(m, 0, &never, dead, max) : 0;

	for (int i = 0; i < n; i++) {
		struct object *o = object_find(f, &dead[i].oid);

		if (o)
			o->used = true;
	}
	free(dead);
}

/* a recovery point may wait for the upload of an object that no file has any more */
static void mark_held(struct fsck *f)
{
	struct cfs_tier_object tier;

	for (struct object *o = f->objects; o < f->objects + f->n_objects; o++)
		o->used = o->used || (!cfs_meta_tier_object(f->meta, &o->oid, &tier) && tier.queue == CFS_QUEUE_HELD);
}

/* The running cluster collects the garbage of added shards. */
static bool is_garbage(const struct object *o)
{
	return !o->used && cfs_le64_to_cpu(o->oid.owner) != CFS_OID_OWNER_META && !shard_of_object(&o->oid);
}

/* to people, and not more often than they can read it */
static void progress(struct fsck *f, struct cfs_loop *loop, uint64_t deleted)
{
	uint64_t now = cfs_clock_boot_ns(cfs_loop_clock(loop));

	if (f->json || now - f->told_ns < PROGRESS_NS)
		return;
	f->told_ns = now;
	fprintf(stderr, "claudefs fsck: %" PRIu64 " of %" PRIu64 " objects deleted\n", deleted, f->garbage);
}

/* of one target, many to a record of deletions */
static int delete_garbage(struct fsck *f, struct cfs_loop *loop, struct cfs_store *store, unsigned target, uint64_t *deleted)
{
	struct cfs_oid *oids = malloc(DELETE_BATCH * sizeof(*oids));
	uint32_t n = 0;
	int rc = oids ? 0 : -ENOMEM;

	for (size_t i = 0; i < f->n_objects && !rc; i++) {
		const struct object *o = &f->objects[i];

		if (o->target == target && is_garbage(o))
			oids[n++] = o->oid;
		if (n < DELETE_BATCH && (i + 1 < f->n_objects || !n))
			continue;
		rc = fsck_delete_objects(loop, store, oids, n);
		*deleted += n;
		n = 0;
		progress(f, loop, *deleted);
	}
	free(oids);
	return rc;
}

static int drop_garbage(struct fsck *f, struct cfs_loop *loop)
{
	uint64_t deleted = 0;

	for (size_t i = 0; i < f->n_objects; i++)
		if (is_garbage(&f->objects[i])) {
			f->garbage++;
			f->garbage_bytes += f->objects[i].len;
		}
	if (!f->garbage)
		return 0;
	if (cfs_meta_holds_deletion(f->meta)) {
		finding(f, "note", "%" PRIu64 " objects (%" PRIu64 " bytes) belong to no file: kept until 'claudefs cluster accept'",
			f->garbage, f->garbage_bytes);
		return 0;
	}
	f->told_ns = cfs_clock_boot_ns(cfs_loop_clock(loop));
	for (unsigned t = 0; t < CFS_NODE_TARGETS_MAX && f->repair; t++) {
		int rc = f->stores[t] ? delete_garbage(f, loop, f->stores[t], t, &deleted) : 0;

		if (rc)
			return cmd_fail(FSCK_OPERATIONAL, "fsck", "%s: cannot delete objects, %" PRIu64 " of %" PRIu64 " were: %s",
					f->cfg.targets[t], deleted, f->garbage, strerror(-rc));
	}
	finding(f, f->repair ? "fixed" : "note", "%" PRIu64 " objects (%" PRIu64 " bytes) belong to no file: %s",
		f->garbage, f->garbage_bytes,
		f->repair ? "deleted" : "left by writes that were never committed; --repair deletes them");
	return 0;
}

static void on_fault(void *arg, const char *text)
{
	struct fsck *f = arg;

	if (json_object_size(f->faults) == FINDINGS_PRINTED_MAX || json_object_get(f->faults, text) ||
	    json_object_set_new_nocheck(f->faults, text, json_true()))
		f->faults_untold++;
}

static void on_fault_left(void *arg, const char *text)
{
	struct fsck *f = arg;

	if (json_object_del(f->faults, text) && f->faults_untold)
		f->faults_untold--;
	finding(f, "error", "metadata: %s", text);
}

/* what is wrong with it; with --repair, mends it, and looks again for what could not be mended */
static int check_meta(struct fsck *f)
{
	const char *text;
	json_t *v;
	int rc;

	if (!f->repair)
		return cfs_meta_check(f->meta, false, on_fault_left, f);
	rc = cfs_meta_check(f->meta, true, on_fault, f);
	if (rc <= 0)
		return rc;
	f->mended = true;
	rc = cfs_meta_check(f->meta, false, on_fault_left, f);
	if (rc < 0)
		return rc;
	json_object_foreach(f->faults, text, v)
		finding(f, "fixed", "metadata: %s", text);
	f->fixed += f->faults_untold;
	return rc;
}

/* ---- 3 and 4 -------------------------------------------------------------------------------------- */
static void close_all(struct fsck *f, struct cfs_loop *loop)
{
	cfs_meta_close(f->meta);
	f->meta = NULL;
	cfs_map_put(f->map);
	f->map = NULL;
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		if (f->stores[i])
			fsck_close_store(loop, f->stores[i]);
		cfs_dev_close(f->devs[i]);
		f->stores[i] = NULL;
		f->devs[i] = NULL;
	}
}

static int open_stores(struct fsck *f, struct cfs_loop *loop)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		struct cfs_store_params sp = { .clock = cfs_loop_clock(loop) };
		struct cfs_store_stat st;
		char err[512] = "";
		int rc;

		if (!f->cfg.targets[i])
			continue;
		rc = cfs_dev_open(loop, f->cfg.targets[i], 0, &f->devs[i]);
		sp.dev = f->devs[i];
		if (!rc)
			rc = cfs_store_open(&sp, &f->stores[i], err, sizeof(err));
		if (rc)
			return cmd_fail(FSCK_OPERATIONAL, "fsck", "%s: %s", f->cfg.targets[i], err[0] ? err : strerror(-rc));
		cfs_store_stat(f->stores[i], &st);
		memcpy(f->cluster, st.cluster, sizeof(f->cluster));
		f->ids[i] = st.target_id;
	}
	return 0;
}

/* the map in the state, if it has targets of other servers */
static int look_at_map(struct fsck *f)
{
	uint8_t *bytes = malloc(CFS_BODY_MAX);
	const char *why = "";
	uint32_t len = 0, ours = 0;
	int rc = bytes ? cfs_meta_map(f->meta, bytes, &len) : -ENOMEM;

	if (!rc)
		rc = cfs_map_decode(bytes, len, &f->map, &why);
	free(bytes);
	if (rc == -ENOENT)
		return 0;
	if (rc)
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "the cluster map in %s cannot be read: %s", f->cfg.state_dir, why[0] ? why : strerror(-rc));
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		ours += f->stores[i] && cfs_map_target(f->map, f->ids[i]);
	if (ours == f->map->n_targets) {
		cfs_map_put(f->map);
		f->map = NULL;
	}
	return 0;
}

static int open_meta(struct fsck *f)
{
	struct cfs_meta_params mp = { .map_bytes = CFS_GIB };
	char err[512] = "", path[PATH_MAX];
	int rc;

	memcpy(mp.cluster, f->cluster, sizeof(mp.cluster));
	snprintf(path, sizeof(path), "%s/shard0", f->cfg.state_dir);
	mp.path = path;
	rc = cfs_meta_open(&mp, &f->meta, err, sizeof(err));
	if (rc)
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "%s: %s", path, err[0] ? err : strerror(-rc));
	return look_at_map(f);
}

static int open_all(struct fsck *f, struct cfs_loop *loop)
{
	int rc = open_stores(f, loop);

	return rc ? rc : open_meta(f);
}

static void on_s3_fault(void *arg, uint64_t ino, const char *text)
{
	struct fsck *f = arg;

	finding(f, "error", "%s%s%s", ino ? file_name(f, ino) : "", ino ? ", " : "", text);
}

static int check_s3(struct fsck *f)
{
	const struct fsck_s3_params p = { .options = &f->cfg.s3.store, .meta = f->meta, .shard = f->shard, .read_data = f->read_s3,
					  .fault = on_s3_fault, .arg = f };
	uint64_t errors = f->errors;
	char err[512];

	if (!cfs_meta_tier(f->meta)->blob_bytes || f->no_s3)
		return 0;
	if (!f->cfg.s3.enabled)
		snprintf(err, sizeof(err), "the configuration has no [s3] section");
	if (!f->cfg.s3.enabled || fsck_s3(&p, err, sizeof(err)))
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "cannot check the blobs in S3: %s; --no-s3 skips them", err);
	if ((f->map || f->cfg.storage) && f->errors > errors)
		finding(f, "note", "if other servers have run since this one stopped, they may have deleted blobs that it still lists");
	return 0;
}

static void on_shard_fault(void *arg, uint32_t shard, const char *text)
{
	finding(arg, "error", "metadata of shard %" PRIu32 ": %s", shard, text);
}

static void on_shard_meta_fault(void *arg, const char *text)
{
	on_shard_fault(arg, ((const struct fsck *)arg)->shard, text);
}

static void check_shard(void *arg, uint32_t shard, struct cfs_meta *meta)
{
	struct fsck *f = arg;
	struct cfs_meta *root = f->meta;
	int rc;

	f->meta = meta;
	f->shard = shard;
	rc = cfs_meta_check(meta, false, on_shard_meta_fault, f);
	if (rc >= 0)
		rc = cfs_meta_walk_extents(meta, on_extent, f);
	if (rc < 0)
		on_shard_fault(f, shard, strerror(-rc));
	else
		f->shards_checked |= 1ull << shard;
	if (rc >= 0 && !f->shards_s3_rc)
		f->shards_s3_rc = check_s3(f);
	f->meta = root;
	f->shard = 0;
}

static void check_shards(struct fsck *f, struct cfs_loop *loop)
{
	const struct fsck_shards_params p = { .loop = loop, .cfg = &f->cfg, .root = f->meta, .check = check_shard,
					      .fault = on_shard_fault, .arg = f };

	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		if (f->stores[i])
			fsck_shards(&p, f->stores[i]);
}

static int list_objects(struct fsck *f)
{
	int rc = 0;

	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX && !rc; i++)
		rc = f->stores[i] ? list_store(f, f->stores[i], i) : 0;
	if (rc)
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "the objects cannot be listed: %s", strerror(-rc));
	if (f->n_objects)
		qsort(f->objects, f->n_objects, sizeof(*f->objects), object_cmp);
	return 0;
}

static int check_storage_node(struct fsck *f, struct cfs_loop *loop)
{
	const int rc = open_stores(f, loop) ?: list_objects(f);

	if (rc)
		return f->errors || f->n_damaged ? FSCK_ERRORS : rc;
	sort_damaged(f, loop);
	check_shards(f, loop);
	return 0;
}

static int check_state(struct fsck *f, struct cfs_loop *loop)
{
	int rc = list_objects(f);

	if (rc)
		return rc;
	rc = check_meta(f);
	if (rc >= 0) {
		sort_damaged(f, loop);
		rc = cfs_meta_walk_extents(f->meta, on_extent, f);
	}
	if (rc < 0)
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "%s/shard0: cannot read the metadata: %s", f->cfg.state_dir, strerror(-rc));
	check_shards(f, loop);
	tell_damaged(f);
	if (f->missing)
		finding(f, "note", "%" PRIu64 " extents have no copy here that should be: the server gets them from others when it runs", f->missing);
	if (f->left_over)
		finding(f, "note", "%" PRIu64 " evicted extents still have a copy here: the server deletes it when it runs", f->left_over);
	mark_dead(f, f->meta);
	mark_held(f);
	return f->map ? 0 : drop_garbage(f, loop);
}

/* 2 to 4 of the only server */
static int check_alone(struct fsck *f, struct cfs_loop *loop)
{
	char err[512] = "";
	int rc, s3_rc;

	close_all(f, loop);
	if (fsck_node_run(loop, &f->cfg, f->accept_rollback ? FSCK_RUN_ACCEPT_ROLLBACK : FSCK_RUN_RECOVER, err, sizeof(err)))
		return cmd_fail(f->errors || f->n_damaged ? FSCK_ERRORS : FSCK_OPERATIONAL, "fsck", "recovery failed: %s", err);
	rc = open_all(f, loop);
	if (!rc)
		rc = check_state(f, loop);
	s3_rc = rc ? 0 : check_s3(f);
	close_all(f, loop);
	/* the log knows nothing of what was mended: a checkpoint makes it what a restart begins with */
	if (!rc && f->mended && fsck_node_run(loop, &f->cfg, FSCK_RUN_CHECKPOINT, err, sizeof(err)))
		rc = cmd_fail(FSCK_OPERATIONAL, "fsck", "repaired, but cannot take a checkpoint: %s", err);
	return rc ? rc : s3_rc;
}

/* 3 and 4 of one of several */
static int check_member(struct fsck *f, struct cfs_loop *loop)
{
	if (!f->map)
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "the targets' own records were checked; there is no metadata here: start the server, and stop it");
	if (f->repair && f->map->n_nodes == 1)
		return cmd_fail(FSCK_OPERATIONAL, "fsck",
				"a target of this server is not in the configuration: list it again, or remove it with 'claudefs target remove'");
	if (f->repair)
		return cmd_fail(FSCK_OPERATIONAL, "fsck",
				"one of several servers cannot be repaired by itself: without %s/shard0 it rebuilds its metadata", f->cfg.state_dir);
	return check_state(f, loop) ?: check_s3(f);
}

/* recovery rebuilds a doubtful state, unless this is one of several servers */
static bool is_rebuilt_first(struct fsck *f)
{
	char path[PATH_MAX];
	const char *doubt;

	snprintf(path, sizeof(path), "%s/shard0", f->cfg.state_dir);
	doubt = cfs_meta_doubt(path);
	if (doubt && (f->cfg.n_members || f->cfg.n_join))
		finding(f, "note", "the state in %s may not be whole (%s): the server rebuilds it when it starts", path, doubt);
	return doubt && !f->cfg.n_members && !f->cfg.n_join;
}

static int run(struct fsck *f)
{
	struct cfs_loop *loop = NULL;
	int rc = cfs_dev_loop_create(256, (const char *const *)f->cfg.targets, CFS_NODE_TARGETS_MAX, &loop);

	if (rc)
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "io_uring: %s", strerror(-rc));
	rc = check_targets(f, loop);
	if (!rc && f->cfg.storage)
		rc = check_storage_node(f, loop);
	if (!rc && !f->cfg.storage)
		rc = open_stores(f, loop) ?: (is_rebuilt_first(f) ? 0 : open_meta(f));
	if (!rc && !f->cfg.storage)
		rc = f->map || f->cfg.n_members || f->cfg.n_join ? check_member(f, loop) : check_alone(f, loop);
	close_all(f, loop);
	cfs_loop_destroy(loop);
	tell_damaged(f);	/* if it did not come to that: all of them */
	return rc ? rc : f->shards_s3_rc;
}

static void usage(FILE *out)
{
	fputs("Usage: claudefs fsck [--repair [--accept-rollback]] [--no-s3|--read-s3] [--json] --config FILE\n"
	      "Checks the data of a server that is not running; FILE is its claudefsd.conf.\n"
	      "  --repair   fix the errors that have an unambiguous repair\n"
	      "  --accept-rollback  use a journal that is older than the other disks or the state\n"
	      "             directory of a single server, and delete all data written since\n"
	      "  --no-s3    do not check the blobs in S3\n"
	      "  --read-s3  also download all data in S3 and verify its checksums\n"
	      "Exits 0 clean, 1 errors corrected, 4 errors left, 8 operational error, 16 usage error.\n", out);
}

int cmd_fsck(int argc, char **argv)
{
	static const struct option opts[] = {
		{ "config", required_argument, NULL, 'c' }, { "repair", no_argument, NULL, 'r' },
		{ "no-s3", no_argument, NULL, 'n' }, { "read-s3", no_argument, NULL, 's' },
		{ "accept-rollback", no_argument, NULL, 'a' },
		{ "json", no_argument, NULL, 'j' }, { "help", no_argument, NULL, 'h' }, { 0 },
	};
	struct fsck f = { .repair = false };
	const char *config = NULL;
	char err[512] = "", uuid[37];
	int c, rc;

	while ((c = getopt_long(argc, argv, "c:h", opts, NULL)) != -1) {
		switch (c) {
		case 'c': config = optarg; break;
		case 'r': f.repair = true; break;
		case 'a': f.accept_rollback = true; break;
		case 'n': f.no_s3 = true; break;
		case 's': f.read_s3 = true; break;
		case 'j': f.json = true; break;
		default:
			usage(c == 'h' ? stdout : stderr);
			return c == 'h' ? FSCK_OK : FSCK_USAGE;
		}
	}
	if (!config || optind != argc || (f.no_s3 && f.read_s3) || (f.accept_rollback && !f.repair)) {
		usage(stderr);
		return FSCK_USAGE;
	}
	cfs_log_init("claudefs fsck", NULL, CFS_LOG_ERR);
	if (cfs_config_init(&f.cfg))
		return cmd_fail(FSCK_OPERATIONAL, "fsck", "out of memory");
	f.findings = json_array();
	f.faults = json_object();
	if (cfs_config_read(&f.cfg, config, err, sizeof(err)) || cfs_config_check(&f.cfg, err, sizeof(err)))
		rc = cmd_fail(FSCK_OPERATIONAL, "fsck", "%s", err);
	else
		rc = run(&f);
	if (!rc)
		rc = f.errors ? FSCK_ERRORS : f.fixed ? FSCK_FIXED : FSCK_OK;
	cmd_print_uuid(uuid, f.cluster);
	if (f.json && rc < FSCK_OPERATIONAL) {
		json_t *root = json_pack("{s:i, s:s, s:I, s:I, s:I, s:I, s:I, s:I, s:O}", "schema", 1, "cluster", uuid, "objects",
					 (json_int_t)f.n_objects, "extents", (json_int_t)f.extents, "errors",
					 (json_int_t)f.errors, "fixed", (json_int_t)f.fixed, "notes", (json_int_t)f.notes,
					 "unreferenced_objects", (json_int_t)f.garbage, "findings", f.findings);

		json_dumpf(root, stdout, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
		putchar('\n');
		json_decref(root);
	} else if (rc < FSCK_OPERATIONAL) {
		printf("cluster %s: %zu objects, %" PRIu64 " extents: %" PRIu64 " errors, %" PRIu64 " fixed\n", uuid,
		       f.n_objects, f.extents, f.errors, f.fixed);
	}
	json_decref(f.findings);
	json_decref(f.faults);
	free(f.damaged);
	free(f.objects);
	cfs_config_free(&f.cfg);
	return rc;
}
