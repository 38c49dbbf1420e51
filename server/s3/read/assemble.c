// SPDX-License-Identifier: MIT
/* assemble.c - see assemble.h. */
#include "server/s3/read/assemble.h"

#include "server/store/codec.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

int cfs_recall_make_result(struct cfs_recall_query *q, uint32_t stored_len)
{
	if (q->off >= stored_len || stored_len > CFS_OBJECT_MAX)
		return -EINVAL;
	q->obj_len = stored_len;
	q->ret_off = (uint32_t)cfs_align_down(q->off, CFS_CRC_BLOCK);
	q->ret_len = cfs_min((uint32_t)cfs_align_up(q->off + q->len, CFS_CRC_BLOCK), stored_len) -
		     q->ret_off;
	free(q->data);
	q->data = malloc(q->ret_len);
	return q->data ? 0 : -ENOMEM;
}

static void compute_parity(const struct cfs_assembly *a)
{
	const struct cfs_recall_query *q = a->query;
	const enum cfs_pool_id pool = cfs_pg_pool(cfs_oid_pg(&q->oid));
	const struct cfs_code code = cfs_pool_code(pool);
	uint8_t *ranges[CFS_EC_WIDTH_MAX];

	for (uint32_t i = 0; i < code.data + code.parity; i++)
		ranges[i] = a->ranges + (size_t)i * q->ret_len;
	ranges[cfs_oid_slot(&q->oid)] = q->data;
	cfs_ec_encode(pool, q->ret_len, (const uint8_t *const *)ranges, ranges + code.data);
}

static void end_part(struct cfs_assembly *a, int err)
{
	a->err = a->err ? a->err : err;
	if (--a->pending)
		return;
	if (!a->err && a->ranges)
		compute_parity(a);
	a->done(a, a->err);
}

static void part_read(struct cfs_chunk_read *read, int err)
{
	end_part(cfs_container_of(read, struct cfs_assembly_part, read)->assembly, err);
}

static void read_fragment(struct cfs_assembly *a, struct cfs_chunks *chunks,
			  const struct cfs_tier_object *object, uint32_t slot, uint8_t *to)
{
	const struct cfs_recall_query *q = a->query;
	const uint32_t off = cfs_min(slot * q->obj_len + q->ret_off, object->len);
	const uint32_t len = cfs_min(q->ret_len, object->len - off);
	struct cfs_assembly_part *part = &a->parts[a->n_parts++];

	memset(to + len, 0, q->ret_len - len);
	part->assembly = a;
	part->read = (struct cfs_chunk_read){ .object = *object,
					      .off = off,
					      .len = len,
					      .order = a->order,
					      .background = a->background,
					      .to = to,
					      .done = part_read };
	a->pending++;
	cfs_chunks_read(chunks, &part->read);
}

static int start_parts(struct cfs_assembly *a, struct cfs_chunks *chunks,
		       const struct cfs_tier_object *object)
{
	const struct cfs_code code = cfs_pool_code(cfs_pg_pool(cfs_oid_pg(&object->oid)));
	struct cfs_recall_query *q = a->query;
	const bool whole = cfs_oid_eq(&q->oid, &object->oid);
	const uint32_t slot = whole ? 0 : cfs_oid_slot(&q->oid);
	int rc;

	if (slot >= code.data + code.parity)
		return -ENOENT;
	rc = cfs_recall_make_result(q, whole ? object->len : cfs_stored_len(&q->oid, object->len));
	if (rc)
		return rc;
	if (slot < code.data) {
		read_fragment(a, chunks, object, slot, q->data);
		return 0;
	}
	a->ranges = malloc((size_t)(code.data + code.parity) * q->ret_len);
	for (uint32_t i = 0; a->ranges && i < code.data; i++)
		read_fragment(a, chunks, object, i, a->ranges + (size_t)i * q->ret_len);
	return a->ranges ? 0 : -ENOMEM;
}

void cfs_assembly_start(struct cfs_assembly *a, struct cfs_chunks *chunks,
			const struct cfs_tier_object *object)
{
	cfs_assembly_destroy(a);
	a->n_parts = 0;
	a->pending = 1;
	a->err = 0;
	end_part(a, start_parts(a, chunks, object));
}

bool cfs_assembly_cancel(struct cfs_assembly *a)
{
	if (!a->pending)
		return false;
	for (unsigned i = 0; i < a->n_parts; i++)
		cfs_chunks_cancel(&a->parts[i].read);
	a->pending = 0;
	return true;
}

void cfs_assembly_destroy(struct cfs_assembly *a)
{
	free(a->ranges);
	a->ranges = NULL;
}
