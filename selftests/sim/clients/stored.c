// SPDX-License-Identifier: MIT
/* stored.c - see stored.h. */
#include "selftests/sim/clients/stored.h"

#include "base/hash.h"
#include "placement/erasure.h"
#include "placement/map.h"
#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/damage.h"
#include "selftests/sim/clients/files.h"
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
	bool in_file; /* An extent has named it. */
	bool withdrawn; /* A client has asked a target to delete it. */
	uint8_t *bytes; /* NULL until a store has it */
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

/* Of a whole object, or of a fragment. It creates the record if necessary. */
static struct object *find_object(const struct cfs_oid *oid)
{
	struct object **link = &objects[cfs_hash64(oid, sizeof(*oid), 0) % BUCKETS];

	while (*link && memcmp(&(*link)->oid, oid, sizeof(*oid)) != 0)
		link = &(*link)->next;
	if (!*link) {
		*link = zeroed(sizeof(**link));
		(*link)->oid = *oid;
	}
	return *link;
}

static void record_object(const struct cfs_store_write *write)
{
	struct object *object = find_object(&write->oid);

	object->n_writes++;
	if (object->bytes)
		return;
	object->size = write->len;
	object->bytes = memcpy(zeroed(write->len), write->data, write->len);
}

uint32_t stored_count_writes(const struct cfs_oid *oid)
{
	uint32_t n = 0;

	if (cfs_oid_stored(oid, 0).seq == oid->seq)
		return find_object(oid)->n_writes;
	for (uint32_t slot = 0; slot < SERVERS_MAX; slot++) {
		const struct cfs_oid fragment = cfs_oid_stored(oid, slot);

		n += find_object(&fragment)->n_writes;
	}
	return n;
}

CFS_NORETURN static void fail_for(const struct cfs_oid *oid, const char *problem)
{
	fail("object %" PRIx64 ".%" PRIx64 " is in a file, but %s", cfs_le64_to_cpu(oid->owner),
	     cfs_le64_to_cpu(oid->seq), problem);
}

static void check_withdrawal(const struct object *object)
{
	if (object->in_file && object->withdrawn)
		fail_for(&object->oid, "its writer deletes it");
}

void stored_see_deletion(const void *request, size_t size)
{
	for (size_t at = sizeof(struct cfs_obj_delete_req); at < size;
	     at += sizeof(struct cfs_oid)) {
		struct object *object;
		struct cfs_oid oid;

		memcpy(&oid, (const uint8_t *)request + at, sizeof(oid));
		oid = cfs_oid_object(&oid);
		object = find_object(&oid);
		object->withdrawn = true;
		check_withdrawal(object);
		reach(SAW_WITHDRAWN_OBJECT);
	}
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

/* With the layout 2+1, the parity is the sum of the two data fragments. */
static uint8_t coded_byte(const struct object *const fragments[static 3], uint32_t size,
			  uint32_t off)
{
	const uint32_t slot = off / size, at = off % size;

	if (fragments[slot]->bytes)
		return fragments[slot]->bytes[at];
	return fragments[!slot]->bytes[at] ^ fragments[2]->bytes[at];
}

static void read_coded(const struct cfs_extent *extent, uint8_t *ret_bytes)
{
	const uint32_t size = cfs_stored_len(&extent->oid, cfs_le32_to_cpu(extent->obj_len));
	const struct object *fragments[3];
	unsigned n_stored = 0;

	for (uint32_t slot = 0; slot < CFS_ARRAY_SIZE(fragments); slot++) {
		const struct cfs_oid oid = cfs_oid_stored(&extent->oid, slot);

		fragments[slot] = find_object(&oid);
		n_stored += fragments[slot]->bytes != NULL;
	}
	if (n_stored < 2)
		fail_for(&extent->oid, "lacks fragments");
	for (uint32_t i = 0; ret_bytes && i < cfs_le32_to_cpu(extent->len); i++)
		ret_bytes[i] = coded_byte(fragments, size, cfs_le32_to_cpu(extent->obj_off) + i);
	reach(SAW_CODED_EXTENT);
}

/* @file may be NULL. */
static void read_extent(struct cfs_meta *meta, const struct cfs_extent *extent, uint8_t *file,
			size_t file_size)
{
	const uint64_t off = cfs_le64_to_cpu(extent->file_off);
	const uint32_t size = cfs_le32_to_cpu(extent->len);
	const uint32_t object_off = cfs_le32_to_cpu(extent->obj_off);
	struct object *object;
	struct cfs_staged source;

	if (extent->flags) /* it is only reserved */
		return;
	object = find_object(&extent->oid);
	object->in_file = true;
	check_withdrawal(object);
	CFS_ASSERT(off + size <= file_size);
	if (cfs_oid_stored(&extent->oid, 0).seq != extent->oid.seq) {
		read_coded(extent, file ? file + off : NULL);
		return;
	}
	if (object->bytes)
		source = (struct cfs_staged){ .data = object->bytes, .len = object->size };
	else if (!cfs_meta_staged_get(meta, &extent->oid, &source))
		n_staged++;
	else
		fail_for(&extent->oid, "neither staged nor stored");
	CFS_ASSERT(object_off + size <= source.len);
	if (file)
		memcpy(file + off, source.data + object_off, size);
}

static int read_file(struct cfs_meta *meta, uint64_t ino, uint8_t *bytes, size_t size)
{
	static uint8_t reply[CFS_BODY_MAX];
	struct cfs_extents_req request = { .ino = cfs_cpu_to_le64(ino),
					   .max_extents = cfs_cpu_to_le32(EXTENTS_MAX) };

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
		if (bytes)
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
	memset(bytes, 0, size);
	err = read_file(meta, ino, bytes, size);
	current = reader;
	if (reader)
		world.results->reached[SAW_SYNC_STAGED] += n_staged;
	return err;
}

void stored_see_commit(uint64_t ino)
{
	(void)read_file(shards_newest_state(cfs_shard_of(ino)), ino, NULL, CELLS_MAX * CELL_BYTES);
}
