// SPDX-License-Identifier: MIT
/* checkpoint_index.c - the names of a checkpoint's objects, and reading them. */
#include "base/crc32c.h"
#include "server/raft/checkpoint_i.h"

#include <xxhash.h>

void cfs_ckpt_hash(const void *data, size_t len, uint8_t ret_hash[CFS_CKPT_HASH_BYTES])
{
	XXH128_canonical_t hash;

	XXH128_canonicalFromHash(&hash, XXH3_128bits(data, len));
	memcpy(ret_hash, hash.digest, CFS_CKPT_HASH_BYTES);
}

uint64_t cfs_ckpt_objects(const struct cfs_ckpt_manifest *m)
{
	return ckpt_chunks(m) +
	       (ckpt_index_bytes(m) + ckpt_chunk_bytes(m) - 1) / ckpt_chunk_bytes(m);
}

uint64_t cfs_ckpt_seq(const struct ckpt_copy *copy, uint64_t position)
{
	if (copy->index && position < ckpt_chunks(&copy->m) && copy->index[position].seq)
		return cfs_le64_to_cpu(copy->index[position].seq);
	return cfs_le64_to_cpu(copy->m.first_seq) + position;
}

bool cfs_ckpt_names(const struct ckpt_copy *copy, uint64_t seq)
{
	const uint64_t position = ckpt_has_index(&copy->m) ?
					  seq & CKPT_POSITION_MASK :
					  seq - cfs_le64_to_cpu(copy->m.first_seq);

	return position < cfs_ckpt_objects(&copy->m) && cfs_ckpt_seq(copy, position) == seq;
}

void cfs_ckpt_forget(struct ckpt_copy *copy)
{
	free(copy->index);
	memset(copy, 0, sizeof(*copy));
}

static void arrived(struct ckpt_reader *r, int err, const void *data, uint32_t len)
{
	if (!err && len != r->rd.len)
		err = -EBADMSG;
	if (err && !r->remote)
		cfs_err("checkpoint object %" PRIu64 ":%" PRIu64 " of shard %" PRIu32 ": %s",
			cfs_le64_to_cpu(r->rd.oid.owner), cfs_le64_to_cpu(r->rd.oid.seq),
			r->ck->p.shard, err == -ENOENT ? "missing" : strerror(-err));
	r->got(r, !err && r->ck->cancel ? -ECANCELED : err, data);
}

void cfs_ckpt_fetched(struct cfs_ckpt *ck, int err, const void *data, uint32_t len)
{
	CFS_ASSERT(ck->done && ck->from.remote);
	arrived(&ck->from, err, data, len);
}

static void read_done(struct cfs_store_read *rd, int err)
{
	struct ckpt_reader *r = rd->user;
	const uint32_t len = rd->ret_len;
	uint8_t *data = err ? NULL : malloc(len);

	/* The callback may start the next read, so this one is released first. */
	if (data)
		memcpy(data, rd->data, len);
	else if (!err)
		err = -ENOMEM;
	if (rd->data)
		cfs_remote_read_release(&r->ck->p.remote, r->ck->p.store, rd);
	arrived(r, err, data, len);
	free(data);
}

void cfs_ckpt_read(struct ckpt_reader *r, uint64_t position, uint32_t len)
{
	struct cfs_ckpt *ck = r->ck;

	r->rd = (struct cfs_store_read){ .oid = ckpt_oid(cfs_ckpt_seq(&r->copy, position)),
					 .len = len,
					 .done = read_done,
					 .user = r };
	if (r->remote)
		ck->fetch(ck->p.arg, ck, ck->addr, cfs_le32_to_cpu(r->copy.m.target), &r->rd.oid,
			  len);
	else
		cfs_remote_read(&ck->p.remote, ck->p.store, &r->rd);
}

static void load_next(struct ckpt_reader *r)
{
	const struct cfs_ckpt_manifest *m = &r->copy.m;

	if (r->off < ckpt_index_bytes(m))
		cfs_ckpt_read(r, ckpt_chunks(m) + r->off / ckpt_chunk_bytes(m),
			      ckpt_piece(m, ckpt_index_bytes(m), r->off));
	else
		r->loaded(r->ck, r->crc == cfs_le32_to_cpu(m->crc) ? 0 : -EBADMSG);
}

static void got_index(struct ckpt_reader *r, int err, const void *data)
{
	if (err) {
		r->loaded(r->ck, err);
		return;
	}
	memcpy((uint8_t *)r->copy.index + r->off, data, r->rd.len);
	r->crc = cfs_crc32c(r->crc, data, r->rd.len);
	r->off += r->rd.len;
	load_next(r);
}

void cfs_ckpt_load_index(struct ckpt_reader *r)
{
	r->off = 0;
	r->crc = 0;
	r->got = got_index;
	r->copy.index = calloc(ckpt_chunks(&r->copy.m), sizeof(*r->copy.index));
	if (r->copy.index)
		load_next(r);
	else
		r->loaded(r->ck, -ENOMEM);
}
