// SPDX-License-Identifier: MIT
/* objects.c - the objects of a life; see life.h. */
#include "base/crc32c.h"
#include "base/hash.h"
#include "selftests/drives/life.h"

#include <errno.h>
#include <string.h>

/* Leaves @ret as it is if the store does not know the object. */
static void find_place(const struct life *l, const struct object *o, struct place *ret)
{
	const uint8_t *bytes = cfs_crashdev_held(l->cd)->bytes;
	struct cfs_seg_id id;
	struct cfs_loc loc;
	uint32_t head;

	if (!cfs_object_find(l->st, &o->write.oid, &loc, &id))
		return;
	head = loc.block;
	while (head && !cfs_rec_check(bytes + cfs_seg_off(l->st, loc.seg, head), &id, head))
		head--;
	ret->head = cfs_seg_off(l->st, loc.seg, head);
	ret->offset = cfs_seg_off(l->st, loc.seg, loc.block);
	ret->len = (uint64_t)cfs_loc_span(l->st, &loc) * BLK;
}

/* An acknowledgement is checked at once, so that no power cut has to follow. */
static void acknowledge(const struct life *l, struct object *o)
{
	struct place at = { 0 };

	find_place(l, o, &at);
	if (!at.len || !cfs_crashdev_is_durable(l->cd, at.offset))
		life_fail("object %td is acknowledged, but not durable", o - l->objects);
	o->state = OBJECT_STORED;
}

static bool write_outlasts_failed_flush(const struct cfs_store *st)
{
	return !cfs_list_empty(&st->flush_wait) &&
	       cfs_list_first(&st->flush_wait, struct cfs_batch, wait)->failed_flushes !=
		       st->failed_flushes;
}

static void written(struct cfs_store_write *w, int err)
{
	struct life *l = w->user;
	struct object *o = &l->objects[cfs_le64_to_cpu(w->oid.seq)];

	if (!err)
		acknowledge(l, o);
	if (err != -ETIME)
		life_check_error(l, err, "a write");
	/* Without an open segment, a write fails before it reaches the device. */
	l->reached->states[RARE_DUPLICATE_FAILED] +=
		err && w == &o->duplicate && !l->st->failed && !l->st->n_spoilt;
	l->reached->states[RARE_WRITE_DURING_FAILED_FLUSH] +=
		!fault_is_active(&l->fault) && write_outlasts_failed_flush(l->st);
	life_request_ended(l, err);
}

static void compute_crcs(const uint8_t *data, uint32_t len, uint32_t *ret)
{
	for (uint32_t at = 0; at < len; at += CFS_CRC_BLOCK)
		ret[at / CFS_CRC_BLOCK] =
			cfs_crc32c(0, data + at, cfs_min(len - at, CFS_CRC_BLOCK));
}

static void put(struct life *l, uint32_t number)
{
	const uint32_t extra = (uint32_t)(cfs_hash_u64(l->seed << 8 | number) % 20000);
	const uint32_t len = (number % 3 == 1 ? 260000 : 1) + extra;
	const uint8_t *data = l->pattern + (size_t)number * BLK;
	struct object *o = &l->objects[number];

	*o = (struct object){ .state = OBJECT_UNCERTAIN };
	o->write = (struct cfs_store_write){ .oid = { cfs_cpu_to_le64(1), cfs_cpu_to_le64(number) },
					     .data = data,
					     .len = len,
					     .n_crcs = cfs_crcs_of(len),
					     .crcs = o->crcs,
					     .done = written,
					     .user = l };
	compute_crcs(data, len, o->crcs);
	l->fault.activity = ACTIVITY_WRITE;
	l->pending++;
	cfs_store_write(l->st, &o->write);
}

void objects_create(struct life *l, uint32_t count)
{
	CFS_ASSERT(l->n_objects + count <= LIFE_OBJECTS);
	while (count--)
		put(l, l->n_objects++);
}

void objects_duplicate(struct life *l, uint32_t count)
{
	for (struct object *o = l->objects + l->n_objects - count; count; count--, o++) {
		o->duplicate = o->write;
		l->pending++;
		cfs_store_write(l->st, &o->duplicate);
	}
}

struct deletion {
	struct cfs_store_delete request;
	int err;
};

static void deleted(struct cfs_store_delete *d, int err)
{
	cfs_container_of(d, struct deletion, request)->err = err;
	life_check_error(d->user, err, "a deletion");
	life_request_ended(d->user, err);
}

static int delete_oids(struct life *l, const struct cfs_oid *oids, uint32_t count)
{
	struct deletion d = { .request = { .oids = oids, .n = count, .done = deleted, .user = l } };

	l->fault.activity = ACTIVITY_DELETE;
	l->pending++;
	cfs_store_delete(l->st, &d.request);
	life_wait(l);
	for (uint32_t i = 0; i < count; i++) {
		struct object *o = &l->objects[cfs_le64_to_cpu(oids[i].seq)];

		if (o->state == OBJECT_STORED)
			o->state = d.err ? OBJECT_UNCERTAIN : OBJECT_ABSENT;
	}
	return d.err;
}

void objects_delete(struct life *l, uint32_t first, uint32_t keep_every)
{
	struct cfs_oid oids[LIFE_OBJECTS];
	uint32_t count = 0;

	for (uint32_t i = first; i < l->n_objects; i++)
		if (!keep_every || i % keep_every)
			oids[count++] = l->objects[i].write.oid;
	if (count)
		delete_oids(l, oids, count);
}

void objects_delete_some(struct life *l)
{
	struct cfs_oid oids[LIFE_OBJECTS];
	uint32_t count = 0;

	for (const struct object *o = l->objects; o < l->objects + l->n_objects; o++)
		if (o->state == OBJECT_STORED && !life_pick(l, 3))
			oids[count++] = o->write.oid;
	if (count)
		delete_oids(l, oids, count);
}

/* NULL unless the chosen one is stored. */
static struct object *any_stored(struct life *l)
{
	struct object *o = &l->objects[life_pick(l, l->n_objects)];

	return o->state == OBJECT_STORED ? o : NULL;
}

static void written_again(struct cfs_store_write *w, int err)
{
	life_request_ended(w->user, err);
}

void objects_write_again(struct life *l)
{
	const struct object *o = any_stored(l);
	const bool differs = life_pick(l, 2);
	uint32_t crcs[CFS_OBJECT_CRCS];
	struct cfs_store_write w;
	int err;

	if (!o || !cfs_store_has(l->st, &o->write.oid))
		return;
	w = (struct cfs_store_write){ .oid = o->write.oid,
				      .data = (const uint8_t *)o->write.data + (differs ? BLK : 0),
				      .len = o->write.len,
				      .n_crcs = o->write.n_crcs,
				      .crcs = crcs,
				      .done = written_again,
				      .user = l };
	compute_crcs(w.data, w.len, crcs);
	l->fault.activity = ACTIVITY_WRITE;
	l->pending++;
	cfs_store_write(l->st, &w);
	err = life_wait(l);
	if (memcmp(w.data, o->write.data, w.len) == 0)
		life_check_error(l, err, "a repeated write");
	else if (!err)
		life_fail("object %td is acknowledged with other content", o - l->objects);
}

static void part_was_read(struct cfs_store_read *r, int err)
{
	struct life *l = r->user;
	const struct object *o = cfs_container_of(r, struct object, read);
	const uint8_t *content = o->write.data;

	if (!err && (r->ret_off > r->off || r->ret_off + r->ret_len < r->off + r->len ||
		     r->ret_off + r->ret_len > o->write.len ||
		     memcmp(r->data, content + r->ret_off, r->ret_len) != 0))
		life_fail("a part of object %td has wrong bytes", o - l->objects);
	if (cfs_store_has(l->st, &r->oid))
		life_check_error(l, err, "a read");
	cfs_store_read_release(l->st, r);
	life_request_ended(l, err);
}

void objects_read_some(struct life *l)
{
	for (struct object *o = l->objects; o < l->objects + l->n_objects; o++) {
		if (o->state != OBJECT_STORED || life_pick(l, 3))
			continue;
		o->read = (struct cfs_store_read){ .oid = o->write.oid,
						   .done = part_was_read,
						   .user = l };
		o->read.off = life_pick(l, o->write.len);
		o->read.len = 1 + life_pick(l, o->write.len - o->read.off);
		o->read.client = life_pick(l, 3);
		o->read.narrow = life_pick(l, 2);
		l->fault.activity = ACTIVITY_READ;
		l->pending++;
		cfs_store_read(l->st, &o->read);
	}
}

void objects_replace(struct life *l, uint32_t number)
{
	if (delete_oids(l, &l->objects[number].write.oid, 1))
		return;
	put(l, number);
	life_wait(l);
}

void objects_damaged(void *arg, const struct cfs_store *st, const struct cfs_oid *oid)
{
	struct life *l = arg;

	l->reached->states[RARE_CLEANER_MISREAD] += l->fault.shape->silent && st->cleaner.rot;
	l->objects[cfs_le64_to_cpu(oid->seq)].reported = true;
}

static bool is_touched(const struct life *l, const struct object *o)
{
	struct place at = o->last_seen;

	find_place(l, o, &at);
	return l->fault.shape->reads && (fault_touches(&l->fault, at.head, BLK) ||
					 fault_touches(&l->fault, at.offset, at.len));
}

void objects_note_places(struct life *l)
{
	for (struct object *o = l->objects; o < l->objects + l->n_objects; o++)
		find_place(l, o, &o->last_seen);
}

static void was_read(struct cfs_store_read *r, int err)
{
	life_request_ended(r->user, err);
}

static int get(struct life *l, const struct object *o)
{
	struct cfs_store_read r = {
		.oid = o->write.oid, .len = o->write.len, .done = was_read, .user = l
	};
	int err;

	l->fault.activity = ACTIVITY_READ;
	l->pending++;
	cfs_store_read(l->st, &r);
	err = life_wait(l);
	if (!err && (r.ret_len != r.len || memcmp(r.data, o->write.data, r.len) != 0))
		life_fail("object %td has wrong bytes", o - l->objects);
	cfs_store_read_release(l->st, &r);
	return err;
}

/* A bad block may cost only the records that touch it, and the store must report them. */
static void verify_loss(struct life *l, uint32_t number, int err)
{
	const struct object *o = &l->objects[number];
	const bool gone = err == -ENODEV || err == -ENXIO; /* the drive or zone is reported */

	if (!is_touched(l, o))
		life_fail("object %u is lost, but does not touch the bad block", number);
	while (l->st->n_rot)
		cfs_crashdev_turn(l->cd);
	if (!o->reported && !l->unread && !gone)
		life_fail("the loss of object %u is not reported", number);
	objects_replace(l, number);
	l->reached->states[RARE_REPAIRED] += o->state == OBJECT_STORED;
}

static void verify(struct life *l, uint32_t number)
{
	struct object *o = &l->objects[number];
	const uint32_t failed_before = l->fault.failed_reads;
	const int err = get(l, o);

	if (o->state == OBJECT_ABSENT && !err && !l->orphans)
		life_fail("deleted object %u is back", number);
	if (o->state != OBJECT_STORED || !err)
		return;
	if (!l->unread && l->fault.failed_reads == failed_before)
		life_fail("acknowledged object %u is lost: %s", number, strerror(-err));
	if (l->fault.shape->span == SPAN_EVER)
		verify_loss(l, number, err);
}

void objects_verify(struct life *l)
{
	for (uint32_t i = 0; i < l->n_objects; i++)
		verify(l, i);
}
