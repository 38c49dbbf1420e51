// SPDX-License-Identifier: MIT
/* stored.c - see stored.h. */
#include "selftests/sim/clients/stored.h"

#include "base/hash.h"
#include "selftests/sim/clients/damage.h"
#include "selftests/sim/clients/shards.h"
#include "server/meta/staged.h"
#include "server/store/store.h"

#define BUCKETS 4096u
#define EXTENTS_MAX 256u

static struct object {
	struct object *next;
	struct cfs_oid oid;
	uint32_t size;
	uint32_t n_writes; /* that stores have completed */
	uint8_t bytes[];
} *objects[BUCKETS];

/* A write that a store has not finished. After a crash it stays, behind all later ones. */
static struct pending {
	struct pending *next;
	const struct cfs_store_write *write;
	void (*done)(struct cfs_store_write *write, int err);
	bool refused;
	const uint32_t *crcs;
} *pending_writes;

static uint64_t n_staged; /* It counts the extents of the latest read that were only staged. */

/* ---- objects ---- */

static struct object **find_object(const struct cfs_oid *oid)
{
	struct object **link = &objects[cfs_hash64(oid, sizeof(*oid), 0) % BUCKETS];

	while (*link && memcmp(&(*link)->oid, oid, sizeof(*oid)))
		link = &(*link)->next;
	return link;
}

static void record_object(const struct cfs_store_write *write)
{
	struct object **link = find_object(&write->oid);

	if (*link) {
		(*link)->n_writes++;
		return;
	}
	*link = zeroed(sizeof(**link) + write->len);
	(*link)->n_writes = 1;
	(*link)->oid = write->oid;
	(*link)->size = write->len;
	memcpy((*link)->bytes, write->data, write->len);
}

uint32_t stored_count_writes(const struct cfs_oid *oid)
{
	const struct object *object = *find_object(oid);

	return object ? object->n_writes : 0;
}

static void end_write(struct cfs_store_write *write, int err)
{
	struct pending **link = &pending_writes, *pending;

	while ((*link)->write != write)
		link = &(*link)->next;
	pending = *link;
	*link = pending->next;
	write->done = pending->done;
	write->crcs = pending->crcs;
	if (pending->refused)
		err = -EIO;
	free(pending);
	if (!err)
		record_object(write);
	write->done(write, err);
}

/* With wrong checksums, the store writes nothing and reports that in its usual way. */
static void make_store_refuse(struct cfs_store_write *write)
{
	static const uint32_t wrong_crcs[CFS_OBJECT_CRCS];
	struct cfs_meta *meta = shards_newest_state(0);

	write->crcs = wrong_crcs;
	write->verified = false;
	if (meta && cfs_meta_is_staged(meta, &write->oid))
		reach(SAW_REFUSED_DESTAGE);
}

WRAP(void, cfs_store_write, struct cfs_store *store, struct cfs_store_write *write)
{
	if (write->oid.owner != CFS_OID_OWNER_META) {
		struct pending *pending = zeroed(sizeof(*pending));

		*pending = (struct pending){ .next = pending_writes,
					     .write = write,
					     .done = write->done,
					     .refused = damage_refuses_object(store),
					     .crcs = write->crcs };
		pending_writes = pending;
		write->done = end_write;
		if (pending->refused)
			make_store_refuse(write);
	}
	__real_cfs_store_write(store, write);
}

/* ---- files ---- */

static void read_extent(struct cfs_meta *meta, const struct cfs_extent *extent, uint8_t *file,
			size_t file_size)
{
	const uint64_t off = cfs_le64_to_cpu(extent->file_off);
	const uint32_t size = cfs_le32_to_cpu(extent->len);
	const uint32_t object_off = cfs_le32_to_cpu(extent->obj_off);
	const struct object *object = *find_object(&extent->oid);
	struct cfs_staged source;

	if (extent->flags) /* it is only reserved */
		return;
	if (object)
		source = (struct cfs_staged){ .data = object->bytes, .len = object->size };
	else if (!cfs_meta_staged_get(meta, &extent->oid, &source))
		n_staged++;
	else
		fail("object %" PRIx64 ".%" PRIx64 " is in a file, but neither staged nor stored",
		     cfs_le64_to_cpu(extent->oid.owner), cfs_le64_to_cpu(extent->oid.seq));
	CFS_ASSERT(off + size <= file_size && object_off + size <= source.len);
	memcpy(file + off, source.data + object_off, size);
}

static int read_file(struct cfs_meta *meta, uint64_t ino, uint8_t *bytes, size_t size)
{
	static uint8_t reply[CFS_BODY_MAX];
	struct cfs_extents_req request = { .ino = cfs_cpu_to_le64(ino),
					   .max_extents = cfs_cpu_to_le32(EXTENTS_MAX) };

	memset(bytes, 0, size);
	while (cfs_le64_to_cpu(request.off) < size) {
		const uint8_t *at = reply + sizeof(struct cfs_open_rep);
		struct cfs_open_rep head;
		uint32_t reply_size, inline_size;
		const uint32_t status = cfs_meta_read(meta, CFS_OP_EXTENTS, 0, &request,
						      sizeof(request), reply, &reply_size);

		if (status)
			return status == ESTALE ? ENOENT : (int)status;
		memcpy(&head, reply, sizeof(head));
		inline_size = cfs_le32_to_cpu(head.inline_len);
		CFS_ASSERT(inline_size <= size);
		memcpy(bytes, at, inline_size);
		at += inline_size;
		for (uint32_t i = 0; i < cfs_le32_to_cpu(head.n_extents); i++) {
			struct cfs_extent extent;

			memcpy(&extent, at + i * sizeof(extent), sizeof(extent));
			read_extent(meta, &extent, bytes, size);
		}
		request.off = head.extents_end;
	}
	return 0;
}

int stored_read(uint64_t ino, void *bytes, size_t size)
{
	struct cfs_meta *meta = shards_newest_state(cfs_shard_of(ino));
	struct task *reader = current;
	int err;

	if (!meta)
		return EAGAIN;
	current = NULL; /* a server's code must not be preempted */
	n_staged = 0;
	err = read_file(meta, ino, bytes, size);
	current = reader;
	if (reader)
		world.results->reached[SAW_SYNC_STAGED] += n_staged;
	return err;
}
