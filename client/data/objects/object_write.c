// SPDX-License-Identifier: MIT
/* object_write.c - see object_write.h. */
#include "client/data/objects/object_write.h"

#include "base/crc32c.h"
#include "client/core/client.h"
#include "client/core/placement.h"

/* What one target is sent. */
struct payload {
	const unsigned char *data;
	uint32_t len;
	const cfs_le32 *crcs;
	struct cfs_file_range file; /* in place of data, if its len is not 0 */
};

static uint32_t count_blocks(uint32_t len)
{
	return (len + CFS_CRC_BLOCK - 1) / CFS_CRC_BLOCK;
}

static cfs_le32 block_crc(const unsigned char *block, uint32_t left)
{
	return cfs_cpu_to_le32(cfs_crc32c(0, block, cfs_min(CFS_CRC_BLOCK, left)));
}

unsigned cfs_object_calls_max(enum cfs_pool_id pool)
{
	const struct cfs_code code = cfs_pool_code(pool);

	return cfs_max(code.data + code.parity, CFS_DATA_REPLICAS_MAX);
}

static void add_call(struct cfs_object_write *w, uint32_t slot, uint32_t target,
		     const struct payload *p, struct cfs_call *calls)
{
	struct cfs_stored_write *s = &w->stored[w->n_calls];

	*s = (struct cfs_stored_write){
		.target = target,
		.req = { .oid = cfs_oid_stored(&w->oid, slot),
			 .target = cfs_cpu_to_le32(target),
			 .len = cfs_cpu_to_le32(p->len) },
		.body = { { &s->req, sizeof(s->req) },
			  { (cfs_le32 *)p->crcs, count_blocks(p->len) * sizeof(cfs_le32) } },
		.file = p->file,
	};
	calls[w->n_calls++] = (struct cfs_call){
		.opcode = CFS_OP_OBJ_WRITE,
		.gives_way = true,
		.body = s->body,
		.n_body = 2,
		.payload = p->data,
		.payload_len = p->len,
		.payload_file = p->file.len ? &s->file : NULL,
	};
	w->bytes += p->len;
	w->bytes_in_place += p->file.len;
}

static void prepare_replicas(struct cfs_client *c, struct cfs_object_write *w,
			     const struct cfs_object_source *src, struct cfs_call *calls)
{
	const struct payload whole = { src->data, src->len, w->crcs, src->file };
	uint32_t targets[CFS_DATA_REPLICAS_MAX];
	unsigned n;

	if (!src->file.len || src->pool != CFS_POOL_REPLICATED)
		for (uint32_t off = 0; off < src->len; off += CFS_CRC_BLOCK)
			w->crcs[off / CFS_CRC_BLOCK] = block_crc(src->data + off, src->len - off);
	w->oid = cfs_client_new_oid(c, src->ino);
	n = cfs_client_pg_targets(c, &w->oid, targets, CFS_DATA_REPLICAS_MAX);
	for (unsigned i = 0; i < n; i++)
		add_call(w, i, targets[i], &whole, calls);
}

/*
 * Data fragments stay where they are, but for one that needs padding. Any after that are all zeros,
 * which happens only if a fragment has fewer blocks than the code has data fragments.
 */
static void cut(const struct cfs_object_source *src, uint32_t len, struct payload *fragments)
{
	static unsigned char zeros[CFS_EC_WIDTH_MAX * CFS_EC_ALIGN];
	const struct cfs_code code = cfs_pool_code(src->pool);
	unsigned char *padded = src->scratch + (size_t)code.parity * len;

	CFS_ASSERT(((code.data - 1) * len < src->len || len <= sizeof(zeros)) &&
		   (size_t)(code.parity + 1) * len <= cfs_object_scratch_len(src->len));
	for (uint32_t i = 0, off = 0; i < code.data; i++, off += len) {
		const uint32_t left = src->len - cfs_min(off, src->len);

		fragments[i] =
			(struct payload){ .data = left ? src->data + off : zeros, .len = len };
		if (!left)
			continue;
		if (left < len) {
			memcpy(padded, src->data + off, left);
			memset(padded + left, 0, len - left);
			fragments[i].data = padded;
		} else if (src->file.len) {
			fragments[i].file = (struct cfs_file_range){ .fd = src->file.fd,
								     .len = len,
								     .off = src->file.off + off };
		}
	}
	for (uint32_t i = 0; i < code.parity; i++)
		fragments[code.data + i] =
			(struct payload){ .data = src->scratch + (size_t)i * len, .len = len };
}

/*
 * Parity and checksums come from the same stable bytes, so a target refuses a data fragment that
 * has changed in the file since. One block at a time, while it is in the CPU's cache.
 */
static void encode(const struct cfs_object_source *src, struct payload *fragments, cfs_le32 *crcs)
{
	const struct cfs_code code = cfs_pool_code(src->pool);
	const uint32_t width = code.data + code.parity, len = cfs_fragment_len(src->pool, src->len);
	const size_t n_blocks = count_blocks(len);

	cut(src, len, fragments);
	for (uint32_t off = 0; off < len; off += CFS_CRC_BLOCK) {
		const uint8_t *data[CFS_EC_WIDTH_MAX];
		uint8_t *parity[CFS_EC_WIDTH_MAX];

		for (uint32_t i = 0; i < code.data; i++)
			data[i] = fragments[i].data + off;
		for (uint32_t i = 0; i < code.parity; i++)
			parity[i] = src->scratch + (size_t)i * len + off;
		cfs_ec_encode(src->pool, cfs_min(CFS_CRC_BLOCK, len - off), data, parity);
		for (uint32_t i = 0; i < width; i++)
			crcs[i * n_blocks + off / CFS_CRC_BLOCK] =
				block_crc(fragments[i].data + off, len - off);
	}
	for (uint32_t i = 0; i < width; i++)
		fragments[i].crcs = &crcs[i * n_blocks];
}

static bool prepare_fragments(struct cfs_client *c, struct cfs_object_write *w,
			      const struct cfs_object_source *src, struct cfs_call *calls)
{
	struct payload fragments[CFS_EC_WIDTH_MAX] = { 0 };
	struct cfs_location at;

	if (!cfs_client_new_oid_in(c, src->ino, src->pool, &w->oid) ||
	    !cfs_client_locate(c, &w->oid, &at))
		return false;
	encode(src, fragments, w->crcs);
	for (uint32_t slot = 0; slot < at.group.width; slot++)
		if (cfs_location_writes(&at, slot))
			add_call(w, slot, at.group.holders[slot].target, &fragments[slot], calls);
	return true;
}

unsigned cfs_object_write_prepare(struct cfs_client *c, struct cfs_object_write *w,
				  const struct cfs_object_source *src, struct cfs_call *calls,
				  uint32_t *targets)
{
	w->map_epoch = cfs_client_map_epoch(c) ?: 1;
	w->n_calls = 0;
	w->bytes = w->bytes_in_place = 0;
	if (src->pool == CFS_POOL_REPLICATED || !prepare_fragments(c, w, src, calls))
		prepare_replicas(c, w, src, calls);
	for (unsigned i = 0; i < w->n_calls; i++)
		targets[i] = w->stored[i].target;
	return w->n_calls;
}

/* Any replica does for any slot; a fragment only for its own. */
static bool was_sent(const struct cfs_object_write *w, uint32_t slot, uint32_t target)
{
	const struct cfs_oid oid = cfs_oid_stored(&w->oid, slot);

	for (const struct cfs_stored_write *s = w->stored; s < w->stored + w->n_calls; s++)
		if (s->target == target && s->req.oid.seq == oid.seq)
			return true;
	return false;
}

bool cfs_object_write_reached_all(struct cfs_client *c, const struct cfs_object_write *w)
{
	struct cfs_location at;

	if (!cfs_client_locate(c, &w->oid, &at))
		return true;
	for (uint32_t slot = 0; slot < at.group.width; slot++)
		if (cfs_location_writes(&at, slot) &&
		    !was_sent(w, slot, at.group.holders[slot].target))
			return false;
	return true;
}

void cfs_object_write_undo(struct cfs_client *c, const struct cfs_object_write *w, const int *rc)
{
	struct cfs_obj_delete_req requests[CFS_OBJECT_CALLS_MAX];
	struct iovec bodies[CFS_OBJECT_CALLS_MAX][2];
	struct cfs_call calls[CFS_OBJECT_CALLS_MAX];
	uint32_t targets[CFS_OBJECT_CALLS_MAX];
	int ignored[CFS_OBJECT_CALLS_MAX];
	unsigned n = 0;

	for (unsigned i = 0; i < w->n_calls; i++) {
		const struct cfs_stored_write *s = &w->stored[i];

		if (rc[i] || !cfs_client_target_good(c, s->target))
			continue;
		requests[n] = (struct cfs_obj_delete_req){ .target = s->req.target,
							   .n = cfs_cpu_to_le32(1) };
		bodies[n][0] = (struct iovec){ &requests[n], sizeof(requests[n]) };
		bodies[n][1] = (struct iovec){ (void *)&s->req.oid, sizeof(s->req.oid) };
		calls[n] = (struct cfs_call){ .opcode = CFS_OP_OBJ_DELETE,
					      .gives_way = true,
					      .body = bodies[n],
					      .n_body = 2 };
		targets[n++] = s->target;
	}
	if (n)
		(void)cfs_call_targets(c, targets, calls, ignored, n);
}

void cfs_object_delete(struct cfs_client *c, const struct cfs_oid *oid)
{
	struct cfs_location at;

	if (!cfs_client_locate(c, oid, &at))
		return;
	for (const struct cfs_holder *h = at.group.holders;
	     h < at.group.holders + at.group.n_holders; h++) {
		struct cfs_obj_delete_req req = { .target = cfs_cpu_to_le32(h->target),
						  .n = cfs_cpu_to_le32(1) };
		struct cfs_oid stored = cfs_oid_stored(oid, h->slot);
		const struct iovec body[] = { { &req, sizeof(req) }, { &stored, sizeof(stored) } };
		struct cfs_call call = { .opcode = CFS_OP_OBJ_DELETE, .body = body, .n_body = 2 };

		if (h->up)
			(void)cfs_call_target(c, h->target, &call);
	}
}
