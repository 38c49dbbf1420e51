// SPDX-License-Identifier: MIT
/* checkpoint_restore.c - writes a checkpoint of either version to a file, chunk by chunk. */
#include "base/crc32c.h"
#include "server/raft/checkpoint_i.h"

#include <unistd.h>

static void next_chunk(struct cfs_ckpt *ck);

/* helper thread */
static void write_chunk(void *arg)
{
	struct cfs_ckpt *ck = arg;
	const struct ckpt_copy *from = &ck->from.copy;
	const uint64_t off = ck->position * ckpt_chunk_bytes(&from->m);
	const uint32_t len = ck->from.rd.len;
	uint8_t hash[CFS_CKPT_HASH_BYTES];

	ck->err = 0;
	if (from->index) {
		cfs_ckpt_hash(ck->buf, len, hash);
		if (memcmp(hash, from->index[ck->position].hash, sizeof(hash)) != 0)
			ck->err = -EBADMSG;
	} else {
		ck->crc = cfs_crc32c(ck->crc, ck->buf, len);
	}
	for (uint32_t put = 0; !ck->err && put < len;) {
		const ssize_t n = pwrite(ck->fd, ck->buf + put, len - put, (off_t)(off + put));

		if (n < 0)
			ck->err = -errno;
		else
			put += (uint32_t)n;
	}
}

/* helper thread */
static void sync_file(void *arg)
{
	struct cfs_ckpt *ck = arg;

	ck->err = fsync(ck->fd) ? -errno : 0;
}

static void synced(void *arg)
{
	struct cfs_ckpt *ck = arg;

	if (cfs_ckpt_failed(ck, ck->err))
		return;
	if (ck->from.remote)
		cfs_ckpt_store(ck);
	else
		cfs_ckpt_finish(ck, 0);
}

static void written(void *arg)
{
	struct cfs_ckpt *ck = arg;

	if (cfs_ckpt_failed(ck, ck->err))
		return;
	ck->position++;
	next_chunk(ck);
}

static void got_chunk(struct ckpt_reader *r, int err, const void *data)
{
	if (cfs_ckpt_failed(r->ck, err))
		return;
	memcpy(r->ck->buf, data, r->rd.len);
	cfs_ckpt_offload(r->ck, write_chunk, written);
}

static void next_chunk(struct cfs_ckpt *ck)
{
	const struct cfs_ckpt_manifest *m = &ck->from.copy.m;

	ck->from.got = got_chunk;
	if (ck->position < ckpt_chunks(m)) {
		cfs_ckpt_read(&ck->from, ck->position,
			      ckpt_piece(m, cfs_le64_to_cpu(m->total),
					 ck->position * ckpt_chunk_bytes(m)));
	} else if (!ckpt_has_index(m) && ck->crc != cfs_le32_to_cpu(m->crc)) {
		cfs_err("checkpoint of shard %" PRIu32 ": the state does not match its checksum",
			ck->p.shard);
		cfs_ckpt_finish(ck, -EBADMSG);
	} else {
		cfs_ckpt_offload(ck, sync_file, synced);
	}
}

static void index_loaded(struct cfs_ckpt *ck, int err)
{
	if (!cfs_ckpt_failed(ck, err))
		next_chunk(ck);
}

void cfs_ckpt_restore_file(struct cfs_ckpt *ck)
{
	ck->position = 0;
	ck->crc = 0;
	ck->from.loaded = index_loaded;
	if (ckpt_has_index(&ck->from.copy.m))
		cfs_ckpt_load_index(&ck->from);
	else
		next_chunk(ck);
}
