// SPDX-License-Identifier: MIT
/* fsck_targets.c - scans the targets, and tracks their damaged records; see fsck_i.h. */
#include "server/offline/fsck_i.h"

#include "server/offline/fsck_node.h"
#include "server/recovery/owners.h"

#include <stdlib.h>
#include <string.h>

/* False without memory. */
static bool damaged_add(struct cfs_fsck *f, const struct cfs_store_finding *s)
{
	if (f->n_damaged == f->cap_damaged) {
		size_t cap = f->cap_damaged ? f->cap_damaged * 2 : 64;
		struct cfs_fsck_damage *d = realloc(f->damaged, cap * sizeof(*d));

		if (!d)
			return false;
		f->damaged = d;
		f->cap_damaged = cap;
	}
	f->damaged[f->n_damaged++] = (struct cfs_fsck_damage){ .found = *s, .needed = true };
	return true;
}

static void report_record(struct cfs_fsck *f, const struct cfs_store_finding *s, bool error,
			  const char *more)
{
	cfs_fsck_report(f, error ? CFS_FSCK_ERROR : CFS_FSCK_NOTE,
			"segment %u, offset %" PRIu64 ": %s%s", s->segment, s->offset, s->text,
			more);
}

/*
 * Without its shard's metadata, an object counts as needed. A storage node cannot identify
 * erasure-coded fragments.
 */
static bool is_needed(const struct cfs_fsck *f, const struct cfs_fsck_damage *d)
{
	const bool checked = f->shards_checked >> cfs_oid_shard(&d->found.oid) & 1;

	return d->needed || (!d->replaced && (!checked || f->config->storage));
}

void cfs_fsck_report_damaged(struct cfs_fsck *f)
{
	for (size_t i = 0; i < f->n_damaged; i++) {
		const bool needed = is_needed(f, &f->damaged[i]);

		report_record(f, &f->damaged[i].found, needed,
			      needed ? "" : "; nothing needs it any more");
	}
	f->n_damaged = 0;
}

static void on_store_finding(void *arg, const struct cfs_store_finding *s)
{
	if (!s->error || !(s->oid.owner || s->oid.seq) || !damaged_add(arg, s))
		report_record(arg, s, s->error, "");
}

static void on_store_progress(void *arg, uint64_t done_bytes, uint64_t total_bytes)
{
	const struct cfs_fsck *f = arg;

	f->params->progress(f->params->arg, CFS_FSCK_SCANNING, done_bytes, total_bytes);
}

int cfs_fsck_scan_targets(struct cfs_fsck *f)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		struct cfs_store_checked c = { 0 };
		struct cfs_dev *dev = NULL;
		char err[256] = "";
		int rc;

		if (!f->config->targets[i])
			continue;
		rc = cfs_dev_open(f->loop, f->config->targets[i], 0, &dev);
		if (!rc)
			rc = cfs_store_check_watched(dev, on_store_finding, on_store_progress, f,
						     &c, err, sizeof(err));
		f->params->progress(f->params->arg, CFS_FSCK_SCANNED, 0, 0);
		cfs_dev_close(dev);
		if (rc)
			return fsck_fail(f, "%s: %s", f->config->targets[i],
					 err[0]	      ? err :
					 rc == -EBUSY ? "is in use: stop the server first" :
							strerror(-rc));
	}
	return 0;
}

static int damaged_cmp(const void *a, const void *b)
{
	return memcmp(&((const struct cfs_fsck_damage *)a)->found.oid,
		      &((const struct cfs_fsck_damage *)b)->found.oid, sizeof(struct cfs_oid));
}

/* The cleaner may have left an old record, or the object may have been written again. */
void cfs_fsck_sort_damaged(struct cfs_fsck *f)
{
	if (f->n_damaged)
		qsort(f->damaged, f->n_damaged, sizeof(*f->damaged), damaged_cmp);
	for (size_t i = 0; i < f->n_damaged; i++) {
		struct cfs_fsck_damage *d = &f->damaged[i];
		const struct cfs_fsck_object *o = cfs_fsck_find_object(f, &d->found.oid);

		d->replaced =
			o && !cfs_fsck_read_object(f->loop, f->stores[o->target], &o->oid, o->len);
		d->needed =
			!d->replaced && cfs_le64_to_cpu(d->found.oid.owner) == CFS_OID_OWNER_META;
	}
}

bool cfs_fsck_need_object(struct cfs_fsck *f, const struct cfs_oid *oid)
{
	struct cfs_fsck_damage key = { .found.oid = *oid };
	struct cfs_fsck_damage *d =
		f->n_damaged ? bsearch(&key, f->damaged, f->n_damaged, sizeof(key), damaged_cmp) :
			       NULL;

	if (!d || d->replaced)
		return false;
	while (d > f->damaged && !damaged_cmp(d - 1, &key))
		d--;
	for (; d < f->damaged + f->n_damaged && !damaged_cmp(d, &key); d++)
		d->needed = true;
	return true;
}
