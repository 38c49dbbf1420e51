// SPDX-License-Identifier: MIT
/*
 * checkpoint_store.c - writes a checkpoint, one window of chunks at a time, and then its index.
 *
 * A chunk with the same hash as in the kept checkpoint is shared with it, but only after the store
 * has read it back intact. That also catches damage that nobody has reported, or that was reported
 * before a restart.
 */
#include "base/crc32c.h"
#include "base/limit.h"
#include "server/raft/checkpoint_i.h"

#include <unistd.h>

CFS_LIMIT(WINDOW, CKPT_WINDOW, 1);
#define GENERATIONS ((1ULL << CFS_OID_PG_SHIFT) / CFS_CKPT_OBJECTS_MAX)

static void next_window(struct cfs_ckpt *ck);

/* helper thread */
static int fill_slot(struct cfs_ckpt *ck, struct ckpt_slot *slot, uint8_t *buf)
{
	const struct cfs_ckpt_manifest *m = &ck->made.m;
	const bool is_index = slot->position >= ckpt_chunks(m);
	const uint64_t off =
		(slot->position - (is_index ? ckpt_chunks(m) : 0)) * ckpt_chunk_bytes(m);
	const uint32_t len =
		ckpt_piece(m, is_index ? ckpt_index_bytes(m) : cfs_le64_to_cpu(m->total), off);
	int rc = 0;

	if (is_index) {
		memcpy(buf, (const uint8_t *)ck->made.index + off, len);
		ck->crc = cfs_crc32c(ck->crc, buf, len);
	} else if (ck->image) {
		rc = cfs_meta_image_read(ck->image, off, buf, len);
	} else if (pread(ck->fd, buf, len, (off_t)off) != (ssize_t)len) {
		rc = -EIO;
	}
	if (rc)
		return rc;
	memset(buf + len, 0, cfs_align_up(len, CFS_CKPT_CHUNK_MIN) - len);
	cfs_ckpt_hash(buf, len, slot->hash);
	cfs_payload_crcs(buf, len, slot->crcs);
	slot->wr = (struct cfs_store_write){ .data = buf,
					     .len = len,
					     .n_crcs = cfs_crc_blocks(len),
					     .crcs = slot->crcs,
					     .user = slot };
	return 0;
}

static void fill_window(void *arg)
{
	struct cfs_ckpt *ck = arg;

	ck->err = 0;
	for (size_t i = 0; !ck->err && i < ck->n_slots; i++)
		ck->err = fill_slot(ck, &ck->slots[i], ck->buf + i * ckpt_chunk_bytes(&ck->made.m));
}

static void slot_done(struct cfs_ckpt *ck, int err)
{
	if (!ck->err)
		ck->err = err;
	if (!--ck->in_flight && !cfs_ckpt_failed(ck, ck->err))
		next_window(ck);
}

static void written(struct cfs_store_write *w, int err)
{
	const struct ckpt_slot *slot = w->user;

	slot_done(slot->ck, err);
}

static void set_entry(const struct ckpt_slot *slot, const struct cfs_oid *oid)
{
	struct ckpt_copy *made = &slot->ck->made;

	if (slot->position >= ckpt_chunks(&made->m))
		return;
	made->index[slot->position].seq = oid->seq;
	memcpy(made->index[slot->position].hash, slot->hash, sizeof(slot->hash));
}

static void write_slot(struct ckpt_slot *slot)
{
	struct cfs_ckpt *ck = slot->ck;

	slot->wr.oid = ckpt_oid(cfs_le64_to_cpu(ck->made.m.first_seq) + slot->position);
	slot->wr.done = written;
	set_entry(slot, &slot->wr.oid);
	cfs_remote_write(&ck->p.remote, ck->p.store, &slot->wr);
}

static void verified(struct cfs_store_read *rd, int err)
{
	struct ckpt_slot *slot = rd->user;
	struct cfs_ckpt *ck = slot->ck;
	const bool intact = !err && rd->obj_len == slot->wr.len;

	if (rd->data)
		cfs_remote_read_release(&ck->p.remote, ck->p.store, rd);
	if (intact)
		set_entry(slot, &rd->oid);
	if (intact || ck->cancel)
		slot_done(ck, 0);
	else
		write_slot(slot);
}

static bool unchanged(const struct cfs_ckpt *ck, const struct ckpt_slot *slot)
{
	return ck->keep.index && slot->position < ckpt_chunks(&ck->keep.m) &&
	       slot->position < ckpt_chunks(&ck->made.m) &&
	       !memcmp(ck->keep.index[slot->position].hash, slot->hash, sizeof(slot->hash));
}

static void filled(void *arg)
{
	struct cfs_ckpt *ck = arg;
	const uint64_t first = cfs_le64_to_cpu(ck->made.m.first_seq);

	/* The random generation may be that of an old shared chunk; the next attempt draws another. */
	for (unsigned i = 0; !ck->err && i < ck->n_slots; i++)
		if (cfs_ckpt_names(&ck->keep, first + ck->slots[i].position))
			ck->err = -EEXIST;
	if (cfs_ckpt_failed(ck, ck->err))
		return;
	ck->in_flight = ck->n_slots + 1;
	for (unsigned i = 0; i < ck->n_slots; i++) {
		struct ckpt_slot *slot = &ck->slots[i];

		if (!unchanged(ck, slot)) {
			write_slot(slot);
			continue;
		}
		slot->rd = (struct cfs_store_read){ .oid = ckpt_oid(cfs_ckpt_seq(&ck->keep,
										 slot->position)),
						    .len = slot->wr.len,
						    .done = verified,
						    .user = slot };
		cfs_remote_read(&ck->p.remote, ck->p.store, &slot->rd);
	}
	slot_done(ck, 0);
}

/* helper thread */
static void verify_steps(void *arg)
{
	struct cfs_ckpt *ck = arg;

	ck->err = -EAGAIN;
	for (unsigned i = 0; ck->err == -EAGAIN && i < WINDOW; i++)
		ck->err = cfs_meta_image_verify(ck->image);
}

static void steps_verified(void *arg)
{
	struct cfs_ckpt *ck = arg;

	if (ck->err == -EAGAIN && !ck->cancel)
		cfs_ckpt_offload(ck, verify_steps, steps_verified);
	else
		cfs_ckpt_finish(ck, ck->err == -EAGAIN ? 0 : ck->err);
}

static void next_window(struct cfs_ckpt *ck)
{
	const uint64_t chunks = ckpt_chunks(&ck->made.m);
	const uint64_t end = ck->position < chunks ? chunks : cfs_ckpt_objects(&ck->made.m);

	if (ck->position == end) {
		ck->made.m.crc = cfs_cpu_to_le32(ck->crc);
		if (ck->image && !ck->spoiled)
			cfs_ckpt_offload(ck, verify_steps, steps_verified);
		else
			cfs_ckpt_finish(ck, ck->spoiled ? -EBADMSG : 0);
		return;
	}
	for (ck->n_slots = 0; ck->n_slots < WINDOW && ck->position < end; ck->n_slots++) {
		ck->slots[ck->n_slots].ck = ck;
		ck->slots[ck->n_slots].position = ck->position++;
	}
	cfs_ckpt_offload(ck, fill_window, filled);
}

static bool generation_in_use(const struct cfs_ckpt *ck, uint64_t first)
{
	for (unsigned i = 0; ck->clean.deleting && i < ck->clean.del.n; i++)
		if ((cfs_le64_to_cpu(ck->clean.oids[i].seq) & ~CKPT_POSITION_MASK) == first)
			return true;
	return first == (cfs_le64_to_cpu(ck->keep.m.first_seq) & ~CKPT_POSITION_MASK);
}

static uint64_t new_first_seq(struct cfs_ckpt *ck)
{
	uint64_t generation = ck->p.clock->ops->random(ck->p.clock), first;

	do /* ends: at most CKPT_CLEAN_BATCH + 1 are in use */
		first = (uint64_t)ck->p.shard << CFS_OID_PG_SHIFT |
			(1 + generation++ % (GENERATIONS - 1)) * CFS_CKPT_OBJECTS_MAX;
	while (generation_in_use(ck, first));
	return first;
}

void cfs_ckpt_store(struct cfs_ckpt *ck)
{
	struct cfs_ckpt_manifest m = {
		.magic = cfs_cpu_to_le32(CFS_CKPT_MAGIC),
		.version = cfs_cpu_to_le16(CFS_CKPT_VERSION),
		.shard = cfs_cpu_to_le32(ck->p.shard),
		.target = cfs_cpu_to_le32(ck->p.target),
		.total = ck->image ? cfs_cpu_to_le64(cfs_meta_image_bytes(ck->image)) :
				     ck->from.copy.m.total,
		.chunk_bytes = cfs_cpu_to_le32(ck->p.chunk_bytes),
	};

	ck->store_waits = ck->loading_keep;
	if (ck->store_waits ||
	    cfs_ckpt_failed(ck, cfs_ckpt_objects(&m) > CFS_CKPT_OBJECTS_MAX ? -EFBIG : 0))
		return;
	memcpy(m.cluster, ck->p.cluster, sizeof(m.cluster));
	m.first_seq = cfs_cpu_to_le64(new_first_seq(ck));
	ck->made.index = calloc(ckpt_chunks(&m), sizeof(*ck->made.index));
	if (cfs_ckpt_failed(ck, ck->made.index ? 0 : -ENOMEM))
		return;
	ck->made.m = m;
	ck->position = 0;
	ck->crc = 0;
	ck->spoiled = false;
	next_window(ck);
}

void cfs_ckpt_damaged(struct cfs_ckpt *ck, const struct cfs_oid *oid)
{
	const uint64_t seq = cfs_le64_to_cpu(oid->seq), position = seq & CKPT_POSITION_MASK;

	if (cfs_le64_to_cpu(oid->owner) != CFS_OID_OWNER_META)
		return;
	if (ck->keep.index && position < ckpt_chunks(&ck->keep.m) && cfs_ckpt_names(&ck->keep, seq))
		memset(ck->keep.index[position].hash, 0, CFS_CKPT_HASH_BYTES);
	ck->spoiled |= cfs_ckpt_names(&ck->made, seq);
}
