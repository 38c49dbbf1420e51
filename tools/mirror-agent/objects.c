// SPDX-License-Identifier: MIT
/* objects.c - see objects.h. */
#include "tools/mirror-agent/objects.h"

#include "client/core/grant.h"
#include "client/core/placement.h"
#include "client/data/objects/data_fetch.h"
#include "client/data/objects/object_write.h"
#include "client/data/writeback/writeback.h"
#include "client/lib/call.h"
#include "placement/map.h"
#include "tools/mirror-agent/wait.h"

#include <stdlib.h>

enum {
	SMALL_PIECE = 1 << 20, /* joins the previous object of its file */
	PIECE_OVERHEAD = 16384, /* at most, for an object's header and padding */
	POOL_SHIFT = 24, /* in the flags of a parcel's extent: its pool plus one, or 0 */
	GRANT_WAIT_MS = 10000,
	GRANT_RETRY_MS = 10,
};

/* ---- reading ---- */

static struct cfs_data_fetch fetch_of(const struct cfs_extent *extent, void *dst)
{
	const uint32_t len = cfs_le32_to_cpu(extent->len),
		       obj_off = cfs_le32_to_cpu(extent->obj_off);
	const uint64_t off = cfs_le64_to_cpu(extent->file_off);

	return (struct cfs_data_fetch){
		.ext = { .off = off,
			 .end = off + len,
			 .oid = extent->oid,
			 .obj_off = obj_off,
			 .obj_len = cfs_le32_to_cpu(extent->obj_len) },
		.obj_off = obj_off,
		.len = len,
		.dst = dst,
	};
}

struct reading {
	const struct cfs_page *page;
	uint8_t *data; /* of the next piece */
	bool *lost; /* by piece; NULL: damage is an error */
	uint64_t failed_ino;
};

/* Targets that are down are no evidence of damage. */
static bool is_damaged(const struct cfs_data_fetch *fetch)
{
	return fetch->rc == -ESTALE || (fetch->rc == -EIO && fetch->met_damage);
}

/* The record of a repair carries the bytes itself if the primary has them inline. */
static bool copy_inline(const struct cfs_diff_rec *rec, const struct cfs_data_fetch *fetch)
{
	if (fetch->ext.obj_len || cfs_le16_to_cpu(rec->name_len) != fetch->len)
		return false;
	memcpy(fetch->dst, (const uint8_t *)(rec + 1) + sizeof(struct cfs_extent), fetch->len);
	return true;
}

static int read_batch(struct cfs_client *c, struct reading *r, unsigned first)
{
	const unsigned end = cfs_min(r->page->n_pieces, first + CFS_DATA_FETCH_MAX);
	struct cfs_data_fetch fetches[CFS_DATA_FETCH_MAX];
	unsigned pieces[CFS_DATA_FETCH_MAX], n = 0;
	int rc = 0;

	for (unsigned piece = first; piece < end; piece++) {
		fetches[n] = fetch_of(cfs_page_extent(r->page, piece), r->data);
		r->data += fetches[n].len;
		if (copy_inline(r->page->pieces[piece], &fetches[n]))
			continue;
		if ((uint64_t)fetches[n].obj_off + fetches[n].len > fetches[n].ext.obj_len)
			return -EPROTO;
		if (r->page->lost[piece])
			memset(fetches[n].dst, 0, fetches[n].len);
		else
			pieces[n++] = piece;
	}
	cfs_data_fetch(c->data, 0, fetches, n);
	for (unsigned i = 0; i < n; i++) {
		free(fetches[i].bounce);
		if (r->lost && is_damaged(&fetches[i])) {
			r->lost[pieces[i]] = true;
			memset(fetches[i].dst, 0, fetches[i].len);
		} else if (fetches[i].rc) {
			rc = fetches[i].rc;
			r->failed_ino = cfs_le64_to_cpu(r->page->pieces[pieces[i]]->other);
		}
	}
	return rc;
}

static int read_pieces(const struct cfs_site *site, struct reading r, uint64_t *ret_ino)
{
	struct cfs_lib_call call;
	int rc = cfs_lib_begin_anonymous(&call, site->fs);

	if (rc)
		return rc;
	for (unsigned i = 0; i < r.page->n_pieces && !rc; i += CFS_DATA_FETCH_MAX)
		rc = read_batch(site->fs->c, &r, i);
	cfs_lib_end(&call);
	if (r.failed_ino)
		*ret_ino = r.failed_ino;
	return rc;
}

int cfs_objects_read(const struct cfs_site *site, const struct cfs_page *page, uint8_t *data,
		     uint64_t *ret_ino)
{
	return read_pieces(site, (struct reading){ .page = page, .data = data }, ret_ino);
}

int cfs_objects_salvage(const struct cfs_site *site, struct cfs_page *page, uint64_t *ret_ino)
{
	const struct reading r = { .page = page,
				   .data = cfs_parcel_data(page),
				   .lost = page->lost };

	return read_pieces(site, r, ret_ino);
}

/* ---- space ---- */

int cfs_objects_settings(const struct cfs_site *site, uint32_t *ret_settings)
{
	struct cfs_lib_call call;
	struct cfs_attr attr;
	int rc = cfs_lib_begin_anonymous(&call, site->fs);

	if (rc)
		return rc;
	rc = cfs_lib_attr(&call, site->root, &attr);
	if (!rc)
		*ret_settings = cfs_le32_to_cpu(attr.flags) & (CFS_IF_LAYOUT_MASK | CFS_IF_PINNED);
	cfs_lib_end(&call);
	return rc;
}

void cfs_objects_keep_pools(const struct cfs_page *page)
{
	for (unsigned i = 0; i < page->n_pieces; i++) {
		struct cfs_extent *extent = cfs_page_extent(page, i);
		const uint32_t pool = cfs_pg_pool(cfs_oid_pg(&extent->oid));

		extent->flags |= cfs_cpu_to_le32((pool + 1) << POOL_SHIFT);
	}
}

static enum cfs_pool_id layout_of(const struct cfs_extent *extent, enum cfs_pool_id otherwise)
{
	const uint32_t noted = cfs_le32_to_cpu(extent->flags) >> POOL_SHIFT;

	return noted && noted <= CFS_POOLS ? (enum cfs_pool_id)(noted - 1) : otherwise;
}

static uint64_t space_for(const struct cfs_page *page)
{
	return page->data_len + (uint64_t)page->n_pieces * PIECE_OVERHEAD;
}

int cfs_objects_reserve(const struct cfs_site *site, const struct cfs_page *page)
{
	const uint64_t until_ms = cfs_agent_now_ms() + GRANT_WAIT_MS;
	struct cfs_lib_call call;
	uint64_t since_ns = 0;
	int rc;

	if (!page->n_pieces || cfs_grant_take(site->fs->c, site->root, space_for(page)))
		return 0;
	rc = cfs_lib_begin_anonymous(&call, site->fs);
	if (rc)
		return rc;
	for (;;) {
		rc = cfs_grant_wait(site->fs->c, site->root, space_for(page), &since_ns, NULL,
				    NULL);
		if ((rc != -EAGAIN && rc != -EBUSY) || cfs_agent_now_ms() >= until_ms)
			break;
		cfs_agent_sleep(-1, GRANT_RETRY_MS);
	}
	cfs_lib_end(&call);
	return rc == -EBUSY ? -ENOSPC : rc;
}

void cfs_objects_release(const struct cfs_site *site, const struct cfs_page *page)
{
	if (page->n_pieces)
		cfs_grant_release(site->fs->c, site->root, space_for(page));
}

/* ---- writing ---- */

/* Consecutive pieces of one file. */
struct object {
	unsigned first, end;
	struct cfs_object_source source;
};

/* Replicated and short coded objects, whose first attempts are in flight together. */
struct batch {
	struct cfs_client *c;
	const struct cfs_page *page;
	unsigned n_objects, n_calls;
	struct object objects[CFS_FLIGHT_MAX];
	struct cfs_object_write writes[CFS_FLIGHT_MAX];
	struct cfs_call calls[CFS_FLIGHT_MAX];
	uint32_t targets[CFS_FLIGHT_MAX];
};

/* Moves @object on to the pieces that follow it. */
static void next_object(const struct cfs_page *page, struct object *object)
{
	object->source.data += object->source.len;
	object->source.len = 0;
	for (object->first = object->end; object->end < page->n_pieces; object->end++) {
		const uint32_t len = cfs_le32_to_cpu(cfs_page_extent(page, object->end)->len);

		if (object->source.len &&
		    (len >= SMALL_PIECE || object->source.len + len > CFS_OBJECT_MAX ||
		     page->lost[object->end] != page->lost[object->first] ||
		     page->pieces[object->end]->id != page->pieces[object->first]->id))
			break;
		object->source.len += len;
	}
}

static void name_object(const struct cfs_page *page, const struct object *object,
			struct cfs_oid oid)
{
	uint32_t offset = 0;

	for (unsigned i = object->first; i < object->end; i++) {
		struct cfs_extent *extent = cfs_page_extent(page, i);

		extent->oid = oid;
		extent->flags &= cfs_cpu_to_le32(((1u << POOL_SHIFT) - 1) & ~CFS_PIECE_LOST);
		extent->obj_off = cfs_cpu_to_le32(offset);
		extent->obj_len = cfs_cpu_to_le32(object->source.len);
		offset += cfs_le32_to_cpu(extent->len);
	}
}

/* This path encodes, and tries other placement groups. */
static int write_alone(const struct batch *b, const struct object *object)
{
	const struct cfs_object_source *src = &object->source;
	struct cfs_extent stored;
	uint64_t map_epoch;
	const int rc = cfs_data_object_put(b->c->data, src->ino, src->pool, src->data, src->len,
					   &stored, &map_epoch);

	if (!rc)
		name_object(b->page, object, stored.oid);
	return rc;
}

static int flush_batch(struct batch *b)
{
	int results[CFS_FLIGHT_MAX] = { 0 }, rc = 0;

	if (b->n_calls)
		cfs_call_targets(b->c, b->targets, b->calls, results, b->n_calls);
	for (unsigned i = 0, call = 0; i < b->n_objects; i++) {
		const struct cfs_object_write *write = &b->writes[i];
		bool stored = write->n_calls;

		for (unsigned k = 0; k < write->n_calls; k++)
			stored &= !results[call++];
		if (stored && cfs_object_write_reached_all(b->c, write))
			name_object(b->page, &b->objects[i], write->oid);
		else if (!rc)
			rc = write_alone(b, &b->objects[i]);
		free(b->objects[i].source.scratch);
	}
	b->n_objects = b->n_calls = 0;
	return rc;
}

static int add_to_batch(struct batch *b, const struct object *object)
{
	const unsigned i = b->n_objects;
	struct cfs_object_source *src = &b->objects[i].source;

	b->objects[i] = *object;
	if (src->pool != CFS_POOL_REPLICATED) {
		if (src->len < CFS_EC_MIN_BYTES)
			src->scratch = malloc(cfs_object_scratch_len(src->len));
		if (!src->scratch)
			return write_alone(b, object);
		cfs_client_need_pool(b->c, src->pool);
	}
	b->n_objects++;
	b->n_calls += cfs_object_write_prepare(b->c, &b->writes[i], src, b->calls + b->n_calls,
					       b->targets + b->n_calls);
	if (b->n_objects < CFS_FLIGHT_MAX && b->n_calls + CFS_OBJECT_CALLS_MAX <= CFS_FLIGHT_MAX)
		return 0;
	return flush_batch(b);
}

static int name_lost(const struct batch *b, const struct object *object)
{
	struct cfs_oid oid;

	if (!cfs_client_new_oid_in(b->c, object->source.ino, CFS_POOL_REPLICATED, &oid))
		return -EIO;
	name_object(b->page, object, oid);
	return 0;
}

int cfs_objects_write(const struct cfs_site *site, const struct cfs_page *page,
		      enum cfs_pool_id layout)
{
	struct object object = { .source = { .ino = site->root, .data = cfs_parcel_data(page) } };
	struct batch batch = { .c = site->fs->c, .page = page };
	struct cfs_lib_call call;
	int rc = cfs_lib_begin_anonymous(&call, site->fs);

	if (rc)
		return rc;
	while (!rc && object.end < page->n_pieces) {
		next_object(page, &object);
		object.source.pool = cfs_object_pool(
			layout_of(cfs_page_extent(page, object.first), layout), object.source.len);
		rc = page->lost[object.first] ? name_lost(&batch, &object) :
						add_to_batch(&batch, &object);
	}
	if (!rc)
		rc = flush_batch(&batch);
	for (unsigned i = 0; i < batch.n_objects; i++)
		free(batch.objects[i].source.scratch);
	cfs_lib_end(&call);
	return rc;
}

static void report_absent(struct cfs_client *c, struct cfs_oid oid)
{
	struct cfs_obj_delete_req req = { .n = cfs_cpu_to_le32(1 | CFS_DELETE_COMMITTED) };
	const struct iovec body[] = { { &req, sizeof(req) }, { &oid, sizeof(oid) } };
	struct cfs_location at;

	if (!cfs_client_locate(c, &oid, &at))
		return;
	for (uint32_t slot = 0; slot < at.group.width; slot++) {
		const struct cfs_holder *holder = &at.group.holders[slot];
		struct cfs_call call = { .opcode = CFS_OP_OBJ_DELETE, .body = body, .n_body = 2 };

		req.target = cfs_cpu_to_le32(holder->target);
		if (holder->up && !cfs_call_target(c, holder->target, &call))
			return;
	}
}

void cfs_objects_report_lost(const struct cfs_site *site, const struct cfs_page *page)
{
	for (unsigned i = 0; i < page->n_pieces; i++) {
		struct cfs_lib_call call;

		if (!page->lost[i] || cfs_lib_begin_anonymous(&call, site->fs))
			continue;
		report_absent(site->fs->c, cfs_page_extent(page, i)->oid);
		cfs_lib_end(&call);
	}
}

void cfs_objects_delete(const struct cfs_site *site, const struct cfs_page *page)
{
	struct cfs_lib_call call;

	if (cfs_lib_begin_anonymous(&call, site->fs))
		return;
	for (unsigned i = 0; i < page->n_pieces && cfs_site_is_responsive(site); i++) {
		const struct cfs_extent *extent = cfs_page_extent(page, i);

		if (extent->obj_len && !extent->obj_off)
			cfs_object_delete(site->fs->c, &extent->oid);
	}
	cfs_lib_end(&call);
}
