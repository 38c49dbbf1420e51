/* SPDX-License-Identifier: MIT */
/*
 * lease.c - the lease table. Two hash tables, inode -> object and (inode, owner) -> record, and lists
 * of the records of each object and of each owner. Owned by the shard leader; one thread.
 */
#include "server/leader/lease.h"

#include <claudefs/wire_volume.h>

#include "base/limit.h"

CFS_LIMIT(CONTEND_PASSES, CFS_CONTEND_PASSES, 1);
CFS_LIMIT(STORM_BREAKS, CFS_STORM_BREAKS, 1);
CFS_LIMIT(SCAN_MISSES, CFS_SCAN_MISSES, 1);
CFS_LIMIT(SCAN_RECALLS, CFS_SCAN_RECALLS, 1);
#define FIRST_BUCKETS 1024u
#define COUNT_BITS (64u / CFS_DIR_COUNTED_PARTS) /* of a field of n_cached; sessions need 17 */

static uint64_t lease_hash(const struct cfs_lease_owner *o, uint64_t ino)
{
	return ino + 0x9e3779b97f4a7c15ull * (uint64_t)(uintptr_t)o;
}

void cfs_leases_init(struct cfs_leases *t, uint64_t max)
{
	memset(t, 0, sizeof(*t));
	t->max = max;
	cfs_list_init(&t->storms);
	cfs_list_init(&t->delegated);
	cfs_list_init(&t->written);
	for (size_t slot = 0; slot < CFS_ARRAY_SIZE(t->viewed); slot++)
		cfs_list_init(&t->viewed[slot]);
	t->conversions = 1;
	cfs_slab_init(&t->obj_slab, sizeof(struct cfs_lease_obj));
	cfs_slab_init(&t->lease_slab, sizeof(struct cfs_lease));
	cfs_htable_resize(&t->objs, FIRST_BUCKETS);
	cfs_htable_resize(&t->leases, FIRST_BUCKETS);
}

static void obj_put(struct cfs_leases *t, struct cfs_lease_obj *obj)
{
	if (!cfs_list_empty(&obj->holders) || !cfs_list_empty(&obj->storm_link))
		return;
	CFS_ASSERT(!obj->excl);
	cfs_list_del(&obj->kind_link);
	cfs_htable_del(&t->objs, &obj->node);
	cfs_slab_put(&t->obj_slab, obj);
}

void cfs_leases_free(struct cfs_leases *t)
{
	cfs_leases_sweep(t, UINT64_MAX);
	CFS_ASSERT(!t->leases.n && !t->objs.n);
	cfs_htable_free(&t->objs);
	cfs_htable_free(&t->leases);
	cfs_slab_free(&t->obj_slab);
	cfs_slab_free(&t->lease_slab);
}

struct cfs_lease_obj *cfs_lease_obj(const struct cfs_leases *t, uint64_t ino)
{
	return cfs_htable_find(&t->objs, ino, struct cfs_lease_obj, node);
}

struct cfs_lease *cfs_lease_get(const struct cfs_leases *t, const struct cfs_lease_owner *o, uint64_t ino)
{
	const uint64_t hash = lease_hash(o, ino);
	struct cfs_lease *l;

	cfs_htable_for_key(l, &t->leases, hash, node)
		if (l->owner == o && l->obj->ino == ino)
			return l;
	return NULL;
}

static struct cfs_lease_obj *obj_make(struct cfs_leases *t, uint64_t ino, bool dir)
{
	struct cfs_lease_obj *obj = cfs_lease_obj(t, ino);

	if (obj)
		return obj;
	obj = cfs_slab_get(&t->obj_slab);
	if (!obj)
		return NULL;
	obj->ino = ino;
	obj->dir = dir;
	cfs_list_init(&obj->holders);
	cfs_list_init(&obj->storm_link);
	cfs_list_init(&obj->kind_link);
	if (cfs_ino_is_view(ino))
		cfs_list_add_tail(&t->viewed[cfs_ino_slot(ino)], &obj->kind_link);
	cfs_htable_add(&t->objs, &obj->node, ino);
	return obj;
}

void cfs_lease_note_written(struct cfs_leases *t, struct cfs_lease_obj *obj)
{
	if (cfs_list_empty(&obj->kind_link))
		cfs_list_add_tail(obj->dir ? &t->delegated : &t->written, &obj->kind_link);
}

static void set_mode(struct cfs_leases *t, struct cfs_lease *l, unsigned mode)
{
	uint64_t *n = l->obj->dir ? &t->dir_leases : &t->file_leases;

	if (!l->mode && mode)
		++*n;
	if (l->mode && !mode)
		--*n;
	if (l->obj->dir) {
		int more = (mode == CFS_LEASE_EXCL) - (l->mode == CFS_LEASE_EXCL);

		t->delegations += more;
		l->owner->delegations += more;
	}
	if (mode == CFS_LEASE_EXCL) {
		l->obj->excl = l;
		cfs_list_del(&l->obj->kind_link); /* a barrier may have passed its old place */
		cfs_lease_note_written(t, l->obj);
	} else if (l->obj->excl == l) {
		l->obj->excl = NULL;
		l->told = false;
		l->clean = false;
		l->obj->collected |= !l->obj->dir && l->owner->collects;
		if (!l->obj->collected)
			cfs_list_del(&l->obj->kind_link);
		if (!l->obj->dir && t->exclusive_ended)
			t->exclusive_ended(t, l->obj->ino);
	}
	l->mode = (uint8_t)mode;
	if (!mode)
		l->declines = 0;
}

struct cfs_lease *cfs_lease_grant(struct cfs_leases *t, struct cfs_lease_owner *o, uint64_t ino, bool dir,
				  unsigned mode, bool open)
{
	struct cfs_lease *l = cfs_lease_get(t, o, ino), *other;
	struct cfs_lease_obj *obj;
	struct cfs_list *pos;

	if (!l) {
		if (t->leases.n >= t->max)
			return NULL;
		obj = obj_make(t, ino, dir);
		if (!obj)
			return NULL;
		l = cfs_slab_get(&t->lease_slab);
		if (!l) {
			obj_put(t, obj);
			return NULL;
		}
		l->obj = obj;
		l->owner = o;
		l->lacks = CFS_DIR_ALL;
		cfs_list_add_tail(&obj->holders, &l->obj_link);
		cfs_list_add_tail(&o->leases, &l->owner_link);
		o->n++;
		o->dirs += obj->dir;
		cfs_htable_add(&t->leases, &l->node, lease_hash(o, ino));
	}
	if (mode > l->mode) {
		CFS_ASSERT(!l->breaking);
		CFS_ASSERT(!l->obj->excl || l->obj->excl == l);
		if (mode == CFS_LEASE_EXCL) {
			l->obj->through = false; /* the holder has the attributes, and may keep them when it is lowered */
			cfs_list_for_each(pos, &l->obj->holders) {
				other = cfs_list_entry(pos, struct cfs_lease, obj_link);
				CFS_ASSERT(other == l || other->mode == CFS_LEASE_NONE);
			}
		}
		set_mode(t, l, mode);
	}
	if (open)
		l->open = 1;
	cfs_lease_set_lacks(l, 0);
	return l;
}

void cfs_lease_set_lacks(struct cfs_lease *l, unsigned lacks)
{
	for (unsigned i = 0; l->obj->dir && i < CFS_DIR_COUNTED_PARTS; i++)
		l->obj->n_cached += ((uint64_t)(l->lacks >> i & 1u) - (lacks >> i & 1u)) << i * COUNT_BITS;
	if (l->obj->dir && l->lacks & ~lacks) {
		cfs_list_del(&l->obj_link);
		cfs_list_add_head(&l->obj->holders, &l->obj_link);
	}
	l->lacks = lacks & (CFS_DIR_ALL | CFS_DIR_ACCESS);
}

/* 0 unless the part with this index is among @parts. */
static uint32_t count_cached(const struct cfs_lease_obj *dir, unsigned parts, unsigned index)
{
	return dir->dir && parts >> index & 1 ? (uint32_t)(dir->n_cached >> index * COUNT_BITS) & ((1u << COUNT_BITS) - 1) : 0;
}

uint32_t cfs_lease_most_cached(const struct cfs_lease_obj *dir, unsigned parts)
{
	uint32_t most = 0;

	for (unsigned i = 0; i < CFS_DIR_COUNTED_PARTS; i++)
		most = cfs_max(most, count_cached(dir, parts, i));
	return most;
}

uint32_t cfs_lease_sum_cached(const struct cfs_lease_obj *dir, unsigned parts)
{
	uint32_t sum = 0;

	for (unsigned i = 0; i < CFS_DIR_COUNTED_PARTS; i++)
		sum += count_cached(dir, parts, i);
	return parts >> CFS_DIR_COUNTED_PARTS ? UINT32_MAX : sum;
}

static void lease_free(struct cfs_leases *t, struct cfs_lease *l)
{
	struct cfs_lease_obj *obj = l->obj;

	set_mode(t, l, CFS_LEASE_NONE);
	cfs_lease_set_lacks(l, CFS_DIR_ALL | CFS_DIR_ACCESS);
	cfs_list_del(&l->obj_link);
	cfs_list_del(&l->owner_link);
	l->owner->n--;
	l->owner->dirs -= obj->dir;
	cfs_htable_del(&t->leases, &l->node);
	cfs_slab_put(&t->lease_slab, l);
	obj_put(t, obj);
}

void cfs_lease_lower(struct cfs_leases *t, struct cfs_lease *l, unsigned mode, bool open)
{
	if (mode < l->mode)
		set_mode(t, l, mode);
	l->open = open;
	if (!l->mode && !l->open && !l->breaking)
		lease_free(t, l);
}

void cfs_lease_break_begin(struct cfs_lease *l, unsigned keep)
{
	if (!l->breaking || keep < l->keep)
		l->keep = (uint8_t)keep;
	l->breaking++;
}

void cfs_lease_break_end(struct cfs_leases *t, struct cfs_lease *l, unsigned keep, bool open)
{
	CFS_ASSERT(l->breaking);
	l->breaking--;
	cfs_lease_lower(t, l, keep, open);
}

void cfs_lease_break_declined(struct cfs_leases *t, struct cfs_lease *l, uint64_t now_ns)
{
	l->declines += l->mode && l->declines < CFS_DECLINES_MAX;
	t->declined[l->obj->ino % CFS_DECLINED_FILES] = (struct cfs_decline){ l->obj->ino, now_ns };
	cfs_lease_break_end(t, l, l->mode, true);
}

static uint64_t ns_since_decline(const struct cfs_leases *t, const struct cfs_lease *l, uint64_t now_ns)
{
	const struct cfs_decline *last = &t->declined[l->obj->ino % CFS_DECLINED_FILES];

	return l->declines && last->ino == l->obj->ino ? now_ns - last->at_ns : UINT64_MAX;
}

bool cfs_lease_awaits_writer(const struct cfs_leases *t, uint64_t ino, uint64_t now_ns)
{
	const struct cfs_lease_obj *obj = cfs_lease_obj(t, ino);

	return obj && obj->excl && ns_since_decline(t, obj->excl, now_ns) < CFS_DECLINED_NS;
}

bool cfs_lease_has_respite(const struct cfs_leases *t, const struct cfs_lease *l, uint64_t now_ns)
{
	return ns_since_decline(t, l, now_ns) < CFS_RESPITE_NS;
}

void cfs_lease_drop_owner(struct cfs_leases *t, struct cfs_lease_owner *o)
{
	while (!cfs_list_empty(&o->leases))
		lease_free(t, cfs_list_first(&o->leases, struct cfs_lease, owner_link));
	CFS_ASSERT(!o->n);
}

static bool in_storm_window(const struct cfs_lease_obj *obj, uint64_t now_ns)
{
	return (uint32_t)(now_ns / CFS_NSEC_PER_MSEC) - obj->window_ms < CFS_STORM_WINDOW_NS / CFS_NSEC_PER_MSEC;
}

void cfs_lease_note_break(struct cfs_leases *t, struct cfs_lease_obj *obj, unsigned parts, uint64_t now_ns)
{
	if (!in_storm_window(obj, now_ns) || !obj->breaks) {
		obj->window_ms = (uint32_t)(now_ns / CFS_NSEC_PER_MSEC);
		obj->breaks = 0;
		obj->changing = 0;
	}
	obj->changing |= parts;
	if (++obj->breaks > STORM_BREAKS) {
		obj->stormy = obj->changing;
		obj->storm_ns = now_ns + CFS_STORM_QUIET_NS;
		obj->breaks = 0;
	}
	/* the counters must survive the last holder's leaving, or nothing would ever be contended */
	if (cfs_list_empty(&obj->storm_link))
		cfs_list_add_tail(&t->storms, &obj->storm_link);
}

void cfs_lease_begin_storm(struct cfs_leases *t, struct cfs_lease_obj *dir, unsigned parts, uint64_t now_ns)
{
	dir->stormy = ((cfs_lease_storm(dir, now_ns) ? dir->stormy : 0) | parts) & CFS_DIR_ALL;
	dir->storm_ns = now_ns + CFS_STORM_QUIET_NS;
	if (cfs_list_empty(&dir->storm_link))
		cfs_list_add_tail(&t->storms, &dir->storm_link);
}

void cfs_lease_note_change(struct cfs_lease_obj *dir, struct cfs_lease_owner *o, uint64_t session, uint64_t now_ns)
{
	if (!cfs_lease_storm(dir, now_ns) || !dir->dir)
		return;
	if (o->scanned_dir == dir->ino)
		o->scanned_dir = 0;
	if (o->changed_dir != dir->ino) {
		o->rival_ns = 0;
	} else if (dir->writer != session && now_ns - o->changed_ns < CFS_RIVAL_NS) {
		o->rival_ns = now_ns + CFS_RIVAL_NS;
		dir->storm_ns = now_ns + CFS_STORM_QUIET_NS; /* rivals cause no recalls that would prolong it */
	}
	o->changed_dir = dir->ino;
	o->changed_ns = now_ns;
	dir->writer = session;
}

void cfs_lease_note_miss(const struct cfs_lease_obj *dir, struct cfs_lease_owner *o, uint64_t now_ns)
{
	if (!(cfs_lease_withheld(dir, o, now_ns) & ~CFS_DIR_ABSENT))
		return;
	if (o->scanned_dir != dir->ino || now_ns - o->scan_ns > CFS_SCAN_WINDOW_NS) {
		o->scanned_dir = dir->ino;
		o->scan_ns = now_ns;
		o->misses = o->recalls_left = 0;
	}
	if (++o->misses == SCAN_MISSES) {
		o->misses = 0;
		o->recalls_left = SCAN_RECALLS;
	}
}

static void set_contended(struct cfs_lease_obj *obj, uint64_t now_ns)
{
	obj->through_ms = (uint32_t)(now_ns / CFS_NSEC_PER_MSEC) + CFS_CONTEND_QUIET_MS;
	obj->through_ms += !obj->through_ms;
}

void cfs_lease_note_writer(struct cfs_leases *t, struct cfs_lease_obj *obj, uint64_t session, uint64_t waited_ns,
			   uint64_t now_ns)
{
	uint32_t now_ms = (uint32_t)(now_ns / CFS_NSEC_PER_MSEC);
	uint64_t waits = waited_ns / (CFS_CONTEND_WAIT_MS * CFS_NSEC_PER_MSEC);
	bool first = !obj->writer;

	CFS_ASSERT(!obj->dir && session);
	if (obj->writer == session)
		return;
	obj->writer = session;
	if (first)
		return;
	if (cfs_lease_through(obj, now_ns)) {
		set_contended(obj, now_ns);
		return;
	}
	if (now_ms - obj->pass_ms >= CFS_CONTEND_WINDOW_MS || !obj->passes) {
		obj->pass_ms = now_ms;
		obj->passes = 0;
	}
	obj->passes += (uint8_t)(1 + cfs_min(waits, (uint64_t)CONTEND_PASSES));
	if (obj->passes > CONTEND_PASSES) {
		obj->through = false; /* attributes were granted since it was, if ever */
		set_contended(obj, now_ns);
		obj->passes = 0;
	}
	if (cfs_list_empty(&obj->storm_link))
		cfs_list_add_tail(&t->storms, &obj->storm_link);
}

void cfs_lease_stay_contended(struct cfs_leases *t, struct cfs_lease_obj *obj, uint64_t now_ns)
{
	CFS_ASSERT(!obj->dir);
	obj->through = cfs_lease_through(obj, now_ns);
	set_contended(obj, now_ns);
	if (cfs_list_empty(&obj->storm_link))
		cfs_list_add_tail(&t->storms, &obj->storm_link);
}

void cfs_lease_through_begin(struct cfs_lease_obj *obj, uint64_t now_ns)
{
	CFS_ASSERT(!obj->dir && !obj->excl && cfs_lease_contended(obj, now_ns));
	CFS_ASSERT(!cfs_list_empty(&obj->storm_link)); /* it is not forgotten before that is over */
	obj->through = true;
}

void cfs_leases_sweep(struct cfs_leases *t, uint64_t now_ns)
{
	struct cfs_list *pos, *tmp;

	cfs_list_for_each_safe(pos, tmp, &t->storms) {
		struct cfs_lease_obj *obj = cfs_list_entry(pos, struct cfs_lease_obj, storm_link);

		if (obj->storm_ns > now_ns)
			continue;
		if (now_ns != UINT64_MAX && (in_storm_window(obj, now_ns) || cfs_lease_contended(obj, now_ns) ||
		    (obj->passes && (uint32_t)(now_ns / CFS_NSEC_PER_MSEC) - obj->pass_ms < CFS_CONTEND_WINDOW_MS)))
			continue;
		if (!obj->dir)
			obj->through_ms = 0;
		obj->through = false;
		obj->passes = 0;
		cfs_list_del(&obj->storm_link);
		obj_put(t, obj);
	}
}

uint64_t cfs_leases_bytes(const struct cfs_leases *t)
{
	return t->obj_slab.used * t->obj_slab.size + t->lease_slab.used * t->lease_slab.size +
	       (t->objs.mask + t->leases.mask + 2) * sizeof(void *);
}
